// SPDX-License-Identifier: MIT OR Apache-2.0
// varve/log.h: each function passes its arguments to varve/log.hpp, and needs nothing else.
#include <algorithm>
#include <cstdlib>
#include <exception>
#include <memory>
#include <new>
#include <vector>

#include "varve/log.h"
#include "varve/log.hpp"

struct varve_wal {
  varve::Log log;
  std::string warning = log.warning();
};

struct varve_wal_reader {
  varve::Log::Reader log;
  std::vector<varve_wal_record> batch = {};
};

struct varve_wal_consumer {
  varve::Consumer consumer;
  std::vector<varve_wal_record> batch = {};
};

namespace varve::wal {

namespace {

static_assert(static_cast<int>(ErrorCode::io) + 1 == VARVE_WAL_IO);
static_assert(static_cast<int>(ErrorCode::poisoned) + 1 == VARVE_WAL_POISONED);

// A text that is too long loses its start, which is a path, and keeps the cause and the remedy.
void copy_end(std::string_view text, std::span<char> out) {
  constexpr std::string_view k_cut = "...";
  auto to = out.begin();
  if (text.size() >= out.size()) {
    text.remove_prefix(text.size() - (out.size() - 1 - k_cut.size()));
    to = std::ranges::copy(k_cut, to).out;
  }
  *std::ranges::copy(text, to).out = '\0';
}

varve_wal_code report(varve_wal_error* out, varve_wal_code code, std::string_view reason,
                      std::string_view text, int system_errno = 0) {
  if (out != nullptr) {
    out->code = code;
    out->system_errno = system_errno;
    copy_end(reason, out->reason);
    copy_end(text, out->text);
  }
  return code;
}

// Runs a call that returns Result<void>, unless a pointer that it needs is null. Whatever leaves it
// becomes a code and an error.
template <class Call>
varve_wal_code run(varve_wal_error* out, bool has_pointers, Call call) noexcept {
  if (!has_pointers) {
    return report(out, VARVE_WAL_INVALID_ARGUMENT, "null", "a required pointer is NULL");
  }
  try {
    const Result<void> outcome = call();
    if (outcome) {
      return VARVE_WAL_OK;
    }
    const Error& error = outcome.error();
    return report(out, static_cast<varve_wal_code>(static_cast<int>(error.code) + 1), error.reason,
                  error.text(), error.system_errno);
  } catch (const std::bad_alloc&) {
    return report(out, VARVE_WAL_NO_MEMORY, "no_memory", "out of memory");
  } catch (const std::exception& exception) {
    return report(out, VARVE_WAL_INTERNAL, "internal", exception.what());
  } catch (...) {
    return report(out, VARVE_WAL_INTERNAL, "internal", "unknown exception");
  }
}

template <class T>
void set_if_wanted(T* out, std::type_identity_t<T> value) {
  if (out != nullptr) {
    *out = value;
  }
}

Result<void> give_numbers(Result<std::uint64_t> number, std::uint64_t* out) {
  VARVE_ASSIGN(const std::uint64_t value, std::move(number));
  set_if_wanted(out, value);
  return {};
}

Result<void> give_numbers(Result<LogNumbers> numbers, std::uint64_t* first, std::uint64_t* end) {
  VARVE_ASSIGN(const LogNumbers value, std::move(numbers));
  set_if_wanted(first, value.first);
  set_if_wanted(end, value.end);
  return {};
}

std::optional<std::uint64_t> expectation(std::uint64_t expected) {
  return expected == VARVE_WAL_ANY_NUMBER ? std::nullopt : std::optional(expected);
}

// The log refuses an empty record with a better message than that of a null pointer.
bool is_readable(const varve_wal_bytes& record) {
  return record.data != nullptr || record.size == 0;
}

std::string_view view_of(const varve_wal_bytes& record) {
  return {static_cast<const char*>(record.data), record.size};
}

template <class Handle, class Open>
varve_wal_code open_handle(Handle** handle, bool has_names, varve_wal_error* error, Open open) {
  set_if_wanted(handle, nullptr);
  return run(error, handle != nullptr && has_names, [&]() -> Result<void> {
    VARVE_ASSIGN(auto opened, open());
    *handle = new Handle{std::move(opened)};
    return {};
  });
}

varve_wal_code open_wal_consumer(const char* path, const char* name, Consumer::Start start,
                                 varve_wal_consumer** consumer, varve_wal_error* error) {
  return open_handle(consumer, path != nullptr && name != nullptr, error,
                     [&] { return Consumer::open(path, name, start); });
}

// The next three serve a writer and a reader alike.
template <class Handle>
varve_wal_code read_copy(Handle* handle, std::uint64_t number, void** data, std::size_t* size,
                         varve_wal_error* error) {
  set_if_wanted(data, nullptr);
  set_if_wanted(size, 0);
  return run(error, handle != nullptr && data != nullptr, [&]() -> Result<void> {
    VARVE_ASSIGN(const std::string record, handle->log.read(number));
    auto* const copy = static_cast<char*>(std::malloc(record.size() + 1));
    if (copy == nullptr) {
      throw std::bad_alloc();
    }
    std::copy_n(record.c_str(), record.size() + 1, copy);
    *data = copy;
    set_if_wanted(size, record.size());
    return {};
  });
}

template <class Handle>
varve_wal_code visit_each(Handle* handle, std::uint64_t from, varve_wal_visitor visit, void* user,
                          std::uint64_t* count, varve_wal_error* error) {
  const auto pass_on = [&](std::uint64_t number, std::string_view payload) {
    const varve_wal_record record{number, payload.data(), payload.size()};
    return visit(user, &record) == 0;
  };
  return run(error, handle != nullptr && visit != nullptr,
             [&] { return give_numbers(handle->log.for_each(from, pass_on), count); });
}

template <class Handle>
varve_wal_code give_numbers(Handle* handle, std::uint64_t* first, std::uint64_t* end,
                            varve_wal_error* error) {
  return run(error, handle != nullptr,
             [&] { return give_numbers(handle->log.numbers(), first, end); });
}

template <class Handle, class Read>
varve_wal_code give_batch(Handle* handle, const varve_wal_record** records, std::size_t* count,
                          varve_wal_error* error, Read read) {
  set_if_wanted(records, nullptr);
  set_if_wanted(count, 0);
  return run(error, handle != nullptr && records != nullptr && count != nullptr,
             [&]() -> Result<void> {
               VARVE_ASSIGN(const std::span<const LogRecord> found, read());
               handle->batch.clear();
               for (const auto& [number, payload] : found) {
                 handle->batch.push_back({number, payload.data(), payload.size()});
               }
               *records = handle->batch.data();
               *count = handle->batch.size();
               return {};
             });
}

}  // namespace

extern "C" {

varve_wal_code varve_wal_open(const char* path, varve_wal** log, varve_wal_error* error) {
  return open_handle(log, path != nullptr, error, [&] { return Log::open(path); });
}

const char* varve_wal_warning(const varve_wal* log) {
  return log != nullptr ? log->warning.c_str() : "";
}

varve_wal_code varve_wal_close(varve_wal* log, varve_wal_error* error) {
  const std::unique_ptr<varve_wal> owned(log);
  if (!owned) {
    return VARVE_WAL_OK;
  }
  return run(error, true, [&] { return owned->log.close(); });
}

varve_wal_code varve_wal_append(varve_wal* log, const void* data, size_t size, uint64_t expected,
                                uint64_t* number, varve_wal_error* error) {
  const varve_wal_bytes record{data, size};
  return varve_wal_append_batch(log, &record, 1, expected, number, error);
}

varve_wal_code varve_wal_append_batch(varve_wal* log, const varve_wal_bytes* records, size_t count,
                                      uint64_t expected, uint64_t* number, varve_wal_error* error) {
  const bool has_records =
      count == 0 || (records != nullptr && std::all_of(records, records + count, is_readable));
  return run(error, log != nullptr && has_records, [&] {
    std::vector<std::string_view> views(count);
    std::transform(records, records + count, views.begin(), view_of);
    return give_numbers(log->log.append_batch(views, expectation(expected)), number);
  });
}

varve_wal_code varve_wal_append_unsynced(varve_wal* log, const void* data, size_t size,
                                         uint64_t expected, uint64_t* number,
                                         varve_wal_error* error) {
  const varve_wal_bytes record{data, size};
  return run(error, log != nullptr && is_readable(record), [&] {
    return give_numbers(log->log.append_unsynced(view_of(record), expectation(expected)), number);
  });
}

varve_wal_code varve_wal_sync(varve_wal* log, varve_wal_error* error) {
  return run(error, log != nullptr, [&] { return log->log.sync(); });
}

varve_wal_code varve_wal_read(varve_wal* log, uint64_t number, void** data, size_t* size,
                              varve_wal_error* error) {
  return read_copy(log, number, data, size, error);
}

void varve_wal_free(void* data) { std::free(data); }

varve_wal_code varve_wal_for_each(varve_wal* log, uint64_t from, varve_wal_visitor visit,
                                  void* user, uint64_t* count, varve_wal_error* error) {
  return visit_each(log, from, visit, user, count, error);
}

varve_wal_code varve_wal_numbers(varve_wal* log, uint64_t* first, uint64_t* end,
                                 varve_wal_error* error) {
  return give_numbers(log, first, end, error);
}

varve_wal_code varve_wal_drop_before(varve_wal* log, uint64_t number, varve_wal_error* error) {
  return run(error, log != nullptr, [&] { return log->log.drop_before(number); });
}

varve_wal_code varve_wal_drop_consumed(varve_wal* log, uint64_t* count, varve_wal_error* error) {
  return run(error, log != nullptr, [&] { return give_numbers(log->log.drop_consumed(), count); });
}

varve_wal_code varve_wal_truncate_from(varve_wal* log, uint64_t number, varve_wal_error* error) {
  return run(error, log != nullptr, [&] { return log->log.truncate_from(number); });
}

varve_wal_code varve_wal_restart_at(varve_wal* log, uint64_t number, varve_wal_error* error) {
  return run(error, log != nullptr, [&] { return log->log.restart_at(number); });
}

varve_wal_code varve_wal_reader_open(const char* path, varve_wal_reader** reader,
                                     varve_wal_error* error) {
  return open_handle(reader, path != nullptr, error, [&] { return Log::Reader::open(path); });
}

void varve_wal_reader_close(varve_wal_reader* reader) { delete reader; }

varve_wal_code varve_wal_reader_read(varve_wal_reader* reader, uint64_t number, void** data,
                                     size_t* size, varve_wal_error* error) {
  return read_copy(reader, number, data, size, error);
}

varve_wal_code varve_wal_reader_for_each(varve_wal_reader* reader, uint64_t from,
                                         varve_wal_visitor visit, void* user, uint64_t* count,
                                         varve_wal_error* error) {
  return visit_each(reader, from, visit, user, count, error);
}

varve_wal_code varve_wal_reader_numbers(varve_wal_reader* reader, uint64_t* first, uint64_t* end,
                                        varve_wal_error* error) {
  return give_numbers(reader, first, end, error);
}

varve_wal_code varve_wal_reader_read_batch(varve_wal_reader* reader, uint64_t from, size_t limit,
                                           uint32_t wait_ms, const varve_wal_record** records,
                                           size_t* count, varve_wal_error* error) {
  return give_batch(reader, records, count, error, [&] {
    return reader->log.read_batch(from, limit, std::chrono::milliseconds(wait_ms));
  });
}

varve_wal_code varve_wal_consumer_open(const char* path, const char* name,
                                       varve_wal_consumer** consumer, varve_wal_error* error) {
  return open_wal_consumer(path, name, Consumer::Start::first, consumer, error);
}

varve_wal_code varve_wal_consumer_open_at_end(const char* path, const char* name,
                                              varve_wal_consumer** consumer,
                                              varve_wal_error* error) {
  return open_wal_consumer(path, name, Consumer::Start::end, consumer, error);
}

void varve_wal_consumer_close(varve_wal_consumer* consumer) { delete consumer; }

varve_wal_code varve_wal_consumer_read_batch(varve_wal_consumer* consumer, size_t limit,
                                             uint32_t wait_ms, const varve_wal_record** records,
                                             size_t* count, varve_wal_error* error) {
  return give_batch(consumer, records, count, error, [&] {
    return consumer->consumer.read_batch(limit, std::chrono::milliseconds(wait_ms));
  });
}

varve_wal_code varve_wal_consumer_commit(varve_wal_consumer* consumer, varve_wal_error* error) {
  return run(error, consumer != nullptr, [&] { return consumer->consumer.commit(); });
}

varve_wal_code varve_wal_consumer_commit_through(varve_wal_consumer* consumer, uint64_t last,
                                                 varve_wal_error* error) {
  return run(error, consumer != nullptr, [&] { return consumer->consumer.commit(last); });
}

varve_wal_code varve_wal_consumer_skip_damage(varve_wal_consumer* consumer, uint64_t* first,
                                              uint64_t* end, varve_wal_error* error) {
  return run(error, consumer != nullptr,
             [&] { return give_numbers(consumer->consumer.skip_damage(), first, end); });
}

varve_wal_code varve_wal_consumer_remove(varve_wal_consumer* consumer, varve_wal_error* error) {
  return run(error, consumer != nullptr, [&] { return consumer->consumer.remove(); });
}

}  // extern "C"

}  // namespace varve::wal
