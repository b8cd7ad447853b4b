// SPDX-License-Identifier: MIT OR Apache-2.0
// Findings as they appear in every JSON report.
#pragma once

#include <span>
#include <string>

#include "varve/finding.hpp"
#include "varve/json.hpp"

namespace varve::output {

// Null for the empty string.
Json text_or_null(const std::string& value);

// One element of `findings`.
Json finding_json(const Finding& finding);

// All elements of `findings`.
Json findings_json(std::span<const Finding> findings);

}  // namespace varve::output
