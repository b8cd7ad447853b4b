// SPDX-License-Identifier: MIT OR Apache-2.0
// What is wrong with a store, by the dry run of its salvage and a check of its side files.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "varve/salvage.hpp"
#include "varve/store.hpp"

namespace varve::model {

struct FillSurvey {
  Result<SalvageReport> report;   // of the dry run; an error if the store does not open
  std::vector<Finding> findings;  // of that run
  std::vector<Finding> faults;    // its errors and warnings, and those of a quick `verify`
  std::set<std::string> damaged;  // the files with an error or a loss

  bool has_fault_in(const std::string& file) const;
};

// `request` has no target. Errors are those for which stops_the_fill() is true.
Result<FillSurvey> survey_store(const Format& format, io::FileSystem& files,
                                const std::string& path, const SalvageRequest& request);

// A missing file is damage; any other error of the system says nothing about the store.
bool stops_the_fill(const Error& error);

// Empty for the store itself; a path outside it stays as it is.
std::string relative_to_store(const std::string& store, const std::string& path);

}  // namespace varve::model
