// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/document/new_stack.hpp"

#include <pthread.h>

#include <algorithm>
#include <cerrno>
#include <exception>

#include "base/start_thread.hpp"
#include "kladde/document/heap.hpp"

namespace varve::kladde::detail {

namespace {

// The addresses at which this thread's stack has enough left. Empty if they are unknown.
struct AmpleStack {
  std::uintptr_t begin = 0;
  std::uintptr_t end = 0;
};

AmpleStack find_ample_stack() {
  // For one level of a value in an unoptimised program, including its StoredAs.
  constexpr std::size_t k_reserve_bytes = std::size_t{256} << 10;
  pthread_attr_t attributes;
  if (::pthread_getattr_np(::pthread_self(), &attributes) != 0) {
    return {};
  }
  void* lowest = nullptr;
  std::size_t size = 0;
  ::pthread_attr_getstack(&attributes, &lowest, &size);
  ::pthread_attr_destroy(&attributes);
  const auto begin = reinterpret_cast<std::uintptr_t>(lowest);
  return {begin + std::min(k_reserve_bytes, size / 2), begin + size};
}

}  // namespace

// Nothing is known about the stack of a fiber, so that counts as low.
bool is_stack_low() {
  static thread_local const AmpleStack ample = find_ample_stack();
  const auto here = reinterpret_cast<std::uintptr_t>(__builtin_frame_address(0));
  return here < ample.begin || here >= ample.end;
}

Result<void> run_on_new_stack(const std::function<void()>& step) {
  std::exception_ptr thrown;
  bool has_stack = false;
  VARVE_ASSIGN(std::jthread thread, base::start_thread([&] {
                 try {
                   has_stack = !is_stack_low();
                   if (has_stack) {
                     step();
                   }
                 } catch (...) {
                   thrown = std::current_exception();
                 }
               }));
  thread.join();
  if (thrown) {
    std::rethrow_exception(thrown);
  }
  if (!has_stack) {
    return fail_errno(ENOMEM, "start thread", "");
  }
  return {};
}

Result<void> encode_on_new_stack(Output& out, Encoder value) {
  Result<void> encoded;
  VARVE_TRY(run_on_new_stack([&] { encoded = value.encode(out, value.value); }));
  return encoded;
}

bool decode_on_new_stack(Input& in, void* value, bool (*decode)(Input& in, void* value)) {
  bool decoded = false;
  if (auto ran = run_on_new_stack([&] { decoded = decode(in, value); }); !ran) {
    in.heap->decoding_refusal = std::move(ran).error();
  }
  return decoded;
}

}  // namespace varve::kladde::detail
