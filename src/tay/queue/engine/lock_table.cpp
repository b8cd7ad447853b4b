// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/engine/lock_table.hpp"

#include <algorithm>

#include "base/assert.hpp"

namespace varve::tay {

void LockTable::drop_if_unused(Locks::iterator lock) {
  if (lock->second.holders.empty() && lock->second.lanes.empty() &&
      lock->second.reservations.empty()) {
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
  const std::set<Waiter>& reservations = lock->second.reservations;
  for (const auto& [lane, waiters] : lock->second.lanes) {
    const Waiter& first = *waiters.begin();
    if (reservations.empty() || first.index == reservations.begin()->index ||
        first < *reservations.begin()) {
      firsts.push_back(first);
    }
  }
  std::ranges::sort(firsts);
  std::vector<std::uint32_t> out(firsts.size());
  std::ranges::transform(firsts, out.begin(), &Waiter::index);
  return out;
}

void LockTable::reserve(const std::string& key, const Waiter& waiter) {
  if (reserved_.try_emplace(waiter.index, key).second) {
    locks_[key].reservations.insert(waiter);
  }
}

void LockTable::end_reservation(std::uint32_t job_index) {
  if (const auto reserved = reserved_.extract(job_index)) {
    const auto lock = locks_.find(reserved.mapped());
    VARVE_ASSERT(lock != locks_.end());
    std::erase_if(lock->second.reservations,
                  [job_index](const Waiter& one) { return one.index == job_index; });
    drop_if_unused(lock);
  }
}

const std::string* LockTable::reserved_by(std::uint32_t job_index) const {
  const auto found = reserved_.find(job_index);
  return found != reserved_.end() ? &found->second : nullptr;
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
