// SPDX-License-Identifier: MIT OR Apache-2.0
// A log: a directory of records, which are any bytes, under consecutive numbers from 0.
// docs/guide/logs.md is the guide. arena.hpp has Warm's stores, unsynced appends and other
// settings.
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

// The one writer of a log. Threads may share it, and their appends share syncs. A change is durable
// when its call returns. After a failed write or sync, calls fail with ErrorCode::poisoned until
// the log is opened again.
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
  // The same for consecutive records, with one sync; the number is that of the first. A batch is
  // not atomic: a crash during the call may keep only its first records.
  [[nodiscard]] Result<std::uint64_t> append_batch(std::span<const std::string_view> records,
                                                   std::optional<std::uint64_t> expected = {});

  // Calls visit(number, record) for the records that the log has now, from number `from` on, and
  // returns their count. 0 means the oldest record; any other dropped number is an error, and so
  // is a damaged record. `visit` may use the log, and may return false to stop.
  template <std::invocable<std::uint64_t, std::string_view> Visit>
  [[nodiscard]] Result<std::uint64_t> for_each(std::uint64_t from, Visit&& visit);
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

  // What opening found that an operator should know, such as lost records. Normally empty.
  [[nodiscard]] std::string warning() const;
  // Lets another writer open the log, as the destructor does.
  [[nodiscard]] Result<void> close();

  class Impl;

 private:
  using Visitor = std::function<bool(std::uint64_t, std::string_view)>;
  explicit Log(std::unique_ptr<Impl> impl);
  [[nodiscard]] Result<std::uint64_t> replay(std::uint64_t from, const Visitor& visit);
  std::unique_ptr<Impl> impl_;
};

struct LogRecord {
  std::uint64_t number = 0;
  std::string_view payload;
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

template <std::invocable<std::uint64_t, std::string_view> Visit>
Result<std::uint64_t> Log::for_each(std::uint64_t from, Visit&& visit) {
  return replay(from, [&visit](std::uint64_t number, std::string_view record) {
    using Answer = std::invoke_result_t<Visit&, std::uint64_t, std::string_view>;
    if constexpr (std::is_void_v<Answer>) {
      visit(number, record);
      return true;
    } else {
      static_assert(std::same_as<Answer, bool>, "the visitor of for_each must return void or bool");
      return visit(number, record);
    }
  });
}

}  // namespace varve
