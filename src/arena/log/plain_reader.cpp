// SPDX-License-Identifier: MIT OR Apache-2.0
// varve::Log::Reader: the calls of varve::Log on a durable LogReader.
#include <utility>

#include "arena/log/bare_reader.hpp"
#include "arena/log/plain_log.hpp"

namespace varve {

namespace {

// As LogReader::read_batch(), where 0 means the oldest record even if a drop is in progress.
Result<std::span<const arena::NumberedRecord>> read_batch_from(arena::LogReader& reader,
                                                               std::uint64_t from,
                                                               std::size_t limit,
                                                               std::chrono::milliseconds wait) {
  auto records = reader.read_batch(from, limit, wait);
  while (from == 0 && !records && records.error().reason == "number-dropped") {
    arena::BareReader::forget_last_read(reader);
    records = reader.read_batch(records.error().expected.value, limit, wait);
  }
  return records;
}

}  // namespace

Result<Log::Reader> Log::Reader::Impl::open(io::FileSystem& files, const std::string& path) {
  VARVE_TRY(require_log_path(path));
  VARVE_ASSIGN(const arena::StoreMap map, arena::map_bare_log(files, path));
  if (!map.is_bare()) {
    return fail(ErrorCode::invalid_argument, "not-bare",
                "this is a store of Warm, not a log; read it with arena::LogReader", path);
  }
  auto impl = std::make_unique<Impl>(files, path);
  VARVE_TRY(impl->use());
  return Reader(std::move(impl));
}

Result<arena::LogReader*> Log::Reader::Impl::use() {
  if (!idle) {
    VARVE_ASSIGN(idle, arena::BareReader::open(files_, path, {.key_file = "", .durable = true}));
  }
  return idle.get();
}

Log::Reader::Reader(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Log::Reader::Reader(Reader&& other) noexcept = default;
Log::Reader& Log::Reader::operator=(Reader&& other) noexcept = default;
Log::Reader::~Reader() = default;

Result<Log::Reader> Log::Reader::open(const std::string& path) {
  return Impl::open(io::posix_file_system(), path);
}

Result<LogNumbers> Log::Reader::numbers() {
  VARVE_ASSIGN(arena::LogReader* const reader, impl_->use());
  VARVE_ASSIGN(const arena::RecordNumbers now, arena::BareReader::numbers(*reader));
  return LogNumbers{now.first, now.end};
}

Result<std::string> Log::Reader::read(std::uint64_t number) {
  VARVE_ASSIGN(arena::LogReader* const reader, impl_->use());
  arena::BareReader::forget_last_read(*reader);
  VARVE_ASSIGN(const auto record, reader->read_number(number));
  if (!record) {
    return arena::number_ahead(number, number, impl_->path);
  }
  return std::string(base::as_text(record->payload));
}

Result<std::span<const LogRecord>> Log::Reader::read_batch(std::uint64_t from, std::size_t limit,
                                                           std::chrono::milliseconds wait) {
  VARVE_ASSIGN(arena::LogReader* const reader, impl_->use());
  VARVE_ASSIGN(const auto records, read_batch_from(*reader, from, limit, wait));
  impl_->batch.clear();
  for (const arena::NumberedRecord& record : records) {
    impl_->batch.push_back({record.number, base::as_text(record.payload)});
  }
  return impl_->batch;
}

Result<std::uint64_t> Log::Reader::replay(std::uint64_t from, const Visitor& visit) {
  // Reads begin small, since the visitor may stop early.
  constexpr std::uint64_t k_first_read_records = 32;
  // If damage hides the end of the log, the replay goes up to that damage and reports it.
  auto now = numbers();
  if (!now && now.error().code != ErrorCode::damaged) {
    return std::unexpected(std::move(now).error());
  }
  VARVE_ASSIGN(const LogNumbers rest,
               replayed_numbers(from, now.value_or(LogNumbers{0, UINT64_MAX}), impl_->path));
  VARVE_TRY(impl_->use());
  auto reader = std::move(impl_->idle);
  arena::BareReader::forget_last_read(*reader);
  std::uint64_t count = 0;
  bool continues = rest.first != rest.end;
  for (std::uint64_t next = from; continues;) {
    VARVE_ASSIGN(const auto records,
                 read_batch_from(*reader, next, k_first_read_records + count, {}));
    if (records.empty() && now && next != 0) {
      return fail(ErrorCode::invalid_argument, "truncated",
                  "the log was truncated while it was read, and no longer has record " +
                      std::to_string(next),
                  impl_->path);
    }
    continues = !records.empty() && records.front().number < rest.end;
    for (auto record = records.begin(); continues && record != records.end(); ++record) {
      ++count;
      next = record->number + 1;
      continues = visit(record->number, base::as_text(record->payload)) && next < rest.end;
    }
  }
  arena::BareReader::forget_last_read(*reader);  // it may have read ahead
  impl_->idle = std::move(reader);
  return count;
}

}  // namespace varve
