// SPDX-License-Identifier: MIT OR Apache-2.0
// A scan's hint that the caller needs only certain records. The scan may leave out the others.
#pragma once

#include <iomanip>
#include <set>
#include <sstream>
#include <string>

#include "varve/scan.hpp"

namespace varve::model {

inline constexpr const char* k_uris_option = "uris";

inline void want_uri(ScanRequest& request, const std::string& uri) {
  request.options[k_uris_option] += (std::ostringstream() << std::quoted(uri)).str();
}

// Empty if the caller needs every record.
inline std::set<std::string> wanted_uris(const ScanRequest& request) {
  std::set<std::string> uris;
  if (const auto given = request.options.find(k_uris_option); given != request.options.end()) {
    std::istringstream list(given->second);
    for (std::string uri; list >> std::quoted(uri);) {
      uris.insert(uri);
    }
  }
  return uris;
}

}  // namespace varve::model
