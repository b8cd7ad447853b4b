// SPDX-License-Identifier: MIT OR Apache-2.0
// The work of `varve gaps`.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "model/log_extent.hpp"
#include "varve/store.hpp"

namespace varve::serve {

// Marks the gaps that have these `ids` as accepted, and returns all that the archive then lists.
// Without `ids` it only reads. ErrorCode::invalid_argument for an unknown id, a backup, or any
// store but a local archive's directory; ErrorCode::locked if the archive has a writer.
Result<std::vector<model::Gap>> accept_gaps(const Format& format, io::FileSystem& files,
                                            const std::string& path,
                                            std::span<const std::string> ids, bool is_dry_run);

}  // namespace varve::serve
