// SPDX-License-Identifier: MIT OR Apache-2.0
// Turns the traces that releases up to 0.6 left of a repair or a restore into events.
//
//   trace                               event
//   STORE.before-VERB-TIME              a salvage or a restore with an unknown loss
//   .STORE.varve-history                a salvage without a loss; a mount point has it inside
//   .STORE.varve-placed.varve-history   the operator has accepted the store as it was then
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "engine/replace/store_history.hpp"
#include "model/entries.hpp"
#include "varve/file_system.hpp"

namespace varve::model {

// Appends those that are newer than the last of `events`.
Result<void> add_legacy_events(EntryRules rules, io::FileSystem& files, const std::string& store,
                               std::vector<StoreEvent>& events);

// The events for the marks in a catalogue of release 0.6. Each TIME may be empty.
std::vector<StoreEvent> events_of_marks(std::uint64_t birth, const std::string& lossy_time,
                                        const std::string& lossless_time);

// Whether an error only says that there is no such file, or none for this user. A history then has
// fewer events, with which more backups are kept and a repair asks more.
bool is_absent_or_private(const Error& error);
// Nullopt unless this user can see such a file. The text is empty if they or the disk cannot read
// it.
Result<std::optional<std::string>> read_small_note(io::FileSystem& files, const std::string& path,
                                                   std::uint64_t max_bytes);
// Sorted; empty after such an error.
Result<std::vector<std::string>> names_in_folder(io::FileSystem& files, const std::string& path);

}  // namespace varve::model
