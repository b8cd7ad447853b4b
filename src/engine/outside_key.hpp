// SPDX-License-Identifier: MIT OR Apache-2.0
// A store whose key may be kept elsewhere (FormatDescriptor::outside_key). Its checksums can be
// verified, and its records copied, without that key.
#pragma once

#include "base/reasons.hpp"
#include "varve/finding.hpp"

namespace varve::model {

// An option of a SalvageRequest: the lack of that key is only a note, so the checksums alone decide
// the verdict.
inline constexpr const char* k_key_is_optional_option = "key-is-optional";

// The lack of any other key file is damage.
inline bool shows_absent_outside_key(const Finding& finding) {
  return finding.verdict == Verdict::unknown && finding.code == reasons::k_key_missing;
}

}  // namespace varve::model
