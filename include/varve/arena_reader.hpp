// SPDX-License-Identifier: MIT OR Apache-2.0
// Reading an arena journal by position or by number: the read side of a write-ahead log.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "varve/arena.hpp"

namespace varve::arena {

struct Record {
  Position position;
  Position next;                       // where to continue
  std::span<const std::byte> payload;  // verified; valid until the reader's next call
};

struct NumberedRecord {
  std::uint64_t number = 0;  // see RecordNumbers
  Position position;
  std::span<const std::byte> payload;  // as in Record
};

struct ReaderOptions {
  std::string key_file;  // as JournalOptions::key_file
  // Return a record only once it is durable, so that its number can be kept across a power failure.
  // The reader syncs the segment itself, unless it knows that the writer has. Always on in a log
  // with JournalOptions::standalone, where a read that may wait first waits for the writer's sync.
  bool durable = false;
};

// Takes no lock and never writes, so it works concurrently with a writer in any process. It sees a
// record once it is written, which may be before it is durable (but see ReaderOptions). One thread
// at a time.
//
// ErrorCode::invalid_argument: `stale-position` for a position of another generation, `position`
// for one that is not at a record. ErrorCode::damaged: the record is corrupt.
class LogReader {
 public:
  static Result<std::unique_ptr<LogReader>> open(io::FileSystem& files, const std::string& path,
                                                 const ReaderOptions& options = {});
  ~LogReader();
  LogReader(const LogReader&) = delete;
  LogReader& operator=(const LogReader&) = delete;

  // The start of the live generation.
  Result<Position> first();
  // The record at `position`, without a scan: normally one read call.
  Result<Record> read(Position position);
  // The record at `position`, or the following one if that is the end of a segment. At the end of
  // the log, or at a torn last record, polls for up to `wait` and then returns nullopt.
  Result<std::optional<Record>> next(Position position, std::chrono::milliseconds wait = {});

  // The number of the oldest record, or of the next one if the log is empty.
  [[nodiscard]] Result<std::uint64_t> first_number();
  // The record with this number, across drops. If it is the next to be appended, polls for up to
  // `wait` and then returns nullopt. Ascending numbers cost as much as next(); others are found by
  // counting frame headers from the nearest place that this reader knows.
  //
  // ErrorCode::invalid_argument: `number-dropped` before the first record, `number-ahead` past the
  // end, and `truncated` if the record before it, which this reader returned last, was removed by
  // a truncation or is another one now.
  [[nodiscard]] Result<std::optional<NumberedRecord>> read_number(
      std::uint64_t number, std::chrono::milliseconds wait = {});
  // As read_number(), and also the records after it that the same read of the file yields, up to
  // `limit` in all. Only an empty result means the end of the log. It is valid until the next call.
  [[nodiscard]] Result<std::span<const NumberedRecord>> read_batch(
      std::uint64_t number, std::size_t limit, std::chrono::milliseconds wait = {});
  // The first number from this one on whose record is not damaged, which may be the end of the log.
  // ErrorCode::damaged if the damage hides how many records are lost; the log then needs a repair.
  [[nodiscard]] Result<std::uint64_t> skip_damage(std::uint64_t number);

 private:
  friend struct BareReader;
  class Impl;
  explicit LogReader(std::unique_ptr<Impl> impl);

  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::arena
