// SPDX-License-Identifier: MIT OR Apache-2.0
// Hints that let a scan use the references and the checksums in an archive's side index.
#pragma once

#include <algorithm>
#include <array>
#include <string>
#include <string_view>

#include "model/uri_option.hpp"

namespace varve::model {

// A scan may leave unread the parts of blocks and footers that it does not use, and then does not
// report damage there. A strict request never has this option.
inline constexpr const char* k_stops_early_option = "stops-early";

// The columns by which a record of a built-in table refers to a post or an account.
inline constexpr std::array<std::string_view, 4> k_reference_columns{
    "subject_uri", "subject_did", "reply_parent_uri", "quoted_uri"};

inline bool is_reference_column(std::string_view name) {
  return std::ranges::find(k_reference_columns, name) != k_reference_columns.end();
}

// The option that lists the wanted values of such a column, as in model/uri_option.hpp. A built-in
// table then has no other rows, and the log keeps their versions. Other tables ignore it.
inline std::string reference_option(std::string_view column) {
  return "refers-by-" + std::string(column);
}

inline void want_reference(ScanRequest& request, std::string_view column,
                           const std::string& target) {
  want_uri(request, target, reference_option(column).c_str());
}

// The view of a typed table.
class ReferringTable {
 public:
  virtual ~ReferringTable() = default;
  // Whether the table applies such hints.
  virtual bool is_builtin() const = 0;
  // Whether such a hint costs a lookup instead of a scan. It is an estimate for a planner.
  virtual bool finds_references() const = 0;
};

}  // namespace varve::model
