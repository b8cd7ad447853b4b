// SPDX-License-Identifier: MIT OR Apache-2.0
// A thread where the system may have none to give: containers limit processes, and threads count.
#pragma once

#include <pthread.h>

#include <system_error>
#include <thread>
#include <utility>

#include "varve/result.hpp"

namespace varve::base {

// musl gives a thread 128 KiB of stack, while the decoders' limits on nesting are tested with
// glibc's 8 MiB. std::jthread takes no size, so this raises the process's default; musl never
// lowers it.
inline void raise_thread_stack_size() {
#ifndef __GLIBC__
  constexpr std::size_t k_stack_bytes = 8 << 20;
  pthread_attr_t attributes;
  ::pthread_attr_init(&attributes);
  ::pthread_attr_setstacksize(&attributes, k_stack_bytes);
  ::pthread_setattr_default_np(&attributes);
  ::pthread_attr_destroy(&attributes);
#endif
}

// The only way to start a thread. `work` may take a std::stop_token, and must catch what it throws.
// Errors: ErrorCode::io with the system's number (EAGAIN).
template <class Work>
Result<std::jthread> start_thread(Work work) {
  raise_thread_stack_size();
  try {
    return std::jthread(std::move(work));
  } catch (const std::system_error& refused) {
    return fail_errno(refused.code().value(), "start thread", "");
  }
}

}  // namespace varve::base
