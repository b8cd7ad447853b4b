// SPDX-License-Identifier: MIT OR Apache-2.0
// Which jobs wait for which, and what follows for a dependent. None of it is stored: the states of
// the jobs are enough, so a restart continues where a crash has stopped.
//
//   the dependent's predecessors                        it is waiting   it is discarded
//   one is unfinished; none has failed, or `always`     waits           resumes (1)
//   one is unfinished or still running, or is missing   waits           stays
//   one has failed, and it lacks `always`               stops           stays
//   otherwise                                           starts          stays
//
// (1) Not with `always`, since no predecessor can have stopped such a job.
//
// A job that *stops* is discarded without a run, which leaves the same events as a real failure.
// Only its predecessors distinguish the two, because a completion is final. A job therefore has to
// *resume*, which is a retry, before its predecessor starts again.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <string_view>
#include <vector>

#include "tay/payload/job_options.hpp"
#include "tay/state/job_table.hpp"

namespace varve::tay {

// A predecessor, as its dependents see it. One that is `still_running` has ended in the log, but
// its function has not returned.
enum class Standing : std::uint8_t {
  unfinished,
  still_running,
  completed,
  discarded,
  cancelled,
  missing
};
// `job` is null if the store lacks it.
Standing standing_of(const Job* job, bool is_free);

// The number of a dependent's predecessors in each standing.
class Standings {
 public:
  std::uint32_t& operator[](Standing one) { return counts_[static_cast<std::size_t>(one)]; }
  std::uint32_t operator[](Standing one) const { return counts_[static_cast<std::size_t>(one)]; }
  bool has_failure(const JobTerms& terms) const {
    return (*this)[Standing::discarded] != 0 ||
           (*this)[Standing::cancelled] > terms.waived_cancelled;
  }
  bool has_loss(const JobTerms& terms) const {
    return (*this)[Standing::missing] > terms.waived_missing;
  }

 private:
  std::array<std::uint32_t, static_cast<std::size_t>(Standing::missing) + 1> counts_{};
};

enum class Turn : std::uint8_t { waits, starts, stops, resumes, stays };
// The table above.
Turn turn_of(bool is_discarded, bool always, const Standings& after, const JobTerms& terms);

// Has the dependents that may still run. Not thread-safe.
class JobGraph {
 public:
  // Ignores a job that it has already. `find_standing` is asked about each new predecessor.
  void add(const Id& dependent, std::span<const Id> predecessors,
           const std::function<Standing(const Id&)>& find_standing);
  // Ignores a job that it lacks.
  void remove(const Id& dependent, std::span<const Id> predecessors);
  // Takes any job. Returns the dependents whose Standings have changed.
  std::vector<Id> update(const Id& predecessor, Standing now);

  std::vector<Id> dependents_of(const Id& predecessor) const;
  bool empty() const { return dependents_.empty(); }
  // Null if it lacks the job. Valid until that is removed.
  const Standings* find(const Id& dependent) const;

 private:
  struct Predecessor {
    Standing standing = Standing::missing;
    std::set<Id> dependents;  // never empty
  };
  std::map<Id, Standings> dependents_;
  std::map<Id, Predecessor> predecessors_;
};

}  // namespace varve::tay
