// SPDX-License-Identifier: MIT OR Apache-2.0
// Group commit: many callers append at once, and each batch of what they brought is one write, one
// read-back where the format wants it, and one sync.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <deque>
#include <exception>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "io/wake_flag.hpp"
#include "varve/file_system.hpp"

namespace varve::io {

// How a batch of bytes is made durable.
struct CommitMode {
  bool read_back = false;  // read the bytes again and compare them before the sync
  bool sync = true;        // data_sync; without it the bytes survive a process kill only
};

// Writes `bytes` at `offset`, reads them back, syncs: what the mode asks for. A read-back that
// differs is an error with reason "read_back". After any error the state of the file behind
// `offset` is unknown and the caller must not append to it any more.
Result<void> commit_bytes(File& file, std::span<const std::byte> bytes, std::uint64_t offset,
                          CommitMode mode);

// A queue in front of one log. `commit` is given the items of several callers, in the order in
// which they came, by one of the waiting threads and never by two at a time: it encodes them,
// writes them (commit_bytes) and notes in each item what its caller wants to know. It may rotate
// segments and write markers as its format asks for.
//
// Callers whom a batch has served come back at once, as a rule, and would miss the batch that the
// first of them begins. So that one waits for them, for half the time that the last commit took at
// most, and whoever completes their number goes ahead with the batch.
//
// With a hundred callers on a few cores their waking takes as long as the sync: those of a batch
// are woken by one call, and leave without taking a lock.
//
// If it fails, every caller of that batch gets its error, and the queue is poisoned: whoever comes
// later, or already waits, gets ErrorCode::poisoned. If it throws, the queue is poisoned too: the
// exception reaches the caller on whose thread it ran, and all others get ErrorCode::poisoned.
template <class Item>
class GroupCommit {
 public:
  using Commit = std::function<Result<void>(std::span<Item* const> batch)>;

  explicit GroupCommit(Commit commit, std::size_t max_batch_items = 4096)
      : commit_(std::move(commit)), max_batch_items_(max_batch_items) {}
  GroupCommit(const GroupCommit&) = delete;
  GroupCommit& operator=(const GroupCommit&) = delete;

  // Returns when the item is committed. It belongs to the queue until then.
  Result<void> submit(Item& item) {
    std::unique_lock lock(mutex_);
    if (poisoned_) {
      return refusal();
    }
    if (!committing_ && open_.empty() && expected_ <= 1) {
      return commit_alone(lock, item);
    }
    const std::shared_ptr<Batch> batch = join(item);
    const bool complete = is_next(*batch) && waiting_ >= expected_;
    if (complete || (batch->items.size() == 1 && wait_to_lead(lock, *batch))) {
      lead(lock, *batch);
    } else {
      lock.unlock();
      batch->over.wait();
    }
    if (batch->refused) {
      return refusal();
    }
    return batch->outcome;
  }

  bool poisoned() const {
    const std::lock_guard lock(mutex_);
    return poisoned_;
  }

 private:
  struct Batch {
    std::vector<Item*> items;
    bool taken = false;  // by the caller who commits it
    WakeFlag turn;       // for its first caller: the batch before it is over
    WakeFlag over;       // for all of them
    // These two do not change once `over` is raised. Setting `refused` needs no memory.
    Result<void> outcome;
    bool refused = false;
  };

  static std::unexpected<Error> refusal() {
    return fail(ErrorCode::poisoned, "poisoned",
                "an earlier append to this log failed; reopen and recover");
  }

  // All that follows is called under the lock. What takes it as an argument releases it meanwhile;
  // commit_alone, lead and pass_on for good.

  // The way of a caller who is the only one: no batch is made for it, and no time taken.
  Result<void> commit_alone(std::unique_lock<std::mutex>& lock, Item& item) {
    Item* const alone = &item;
    Result<void> outcome;
    const std::exception_ptr thrown = commit(lock, std::span(&alone, 1), outcome);
    last_commit_ = std::chrono::nanoseconds(0);
    pass_on(lock);
    if (thrown) {
      std::rethrow_exception(thrown);
    }
    return outcome;
  }

  // Adds the item to the batch that is open, or begins one. Changes nothing if memory runs out.
  std::shared_ptr<Batch> join(Item& item) {
    const bool begins = open_.empty() || open_.back()->items.size() >= max_batch_items_;
    std::shared_ptr<Batch> batch = begins ? std::make_shared<Batch>() : open_.back();
    batch->items.push_back(&item);
    if (begins) {
      open_.push_back(batch);
    }
    ++waiting_;
    return batch;
  }

  bool is_next(const Batch& batch) const { return !committing_ && open_.front().get() == &batch; }

  // The first caller of a batch waits for its turn, then for others to join. False if one of these
  // went ahead with the batch.
  bool wait_to_lead(std::unique_lock<std::mutex>& lock, const Batch& batch) {
    if (!is_next(batch)) {
      lock.unlock();
      batch.turn.wait();
      lock.lock();
    }
    if (!batch.taken && waiting_ < expected_) {
      const auto time = std::min(last_commit_ / 2, k_longest_wait);
      lock.unlock();
      batch.over.wait_for(time);
      lock.lock();
    }
    return !batch.taken;
  }

  // Commits the batch at the front.
  void lead(std::unique_lock<std::mutex>& lock, Batch& batch) {
    VARVE_ASSERT(is_next(batch) && !batch.taken && waiting_ >= batch.items.size());
    batch.taken = true;
    open_.pop_front();
    waiting_ -= batch.items.size();
    const auto begun = std::chrono::steady_clock::now();
    const std::exception_ptr thrown = commit(lock, batch.items, batch.outcome);
    batch.refused = thrown != nullptr;
    last_commit_ = std::chrono::steady_clock::now() - begun;
    pass_on(lock);
    batch.over.raise();
    if (thrown) {
      std::rethrow_exception(thrown);
    }
  }

  // Returns what `commit_` threw, if anything.
  std::exception_ptr commit(std::unique_lock<std::mutex>& lock, std::span<Item* const> items,
                            Result<void>& outcome) {
    VARVE_ASSERT(!committing_ && !poisoned_);
    committing_ = true;
    lock.unlock();
    std::exception_ptr thrown;
    try {
      outcome = commit_(items);
    } catch (...) {
      thrown = std::current_exception();
    }
    lock.lock();
    committing_ = false;
    // Whoever has come meanwhile is there already when the next batch begins.
    expected_ = items.size() + waiting_;
    poisoned_ = thrown || !outcome;
    return thrown;
  }

  // Lets the next batch begin; after a failure refuses all that wait.
  void pass_on(std::unique_lock<std::mutex>& lock) {
    if (!poisoned_) {
      const std::shared_ptr<Batch> next = open_.empty() ? nullptr : open_.front();
      lock.unlock();
      if (next) {
        next->turn.raise();
      }
      return;
    }
    for (const auto& batch : open_) {
      batch->taken = true;
      batch->refused = true;
      batch->turn.raise();
      batch->over.raise();
    }
    open_.clear();
    lock.unlock();
  }

  static constexpr std::chrono::nanoseconds k_longest_wait = std::chrono::milliseconds(5);

  Commit commit_;
  std::size_t max_batch_items_;
  mutable std::mutex mutex_;  // guards what follows, and the batches until they are taken
  std::deque<std::shared_ptr<Batch>> open_;  // the next to be committed first
  std::size_t waiting_ = 0;                  // callers in open batches
  std::size_t expected_ = 0;                 // callers that the last batch served or kept waiting
  std::chrono::nanoseconds last_commit_{0};
  bool committing_ = false;
  bool poisoned_ = false;
};

}  // namespace varve::io
