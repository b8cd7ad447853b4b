// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/files/terms_file.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "base/cursor.hpp"
#include "io/small_file.hpp"
#include "model/repair_advice.hpp"
#include "tay/codec/record.hpp"
#include "tay/queue/files/policy_file.hpp"

namespace varve::tay {

namespace {

constexpr std::uint8_t k_terms_type = 1;
constexpr std::uint8_t k_terms_schema = 1;
// The head of every payload is the id, and then these numbers.
enum TermsHeadField : std::uint8_t {
  k_terms_inserted_at,
  k_terms_first,
  k_terms_durable,
  k_terms_head_fields
};
// In a record of k_terms_type, these numbers and the lock follow.
enum TermsBodyField : std::uint8_t {
  k_terms_expires_at,
  k_terms_expires_after,
  k_terms_flags,
  k_terms_body_fields
};
constexpr std::size_t k_terms_head_bytes = k_id_bytes + k_terms_head_fields * sizeof(std::uint64_t);
constexpr std::size_t k_terms_lock_offset = k_terms_body_fields * sizeof(std::uint64_t);
// For records of any type. It bounds the bytes that a false record header makes a reader check.
constexpr std::uint32_t k_max_terms_payload_bytes = 4096;
constexpr std::uint64_t k_own_timeout_flag = 1;
constexpr std::uint64_t k_expired_flag = 2;
// The upper half of the flags is two counts.
constexpr unsigned k_waived_cancelled_shift = 32;
constexpr unsigned k_waived_missing_shift = 48;
constexpr std::uint64_t k_known_terms_flags =
    k_own_timeout_flag | k_expired_flag | k_u64_max << k_waived_cancelled_shift;

std::uint64_t terms_number(std::string_view numbers, std::size_t position) {
  return base::u64be(base::as_bytes(numbers.substr(position * sizeof(std::uint64_t))).data());
}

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

TermsFile::Key TermsFile::terms_key(const Id& id) { return {id, k_terms_type, k_terms_schema}; }

void TermsFile::encode(const Key& key, const Entry& entry, const Extent& extent, Bytes& out) {
  const auto& [id, type, schema] = key;
  Bytes payload;
  base::ByteWriter fields(payload);
  fields.bytes(id);
  for (const std::uint64_t number : {entry.inserted_at, extent.first, extent.durable}) {
    fields.u64be(number);
  }
  if (const JobTerms& terms = entry.terms; key == terms_key(id)) {
    fields.u64be(terms.expires_at_ms);
    fields.u64be(terms.expires_after_ms);
    fields.u64be(entry.unknown_flags | (terms.has_own_timeout ? k_own_timeout_flag : 0) |
                 (terms.has_expired ? k_expired_flag : 0) |
                 std::uint64_t{terms.waived_cancelled} << k_waived_cancelled_shift |
                 std::uint64_t{terms.waived_missing} << k_waived_missing_shift);
    fields.text(terms.lock);
  } else {
    fields.text(entry.unknown_body);
  }
  const bool is_encoded = !encode_record(type, schema, entry.sequence, payload, out);
  VARVE_ASSERT(is_encoded && payload.size() <= k_max_terms_payload_bytes);
}

bool TermsFile::decode_body(const Key& key, std::string_view body, Entry& entry) {
  if (key != terms_key(std::get<Id>(key))) {
    entry.unknown_body = body;
    return true;
  }
  if (body.size() < k_terms_lock_offset) {
    return false;
  }
  const std::uint64_t flags = terms_number(body, k_terms_flags);
  entry.terms = {std::string(body.substr(k_terms_lock_offset)),
                 terms_number(body, k_terms_expires_at),
                 terms_number(body, k_terms_expires_after),
                 (flags & k_own_timeout_flag) != 0,
                 (flags & k_expired_flag) != 0,
                 static_cast<std::uint16_t>(flags >> k_waived_cancelled_shift),
                 static_cast<std::uint16_t>(flags >> k_waived_missing_shift)};
  entry.unknown_flags = flags & ~k_known_terms_flags;
  return entry.terms.lock.empty() || is_key(entry.terms.lock);
}

std::uint64_t TermsFile::take_entries(std::string_view bytes,
                                      std::vector<std::uint64_t>& sequences) {
  std::uint64_t intact_bytes = 0;
  for (std::size_t at = 0; at < bytes.size();) {
    const DecodedRecord record =
        decode_record(base::as_bytes(bytes.substr(at)), k_max_terms_payload_bytes);
    const std::string_view payload = base::as_text(record.payload);
    const std::uint64_t sequence = record.header.sequence;
    const bool has_head = record.status == RecordStatus::record &&
                          payload.size() >= k_terms_head_bytes && sequence <= k_time_max;
    const Key key(has_head ? load_id(record.payload.data()) : Id{}, record.header.type,
                  record.header.schema);
    Entry read{sequence};
    if (!has_head || !decode_body(key, payload.substr(k_terms_head_bytes), read)) {
      at = bytes.find(k_record_magic, at + 1);
      continue;
    }
    const std::string_view head = payload.substr(k_id_bytes);
    read.inserted_at = terms_number(head, k_terms_inserted_at);
    if (Entry& entry = entries_[key]; sequence > entry.sequence) {
      entry = std::move(read);
    }
    if (sequence > last_sequence_) {
      last_sequence_ = sequence;
      extent_ = {terms_number(head, k_terms_first), terms_number(head, k_terms_durable)};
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
                "no job can run; run `" +
                    model::repair_command(root_->path()) + '`',
                root_->path() + '/' + std::string(k_terms_name));
  }
  return {};
}

const JobTerms* TermsFile::find(const Id& id, std::uint64_t inserted_at) const {
  const auto found = entries_.find(terms_key(id));
  return found != entries_.end() && found->second.inserted_at == inserted_at ? &found->second.terms
                                                                             : nullptr;
}

Bytes TermsFile::encode_all(const Extent& extent) const {
  Bytes out;
  std::uint64_t sequence = extent.first;
  for (auto [key, entry] : entries_) {
    entry.sequence = sequence++;
    encode(key, entry, extent, out);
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
    entries_[terms_key({})].inserted_at = k_of_schedule;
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
    const Job* const job = jobs.find(std::get<Id>(one.first));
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
  if (const auto old = entries_.find(terms_key(id));
      old != entries_.end() && old->second.inserted_at == inserted_at) {
    entry.unknown_flags = old->second.unknown_flags;
  }
  Bytes frame;
  encode(terms_key(id), entry, extent_, frame);
  // After a failure, the next entry overwrites this one.
  VARVE_TRY(file_->write_at(frame, size_));
  VARVE_TRY(copy_->write_at(frame, size_));
  size_ += frame.size();
  ++last_sequence_;
  is_synced_ = false;
  entries_.insert_or_assign(terms_key(id), std::move(entry));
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
