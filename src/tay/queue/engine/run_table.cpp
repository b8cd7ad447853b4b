// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/engine/run_table.hpp"

#include "base/assert.hpp"

namespace varve::tay {

void RunTable::drop_if_idle(Entries::iterator entry) {
  if (entry->second.run == Run::unwatched && entry->second.use == Use::free) {
    entries_.erase(entry);
  }
  VARVE_ASSERT(deadlines_.size() + inherited_runs_ <= entries_.size());
  VARVE_ASSERT(jobs_in_use_ <= entries_.size() && inherited_functions_ <= entries_.size());
}

void RunTable::set_deadline(const Id& job, std::uint64_t at_ms) {
  Entry& entry = entries_[job];
  VARVE_ASSERT(entry.run == Run::unwatched);
  entry.run = Run::timed;
  entry.deadline_ms = at_ms;
  deadlines_.insert({at_ms, job});
}

void RunTable::inherit_run(const Id& job, const RunOwner& owner) {
  Entry& entry = entries_[job];
  VARVE_ASSERT(entry.run == Run::unwatched);
  entry.run = Run::inherited;
  entry.run_owner = owner;
  ++inherited_runs_;
}

void RunTable::unwatch(const Id& job) {
  const auto found = entries_.find(job);
  if (found == entries_.end()) {
    return;
  }
  const Run before = std::exchange(found->second.run, Run::unwatched);
  if (before == Run::timed) {
    const std::size_t erased = deadlines_.erase({found->second.deadline_ms, job});
    VARVE_ASSERT(erased == 1);
  } else if (before == Run::inherited) {
    --inherited_runs_;
  }
  drop_if_idle(found);
}

void RunTable::begin_use(const Id& job) {
  Use& use = entries_[job].use;
  if (use == Use::free || use == Use::inherited) {
    use = use == Use::free ? Use::in_use : Use::reclaimed;
    ++jobs_in_use_;
  }
  VARVE_ASSERT(jobs_in_use_ != 0 && jobs_in_use_ <= entries_.size());
}

void RunTable::end_use(const Id& job) {
  if (!is_in_use(job)) {
    return;
  }
  const auto found = entries_.find(job);
  found->second.use = found->second.use == Use::in_use ? Use::free : Use::inherited;
  --jobs_in_use_;
  drop_if_idle(found);
}

void RunTable::inherit_function(const Id& job, const RunOwner& owner) {
  Entry& entry = entries_[job];
  VARVE_ASSERT(entry.use == Use::free && owner.lease != 0);
  entry.use = Use::inherited;
  entry.function_owner = owner;
  ++inherited_functions_;
}

void RunTable::end_inherited_function(const Id& job) {
  const Use use = use_of(job);
  VARVE_ASSERT(use == Use::inherited || use == Use::reclaimed);
  const auto found = entries_.find(job);
  found->second.use = use == Use::inherited ? Use::free : Use::in_use;
  --inherited_functions_;
  drop_if_idle(found);
}

RunTable::Use RunTable::use_of(const Id& job) const {
  const auto found = entries_.find(job);
  return found != entries_.end() ? found->second.use : Use::free;
}

bool RunTable::is_in_use(const Id& job) const {
  const Use use = use_of(job);
  return use == Use::in_use || use == Use::reclaimed;
}

std::optional<RunTable::Deadline> RunTable::first_deadline() const {
  return deadlines_.empty() ? std::nullopt : std::optional(*deadlines_.begin());
}

const RunOwner* RunTable::inherited_owner(const Id& job) const {
  const auto found = entries_.find(job);
  return found != entries_.end() && found->second.run == Run::inherited ? &found->second.run_owner
                                                                        : nullptr;
}

std::vector<RunTable::Inherited> RunTable::inherited_runs() const {
  std::vector<Inherited> out;
  for (auto at = entries_.begin(); out.size() < inherited_runs_; ++at) {
    if (at->second.run == Run::inherited) {
      out.push_back({at->first, at->second.run_owner});
    }
  }
  return out;
}

std::vector<RunTable::Inherited> RunTable::inherited_functions() const {
  std::vector<Inherited> out;
  for (auto at = entries_.begin(); out.size() < inherited_functions_; ++at) {
    if (at->second.use == Use::inherited || at->second.use == Use::reclaimed) {
      out.push_back({at->first, at->second.function_owner});
    }
  }
  return out;
}

}  // namespace varve::tay
