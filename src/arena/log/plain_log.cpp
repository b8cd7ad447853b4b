// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/plain_log.hpp"

#include <algorithm>
#include <utility>

#include "arena/log/bare_reader.hpp"
#include "arena/log/record_index.hpp"
#include "arena/read/side_files.hpp"
#include "arena/write/create.hpp"

namespace varve {

namespace {

Result<void> require_log_path(const std::string& path) {
  if (path.empty()) {
    return fail(ErrorCode::invalid_argument, "path", "the path is empty; name the log's directory");
  }
  return {};
}

}  // namespace

Result<Log> Log::Impl::open(io::FileSystem& files, const std::string& path) {
  VARVE_TRY(require_log_path(path));
  VARVE_TRY(arena::create_standalone_if_absent(files, path));
  VARVE_ASSIGN(const arena::StoreMap map, arena::map_bare_log(files, path));
  if (!map.is_bare()) {
    return fail(ErrorCode::invalid_argument, "not-bare",
                "this is a store of Warm, not a log; write to it with arena::Journal, or with "
                "varve.Log in Python",
                path);
  }
  arena::JournalOptions options;
  options.without_holes = arena::is_kept_without_holes(map);
  auto opened = std::make_unique<arena::Journal::Impl>(files, path, options, std::nullopt, nullptr);
  VARVE_TRY(opened->open());
  return Log(std::make_unique<Impl>(std::move(opened)));
}

Log::Impl::Impl(std::unique_ptr<arena::Journal::Impl> opened)
    : core(*opened), journal(arena::Journal::Impl::journal_of(std::move(opened))) {}

Log::Impl::Reading Log::Impl::exchange_idle(Reading other) {
  const base::MutexLock held(idle_mutex_);
  return std::exchange(idle_, std::move(other));
}

void Log::Impl::release_removed_segments() {
  const std::uint64_t live = journal->end().position.generation;
  const base::MutexLock held(idle_mutex_);
  if (idle_.generation != live) {
    idle_ = {};
  }
}

Result<Log::Impl::Reading> Log::Impl::take_reading() {
  release_removed_segments();  // such a reader would report a truncation before this call
  Reading reading = exchange_idle({});
  if (!reading.reader) {
    VARVE_ASSIGN(reading.reader, arena::BareReader::open(core.files, core.path, {}));
  }
  return reading;
}

Result<Log::Impl::Replay> Log::Impl::begin_replay(std::uint64_t from) const {
  VARVE_ASSIGN(const arena::RecordNumbers now, journal->numbers());
  if (from != 0 && from < now.first) {
    return arena::number_dropped(from, now.first, core.path);
  }
  if (from > now.end) {
    return arena::number_ahead(from, now.end, core.path);
  }
  return Replay{{std::max(from, now.first), now.end}};
}

Result<void> Log::Impl::resume(Replay& replay, const Visitor& visit) {
  // Reads begin small, since the visitor may stop early.
  constexpr std::uint64_t k_first_read_records = 128;
  auto& [rest, reading] = replay;
  if (rest.first != rest.end && !reading.reader) {
    VARVE_ASSIGN(reading, take_reading());
  }
  for (std::uint64_t visited = 0; rest.first != rest.end; ++visited) {
    if (reading.unvisited.empty() || reading.unvisited.front().number != rest.first) {
      const std::uint64_t limit = std::min(rest.end - rest.first, k_first_read_records + visited);
      reading.unvisited = {};
      VARVE_ASSIGN(reading.unvisited, reading.reader->read_batch(rest.first, limit));
      if (reading.unvisited.empty()) {
        return fail(ErrorCode::invalid_argument, "truncated",
                    "the log was truncated, and no longer has record " + std::to_string(rest.first),
                    core.path);
      }
      reading.generation = reading.unvisited.front().position.generation;
    }
    const base::ByteSpan payload = reading.unvisited.front().payload;
    reading.unvisited = reading.unvisited.subspan(1);
    if (!visit(rest.first++, base::as_text(payload))) {
      break;
    }
  }
  return {};
}

void Log::Impl::end_replay(Replay replay) {
  if (replay.reading.reader) {
    exchange_idle(std::move(replay.reading));
  }
}

Result<void> Log::Impl::close() {
  // In a forked child, the reader's mutex may belong to a thread that does not exist.
  if (!core.writer_guard.inherited()) {
    exchange_idle({});
  }
  return journal->close();
}

Log::Log(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Log::Log(Log&& other) noexcept = default;
Log& Log::operator=(Log&& other) noexcept = default;
Log::~Log() = default;

Result<Log> Log::open(const std::string& path) { return Impl::open(io::posix_file_system(), path); }

Result<std::uint64_t> Log::append(std::string_view record, std::optional<std::uint64_t> expected) {
  return append_batch({&record, 1}, expected);
}

Result<std::uint64_t> Log::append_batch(std::span<const std::string_view> records,
                                        std::optional<std::uint64_t> expected) {
  std::vector<base::ByteSpan> payloads;
  payloads.reserve(records.size());
  for (const std::string_view record : records) {
    payloads.push_back(base::as_bytes(record));
  }
  return impl_->core.append_numbered(payloads, arena::Durability::synced, expected);
}

Result<std::uint64_t> Log::replay(std::uint64_t from, const Visitor& visit) {
  VARVE_ASSIGN(Impl::Replay pass, impl_->begin_replay(from));
  const std::uint64_t first = pass.rest.first;
  VARVE_TRY(impl_->resume(pass, visit));
  const std::uint64_t count = pass.rest.first - first;
  impl_->end_replay(std::move(pass));
  return count;
}

Result<std::string> Log::read(std::uint64_t number) {
  VARVE_ASSIGN(const LogNumbers now, numbers());
  if (number < now.first) {
    return arena::number_dropped(number, now.first, impl_->core.path);
  }
  if (number >= now.end) {
    return arena::number_ahead(number, now.end, impl_->core.path);
  }
  std::string copy;
  Impl::Replay pass{{number, number + 1}};
  VARVE_TRY(impl_->resume(pass, [&](std::uint64_t, std::string_view record) {
    copy = record;
    return true;
  }));
  impl_->end_replay(std::move(pass));
  return copy;
}

Result<LogNumbers> Log::numbers() {
  VARVE_ASSIGN(const arena::RecordNumbers now, impl_->journal->numbers());
  return LogNumbers{now.first, now.end};
}

Result<void> Log::drop_before(std::uint64_t number) {
  VARVE_TRY(impl_->journal->drop_before_number(number));
  impl_->release_removed_segments();
  return {};
}

Result<std::uint64_t> Log::drop_consumed() {
  VARVE_ASSIGN(arena::ConsumedRecords consumed, impl_->journal->drop_consumed());
  impl_->release_removed_segments();
  if (consumed.obstacle) {
    return std::unexpected(*std::move(consumed.obstacle));
  }
  return consumed.dropped;
}

Result<void> Log::truncate_from(std::uint64_t number) {
  VARVE_TRY(impl_->core.truncate_from(number));
  impl_->release_removed_segments();
  return {};
}

Result<void> Log::restart_at(std::uint64_t number) {
  VARVE_TRY(impl_->journal->restart_at(number));
  impl_->release_removed_segments();
  return {};
}

std::string Log::warning() const { return arena::warning_of(impl_->journal->opening()); }

Result<void> Log::close() { return impl_->close(); }

Result<Consumer> Consumer::Impl::open(io::FileSystem& files, const std::string& path,
                                      const std::string& name, Start start) {
  VARVE_TRY(require_log_path(path));
  const auto open_at = start == Start::end ? arena::Consumer::open_at_end : arena::Consumer::open;
  auto impl = std::make_unique<Impl>();
  VARVE_ASSIGN(impl->consumer, open_at(files, path, name));
  return Consumer(std::move(impl));
}

Consumer::Consumer(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Consumer::Consumer(Consumer&& other) noexcept = default;
Consumer& Consumer::operator=(Consumer&& other) noexcept = default;
Consumer::~Consumer() = default;

Result<Consumer> Consumer::open(const std::string& path, const std::string& name, Start start) {
  return Impl::open(io::posix_file_system(), path, name, start);
}

Result<std::span<const LogRecord>> Consumer::read_batch(std::size_t limit,
                                                        std::chrono::milliseconds wait) {
  VARVE_ASSIGN(const auto records, impl_->consumer->read_batch(limit, wait));
  impl_->batch.clear();
  for (const arena::NumberedRecord& record : records) {
    impl_->batch.push_back({record.number, base::as_text(record.payload)});
  }
  return impl_->batch;
}

Result<void> Consumer::commit(std::optional<std::uint64_t> last) {
  return impl_->consumer->commit(last);
}

Result<LogNumbers> Consumer::skip_damage() {
  VARVE_ASSIGN(const arena::RecordNumbers skipped, impl_->consumer->skip_damage());
  return LogNumbers{skipped.first, skipped.end};
}

Result<void> Consumer::remove() { return impl_->consumer->remove(); }

}  // namespace varve
