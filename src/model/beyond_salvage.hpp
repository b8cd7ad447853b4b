// SPDX-License-Identifier: MIT OR Apache-2.0
// What a salvage can do about a finding, by the finding's code.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "base/words.hpp"
#include "varve/finding.hpp"

namespace varve::model {

// An error about this unit says that the store lacks something which only a backup has.
inline constexpr std::string_view k_required_file_unit = "required file";

// An error that a salvage does not repair, because every byte that it would copy is intact.
inline bool is_beyond_salvage(const Finding& finding) {
  constexpr std::string_view k_codes =
      "engine-refuses leftover_adoption invalid_schedule_member value-not-of-its-type "
      "dangling-pointer pointer-cycle shared-allocation";
  return finding.severity == Severity::error &&
         (finding.unit == k_required_file_unit || base::lists_word(k_codes, finding.code));
}

// Says so in the message of such an error.
inline Finding beyond_salvage(Finding finding) {
  finding.message += "; salvage does not repair this";
  return finding;
}

// Whatever the verdict, a salvage may recover more than the format shows.
inline bool hides_records(const Finding& finding) {
  return finding.severity != Severity::note &&
         base::lists_word(
             "other-slot-invalid corrupt-transaction partial-last-page "
             "store_v2_requires_v2_recovery",
             finding.code);
}

}  // namespace varve::model
