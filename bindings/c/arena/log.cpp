// SPDX-License-Identifier: MIT OR Apache-2.0
// The C interface's write-ahead log.
#include <memory>
#include <vector>

#include "bindings/c/handles.hpp"
#include "io/fork.hpp"
#include "store/backup/backup_directory.hpp"
#include "varve/arena_consumer.hpp"

using namespace varve;

struct varve_log {
  std::unique_ptr<arena::Journal> journal;
  io::ProcessTag process = {};
};

struct varve_log_reader {
  std::unique_ptr<arena::LogReader> reader;
};

struct varve_consumer {
  std::unique_ptr<arena::Consumer> consumer;
};

namespace {

varve_position c_position(arena::Position position) {
  return {position.generation, position.offset};
}

arena::Position native_position(varve_position position) {
  return {position.generation, position.offset};
}

varve_log_record c_log_record(const arena::Record& record) {
  return {c_position(record.position),
          c_position(record.next),
          {record.payload.data(), record.payload.size()}};
}

Result<std::vector<std::span<const std::byte>>> native_payloads(const varve_bytes* records,
                                                                std::size_t count) {
  VARVE_TRY(c::require(records != nullptr || count == 0, "records"));
  std::vector<std::span<const std::byte>> payloads(count);
  for (std::size_t i = 0; i < count; ++i) {
    VARVE_TRY(c::require(records[i].data != nullptr, "a record's data"));
    payloads[i] = {static_cast<const std::byte*>(records[i].data), records[i].size};
  }
  return payloads;
}

arena::Durability native_durability(int sync) {
  return sync != 0 ? arena::Durability::synced : arena::Durability::written;
}

Result<void> require_known_flags(std::uint32_t flags, std::uint32_t known) {
  if ((flags & ~known) != 0) {
    return fail(ErrorCode::invalid_argument, "flags",
                "this version does not know one of the flags");
  }
  return {};
}

varve_code open_consumer(decltype(arena::Consumer::open)& opener, const char* path,
                         const char* name, varve_consumer** consumer, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(path != nullptr && name != nullptr && consumer != nullptr,
                         "path, name and consumer"));
    *consumer = nullptr;
    VARVE_ASSIGN(auto opened, opener(io::posix_file_system(), path, name));
    *consumer = new varve_consumer{std::move(opened)};
    return {};
  });
}

}  // namespace

extern "C" {

varve_code varve_log_open(const char* path, varve_log** log, varve_error** error) {
  return varve_log_open_with_key(path, nullptr, log, error);
}

varve_code varve_log_open_with_key(const char* path, const char* key_file, varve_log** log,
                                   varve_error** error) {
  return varve_log_open_with_flags(path, key_file, 0, log, error);
}

varve_code varve_log_open_with_flags(const char* path, const char* key_file, uint32_t flags,
                                     varve_log** log, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(path != nullptr && log != nullptr, "path and log"));
    *log = nullptr;
    arena::JournalOptions options;
    options.key_file = key_file != nullptr ? key_file : "";
    VARVE_TRY(require_known_flags(flags, VARVE_LOG_CREATE | VARVE_LOG_KEEP_VALID_PREFIX |
                                             VARVE_LOG_FILL_SEGMENTS | VARVE_LOG_LAZY_DROP |
                                             VARVE_LOG_WITHOUT_HOLES | VARVE_LOG_STANDALONE));
    options.standalone = (flags & VARVE_LOG_STANDALONE) != 0;
    options.lazy_drop = (flags & VARVE_LOG_LAZY_DROP) != 0;
    options.without_holes = (flags & VARVE_LOG_WITHOUT_HOLES) != 0;
    options.keep_valid_prefix = (flags & VARVE_LOG_KEEP_VALID_PREFIX) != 0;
    if ((flags & VARVE_LOG_FILL_SEGMENTS) != 0) {
      options.segment_bytes = 0;
    }
    const auto open =
        (flags & VARVE_LOG_CREATE) != 0 ? arena::Journal::open_or_create : arena::Journal::open;
    VARVE_ASSIGN(auto journal, open(io::posix_file_system(),
                                    store::store_path(io::posix_file_system(), path), options));
    *log = new varve_log{std::move(journal)};
    return {};
  });
}

varve_code varve_log_append(varve_log* log, const varve_bytes* records, size_t count, int sync,
                            varve_position* positions, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(log != nullptr, "log"));
    VARVE_ASSIGN(const auto payloads, native_payloads(records, count));
    VARVE_ASSIGN(const auto appended, log->journal->append_all(payloads, native_durability(sync)));
    if (positions != nullptr) {
      std::ranges::transform(appended, positions, c_position);
    }
    return {};
  });
}

varve_code varve_log_sync(varve_log* log, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(log != nullptr, "log"));
    return log->journal->sync();
  });
}

varve_code varve_log_end(varve_log* log, varve_position* end, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(log != nullptr && end != nullptr, "log and end"));
    if (log->process.inherited()) {
      return log->journal->sync();  // for its refusal, which end() cannot return
    }
    *end = c_position(log->journal->end().position);
    return {};
  });
}

varve_code varve_log_drop_before(varve_log* log, varve_position position, varve_position* first,
                                 varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(log != nullptr, "log"));
    VARVE_ASSIGN(const arena::Position moved, log->journal->drop_before(native_position(position)));
    if (first != nullptr) {
      *first = c_position(moved);
    }
    return {};
  });
}

varve_code varve_log_open_or_create(const char* path, varve_log** log, varve_error** error) {
  return varve_log_open_with_flags(path, nullptr, VARVE_LOG_CREATE, log, error);
}

varve_code varve_log_numbers(varve_log* log, uint64_t* first, uint64_t* end, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(
        c::require(log != nullptr && first != nullptr && end != nullptr, "log, first and end"));
    VARVE_ASSIGN(const arena::RecordNumbers numbers, log->journal->numbers());
    *first = numbers.first;
    *end = numbers.end;
    return {};
  });
}

varve_code varve_log_append_numbered(varve_log* log, const varve_bytes* records, size_t count,
                                     int sync, uint64_t* first, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(log != nullptr && first != nullptr, "log and first"));
    VARVE_ASSIGN(const auto payloads, native_payloads(records, count));
    VARVE_ASSIGN(*first, log->journal->append_numbered(payloads, native_durability(sync)));
    return {};
  });
}

varve_code varve_log_drop_before_number(varve_log* log, uint64_t number, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(log != nullptr, "log"));
    return log->journal->drop_before_number(number);
  });
}

varve_code varve_log_drop_consumed(varve_log* log, uint64_t* dropped, varve_error** obstacle,
                                   varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    if (obstacle != nullptr) {
      *obstacle = nullptr;
    }
    VARVE_TRY(c::require(log != nullptr, "log"));
    VARVE_ASSIGN(const arena::ConsumedRecords consumed, log->journal->drop_consumed());
    if (dropped != nullptr) {
      *dropped = consumed.dropped;
    }
    if (consumed.obstacle) {
      c::give_error(*consumed.obstacle, obstacle);
    }
    return {};
  });
}

varve_code varve_log_truncate_after(varve_log* log, uint64_t number, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(log != nullptr, "log"));
    return log->journal->truncate_after(number);
  });
}

varve_code varve_log_restart_at(varve_log* log, uint64_t number, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(log != nullptr, "log"));
    return log->journal->restart_at(number);
  });
}

varve_code varve_log_close(varve_log* log, varve_error** error) {
  const std::unique_ptr<varve_log> owned(log);
  return c::guarded(error, [&] { return owned ? owned->journal->close() : Result<void>(); });
}

varve_code varve_log_reader_open(const char* path, varve_log_reader** reader, varve_error** error) {
  return varve_log_reader_open_with_key(path, nullptr, reader, error);
}

varve_code varve_log_reader_open_with_key(const char* path, const char* key_file,
                                          varve_log_reader** reader, varve_error** error) {
  return varve_log_reader_open_with_flags(path, key_file, 0, reader, error);
}

varve_code varve_log_reader_open_with_flags(const char* path, const char* key_file, uint32_t flags,
                                            varve_log_reader** reader, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(path != nullptr && reader != nullptr, "path and reader"));
    *reader = nullptr;
    VARVE_TRY(require_known_flags(flags, VARVE_LOG_READER_DURABLE));
    const arena::ReaderOptions options{key_file != nullptr ? key_file : "",
                                       (flags & VARVE_LOG_READER_DURABLE) != 0};
    VARVE_ASSIGN(auto opened,
                 arena::LogReader::open(io::posix_file_system(),
                                        store::store_path(io::posix_file_system(), path), options));
    *reader = new varve_log_reader{std::move(opened)};
    return {};
  });
}

varve_code varve_log_reader_first(varve_log_reader* reader, varve_position* first,
                                  varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(reader != nullptr && first != nullptr, "reader and first"));
    VARVE_ASSIGN(const arena::Position position, reader->reader->first());
    *first = c_position(position);
    return {};
  });
}

varve_code varve_log_reader_read(varve_log_reader* reader, varve_position position,
                                 varve_log_record* record, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(reader != nullptr && record != nullptr, "reader and record"));
    VARVE_ASSIGN(const arena::Record found, reader->reader->read(native_position(position)));
    *record = c_log_record(found);
    return {};
  });
}

varve_code varve_log_reader_next(varve_log_reader* reader, varve_position position,
                                 uint32_t wait_ms, varve_log_record* record, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(reader != nullptr && record != nullptr, "reader and record"));
    VARVE_ASSIGN(const auto found, reader->reader->next(native_position(position),
                                                        std::chrono::milliseconds(wait_ms)));
    *record = found ? c_log_record(*found) : varve_log_record{position, position, {nullptr, 0}};
    return {};
  });
}

varve_code varve_log_reader_first_number(varve_log_reader* reader, uint64_t* first,
                                         varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(reader != nullptr && first != nullptr, "reader and first"));
    VARVE_ASSIGN(*first, reader->reader->first_number());
    return {};
  });
}

varve_code varve_log_reader_skip_damage(varve_log_reader* reader, uint64_t number, uint64_t* next,
                                        varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(reader != nullptr && next != nullptr, "reader and next"));
    VARVE_ASSIGN(*next, reader->reader->skip_damage(number));
    return {};
  });
}

varve_code varve_log_reader_read_number(varve_log_reader* reader, uint64_t number, uint32_t wait_ms,
                                        varve_bytes* payload, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(reader != nullptr && payload != nullptr, "reader and payload"));
    VARVE_ASSIGN(const auto found,
                 reader->reader->read_number(number, std::chrono::milliseconds(wait_ms)));
    *payload =
        found ? varve_bytes{found->payload.data(), found->payload.size()} : varve_bytes{nullptr, 0};
    return {};
  });
}

varve_code varve_log_reader_read_batch(varve_log_reader* reader, uint64_t number, size_t limit,
                                       uint32_t wait_ms, varve_bytes* payloads, size_t* count,
                                       varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(reader != nullptr && payloads != nullptr && count != nullptr,
                         "reader, payloads and count"));
    *count = 0;
    VARVE_ASSIGN(const auto found,
                 reader->reader->read_batch(number, limit, std::chrono::milliseconds(wait_ms)));
    for (const arena::NumberedRecord& record : found) {
      payloads[(*count)++] = {record.payload.data(), record.payload.size()};
    }
    return {};
  });
}

void varve_log_reader_close(varve_log_reader* reader) { delete reader; }

varve_code varve_consumer_open(const char* path, const char* name, varve_consumer** consumer,
                               varve_error** error) {
  return open_consumer(arena::Consumer::open, path, name, consumer, error);
}

varve_code varve_consumer_open_at_end(const char* path, const char* name, varve_consumer** consumer,
                                      varve_error** error) {
  return open_consumer(arena::Consumer::open_at_end, path, name, consumer, error);
}

varve_code varve_consumer_read_batch(varve_consumer* consumer, size_t limit, uint32_t wait_ms,
                                     varve_bytes* payloads, uint64_t* first, size_t* count,
                                     varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(
        consumer != nullptr && payloads != nullptr && first != nullptr && count != nullptr,
        "consumer, payloads, first and count"));
    *count = 0;
    VARVE_ASSIGN(const auto found,
                 consumer->consumer->read_batch(limit, std::chrono::milliseconds(wait_ms)));
    *first = consumer->consumer->place();
    for (const arena::NumberedRecord& record : found) {
      payloads[(*count)++] = {record.payload.data(), record.payload.size()};
    }
    return {};
  });
}

varve_code varve_consumer_commit(varve_consumer* consumer, uint64_t last, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(consumer != nullptr, "consumer"));
    return consumer->consumer->commit(last);
  });
}

varve_code varve_consumer_skip_damage(varve_consumer* consumer, uint64_t* first, uint64_t* end,
                                      varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(consumer != nullptr && first != nullptr && end != nullptr,
                         "consumer, first and end"));
    VARVE_ASSIGN(const arena::RecordNumbers skipped, consumer->consumer->skip_damage());
    *first = skipped.first;
    *end = skipped.end;
    return {};
  });
}

varve_code varve_consumer_remove(varve_consumer* consumer, varve_error** error) {
  return c::guarded(error, [&]() -> Result<void> {
    VARVE_TRY(c::require(consumer != nullptr, "consumer"));
    return consumer->consumer->remove();
  });
}

void varve_consumer_close(varve_consumer* consumer) { delete consumer; }

}  // extern "C"
