// SPDX-License-Identifier: MIT OR Apache-2.0
// A mutex and a lock that clang's -Wthread-safety can check, which libstdc++'s own are not. They
// derive from the standard types, so std::condition_variable waits on them.
#pragma once

#include <mutex>

#if defined(__clang__)
#define VARVE_THREAD_SAFETY(attribute) __attribute__((attribute))
#else
#define VARVE_THREAD_SAFETY(attribute)
#endif

// On a member: it is read and written only under `mutex`.
#define VARVE_GUARDED_BY(mutex) VARVE_THREAD_SAFETY(guarded_by(mutex))
// On a function: the caller holds `mutex`.
#define VARVE_REQUIRES(mutex) VARVE_THREAD_SAFETY(requires_capability(mutex))

namespace varve::base {

class VARVE_THREAD_SAFETY(capability("mutex")) Mutex : public std::mutex {
 public:
  // For callbacks that run under the lock, which the analysis cannot follow. Does nothing.
  void assume_held() const VARVE_THREAD_SAFETY(assert_capability(this)) {}
};

class VARVE_THREAD_SAFETY(scoped_lockable) MutexLock : public std::unique_lock<std::mutex> {
 public:
  explicit MutexLock(Mutex& mutex) VARVE_THREAD_SAFETY(acquire_capability(mutex))
      : unique_lock(mutex) {}
  MutexLock(const MutexLock&) = delete;
  MutexLock& operator=(const MutexLock&) = delete;
  ~MutexLock() VARVE_THREAD_SAFETY(release_capability()) = default;

  void lock() VARVE_THREAD_SAFETY(acquire_capability()) { unique_lock::lock(); }
  void unlock() VARVE_THREAD_SAFETY(release_capability()) { unique_lock::unlock(); }
};

}  // namespace varve::base
