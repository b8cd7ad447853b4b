// SPDX-License-Identifier: MIT OR Apache-2.0
// What a repair must know of a store beyond the dry run of its salvage.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "engine/replace/salvage_trial.hpp"
#include "varve/store.hpp"

namespace varve::store {

// What a `verify` has found.
struct StoreCondition {
  Verdict verdict = Verdict::clean;         // apart from `absent_key`
  std::optional<Finding> first_error = {};  // that is about neither that key nor newer data
  std::vector<Finding> warnings = {};       // one for each code and file
  std::optional<Finding> absent_key = {};   // which may be kept elsewhere
  bool has_newer_data = false;              // see Finding::is_newer

  bool warns_of(const std::string& code) const;
};

Result<StoreCondition> examine_store(const Format& format, io::FileSystem& files,
                                     const std::string& path, const OpenOptions& options,
                                     bool is_quick);

// A salvage copies files that its dry run does not read, such as notes and orphaned epochs. This
// reads them, and returns those with a sector that the disk cannot read, relative to the store.
std::vector<std::string> unreadable_other_files(const Format& format, io::FileSystem& files,
                                                const std::string& path,
                                                const model::SalvageTrial& trial);

}  // namespace varve::store
