// SPDX-License-Identifier: MIT OR Apache-2.0
// Sets FileIdentity::modified_ns. Only the operating system's files allow that.
#pragma once

#include <sys/stat.h>

#include <cstdint>

#include "io/system_file.hpp"

namespace varve::io {

// Returns false if the time stays as it was. The new one is durable once the file is synced.
inline bool set_modified_time(File& file, std::int64_t time_ns) {
  constexpr std::int64_t k_second_ns = 1'000'000'000;
  const auto descriptor = descriptor_of(file);
  const timespec times[] = {{0, UTIME_OMIT}, {time_ns / k_second_ns, time_ns % k_second_ns}};
  return descriptor && ::futimens(*descriptor, times) == 0;
}

}  // namespace varve::io
