// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/plain_log.hpp"

#include <algorithm>
#include <utility>

#include "arena/log/record_index.hpp"
#include "arena/read/side_files.hpp"
#include "arena/write/create.hpp"
#include "base/format.hpp"
#include "base/shell_word.hpp"
#include "detect/other_store.hpp"

namespace varve {

Result<void> require_log_path(const std::string& path) {
  if (path.empty()) {
    return fail(ErrorCode::invalid_argument, "path", "the path is empty; name the log's directory");
  }
  return {};
}

// 0 means the oldest record, because a program without a snapshot has no other number to give.
Result<LogNumbers> replayed_numbers(std::uint64_t from, LogNumbers now, const std::string& path) {
  if (from != 0 && from < now.first) {
    return arena::number_dropped(from, now.first, path);
  }
  if (from > now.end) {
    return arena::number_ahead(from, now.end, path);
  }
  return LogNumbers{std::max(from, now.first), now.end};
}

Result<Log> Log::Impl::open(io::FileSystem& files, const std::string& path,
                            arena::JournalOptions options) {
  VARVE_TRY(require_log_path(path));
  const auto find_or_create = [&]() -> Result<arena::StoreMap> {
    VARVE_TRY(arena::create_standalone_if_absent(files, path));
    return arena::map_bare_log(files, path);
  };
  VARVE_ASSIGN(const arena::StoreMap map,
               detect::naming_other_store(files, path, detect::Product::log, find_or_create()));
  if (!map.is_bare()) {
    return fail(ErrorCode::invalid_argument, "not-bare",
                "this is a store of Warm, not a log; write to it with arena::Journal, or with "
                "varve_writer_open in C or varve.writer in Python",
                path);
  }
  options.without_holes = arena::is_kept_without_holes(map);
  auto opened = std::make_unique<arena::Journal::Impl>(files, path, options, std::nullopt, nullptr);
  VARVE_TRY(opened->open());
  opened->read_own_records();
  return Log(std::make_unique<Impl>(std::move(opened)));
}

Log::Impl::Impl(std::unique_ptr<arena::Journal::Impl> opened)
    : core(*opened),
      journal(arena::Journal::Impl::journal_of(std::move(opened))),
      reader(*core.own_reader) {}

Log::Impl::~Impl() {
  if (has_appended_unsynced) {
    base::best_effort([this] { return journal->close(); });  // nobody is left to be told
  }
}

Result<LogNumbers> Log::Impl::numbers() const {
  VARVE_TRY(core.writer_guard.check());
  if (!core.counted) {  // then nothing has been appended yet either
    VARVE_TRY(core.numbers());
  }
  VARVE_ASSIGN(const arena::RecordNumbers now, reader.numbers());
  return LogNumbers{now.first, now.end};
}

Result<Log::Impl::Replay> Log::Impl::begin_replay(std::uint64_t from) const {
  VARVE_ASSIGN(const LogNumbers now, numbers());
  VARVE_ASSIGN(const LogNumbers rest, replayed_numbers(from, now, core.path));
  return Replay{{rest.first, rest.end}};
}

Result<void> Log::Impl::resume(Replay& replay, const Visitor& visit) const {
  while (replay.rest.first != replay.rest.end) {
    const std::uint64_t number = replay.rest.first;
    VARVE_ASSIGN(const base::ByteSpan payload, reader.next(replay));
    if (!visit(number, base::as_text(payload))) {
      break;
    }
  }
  return {};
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

Result<std::uint64_t> Log::append_unsynced(std::string_view record,
                                           std::optional<std::uint64_t> expected) {
  impl_->has_appended_unsynced = true;
  const base::ByteSpan payload = base::as_bytes(record);
  return impl_->core.append_numbered({&payload, 1}, arena::Durability::written, expected);
}

Result<void> Log::sync() { return impl_->core.sync(); }

Result<std::uint64_t> Log::replay(std::uint64_t from, const Visitor& visit) {
  VARVE_ASSIGN(Impl::Replay pass, impl_->begin_replay(from));
  const std::uint64_t first = pass.rest.first;
  VARVE_TRY(impl_->resume(pass, visit));
  impl_->reader.finish(pass);
  return pass.rest.first - first;
}

Result<std::string> Log::read(std::uint64_t number) {
  VARVE_TRY(impl_->core.writer_guard.check());
  if (auto recent = impl_->reader.read_recent(number)) {
    return *std::move(recent);
  }
  VARVE_ASSIGN(const LogNumbers now, numbers());
  if (number < now.first) {
    return arena::number_dropped(number, now.first, impl_->core.path);
  }
  if (number >= now.end) {
    return arena::number_ahead(number, now.end, impl_->core.path);
  }
  Impl::Replay pass{{number, number + 1}};
  VARVE_ASSIGN(const base::ByteSpan payload, impl_->reader.next(pass));
  std::string copy(base::as_text(payload));
  impl_->reader.finish(pass);
  return copy;
}

Result<LogNumbers> Log::numbers() { return impl_->numbers(); }

Result<void> Log::drop_before(std::uint64_t number) {
  return impl_->journal->drop_before_number(number);
}

Result<std::uint64_t> Log::drop_consumed() {
  VARVE_ASSIGN(arena::ConsumedRecords consumed, impl_->journal->drop_consumed());
  // An error, because a field of the result is easy to overlook while the disk fills.
  if (consumed.obstacle) {
    return std::unexpected(*std::move(consumed.obstacle));
  }
  return consumed.dropped;
}

Result<void> Log::truncate_from(std::uint64_t number) { return impl_->core.truncate_from(number); }

Result<void> Log::restart_at(std::uint64_t number) { return impl_->journal->restart_at(number); }

std::string Log::warning() const {
  std::string text = arena::warning_of(impl_->journal->opening());
  if (impl_->core.options.standalone) {
    return text;
  }
  // Opening cannot convert the log itself: without committed_end, a standalone log would take
  // damage in its last segment for an unfinished batch, and cut it off.
  const std::string& path = impl_->core.path;
  return base::format(
      "{}{}{}: the log is not standalone, so it may be refused after a power failure, and a drop "
      "copies records; stop its writer, and run `varve verify {} && touch {}`",
      text, text.empty() ? "" : "\n", path, base::shell_word(path),
      base::shell_word(path + "/" + std::string(arena::k_standalone_name)));
}

Result<void> Log::close() { return impl_->journal->close(); }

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
