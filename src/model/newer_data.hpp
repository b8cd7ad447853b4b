// SPDX-License-Identifier: MIT OR Apache-2.0
// Data that a later release has written: see Finding::is_newer.
#pragma once

#include <string>
#include <string_view>

#include "base/reasons.hpp"
#include "varve/finding.hpp"

namespace varve::model {

// A clause that can follow a semicolon.
inline constexpr std::string_view k_newer_data_advice =
    "a newer Varve, or the engine that wrote the store, is needed";

inline bool is_newer_data(const Error& error) { return error.reason == reasons::k_newer_data; }

// The error of a command that stops at the unit of this finding.
inline Error newer_data_error(const Finding& finding) {
  Error error = to_error(finding);
  error.code = ErrorCode::unsupported;
  error.reason = reasons::k_newer_data;
  return error;
}

// The refusal of a command that could otherwise drop such a unit.
inline std::unexpected<Error> refuse_newer_data(const std::string& store) {
  return fail(ErrorCode::unsupported, reasons::k_newer_data,
              "nothing was changed, because the store has data of a later release, which `varve "
              "verify` locates and this build could drop; " +
                  std::string(k_newer_data_advice),
              store);
}

}  // namespace varve::model
