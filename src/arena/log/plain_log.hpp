// SPDX-License-Identifier: MIT OR Apache-2.0
// The inside of varve::Log and varve::Consumer, which take any file system here. Nothing that they
// call may refer to k_engine_calls (arena/read/engine_calls.hpp).
#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "arena/write/journal.hpp"
#include "base/mutex.hpp"
#include "varve/arena_consumer.hpp"
#include "varve/log.hpp"

namespace varve {

class Log::Impl {
 public:
  // A reader that knows where its last read ended, and so notices a truncation before that place.
  struct Reading {
    std::unique_ptr<arena::LogReader> reader;
    std::uint64_t generation = 0;  // that it read last
    // The rest of its last batch. Reading that again would cost a search for its place.
    std::span<const arena::NumberedRecord> unvisited;
  };
  // One pass over records that the log had when the pass began. For one thread at a time.
  struct Replay {
    LogNumbers rest;
    Reading reading = {};
  };

  static Result<Log> open(io::FileSystem& files, const std::string& path);
  static Impl& of(Log& log) { return *log.impl_; }
  explicit Impl(std::unique_ptr<arena::Journal::Impl> opened);

  // `from` is as for Log::for_each().
  Result<Replay> begin_replay(std::uint64_t from) const;
  // Visits the rest of the records, or until `visit` returns false.
  Result<void> resume(Replay& replay, const Visitor& visit);
  // Keeps the reader for the next replay.
  void end_replay(Replay replay);
  // Closes a reader of a replaced generation, whose segments keep their disk space while open.
  void release_removed_segments();
  Result<void> close();

  arena::Journal::Impl& core;  // of `journal`
  const std::unique_ptr<arena::Journal> journal;

 private:
  Result<Reading> take_reading();
  Reading exchange_idle(Reading other);

  base::Mutex idle_mutex_;
  // A replay takes it away, so replays can nest and overlap.
  Reading idle_ VARVE_GUARDED_BY(idle_mutex_);
};

class Consumer::Impl {
 public:
  static Result<Consumer> open(io::FileSystem& files, const std::string& path,
                               const std::string& name, Start start);

  std::unique_ptr<arena::Consumer> consumer;
  std::vector<LogRecord> batch;
};

}  // namespace varve
