// SPDX-License-Identifier: MIT OR Apache-2.0
// What another user of this machine may do with the system's files, by their owners, modes and
// access control lists. The user's groups are those of the user database. Whatever cannot be
// determined counts as a refusal.
#pragma once

#include <cstdint>
#include <string>

namespace varve::io {

// Root and the user of this process, who can both do whatever the process can.
bool controls_this_process(std::uint32_t user);

// Whether `user` can reach `path` and has `rights` (bits of io::Permissions) on it. For a directory
// that is not the user's own, they must also hold for every file and directory inside it.
bool has_access(std::uint32_t user, const std::string& path, std::uint32_t rights);

// The login name, or else the number.
std::string user_name(std::uint32_t user);

}  // namespace varve::io
