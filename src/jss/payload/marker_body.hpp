// SPDX-License-Identifier: MIT OR Apache-2.0
// The members of an identity or account row's payload that have a meaning (section 5.3).
#pragma once

#include <optional>
#include <string_view>

#include "base/bytes.hpp"

namespace varve::jss {

// The views point into the payload. An absent member is empty.
struct MarkerBody {
  std::optional<bool> active;
  std::string_view status;
  std::string_view handle;
  std::string_view time;

  // All members are absent unless the payload is a strict DAG-CBOR map.
  static MarkerBody read(base::ByteSpan payload);

  bool is_deleted() const { return active == false && status == "deleted"; }
  // Whether the account's records must not be shown: it is deactivated, suspended, taken down, or
  // inactive for a reason that this program does not know.
  bool is_hidden() const {
    return active == false && !is_deleted() && status != "desynchronized" && status != "throttled";
  }
};

}  // namespace varve::jss
