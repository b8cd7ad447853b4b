// SPDX-License-Identifier: MIT OR Apache-2.0
// The rows of the table of entries (entries.hpp) for the side files that shared code writes. A
// format lists those that its stores can have.
#pragma once

#include "model/entries.hpp"

namespace varve::model {

// See io/disk_reserve.hpp.
inline constexpr EntryRule k_reserve_entry = side_file(".varve-reserve", SideRole::disposable);
// The path of a job server's socket, or that socket itself.
inline constexpr EntryRule k_socket_entry = side_file(".varve-socket", SideRole::disposable);
// The options of a job server, for its stand-in; see tay/queue/files/server_note.hpp.
inline constexpr EntryRule k_server_entry = side_file(".varve-server", SideRole::disposable);
// See engine/replace/event_journal.hpp. Without it, pruning keeps more and a repair asks more.
inline constexpr EntryRule k_events_entry = side_file("*varve-events.jsonl*", SideRole::disposable);
// What release 0.6 wrote instead (engine/replace/legacy_notes.hpp).
inline constexpr EntryRule k_history_entry = side_file("*.varve-history", SideRole::disposable);

// These belong to the disk, the process or these very files, so no copy has them.
inline constexpr EntryRule k_uncopied_entries[] = {k_reserve_entry, k_socket_entry, k_server_entry,
                                                   k_events_entry};

}  // namespace varve::model
