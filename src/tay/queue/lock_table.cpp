// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/lock_table.hpp"

#include <algorithm>

#include "base/assert.hpp"

namespace varve::tay {

void LockTable::drop_if_unused(Locks::iterator lock) {
  if (lock->second.holders.empty() && lock->second.lanes.empty()) {
    locks_.erase(lock);
  }
}

void LockTable::add(const std::string& key, const Waiter& waiter) {
  locks_[key].lanes[waiter.lane].insert(waiter);
}

void LockTable::remove(const std::string& key, const Waiter& waiter) {
  const auto lock = locks_.find(key);
  if (lock == locks_.end()) {
    return;
  }
  auto& lanes = lock->second.lanes;
  if (const auto lane = lanes.find(waiter.lane);
      lane != lanes.end() && lane->second.erase(waiter) != 0 && lane->second.empty()) {
    lanes.erase(lane);
    drop_if_unused(lock);
  }
}

std::vector<std::uint32_t> LockTable::candidates(const std::string& key) const {
  const auto lock = locks_.find(key);
  if (lock == locks_.end() || !lock->second.holders.empty()) {
    return {};
  }
  std::vector<Waiter> firsts;
  for (const auto& [lane, waiters] : lock->second.lanes) {
    firsts.push_back(*waiters.begin());
  }
  std::ranges::sort(firsts);
  std::vector<std::uint32_t> out(firsts.size());
  std::ranges::transform(firsts, out.begin(), &Waiter::index);
  return out;
}

void LockTable::acquire(const std::string& key, const Id& job) {
  // The id may be that of an expired job, whose function still runs under another lock.
  if (held_.try_emplace(job, key).second) {
    locks_[key].holders.insert(job);
  }
}

void LockTable::release(const Id& job) {
  if (const auto held = held_.extract(job)) {
    const auto lock = locks_.find(held.mapped());
    VARVE_ASSERT(lock != locks_.end());
    lock->second.holders.erase(job);
    drop_if_unused(lock);
  }
}

const Id* LockTable::holder_of(const std::string& key) const {
  const auto lock = locks_.find(key);
  return lock == locks_.end() || lock->second.holders.empty() ? nullptr
                                                              : &*lock->second.holders.begin();
}

const std::string* LockTable::held_by(const Id& job) const {
  const auto found = held_.find(job);
  return found != held_.end() ? &found->second : nullptr;
}

}  // namespace varve::tay
