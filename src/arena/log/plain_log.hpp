// SPDX-License-Identifier: MIT OR Apache-2.0
// The inside of varve::Log, its Reader and varve::Consumer, which take any file system here.
// Nothing that they call may refer to k_engine_calls (arena/read/engine_calls.hpp).
#pragma once

#include <atomic>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "arena/log/consumer.hpp"
#include "arena/write/journal.hpp"
#include "varve/log.hpp"

namespace varve {

Result<void> require_log_path(const std::string& path);
// What for_each(from) visits in a log that has these records.
Result<LogNumbers> replayed_numbers(std::uint64_t from, LogNumbers now, const std::string& path);

class Log::Impl {
 public:
  using Replay = arena::OwnReader::Replay;

  // Only tests pass `options`.
  static Result<Log> open(io::FileSystem& files, const std::string& path,
                          arena::JournalOptions options = {});
  static Impl& of(Log& log) { return *log.impl_; }
  explicit Impl(std::unique_ptr<arena::Journal::Impl> opened);
  ~Impl();
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  Result<LogNumbers> numbers() const;
  // `from` is as for Log::for_each().
  Result<Replay> begin_replay(std::uint64_t from) const;
  // Visits the rest of the records, or until `visit` returns false.
  Result<void> resume(Replay& replay, const Visitor& visit) const;

  arena::Journal::Impl& core;  // of `journal`
  const std::unique_ptr<arena::Journal> journal;
  arena::OwnReader& reader;
  std::atomic<bool> has_appended_unsynced = false;
};

class Log::Reader::Impl {
 public:
  static Result<Reader> open(io::FileSystem& files, const std::string& path);
  Impl(io::FileSystem& files, std::string log_path)
      : path(std::move(log_path)), files_(files.anchored()) {}

  // Opens `idle` if a replay has taken it away, so that a visitor may use the reader too.
  Result<arena::LogReader*> use();

  const std::string path;
  std::unique_ptr<arena::LogReader> idle;
  std::vector<LogRecord> batch;

 private:
  io::FileSystem& files_;
};

class Consumer::Impl {
 public:
  static Result<Consumer> open(io::FileSystem& files, const std::string& path,
                               const std::string& name, Start start);

  std::unique_ptr<arena::Consumer> consumer;
  std::vector<LogRecord> batch;
};

}  // namespace varve
