// SPDX-License-Identifier: MIT OR Apache-2.0
// Replaces the contents of a store's directory that cannot be renamed: a mount point, or one whose
// parent is not writable. That takes many renames, so the work is committed first, and whoever
// finds it after a crash completes it.
//
//   step                                                          after a crash
//   1. build new/ and the plan in a staging directory in STORE    the store is unchanged
//   2. rename that work to STORE/varve-repair                     from here on: refused until
//   finished
//   3. move the store's entries to varve-repair/old
//   4. rename new/ to ready/, and move its entries to STORE
//   5. move old/ to its place as the kept original
//   6. remove the plan, then varve-repair                         the store is the new one
//
// Lock files never move, so whoever holds one keeps writers out throughout. Nor does lost+found,
// which may belong to the volume.
#pragma once

#include <string>
#include <string_view>

#include "model/entries.hpp"
#include "varve/file_system.hpp"

namespace varve::model {

inline constexpr std::string_view k_inner_swap_name = "varve-repair";
inline constexpr std::string_view k_inner_new_name = "new";
// An original that is kept inside its store is called varve.before-VERB-TIME.
inline constexpr std::string_view k_inner_original_stem = "varve";

bool is_inner_staging(std::string_view name);
bool is_inner_original(std::string_view name);
// Where an original is kept inside a store: empty, or a folder with a final slash.
std::string shelf_of(EntryRules rules);
// Whether the directory has nothing but lost+found and what earlier swaps left.
Result<bool> is_vacant(const io::Directory& directory);

// Step 1, once `work` contains new/. `kept` is the place of the original relative to the store: a
// name, or FOLDER/NAME. The new store's lost+found goes next to it.
Result<void> plan_inner_swap(io::Directory& work, const io::Directory& store,
                             const std::string& kept);

// Does steps 3 to 6 if they are due, and returns whether they were. Also removes what a killed step
// 1 left. ErrorCode::locked if another process is doing them.
Result<bool> finish_inner_swap(io::FileSystem& files, const std::string& store);

// ErrorCode::damaged, reason "replace", between steps 2 and 6.
Result<void> refuse_inner_swap(io::FileSystem& files, const std::string& store);

}  // namespace varve::model
