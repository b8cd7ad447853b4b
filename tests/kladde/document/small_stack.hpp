// SPDX-License-Identifier: MIT OR Apache-2.0
// Runs a part of a test on a stack that a deep or large value would overflow.
#pragma once

#include <gtest/gtest.h>
#include <pthread.h>

#include <functional>

namespace varve::kladde::test {

inline constexpr std::size_t k_small_stack_bytes = std::size_t{1} << 20;

inline void on_small_stack(std::function<void()> work) {
  pthread_attr_t attributes;
  ::pthread_attr_init(&attributes);
  ::pthread_attr_setstacksize(&attributes, k_small_stack_bytes);
  pthread_t thread{};
  const auto run = [](void* erased) -> void* {
    EXPECT_NO_THROW((*static_cast<std::function<void()>*>(erased))());
    return nullptr;
  };
  ASSERT_EQ(::pthread_create(&thread, &attributes, run, &work), 0);
  ::pthread_join(thread, nullptr);
  ::pthread_attr_destroy(&attributes);
}

}  // namespace varve::kladde::test
