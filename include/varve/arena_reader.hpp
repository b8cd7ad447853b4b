// SPDX-License-Identifier: MIT OR Apache-2.0
// Reading an arena journal by position: the read side of a write-ahead log.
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

struct ReaderOptions {
  std::string key_file;  // as JournalOptions::key_file
};

// Takes no lock and never writes, so it works concurrently with a writer in any process. It sees a
// record once it is written, which may be before it is durable. One thread at a time.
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

 private:
  class Impl;
  explicit LogReader(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::arena
