// SPDX-License-Identifier: MIT OR Apache-2.0
// Who owns a store that is restored where there was none.
//
//   the catalogue          the target                             the owner
//   records owners         absent, or root's empty directory      as recorded
//   records owners         another user's empty directory         that user, whose id may be new
//   is of an old release   any                                    of the target, else of its parent
#pragma once

#include <optional>
#include <string>

#include "engine/backup/catalogue_check.hpp"
#include "engine/files/tree_walk.hpp"

namespace varve::store {

// Sets the owners and permissions of `staged`, a copy with the entries of `survey`, and syncs them.
// Returns the recorded owner if the process may not give the store to that user, and 0 if
// root keeps the store for lack of a known owner.
Result<std::optional<std::uint32_t>> restore_access(io::FileSystem& files,
                                                    const model::Catalogue& catalogue,
                                                    const model::TreeSurvey& survey,
                                                    const std::string& staged,
                                                    const std::string& target);

}  // namespace varve::store
