// SPDX-License-Identifier: MIT OR Apache-2.0
// Swaps a staged file or directory with an existing one, so that a later run can clean up after a
// crash at any step.
//
//   step                                     TARGET   ASIDE   ASIDE.new
//   1. note ASIDE and both inodes, durably   old
//   2. move the new content to ASIDE         old      new
//   3. exchange the two names                new      old
//
// Where names cannot be exchanged (NFS), step 3 takes three renames:
//
//   3a.                                      old              new
//   3b.                                               old     new
//   3c.                                      new      old
//
// The inodes distinguish step 2 from step 3. Anything that has neither inode is left alone.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "varve/file_system.hpp"

namespace varve::model {

// Staged content may have a companion with this suffix, which moves to ASIDE plus the suffix.
inline constexpr std::string_view k_lost_and_found_suffix = ".lost+found";

struct SwapNote {
  std::uint64_t old_inode = 0;
  std::uint64_t new_inode = 0;
  bool keep_old = true;
  std::string aside;  // a name next to the target

  // Step 1. The note is a file in `staging`, a directory of `parent`.
  Result<void> write(io::Directory& staging, io::Directory& parent) const;
  // nullopt if `staging` has no complete note.
  static std::optional<SwapNote> read(const io::Directory& staging);

  // Steps 2 and 3 for the entry `staged`. The caller syncs `parent`.
  Result<void> swap(io::Directory& staging, const std::string& staged, io::Directory& parent,
                    const std::string& target) const;
  // Undoes a swap that did not complete. After one that did, removes the old content unless it is
  // to be kept. The note is obsolete once this succeeds.
  Result<void> settle(io::Directory& parent, const std::string& target) const;
};

}  // namespace varve::model
