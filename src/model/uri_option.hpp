// SPDX-License-Identifier: MIT OR Apache-2.0
// A scan's hints that the caller needs only certain records. A typed table then has no other rows.
// A scan of the log may leave out any row but those named below.
#pragma once

#include <iomanip>
#include <set>
#include <sstream>
#include <string>

#include "varve/scan.hpp"

namespace varve::model {

// The log keeps the commits of these records and the markers of their accounts.
inline constexpr const char* k_uris_option = "uris";
// These posts and the replies under them. The log keeps their versions, unless there are also URIs.
inline constexpr const char* k_threads_option = "threads-of";
// A typed table's log also has the other versions in the blocks that it reads, so that the caller
// sees the scan advance.
inline constexpr const char* k_with_neighbours_option = "with-neighbours";

// The code of the warning that a lookup was slow for lack of an index.
inline constexpr const char* k_no_index_code = "no-index";

inline void want_uri(ScanRequest& request, const std::string& uri,
                     const char* option = k_uris_option) {
  request.options[option] += (std::ostringstream() << std::quoted(uri)).str();
}

// Empty if the caller needs every record.
inline std::set<std::string> wanted_uris(const ScanRequest& request,
                                         const char* option = k_uris_option) {
  std::set<std::string> uris;
  if (const auto given = request.options.find(option); given != request.options.end()) {
    std::istringstream list(given->second);
    for (std::string uri; list >> std::quoted(uri);) {
      uris.insert(uri);
    }
  }
  return uris;
}

}  // namespace varve::model
