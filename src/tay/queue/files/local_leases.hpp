// SPDX-License-Identifier: MIT OR Apache-2.0
// How a server knows that a worker on its own machine is alive, even while that worker is frozen,
// or has not yet found the server.
//
// 1. With its reply to `hello`, the server passes a read-only descriptor of an empty file in the
//    store. The worker thus needs no access to the store.
// 2. The worker holds the number of its lease as a signal on that descriptor (io/range_lock.hpp).
// 3. The kernel ends the signal with the worker's process. Any later server can test it, from any
//    container, and finds none after a reboot.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "varve/file_system.hpp"

namespace varve::tay {

// The numbers of local leases are from 1 up to, but not including, this one.
inline constexpr std::uint64_t k_local_leases_end = std::uint64_t{1} << 60;
// How soon the death of a worker is noticed that has no connection.
inline constexpr std::uint64_t k_lease_probe_interval_ms = 50;

// Whether a worker holds any local lease in [from, to).
using LeaseProbe = std::function<bool(std::uint64_t from, std::uint64_t to)>;

// Asks the kernel. It answers true while this process lacks the resources to ask. `root` must
// outlive the result.
LeaseProbe system_lease_probe(const io::Directory& root);

// Opens the file of step 1 for one worker, and creates it if it is missing.
Result<std::unique_ptr<io::File>> open_lease_lock(io::Directory& root);

}  // namespace varve::tay
