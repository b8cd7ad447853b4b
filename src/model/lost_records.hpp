// SPDX-License-Identifier: MIT OR Apache-2.0
// Marks the findings that stand for lost records, although their verdict is torn or clean. Shared
// code decides by these kinds, and never by a format's codes.
#pragma once

#include "varve/finding.hpp"

namespace varve::model {

inline constexpr const char* k_lost_records_kind = "lost-records";
// Whole files are gone from that end of the log. An operator may have meant to delete them.
inline constexpr const char* k_lost_start_kind = "lost-start";
inline constexpr const char* k_lost_end_kind = "lost-end";
// A scan has reached a listed gap that is neither refetched nor accepted.
inline constexpr const char* k_open_gap_kind = "open-gap";
// The store's recorder does not keep deletions, so a state has records that are no longer live.
inline constexpr const char* k_no_deletions_kind = "no-deletions";

inline bool is_open_gap(const Finding& finding) { return finding.kind == k_open_gap_kind; }

// Whether records are missing, or probably missing, that no crash explains.
inline bool shows_lost_records(const Finding& finding) {
  return finding.kind == k_lost_records_kind;
}

}  // namespace varve::model
