// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <cstdint>

#include "varve/file_system.hpp"

namespace varve::io {

// File times advance in steps, so a change that closely follows another may leave them as they are.
// True if every change after `now_ns` will show in the object's times.
inline bool is_settled(const FileIdentity& object, std::int64_t now_ns) {
  constexpr std::int64_t k_second_ns = 1'000'000'000;
  constexpr std::int64_t k_max_fine_step_ns = k_second_ns / 10;   // ten of the kernel's ticks
  constexpr std::int64_t k_max_coarse_step_ns = 2 * k_second_ns;  // FAT
  const bool is_coarse = object.changed_ns % k_second_ns == 0;
  return object.changed_ns < now_ns - (is_coarse ? k_max_coarse_step_ns : k_max_fine_step_ns);
}

}  // namespace varve::io
