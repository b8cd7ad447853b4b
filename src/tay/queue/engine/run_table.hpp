// SPDX-License-Identifier: MIT OR Apache-2.0
// What a JobEngine knows about the runs of jobs besides their log. None of it is stored.
//
// A function can outlast its run in the log, as after a timeout, so each job has two states. The
// first is that of the run in the log:
//
//   run        meaning                                 event          next state
//   unwatched  there is none, or it has no deadline    set_deadline   timed
//                                                      inherit_run    inherited
//   timed      it ends at its deadline                 unwatch        unwatched
//   inherited  a worker of the last engine may claim   unwatch        unwatched
//
// The second says who may be running the function. Only a job that is `free` is offered as ready.
//
//   use        meaning                                 event                   next state
//   free       nobody                                  begin_use               in_use
//                                                      inherit_function        inherited
//   in_use     a peer has the job, or has reserved it  end_use                 free
//   inherited  a worker of the last engine             begin_use               reclaimed
//                                                      end_inherited_function  free
//   reclaimed  both                                    end_use                 inherited
//                                                      end_inherited_function  in_use
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "tay/state/job_table.hpp"

namespace varve::tay {

// Who was given a run.
struct RunOwner {
  std::uint64_t lease = 0;       // 0 for a worker without one
  std::uint64_t number = 0;      // among the runs of that lease, from 1
  bool interrupted = false;      // the job's previous run was cut off
  bool is_local = false;         // the lease lasts as long as its process, instead of a time
  bool stops_jobs = false;       // the worker can end a running function
  std::uint32_t process_id = 0;  // only shown, as the worker sees it; 0 if it is unknown
};

// Times are those of JobEngine::elapsed_ms(). One thread at a time.
class RunTable {
 public:
  struct Deadline {
    std::uint64_t at_ms = 0;
    Id job{};
    friend auto operator<=>(const Deadline&, const Deadline&) = default;
  };
  struct Inherited {
    Id job{};
    RunOwner owner;  // its lease is 0 if it is unknown
  };

  void set_deadline(const Id& job, std::uint64_t at_ms);
  void inherit_run(const Id& job, const RunOwner& owner);
  // Also for a run that is already unwatched.
  void unwatch(const Id& job);
  // Both may be repeated.
  void begin_use(const Id& job);
  void end_use(const Id& job);
  void inherit_function(const Id& job, const RunOwner& owner);
  void end_inherited_function(const Id& job);

  std::optional<Deadline> first_deadline() const;
  // Null unless the job's run is inherited. Valid until the next change.
  const RunOwner* inherited_owner(const Id& job) const;
  // Copies, sorted by job, so that the caller may change the table while it reads them.
  std::vector<Inherited> inherited_runs() const;
  std::vector<Inherited> inherited_functions() const;
  bool has_inherited_runs() const { return inherited_runs_ != 0; }
  bool has_inheritance() const { return inherited_runs_ != 0 || inherited_functions_ != 0; }
  bool is_free(const Id& job) const { return use_of(job) == Use::free; }
  // True for `in_use` and `reclaimed`.
  bool is_in_use(const Id& job) const;
  std::size_t jobs_in_use() const { return jobs_in_use_; }

 private:
  enum class Run : std::uint8_t { unwatched, timed, inherited };
  enum class Use : std::uint8_t { free, in_use, inherited, reclaimed };
  struct Entry {
    Run run = Run::unwatched;
    Use use = Use::free;
    std::uint64_t deadline_ms = 0;  // of a timed run
    RunOwner run_owner;             // of an inherited run
    RunOwner function_owner;        // of an inherited or reclaimed function
  };
  using Entries = std::map<Id, Entry>;

  Use use_of(const Id& job) const;
  void drop_if_idle(Entries::iterator entry);

  Entries entries_;  // none is both unwatched and free
  std::set<Deadline> deadlines_;
  std::size_t jobs_in_use_ = 0;
  std::size_t inherited_runs_ = 0;
  std::size_t inherited_functions_ = 0;
};

}  // namespace varve::tay
