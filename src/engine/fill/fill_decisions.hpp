// SPDX-License-Identifier: MIT OR Apache-2.0
// The decisions of a fill, as functions of facts. None of them reads a file.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <span>

#include "engine/fill/fill_rules.hpp"

namespace varve::model {

// One of a format's side files, in the store and in a copy.
struct SideFileFacts {
  enum class Difference : std::uint8_t { none, one_byte, more };  // a missing byte counts as more

  SideFile::Kind kind = SideFile::constant;
  bool is_missing = false;
  bool has_fault = false;   // an error or a warning names it
  bool is_damaged = false;  // an error does
  bool any_fault_outside_log = false;
  bool any_side_file_has_fault = false;  // or the store does not open
  Difference difference = Difference::none;
};

enum class SideFileAction : std::uint8_t {
  leave,
  take,             // if the store then has fewer faults
  take_if_related,  // the same, if the two logs then share a record
  doubt,            // it may have changed since the copy was made
};

// Whether the copy's file can be of any use. It does not depend on `difference`.
bool may_be_faulty(const SideFileFacts& facts);
SideFileAction decide_side_file(const SideFileFacts& facts);
// Whether a file that was not taken shows that the copy is of another store.
bool shows_another_store(const SideFileFacts& facts);

// The faults outside the log's files. Less is better.
struct SideFaults {
  bool fails_to_open = false;
  std::size_t errors = 0;
  std::size_t warnings = 0;

  friend auto operator<=>(const SideFaults&, const SideFaults&) = default;
};
SideFaults side_faults(const FillSurvey& survey);

// Whether the store is better with the offer, by the surveys without it and with it.
bool improves_log(const FillRules& rules, const Offer& offer, const FillSurvey& before,
                  const FillSurvey& after);
bool improves_side_file(const Offer& offer, bool was_missing, const FillSurvey& before,
                        const FillSurvey& after);

// Whether the files can be copied as they are, because a salvage would not improve them.
bool needs_no_rewrite(const FillRules& rules, const FillSurvey& survey);
// The same, and no harm remains.
bool loses_nothing(const FillSurvey& survey);

}  // namespace varve::model
