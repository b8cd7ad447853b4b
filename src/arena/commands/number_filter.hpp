// SPDX-License-Identifier: MIT OR Apache-2.0
// The filter `number`: which records of a log a scan wants.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "varve/result.hpp"
#include "varve/scan.hpp"

namespace varve::arena {

class NumberFilter {
 public:
  // From the predicate's terms N, A..B, A.. and ..B, which are alternatives. Without a term, every
  // number is wanted. ErrorCode::invalid_argument for a term of another form.
  static Result<NumberFilter> of(const Predicate& predicate);

  // Whether there was a term. A record without a number then does not pass.
  bool is_set() const { return !ranges_.empty(); }
  bool contains(std::uint64_t number) const { return lowest_from(number) == number; }
  // The nearest wanted number in that direction, `number` included.
  std::optional<std::uint64_t> lowest_from(std::uint64_t number) const;
  std::optional<std::uint64_t> highest_up_to(std::uint64_t number) const;

 private:
  struct Range {
    std::uint64_t first = 0;
    std::uint64_t last = 0;  // inclusive
  };
  std::vector<Range> ranges_;  // ascending and disjoint
};

// Whether a term of the filter begins with a number below `first`. One like ..B names no beginning.
bool names_number_below(const Predicate& predicate, std::uint64_t first);

}  // namespace varve::arena
