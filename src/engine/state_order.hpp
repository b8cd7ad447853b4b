// SPDX-License-Identifier: MIT OR Apache-2.0
// Checks of a request against the orders and forms in which a format can produce its state.
#pragma once

#include "model/make_finding.hpp"
#include "varve/scan.hpp"

namespace varve::model {

inline Result<void> refuse_reversed_state(const ScanRequest& request) {
  if (request.reverse && request.face == Face::state) {
    return fail(ErrorCode::invalid_argument, "reverse",
                "reverse applies only to a log or a typed table");
  }
  return {};
}

inline Finding unused_option(std::string message) {
  return warning_finding("unused-option", "", std::move(message));
}

inline void warn_of_state_option(const ScanRequest& request, const std::string& name,
                                 FindingSink& findings) {
  if (request.face == Face::log && request.options.contains(name)) {
    findings.add(unused_option("--" + name + " applies only to the state; this is the log"));
  }
}

}  // namespace varve::model
