// SPDX-License-Identifier: MIT OR Apache-2.0
// For a format that can produce its state in only one order.
#pragma once

#include "varve/scan.hpp"

namespace varve::model {

inline Result<void> refuse_reversed_state(const ScanRequest& request) {
  if (request.reverse && request.face == Face::state) {
    return fail(ErrorCode::invalid_argument, "reverse",
                "reverse applies only to a log or a typed table");
  }
  return {};
}

}  // namespace varve::model
