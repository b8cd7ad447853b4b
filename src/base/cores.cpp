// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/cores.hpp"

#include <sched.h>

#include <algorithm>
#include <cstdint>
#include <fstream>
#include <limits>
#include <thread>

namespace varve::base {

namespace {

// Version 2 has "QUOTA PERIOD" in one file, version 1 a file for each. No limit is "max" or -1.
std::optional<unsigned> quota_in_cores(const std::string& directory, bool version_2) {
  std::int64_t quota = 0;
  std::int64_t period = 0;
  if (version_2) {
    std::ifstream(directory + "/cpu.max") >> quota >> period;
  } else {
    std::ifstream(directory + "/cpu.cfs_quota_us") >> quota;
    std::ifstream(directory + "/cpu.cfs_period_us") >> period;
  }
  if (quota <= 0 || period <= 0) {
    return std::nullopt;
  }
  return static_cast<unsigned>(
      std::min<std::int64_t>((quota - 1) / period + 1, std::numeric_limits<unsigned>::max()));
}

}  // namespace

std::optional<unsigned> cgroup_core_limit(const std::string& membership, const std::string& mount) {
  std::optional<unsigned> limit;
  std::ifstream lines(membership);
  std::string id;
  std::string controllers;
  std::string path;
  while (std::getline(lines, id, ':') && std::getline(lines, controllers, ':') &&
         std::getline(lines, path)) {
    const bool version_2 = controllers.empty();
    if (!version_2 && !("," + controllers + ",").contains(",cpu,")) {
      continue;
    }
    // In a container the path may not exist, and the mount itself is the process's cgroup.
    const std::string root = version_2 ? mount : mount + "/cpu";
    for (path += '/'; path.contains('/');) {
      path.erase(path.rfind('/'));
      if (const auto cores = quota_in_cores(root + path, version_2)) {
        limit = std::min(*cores, limit.value_or(*cores));
      }
    }
  }
  return limit;
}

unsigned available_cores() {
  static const auto quota = cgroup_core_limit("/proc/self/cgroup", "/sys/fs/cgroup");
  cpu_set_t allowed;
  const unsigned cores = ::sched_getaffinity(0, sizeof allowed, &allowed) == 0
                             ? static_cast<unsigned>(CPU_COUNT(&allowed))
                             : std::thread::hardware_concurrency();
  return std::max(1U, std::min(cores, quota.value_or(cores)));
}

}  // namespace varve::base
