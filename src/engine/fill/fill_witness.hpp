// SPDX-License-Identifier: MIT OR Apache-2.0
// What speaks for and against a copy's records, in a log whose records can repeat.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "engine/fill/fill_rules.hpp"

namespace varve::model {

// Decides whether a record that both logs have proves the pending ones before it.
//
//   the equal record   the pending records   proven
//   is not repeated    any                   yes
//   is repeated        are all repeated      after a run of equal ones; such a log has no better
//   is repeated        any other             no
class WitnessJudge {
 public:
  // Learns which records a file repeats: the copy's, and the store's after those. `intact` has the
  // ends of the store's intact ranges by their beginnings. Reads about one file.
  Result<void> count_records(const LogFillRules& rules, FileWindow& store, FileWindow& copy,
                             const std::map<std::uint64_t, std::uint64_t>& intact);
  // Whether so few records have been counted that a marker may be among them only once.
  bool knows_too_few() const;

  Result<void> add_pending(FileWindow& copy, const FillUnit& unit);
  void forget_pending();
  // `unit` is the next record that both logs have. Its file must have been counted.
  Result<bool> proves_pending(FileWindow& copy, const FillUnit& unit);

 private:
  bool is_repeated(std::uint64_t mark) const;

  // A record's mark is a hash of its checksum.
  std::vector<std::uint64_t> counted_;  // sorted, with at most two of each
  std::vector<std::uint64_t> pending_;
  std::uint64_t equal_run_ = 0;  // the repeated records since the last pending one
};

// Whether the store's damaged bytes at `offset` still have a header, and that is of another record
// than the copy's `unit`. Only for bytes that is_same_unit() has rejected.
Result<bool> has_another_checksum(FileWindow& store, FileWindow& copy, std::uint64_t offset,
                                  const FillUnit& unit);

}  // namespace varve::model
