// SPDX-License-Identifier: MIT OR Apache-2.0
// What fork() does to this library's state: a child can recognise what it inherited, and it holds
// none of its parent's locks.
#pragma once

#include <cstdint>

namespace varve::io {

class Descriptor;

// Remembers the process that created it. Asking costs no system call.
class ProcessTag {
 public:
  ProcessTag();
  // True in every descendant of the creating process.
  bool inherited() const;

 private:
  std::uint32_t depth_;
};

// The number of forks that this process and its ancestors have made.
std::uint64_t fork_count();

// Keeps the locks of one descriptor in the process that takes them. A lock belongs to the open
// description, which a child shares, so:
// - a child closes the descriptor before fork() returns, and the lock dies with its owner;
// - the owner unlocks explicitly, since a new child may not have run yet.
class LockOwner {
 public:
  // `forks`: fork_count() before the descriptor was opened. The descriptor must outlive this.
  LockOwner(Descriptor& descriptor, std::uint64_t forks) : descriptor_(descriptor), forks_(forks) {}
  ~LockOwner();
  LockOwner(const LockOwner&) = delete;
  LockOwner& operator=(const LockOwner&) = delete;

  // Call before taking a lock. Also serves any other descriptor that a child must not keep.
  void enlist();

 private:
  friend struct ForkHandlers;

  Descriptor& descriptor_;
  std::uint64_t forks_;
  int process_ = 0;  // that enlisted it; 0 if none
  // The list of all enlisted owners, guarded by the mutex in fork.cpp.
  LockOwner* previous_ = nullptr;
  LockOwner* next_ = nullptr;
};

}  // namespace varve::io
