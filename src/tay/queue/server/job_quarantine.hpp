// SPDX-License-Identifier: MIT OR Apache-2.0
// Finding the job that crashes a worker process, while that process keeps running other jobs.
//
// A crash interrupts every job of the process, so a job's *level* records how suspect it is:
//
// 1. Each crash raises the level by one. Below k_suspect_level, a job is treated like any other.
// 2. A process runs suspects of only one level at a time, and at most a quarter of them. The next
//    crash thus narrows the search to a quarter. Jobs that are not suspects run as usual.
// 3. A job that was the only suspect in a crash gets k_alone_level, and then has no company at all.
// 4. A crash uses an attempt only of a suspect that had no company.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "varve/tay_job.hpp"

namespace varve::tay {

// One kill must not make suspects of all its worker's jobs.
inline constexpr std::uint64_t k_suspect_level = 2;
// Above what step 2 needs for the 65,535 jobs of a process.
inline constexpr std::uint64_t k_alone_level = 16;

// A `process` is the name that all connections of a worker process share. One thread at a time.
class Quarantine {
 public:
  // What else ran in the process at any time during a run.
  enum class Company : std::uint8_t { none, unsuspected, suspects };

  bool admits(const std::string& process, std::uint64_t level) const;
  void begin(const std::string& process, const JobId& job, std::uint64_t level);
  // Ignores a job that does not run there.
  void end(const std::string& process, const JobId& job);
  // `suspects` for a job that does not run there.
  Company company(const std::string& process, const JobId& job) const;

  // For a suspect that was not admitted. The caller holds the job until it is returned below.
  void defer(const JobId& job, std::uint64_t level);
  // Removes the first deferred job that is `wanted` and that the process admits.
  std::optional<JobId> take(const std::string& process,
                            const std::function<bool(const JobId&)>& wanted);
  // Removes all deferred jobs if no suspect runs, so that none stays held without a worker.
  std::vector<JobId> take_all_if_idle();

 private:
  struct Member {
    std::uint64_t level = 0;
    // The process's totals when the run began, less the runs that were then under way.
    std::uint64_t earlier_runs = 0;
    std::uint64_t earlier_suspects = 0;
  };
  struct Process {
    std::map<JobId, Member> members;  // never empty
    std::uint64_t suspects = 0;       // among the members
    std::uint64_t level = 0;          // of those
    std::uint64_t total_runs = 0;
    std::uint64_t total_suspects = 0;
  };
  struct Level {
    std::list<JobId> deferred;
    std::uint64_t running = 0;
    std::uint64_t peak = 0;  // of both together
  };

  std::map<std::string, Process> processes_;
  std::map<std::uint64_t, Level> levels_;
};

}  // namespace varve::tay
