// SPDX-License-Identifier: MIT OR Apache-2.0
// Finds the schedules that a deploy has left behind. An SDK derives a schedule's id from its
// definition, so an edit declares a new schedule and says nothing about the old one. A schedule
// counts as replaced if
//
// - its id is such a derived one, and no connected peer has declared it;
// - a newer schedule of the same task and arguments has had a connected peer for longer, or both
//   come from the task's decorator and the other has a connected peer, as after a rollback; and
// - that has been so for a moment, since a peer declares its schedules one by one.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "tay/queue/engine/scheduler.hpp"

namespace varve::tay {

// Times are those of JobEngine::elapsed_ms().
class Declarations {
 public:
  // A connected peer declares the schedule for the first time.
  void add(const std::string& id, std::uint64_t now);
  // The peer that declared these has disconnected.
  void remove(const std::set<std::string>& ids, std::uint64_t now);
  bool has_peer(const std::string& id) const {
    const auto found = declared_.find(id);
    return found != declared_.end() && found->second.peers != 0;
  }

  struct Replacement {
    ScheduleInfo old;
    std::string new_id;
  };
  // Returns each one once, until it is declared again.
  std::vector<Replacement> take_replaced(const Scheduler& scheduler, const Schedules& stored,
                                         std::uint64_t now);

 private:
  struct Declared {
    std::size_t peers = 0;
    std::uint64_t since = 0;  // when a peer last declared it while no other had; 0: never
    std::uint64_t until = 0;  // when its last peer left
    bool reported = false;
  };
  std::map<std::string, Declared> declared_;
  std::uint64_t check_at_ = k_nil;
};

}  // namespace varve::tay
