// SPDX-License-Identifier: MIT OR Apache-2.0
// What a checkpoint has lost. Its index names each job, result, schedule and gate, so intact pages
// show exactly which of them the state lacks.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "tay/read/examine.hpp"

namespace varve::tay {

struct LostNames {
  std::set<std::string> schedules;
  std::set<std::string> gates;

  std::size_t size() const { return schedules.size() + gates.size(); }
};

struct IndexLoss {
  // Whether the pages that could be read name every job, and everything else too.
  bool names_all_jobs = false;
  bool names_all = false;
  std::map<Id, bool> jobs;  // whether each had ended at the checkpoint
  std::set<Id> results;
  LostNames names;

  bool may_have_lost() const {
    return !names_all || !jobs.empty() || !results.empty() || names.size() != 0;
  }
};

// `found` is the examination of `snapshot`, a Store v2. Unset if the epoch is known not to be a
// checkpoint. Errors: as walk_index().
Result<std::optional<IndexLoss>> find_index_loss(const Snapshot& snapshot,
                                                 const Examination& found);

}  // namespace varve::tay
