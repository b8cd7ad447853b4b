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
// See engine/backup/replacement_marks.hpp. Without it, pruning only keeps more.
inline constexpr EntryRule k_history_entry = side_file("*.varve-history", SideRole::disposable);

// These belong to the disk or the process, so no copy has them, and its writer makes its own.
inline constexpr EntryRule k_uncopied_entries[] = {k_reserve_entry, k_socket_entry};

}  // namespace varve::model
