// SPDX-License-Identifier: MIT OR Apache-2.0
// Whether a recorder's filter has left out the events that end records.
#pragma once

#include "varve/file_system.hpp"
#include "varve/finding.hpp"

namespace varve::jss {

// The events on which a reader's answer depends.
struct NeededRemovals {
  bool deletes = false;
  bool accounts = false;
};

// Gives a warning of the kind model::k_no_deletions_kind if the archive in `directory` lacks them.
// A note that cannot be read says nothing; `verify` reports it.
void warn_of_dropped_removals(const io::Directory& directory, NeededRemovals needed,
                              FindingSink& findings);

}  // namespace varve::jss
