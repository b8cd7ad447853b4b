// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/files/error_log.hpp"

#include <algorithm>
#include <cerrno>
#include <tuple>
#include <utility>

#include "base/cursor.hpp"
#include "base/text_coding.hpp"
#include "io/take_after.hpp"
#include "tay/codec/record.hpp"
#include "tay/read/window.hpp"

namespace varve::tay {

namespace {

constexpr std::size_t k_error_head_bytes = 40;
constexpr std::size_t k_attempt_head_bytes = 56;
constexpr std::size_t k_max_attempt_message_bytes = 1024;
constexpr std::uint32_t k_max_error_entry_bytes = 32'768;
constexpr std::size_t k_max_error_text_part_bytes = 8192;
constexpr std::size_t k_error_part_bytes = std::size_t{1} << 20;
// The counts fit in the processor's cache, and a search asks about every job.
constexpr unsigned k_error_hash_bits = 17;

std::size_t error_hash(const Id& id) {
  constexpr std::uint64_t k_golden_ratio = 0x9e37'79b9'7f4a'7c15;
  return (base::u64be(id.data()) ^ base::u64be(id.data() + 8)) * k_golden_ratio >>
         (64 - k_error_hash_bits);
}

// The entry at the start of `bytes`, if there is one.
std::optional<DecodedRecord> error_entry(ByteSpan bytes) {
  const DecodedRecord record = decode_record(bytes, k_max_error_entry_bytes - k_record_frame_bytes);
  const bool is_entry =
      record.status == RecordStatus::record && record.payload.size() >= k_id_bytes;
  return is_entry ? std::optional(record) : std::nullopt;
}

std::string storable_text(std::string_view text,
                          std::size_t max_bytes = k_max_error_text_part_bytes) {
  std::string out(text.substr(0, max_bytes));
  if (!base::is_utf8(text)) {
    std::ranges::replace_if(out, [](unsigned char byte) { return byte >= 0x80; }, '?');
  }
  while (!base::is_utf8(out)) {
    out.pop_back();  // the cut fell inside a character
  }
  return out;
}

bool note_still_counts(NoteType type, const Job* job) {
  if (type == NoteType::schedule_start || type == NoteType::longest_lease ||
      type == NoteType::withdrawn) {
    return true;
  }
  return job != nullptr && (type != NoteType::run_owner || job->state == JobState::executing);
}

}  // namespace

Result<std::uint64_t> ErrorLog::scan(std::uint64_t offset, const Take& take) const {
  Bytes bytes(
      std::min<std::uint64_t>(size_ - offset, k_error_part_bytes + k_max_error_entry_bytes));
  VARVE_TRY(read_exactly(*file_, offset, bytes));
  const std::size_t end = std::min(bytes.size(), k_error_part_bytes);
  std::size_t at = 0;
  while (at < end) {
    const ByteSpan rest = ByteSpan(bytes).subspan(at);
    if (const auto entry = error_entry(rest); !entry) {
      at = std::min(base::as_text(bytes).find(k_record_magic, at + 1), end);
    } else {
      const ByteSpan frame = rest.first(entry->header.frame_bytes());
      take(offset + at, frame, {load_id(entry->payload.data()), NoteType{entry->header.type}});
      at += frame.size();
    }
  }
  return offset + at;
}

void ErrorLog::index(const Key& key, std::uint64_t offset, std::size_t bytes) {
  Entry& entry = entries_[key];
  if (key.second == NoteType::error && entry.bytes == 0) {
    error_counts_.resize(std::size_t{1} << k_error_hash_bits);
    ++error_counts_[error_hash(key.first)];
  }
  live_bytes_ = live_bytes_ - entry.bytes + bytes;
  entry.offset[side_] = offset;
  entry.bytes = static_cast<std::uint32_t>(bytes);
}

void ErrorLog::forget(const Id& id) {
  drop({id, NoteType::error});
  for (auto next = entries_.lower_bound({id, NoteType::error});
       next != entries_.end() && next->first.first == id; next = entries_.erase(next)) {
    live_bytes_ -= next->second.bytes;
  }
}

void ErrorLog::drop(const Key& key) {
  if (const auto entry = entries_.extract(key)) {
    live_bytes_ -= entry.mapped().bytes;
    if (key.second == NoteType::error) {
      --error_counts_[error_hash(key.first)];
    }
  }
}

Result<void> ErrorLog::load(const JobTable* jobs) {
  if (loaded_) {
    return {};
  }
  auto opened = root_->open_file(k_errors_name, io::OpenMode::read);
  if (opened || opened.error().system_errno != ENOENT) {
    VARVE_ASSIGN(file_, std::move(opened));
    VARVE_ASSIGN(const io::FileIdentity identity, file_->identity());
    size_ = identity.size_bytes;
  }
  const Take take = [&](std::uint64_t offset, ByteSpan frame, const Key& key) {
    if (jobs == nullptr || note_still_counts(key.second, jobs->find(key.first))) {
      index(key, offset, frame.size());
    }
  };
  for (std::uint64_t offset = 0; file_ && offset < size_;) {
    VARVE_ASSIGN(offset, scan(offset, take));
  }
  loaded_ = true;
  return {};
}

Bytes ErrorLog::read(const Key& key) const {
  const auto found = entries_.find(key);
  if (found == entries_.end()) {
    return {};
  }
  Bytes bytes(found->second.bytes);
  const auto entry =
      read_exactly(*file_, found->second.offset[side_], bytes) ? error_entry(bytes) : std::nullopt;
  if (!entry || load_id(entry->payload.data()) != key.first) {
    return {};
  }
  return {entry->payload.begin(), entry->payload.end()};
}

std::vector<std::uint64_t> ErrorLog::find_numbers(NoteType type, const Id& key) const {
  const Bytes payload = read({key, type});
  std::vector<std::uint64_t> out;
  for (std::size_t at = k_id_bytes; at + sizeof(std::uint64_t) <= payload.size();
       at += sizeof(std::uint64_t)) {
    out.push_back(base::u64be(&payload[at]));
  }
  return out;
}

std::vector<Id> ErrorLog::keys_of(NoteType type) const {
  std::vector<Id> out;
  for (const auto& [key, entry] : entries_) {
    if (key.second == type) {
      out.push_back(key.first);
    }
  }
  return out;
}

std::uint32_t ErrorLog::error_bytes(const Id& id) const {
  if (error_counts_.empty() || error_counts_[error_hash(id)] == 0) {
    return 0;
  }
  const auto found = entries_.find({id, NoteType::error});
  return found != entries_.end() ? found->second.bytes : 0;
}

std::optional<JobError> ErrorLog::find(const Id& id, std::uint64_t inserted_at) const {
  const Bytes payload = read({id, NoteType::error});
  if (payload.size() < k_error_head_bytes || base::u64be(&payload[16]) != inserted_at) {
    return std::nullopt;
  }
  const std::string_view text = base::as_text(payload).substr(k_error_head_bytes);
  JobError out;
  out.at_ms = base::u64be(&payload[24]);
  out.attempt = base::u32be(&payload[32]);
  out.message = text.substr(0, base::u32be(&payload[36]));
  out.traceback = text.substr(out.message.size());
  return base::is_utf8(out.message) && base::is_utf8(out.traceback) ? std::optional(std::move(out))
                                                                    : std::nullopt;
}

std::map<NoteType, JobAttempt> ErrorLog::placed_attempts(const Id& id,
                                                         std::uint64_t inserted_at) const {
  std::map<NoteType, JobAttempt> out;
  for (auto at = entries_.lower_bound({id, NoteType::first_attempt});
       at != entries_.end() && at->first.first == id && out.size() < k_max_kept_attempts; ++at) {
    const Bytes payload = read(at->first);
    if (payload.size() < k_attempt_head_bytes || base::u64be(&payload[16]) != inserted_at) {
      continue;
    }
    const std::string_view text = base::as_text(payload).substr(k_attempt_head_bytes);
    JobAttempt one{base::u32be(&payload[40]), base::u64be(&payload[24]), base::u64be(&payload[32])};
    one.is_by_server = base::u32be(&payload[44]) != 0;
    one.worker = text.substr(0, base::u32be(&payload[48]));
    one.message = text.substr(one.worker.size(), base::u32be(&payload[52]));
    one.traceback = text.substr(one.worker.size() + one.message.size());
    if (base::is_utf8(one.worker) && base::is_utf8(one.message) && base::is_utf8(one.traceback)) {
      out.emplace(at->first.second, std::move(one));
    }
  }
  return out;
}

std::vector<JobAttempt> ErrorLog::attempts(const Id& id, std::uint64_t inserted_at) const {
  std::vector<JobAttempt> out;
  for (auto& [place, one] : placed_attempts(id, inserted_at)) {
    out.push_back(std::move(one));
  }
  std::ranges::sort(
      out, {}, [](const JobAttempt& one) { return std::pair(one.started_at_ms, one.attempt); });
  return out;
}

Result<void> ErrorLog::put_attempt(const Job& job, const JobAttempt& attempt) {
  VARVE_TRY(load(nullptr));
  const auto kept = placed_attempts(job.id, job.inserted_at);
  // The same run comes first, then a free place, and then the oldest run.
  const auto rank = [&](NoteType place) {
    const auto found = kept.find(place);
    if (found == kept.end()) {
      return std::pair(1, std::uint64_t{0});
    }
    const JobAttempt& old = found->second;
    const bool is_same =
        old.started_at_ms == attempt.started_at_ms && old.attempt == attempt.attempt;
    return std::pair(is_same ? 0 : 2, old.started_at_ms);
  };
  NoteType place = NoteType::first_attempt;
  for (std::uint8_t i = 1; i < k_max_kept_attempts; ++i) {
    const auto other = static_cast<NoteType>(std::to_underlying(NoteType::first_attempt) + i);
    place = rank(other) < rank(place) ? other : place;
  }
  const std::string worker = storable_text(attempt.worker, k_max_attempt_message_bytes);
  const std::string message = storable_text(attempt.message, k_max_attempt_message_bytes);
  Bytes payload;
  base::ByteWriter out(payload);
  out.bytes(job.id);
  out.u64be(job.inserted_at);
  out.u64be(attempt.started_at_ms);
  out.u64be(attempt.ended_at_ms);
  out.u32be(attempt.attempt);
  out.u32be(attempt.is_by_server ? 1 : 0);
  out.u32be(static_cast<std::uint32_t>(worker.size()));
  out.u32be(static_cast<std::uint32_t>(message.size()));
  out.text(worker);
  out.text(message);
  out.text(storable_text(attempt.traceback));
  return append({job.id, place}, payload);
}

Result<std::unique_ptr<io::File>> ErrorLog::create(std::string_view name) const {
  VARVE_ASSIGN(auto file, root_->open_file(name, io::OpenMode::create));
  VARVE_TRY(io::take_after(*file, *root_, io::replaced_or(*root_, k_errors_name, k_lock_name),
                           io::MadeFor::writing));
  return file;
}

Result<void> ErrorLog::put_numbers(NoteType type, const Id& key,
                                   std::span<const std::uint64_t> numbers) {
  Bytes payload;
  base::ByteWriter out(payload);
  out.bytes(key);
  for (const std::uint64_t number : numbers) {
    out.u64be(number);
  }
  return append({key, type}, payload);
}

Result<void> ErrorLog::put(const Job& job, const JobError& error) {
  Bytes payload;
  base::ByteWriter out(payload);
  out.bytes(job.id);
  out.u64be(job.inserted_at);
  out.u64be(error.at_ms);
  out.u32be(error.attempt);
  const std::string message = storable_text(error.message);
  out.u32be(static_cast<std::uint32_t>(message.size()));
  out.text(message);
  out.text(storable_text(error.traceback));
  return append({job.id, NoteType::error}, payload);
}

Result<void> ErrorLog::open_for_append() {
  // An operator may have removed or emptied the file to free space.
  if (is_open_for_append_) {
    if (const auto now = file_->identity(); now && now->links != 0 && now->size_bytes >= size_) {
      return {};
    }
  }
  VARVE_ASSIGN(auto file, create(k_errors_name));
  VARVE_ASSIGN(const io::FileIdentity identity, file->identity());
  if (identity.size_bytes < size_) {
    *this = ErrorLog(*root_);
    VARVE_TRY(load(nullptr));
  }
  file_ = std::move(file);
  return {};
}

Result<void> ErrorLog::append(const Key& key, ByteSpan payload) {
  VARVE_TRY(load(nullptr));
  drop(key);
  Bytes frame;
  if (encode_record(std::to_underlying(key.second), 1, 1, payload, frame) ||
      frame.size() > k_max_error_entry_bytes) {
    return fail(ErrorCode::limit, "error_bytes", "the error's text is too long");
  }
  VARVE_TRY(open_for_append());
  const Result<void> written = file_->write_at(frame, size_);
  is_open_for_append_ = written.has_value();  // a failure poisons the handle
  VARVE_TRY(written);
  index(key, size_, frame.size());
  size_ += frame.size();
  return {};
}

Result<void> ErrorLog::sync() {
  is_open_for_append_ = false;  // as after a failed write
  VARVE_TRY(file_->data_sync());
  return root_->sync();
}

Result<bool> ErrorLog::copy_part() {
  if (!copy_) {
    VARVE_ASSIGN(copy_, create(k_errors_stage_name));
    VARVE_TRY(copy_->truncate(0));
    copied_to_ = copy_size_ = 0;
  }
  Bytes kept;
  const Take take = [&](std::uint64_t offset, ByteSpan frame, const Key& key) {
    const auto found = entries_.find(key);
    if (found != entries_.end() && found->second.offset[side_] == offset) {
      found->second.offset[1 - side_] = copy_size_ + kept.size();
      kept.insert(kept.end(), frame.begin(), frame.end());
    }
  };
  VARVE_ASSIGN(copied_to_, scan(copied_to_, take));
  if (!kept.empty()) {
    VARVE_TRY(copy_->write_at(kept, copy_size_));
    VARVE_TRY(copy_->data_sync());
    copy_size_ += kept.size();
  }
  if (copied_to_ < size_) {
    return false;
  }
  VARVE_TRY(root_->rename(k_errors_stage_name, *root_, k_errors_name));
  file_ = std::move(copy_);
  size_ = copy_size_;
  side_ = 1 - side_;
  return true;
}

Result<bool> ErrorLog::shrink_step() {
  if (!loaded_ || live_bytes_ == size_) {
    return true;
  }
  auto done = copy_part();
  if (!done) {
    copy_.reset();
    std::ignore = root_->remove_file(k_errors_stage_name);
  }
  return done;
}

}  // namespace varve::tay
