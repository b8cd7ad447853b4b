// SPDX-License-Identifier: MIT OR Apache-2.0
// A log: a directory of records, which are any bytes, under consecutive numbers from 0.
// docs/guide/logs.md is the guide. log.h has the same calls for C and for older C++. arena.hpp has
// Warm's stores and other settings.
#pragma once

#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>

#include "varve/result.hpp"

namespace varve {

// The numbers from `first` up to, but not including, `end`.
struct LogNumbers {
  std::uint64_t first = 0;
  std::uint64_t end = 0;
  friend bool operator==(const LogNumbers&, const LogNumbers&) = default;
};

struct LogRecord {
  std::uint64_t number = 0;
  std::string_view payload;
};

// The one writer of a log. Threads may share it: their appends share syncs, and their reads wait
// for none. A change other than append_unsynced() is durable when its call returns, and reads see
// it only then. After a failed write or sync, changes fail with ErrorCode::poisoned until the log
// is opened again. A failure that wrote nothing leaves the log usable.
class Log {
 public:
  // Creates a standalone log if `path` is missing or an empty directory. An existing log is
  // recovered, and keeps its settings. ErrorCode::locked if it has another writer.
  [[nodiscard]] static Result<Log> open(const std::string& path);
  Log(Log&& other) noexcept;
  Log& operator=(Log&& other) noexcept;
  ~Log();

  // Appends a record of 1 to 52,428,800 bytes, and returns its number. If that would not be
  // `expected`, it appends nothing and fails with the reason "unexpected-number".
  [[nodiscard]] Result<std::uint64_t> append(std::string_view record,
                                             std::optional<std::uint64_t> expected = {});
  // The same for consecutive records, with one sync; the number is that of the first. In a
  // standalone log, as open() creates it, a batch is all or nothing: after a crash or a failed
  // call, and for readers and backups. It may take 64 MiB as stored, with 16 bytes for each record
  // and for its end; a larger one fails with the reason "batch-size", and appends nothing.
  [[nodiscard]] Result<std::uint64_t> append_batch(std::span<const std::string_view> records,
                                                   std::optional<std::uint64_t> expected = {});
  // As append(), but without a sync. The record survives a crash of the process at once, and a
  // power failure after the next sync(), append() or close(). This object's reads see it at once.
  // It does not wait for another thread's sync().
  [[nodiscard]] Result<std::uint64_t> append_unsynced(std::string_view record,
                                                      std::optional<std::uint64_t> expected = {});
  // Makes all earlier appends durable.
  [[nodiscard]] Result<void> sync();

  // Calls visit(number, record) for the records that the log has now, from number `from` on, and
  // returns their count. 0 means the oldest record; any other dropped number is an error, and so
  // is a damaged record. `visit` may use the log, and may return false to stop.
  template <std::invocable<std::uint64_t, std::string_view> Visit>
  [[nodiscard]] Result<std::uint64_t> for_each(std::uint64_t from, Visit&& visit) {
    return replay(from, visitor_of(visit));
  }
  [[nodiscard]] Result<std::string> read(std::uint64_t number);
  // `end` is the number that the next record gets.
  [[nodiscard]] Result<LogNumbers> numbers();

  // Removes the records before `number`. The others keep their numbers.
  [[nodiscard]] Result<void> drop_before(std::uint64_t number);
  // Removes the records that every Consumer has committed, and returns their count: 0 if there is
  // no consumer. It fails if a consumer's place is unusable; appends still work then.
  [[nodiscard]] Result<std::uint64_t> drop_consumed();
  // Removes record `number` and all later ones, so that the next record gets that number.
  [[nodiscard]] Result<void> truncate_from(std::uint64_t number);
  // Removes all records. The next one gets `number`.
  [[nodiscard]] Result<void> restart_at(std::uint64_t number);

  // What an operator should know: that dropped records have returned, or that the log is not
  // standalone. Normally empty.
  [[nodiscard]] std::string warning() const;
  // Syncs, and lets another writer open the log. So does the destructor, but it reports no failure.
  [[nodiscard]] Result<void> close();

  class Reader;
  class Impl;

 private:
  using Visitor = std::function<bool(std::uint64_t, std::string_view)>;
  template <class Visit>
  static Visitor visitor_of(Visit& visit);
  explicit Log(std::unique_ptr<Impl> impl);
  [[nodiscard]] Result<std::uint64_t> replay(std::uint64_t from, const Visitor& visit);
  std::unique_ptr<Impl> impl_;
};

// Reads a log that any process may be writing, and keeps no place in it. It takes no lock, needs no
// write access, and returns only durable records. One thread at a time.
class Log::Reader {
 public:
  [[nodiscard]] static Result<Reader> open(const std::string& path);
  Reader(Reader&& other) noexcept;
  Reader& operator=(Reader&& other) noexcept;
  ~Reader();

  // These three are as in Log.
  template <std::invocable<std::uint64_t, std::string_view> Visit>
  [[nodiscard]] Result<std::uint64_t> for_each(std::uint64_t from, Visit&& visit) {
    return replay(from, visitor_of(visit));
  }
  [[nodiscard]] Result<std::string> read(std::uint64_t number);
  [[nodiscard]] Result<LogNumbers> numbers();

  // From 1 to `limit` records from number `from` on, which are valid until the next call. 0 means
  // the oldest record. At the end of the log it waits for up to `wait`, and then returns none. If
  // it continues the last batch, and a truncation has removed records of that one, it fails with
  // the reason "truncated".
  [[nodiscard]] Result<std::span<const LogRecord>> read_batch(std::uint64_t from, std::size_t limit,
                                                              std::chrono::milliseconds wait = {});

  class Impl;

 private:
  explicit Reader(std::unique_ptr<Impl> impl);
  [[nodiscard]] Result<std::uint64_t> replay(std::uint64_t from, const Visitor& visit);
  std::unique_ptr<Impl> impl_;
};

// A named reader whose place the log keeps, so that it takes each durable record at least once. It
// works in any process, with or without a running writer. One thread at a time.
class Consumer {
 public:
  enum class Start : std::uint8_t { first, end };

  // `name` has 1 to 64 letters, digits, '_' and '-'. A new consumer begins at `start`, and an
  // existing one at its place. ErrorCode::locked if another handle has this name.
  [[nodiscard]] static Result<Consumer> open(const std::string& path, const std::string& name,
                                             Start start = Start::first);
  Consumer(Consumer&& other) noexcept;
  Consumer& operator=(Consumer&& other) noexcept;
  ~Consumer();

  // Up to `limit` records from the place on, which are valid until the next read. If there are
  // none, it waits for up to `wait`. Without a commit(), the same call returns the same records.
  [[nodiscard]] Result<std::span<const LogRecord>> read_batch(std::size_t limit,
                                                              std::chrono::milliseconds wait = {});
  // Durably moves the place past the last batch, or only past its record `last`.
  [[nodiscard]] Result<void> commit(std::optional<std::uint64_t> last = {});
  // Durably moves the place past damaged records, and returns their numbers.
  [[nodiscard]] Result<LogNumbers> skip_damage();
  // Deletes the place, so that the log no longer keeps records for this name.
  [[nodiscard]] Result<void> remove();

  class Impl;

 private:
  explicit Consumer(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

template <class Visit>
Log::Visitor Log::visitor_of(Visit& visit) {
  return [&visit](std::uint64_t number, std::string_view record) {
    using Answer = std::invoke_result_t<Visit&, std::uint64_t, std::string_view>;
    if constexpr (std::is_void_v<Answer>) {
      visit(number, record);
      return true;
    } else {
      static_assert(std::same_as<Answer, bool>, "the visitor of for_each must return void or bool");
      return visit(number, record);
    }
  };
}

}  // namespace varve
