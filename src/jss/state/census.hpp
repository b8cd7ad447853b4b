// SPDX-License-Identifier: MIT OR Apache-2.0
// Counts the live records of the accounts in which two logs agree, by folding keys alone.
#pragma once

#include <memory>

#include "model/state_census.hpp"

namespace varve::jss {

// Takes threads, memory and the scratch directory from the request, and counts as a partial fold.
Result<std::unique_ptr<model::StateCensus>> make_census(const ScanRequest& request);

}  // namespace varve::jss
