// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/terms_file.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "base/cursor.hpp"
#include "io/small_file.hpp"
#include "tay/codec/record.hpp"
#include "tay/queue/policy_file.hpp"

namespace varve::tay {

namespace {

// The id, and then these numbers of 8 bytes each, precede the lock.
enum TermsField : std::uint8_t {
  k_terms_inserted_at,
  k_terms_first,
  k_terms_durable,
  k_terms_expires_at,
  k_terms_expires_after,
  k_terms_flags,
  k_terms_fields
};
constexpr std::size_t k_terms_head_bytes = k_id_bytes + k_terms_fields * sizeof(std::uint64_t);
constexpr std::uint32_t k_max_terms_payload_bytes = k_terms_head_bytes + 255;
constexpr std::uint64_t k_own_timeout_flag = 1;
constexpr std::uint64_t k_expired_flag = 2;

// Empty if the file is missing.
Result<std::string> read_terms_bytes(const io::Directory& root, std::string_view name) {
  const auto file = root.open_file(name, io::OpenMode::read);
  if (!file && file.error().system_errno == ENOENT) {
    return std::string();
  }
  VARVE_TRY(file);
  return io::read_up_to(**file, UINT32_MAX);
}

Result<void> replace_terms_files(io::Directory& root, ByteSpan bytes) {
  VARVE_TRY(replace_side_file(root, k_terms_name, k_terms_stage_name, bytes));
  return replace_side_file(root, k_terms_copy_name, k_terms_stage_name, bytes);
}

}  // namespace

void TermsFile::encode(const Id& id, const Entry& entry, const Extent& extent, Bytes& out) {
  const JobTerms& terms = entry.terms;
  Bytes payload;
  base::ByteWriter fields(payload);
  fields.bytes(id);
  for (const std::uint64_t number : {entry.inserted_at, extent.first, extent.durable,
                                     terms.expires_at_ms, terms.expires_after_ms,
                                     (terms.has_own_timeout ? k_own_timeout_flag : 0) |
                                         (terms.has_expired ? k_expired_flag : 0)}) {
    fields.u64be(number);
  }
  fields.text(terms.lock);
  const bool is_encoded = !encode_record(1, 1, entry.sequence, payload, out);
  VARVE_ASSERT(is_encoded && payload.size() <= k_max_terms_payload_bytes);
}

std::uint64_t TermsFile::take_entries(std::string_view bytes,
                                      std::vector<std::uint64_t>& sequences) {
  std::uint64_t intact_bytes = 0;
  for (std::size_t at = 0; at < bytes.size();) {
    const DecodedRecord record =
        decode_record(base::as_bytes(bytes.substr(at)), k_max_terms_payload_bytes);
    const bool is_entry = record.status == RecordStatus::record &&
                          record.payload.size() >= k_terms_head_bytes &&
                          record.header.sequence <= k_time_max;
    const std::string_view lock =
        is_entry ? base::as_text(record.payload).substr(k_terms_head_bytes) : "";
    if (!is_entry || !(lock.empty() || is_key(lock))) {
      at = bytes.find(k_record_magic, at + 1);
      continue;
    }
    const auto field = [&](TermsField which) {
      return base::u64be(&record.payload[k_id_bytes + which * sizeof(std::uint64_t)]);
    };
    const std::uint64_t sequence = record.header.sequence;
    if (Entry& entry = entries_[load_id(record.payload.data())]; sequence > entry.sequence) {
      entry = {sequence,
               field(k_terms_inserted_at),
               {std::string(lock), field(k_terms_expires_at), field(k_terms_expires_after),
                (field(k_terms_flags) & k_own_timeout_flag) != 0,
                (field(k_terms_flags) & k_expired_flag) != 0}};
    }
    if (sequence > last_sequence_) {
      last_sequence_ = sequence;
      extent_ = {field(k_terms_first), field(k_terms_durable)};
    }
    sequences.push_back(sequence);
    at += record.header.frame_bytes();
    intact_bytes += record.header.frame_bytes();
  }
  return intact_bytes;
}

bool TermsFile::covers_extent(std::vector<std::uint64_t>& sequences) const {
  std::ranges::sort(sequences);
  std::uint64_t next = extent_.first;
  for (const std::uint64_t sequence : sequences) {
    next += sequence == next ? 1 : 0;
  }
  return next > extent_.durable;
}

Result<void> TermsFile::load() {
  if (is_loaded_) {
    return {};
  }
  // In this order, a running writer cannot make the file seem to lag behind its copy.
  const auto copy = read_terms_bytes(*root_, k_terms_copy_name);
  const auto bytes = read_terms_bytes(*root_, k_terms_name);
  if (!bytes && (!copy || copy->empty())) {
    return std::unexpected(bytes.error());
  }
  if (!copy && bytes->empty()) {
    return std::unexpected(copy.error());
  }
  std::vector<std::uint64_t> sequences;
  size_ = bytes ? take_entries(*bytes, sequences) : 0;
  needs_renewal_ = !bytes || !copy || *bytes != *copy || size_ != bytes->size();
  std::vector<std::uint64_t> of_both = sequences;
  if (needs_renewal_ && copy) {
    take_entries(*copy, of_both);
  }
  const bool has_bytes = (bytes && !bytes->empty()) || (copy && !copy->empty());
  has_lost_entries_ = !covers_extent(of_both) || (has_bytes && of_both.empty());
  relies_on_copy_ = !covers_extent(sequences);
  is_loaded_ = true;
  return {};
}

Result<void> TermsFile::check() const {
  if (has_lost_entries_) {
    return fail(ErrorCode::damaged, "damaged_terms",
                "the locks and expiries of some jobs cannot be read from either of their files, so "
                "no job can run; run `varve repair`",
                root_->path() + '/' + std::string(k_terms_name));
  }
  return {};
}

const JobTerms* TermsFile::find(const Id& id, std::uint64_t inserted_at) const {
  const auto found = entries_.find(id);
  return found != entries_.end() && found->second.inserted_at == inserted_at ? &found->second.terms
                                                                             : nullptr;
}

Bytes TermsFile::encode_all(const Extent& extent) const {
  Bytes out;
  std::uint64_t sequence = extent.first;
  for (const auto& [id, entry] : entries_) {
    encode(id, {sequence++, entry.inserted_at, entry.terms}, extent, out);
  }
  return out;
}

// The new entries follow the old ones, so a crash may leave one file of each kind.
Result<void> TermsFile::renew() {
  if (!needs_renewal_) {
    return {};
  }
  VARVE_TRY(check());  // the new files would hide the loss
  VARVE_TRY(sync());
  if (entries_.empty()) {
    // The files begin with a durable entry, so a torn first append cannot leave them without any.
    entries_[Id{}].inserted_at = k_of_schedule;
  }
  const Extent extent{last_sequence_ + 1, last_sequence_ + entries_.size()};
  const Bytes bytes = encode_all(extent);
  last_sequence_ = extent.durable;
  file_.reset();
  copy_.reset();
  VARVE_TRY(replace_terms_files(*root_, bytes));
  extent_ = extent;
  size_ = bytes.size();
  needs_renewal_ = relies_on_copy_ = false;
  return {};
}

Result<void> TermsFile::copy_to(io::Directory& root) const {
  return replace_terms_files(root, encode_all({1, entries_.size()}));
}

Result<void> TermsFile::shrink(const JobTable& jobs) {
  VARVE_TRY(load());
  const std::size_t dropped = std::erase_if(entries_, [&jobs](const auto& one) {
    const Job* const job = jobs.find(one.first);
    return one.second.inserted_at != k_of_schedule &&
           (job == nullptr || job->inserted_at != one.second.inserted_at);
  });
  needs_renewal_ = needs_renewal_ || dropped != 0;
  return renew();
}

Result<void> TermsFile::open_files() {
  needs_renewal_ = needs_renewal_ || (!file_ && size_ == 0);  // which creates them
  VARVE_TRY(renew());
  if (!file_) {
    VARVE_ASSIGN(copy_, root_->open_file(k_terms_copy_name, io::OpenMode::read_write));
    VARVE_ASSIGN(file_, root_->open_file(k_terms_name, io::OpenMode::read_write));
  }
  return {};
}

Result<void> TermsFile::put(const Id& id, std::uint64_t inserted_at, const JobTerms& terms) {
  VARVE_TRY(load());
  if (auto opened = open_files(); !opened) {
    needs_renewal_ = true;  // one of the files may have been removed
    return opened;
  }
  Entry entry{last_sequence_ + 1, inserted_at, terms};
  Bytes frame;
  encode(id, entry, extent_, frame);
  // After a failure, the next entry overwrites this one.
  VARVE_TRY(file_->write_at(frame, size_));
  VARVE_TRY(copy_->write_at(frame, size_));
  size_ += frame.size();
  ++last_sequence_;
  is_synced_ = false;
  entries_.insert_or_assign(id, std::move(entry));
  return {};
}

// Without the sync of the copy, a power failure would leave the newest entries in one file, whose
// damage would then look like an unfinished write.
Result<void> TermsFile::sync() {
  if (!is_synced_) {
    VARVE_TRY(file_->data_sync());
    VARVE_TRY(copy_->data_sync());
    is_synced_ = true;
    extent_.durable = last_sequence_;
  }
  return {};
}

bool has_lost_terms(io::Directory& root) {
  TermsFile terms(root);
  return terms.load() && !terms.check();
}

Result<void> read_both_terms_files(const io::Directory& root) {
  VARVE_TRY(read_terms_bytes(root, k_terms_name));
  VARVE_TRY(read_terms_bytes(root, k_terms_copy_name));
  return {};
}

}  // namespace varve::tay
