// SPDX-License-Identifier: MIT OR Apache-2.0
#include "io/fork.hpp"

#include <fcntl.h>
#include <pthread.h>
#include <sys/file.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cstdio>
#include <mutex>

#include "base/assert.hpp"
#include "io/posix_calls.hpp"

namespace varve::io {

namespace {

constinit std::atomic<std::uint32_t> g_fork_depth{0};
constinit std::atomic<std::uint64_t> g_fork_count{0};
constinit std::mutex g_lock_owners_mutex;      // held across fork()
constinit LockOwner* g_lock_owners = nullptr;  // guarded by g_lock_owners_mutex

// Gives the descriptor a description that no other process shares. Without /proc it stays shared.
void unshare_description(int fd) {
  std::array<char, 32> name{};
  std::snprintf(name.data(), name.size(), "/proc/self/fd/%d", fd);
  const int flags = ::fcntl(fd, F_GETFL) & (O_ACCMODE | O_NOATIME | O_NONBLOCK);
  const Descriptor fresh(::open(name.data(), flags | O_CLOEXEC));
  if (fresh.valid()) {
    ::dup3(fresh.get(), fd, O_CLOEXEC);
  }
}

}  // namespace

struct ForkHandlers {
  static void before() { g_lock_owners_mutex.lock(); }
  static void in_parent() {
    ++g_fork_count;
    g_lock_owners_mutex.unlock();
  }
  static void in_child() {
    ++g_fork_count;
    ++g_fork_depth;
    for (LockOwner* owner = g_lock_owners; owner != nullptr; owner = owner->next_) {
      ::close(owner->descriptor_.release());
      owner->process_ = 0;
    }
    g_lock_owners = nullptr;
    g_lock_owners_mutex.unlock();
  }
};

namespace {

[[maybe_unused]] const int g_fork_handlers =
    ::pthread_atfork(ForkHandlers::before, ForkHandlers::in_parent, ForkHandlers::in_child);

}  // namespace

ProcessTag::ProcessTag() : depth_(g_fork_depth.load(std::memory_order_relaxed)) {}

bool ProcessTag::inherited() const {
  return depth_ != g_fork_depth.load(std::memory_order_relaxed);
}

std::uint64_t fork_count() { return g_fork_count; }

void LockOwner::enlist() {
  if (process_ != 0 || !descriptor_.valid()) {
    return;
  }
  const std::lock_guard guard(g_lock_owners_mutex);
  if (forks_ != g_fork_count) {
    unshare_description(descriptor_.get());
  }
  process_ = ::getpid();
  previous_ = nullptr;
  next_ = std::exchange(g_lock_owners, this);
  if (next_ != nullptr) {
    next_->previous_ = this;
  }
}

LockOwner::~LockOwner() {
  if (process_ == 0) {
    return;
  }
  if (process_ == ::getpid()) {  // a raw clone() runs no fork handlers
    ::flock(descriptor_.get(), LOCK_UN);
    struct flock range{};
    range.l_type = F_UNLCK;
    ::fcntl(descriptor_.get(), F_OFD_SETLK, &range);
  }
  const std::lock_guard guard(g_lock_owners_mutex);
  LockOwner*& link = previous_ != nullptr ? previous_->next_ : g_lock_owners;
  VARVE_ASSERT(link == this);
  link = next_;
  if (next_ != nullptr) {
    next_->previous_ = previous_;
  }
}

}  // namespace varve::io
