// SPDX-License-Identifier: MIT OR Apache-2.0
// How many threads of this process can run at once.
#pragma once

#include <optional>
#include <string>

namespace varve::base {

// The cores in the calling thread's CPU affinity, limited by the cgroup's CPU quota. At least 1.
// The quota is read once per process.
unsigned available_cores();

// The tightest CPU quota of a cgroup and its ancestors, rounded up to cores. `membership` is the
// path of a file like /proc/self/cgroup, and `mount` that of /sys/fs/cgroup.
std::optional<unsigned> cgroup_core_limit(const std::string& membership, const std::string& mount);

}  // namespace varve::base
