// SPDX-License-Identifier: MIT OR Apache-2.0
// A salvage copies files that its dry run does not read, such as notes and orphaned epochs. A plan
// must know of their bad sectors before it is carried out.
#pragma once

#include <string>
#include <vector>

#include "engine/replace/salvage_trial.hpp"
#include "varve/store.hpp"

namespace varve::store {

// Reads those files, and returns the ones with a sector that the disk cannot read. Their paths are
// relative to the store.
std::vector<std::string> unreadable_other_files(const Format& format, io::FileSystem& files,
                                                const std::string& path,
                                                const model::SalvageTrial& trial);

}  // namespace varve::store
