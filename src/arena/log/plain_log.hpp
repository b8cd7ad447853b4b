// SPDX-License-Identifier: MIT OR Apache-2.0
// The inside of varve::Log and varve::Consumer, which take any file system here. Nothing that they
// call may refer to k_engine_calls (arena/read/engine_calls.hpp).
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "arena/write/journal.hpp"
#include "base/mutex.hpp"
#include "varve/arena_consumer.hpp"
#include "varve/log.hpp"

namespace varve {

class Log::Impl {
 public:
  static Result<Log> open(io::FileSystem& files, const std::string& path);
  explicit Impl(std::unique_ptr<arena::Journal::Impl> opened);

  // Visits the records of `range`, which the log must have, and returns their count.
  Result<std::uint64_t> visit_records(LogNumbers range, const Visitor& visit);
  // Closes a reader of a replaced generation, whose segments keep their disk space while open.
  void release_removed_segments();
  Result<void> close();

  arena::Journal::Impl& core;  // of `journal`
  const std::unique_ptr<arena::Journal> journal;

 private:
  // It knows where the last read ended. A read takes it away, so reads can nest and overlap.
  struct IdleReader {
    std::unique_ptr<arena::LogReader> reader;
    std::uint64_t generation = 0;  // that it read last
  };
  IdleReader exchange_idle(IdleReader other);

  base::Mutex idle_mutex_;
  IdleReader idle_ VARVE_GUARDED_BY(idle_mutex_);
};

class Consumer::Impl {
 public:
  static Result<Consumer> open(io::FileSystem& files, const std::string& path,
                               const std::string& name, Start start);

  std::unique_ptr<arena::Consumer> consumer;
  std::vector<LogRecord> batch;
};

}  // namespace varve
