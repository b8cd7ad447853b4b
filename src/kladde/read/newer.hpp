// SPDX-License-Identifier: MIT OR Apache-2.0
// Distinguishes what a later release wrote from damage. A reserved page kind or record tag is
// damage under a format_version that this build knows, and newer data under any other.
#pragma once

#include <string>

#include "base/reasons.hpp"
#include "kladde/codec/codec.hpp"
#include "varve/finding.hpp"

namespace varve::kladde {

inline bool has_newer_version(const Header& header) {
  return header.format_version > k_format_version || header.min_reader_version > k_reader_version;
}

// `fault` is that of expect_page(), for a page below `header`.
inline bool is_newer_page(const Header& header, const Fault& fault) {
  return has_newer_version(header) && std::string_view(fault.word) == word::page_kind &&
         fault.actual.value > k_kind_data;
}

// Keeps the finding's location. `what` names the unit and its unknown part.
inline Finding as_newer(Finding finding, const std::string& what) {
  finding.code = reasons::k_newer_data;
  finding.verdict = Verdict::unknown;
  finding.is_newer = true;
  finding.message = what + " that this build does not know; a newer Varve or kladde is needed";
  return finding;
}

// Returns `finding`, which reports `fault`, as newer data if is_newer_page() says so.
inline Finding classify_page(Finding finding, const Header& header, const Fault& fault) {
  if (!is_newer_page(header, fault)) {
    return finding;
  }
  const std::string page = std::to_string(finding.offset / k_page_bytes);
  return as_newer(std::move(finding), "page " + page + " has a kind");
}

// The refusal of a salvage.
inline std::unexpected<Error> refuse_newer_data(const std::string& path) {
  return fail(ErrorCode::unsupported, reasons::k_newer_data,
              "the file has data that this build does not know and could not keep, so nothing was "
              "changed; a newer Varve or kladde is needed",
              path);
}

}  // namespace varve::kladde
