// SPDX-License-Identifier: MIT OR Apache-2.0
// The empty file in a queue's root whose bytes its workers lock for as long as they live; see
// tay/queue/files/local_leases.hpp. Those locks belong to the inode, which must stay in the store.
#pragma once

#include <string_view>
#include <tuple>

#include "varve/file_system.hpp"

namespace varve::model {

// The suffix keeps it in place during an inner swap.
inline constexpr std::string_view k_lease_lock_name = ".varve-leases.lock";

// For a directory `to` that takes the place of the store `from`. Does nothing if there is no such
// file. After a failure, the next server takes the workers for dead, as after a reboot.
inline void move_lease_lock(io::Directory& from, io::Directory& to) {
  if (from.identity_of(k_lease_lock_name)) {
    std::ignore = from.rename(k_lease_lock_name, to, k_lease_lock_name);
  }
}

}  // namespace varve::model
