// SPDX-License-Identifier: MIT OR Apache-2.0
// Errors that a salvage does not repair, because every byte that it would copy is intact. Their
// messages say so in the same words, by which `verify` and `salvage` recognise them.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "varve/finding.hpp"

namespace varve::model {

inline constexpr std::string_view k_beyond_salvage = "; salvage does not repair this";

inline Finding beyond_salvage(Finding finding) {
  finding.message += k_beyond_salvage;
  return finding;
}

inline bool is_beyond_salvage(const Finding& finding) {
  return finding.severity == Severity::error && finding.message.contains(k_beyond_salvage);
}

}  // namespace varve::model
