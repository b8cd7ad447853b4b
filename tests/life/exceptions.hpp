// SPDX-License-Identifier: MIT OR Apache-2.0
// The tables of what a life may pass over: the limits of the formats (limits.txt), and the known
// failures of the product (known_failures.txt).
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace varve::test {

// The tally counts each use as an event, whose name is one of these and the entry's name.
inline constexpr std::string_view k_limit_prefix = "limit: ";
inline constexpr std::string_view k_known_failure_prefix = "known failure: ";

struct ManualLimit {
  std::string name;
  std::string page;    // relative to the source tree
  std::string phrase;  // with which the page states the limit
};

struct KnownFailure {
  std::string name;
  std::string fault;
};

// Each reads its file once, and throws std::runtime_error if that is missing or malformed.
const std::vector<ManualLimit>& manual_limits();
const std::vector<KnownFailure>& known_failures();

// Reads a file by its path in the source tree. Throws std::runtime_error if that fails.
std::string read_source_file(const std::string& path);

}  // namespace varve::test
