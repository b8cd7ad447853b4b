// SPDX-License-Identifier: MIT OR Apache-2.0
// Finds the stretches in which two sequences differ, in linear time. The result is always correct,
// and close to minimal after the edits that programs make.
//
// 1. Skip the equal elements.
// 2. At a mismatch, look for a place where the two agree again: first one element ahead and shifted
//    by up to four, then four times as far in both respects, and so on.
// 3. Extend that match backwards. What lies before it differs.
// 4. If no match is found, all that precedes the common end differs.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>

#include "varve/result.hpp"

namespace varve::kladde::detail {

// `removed` elements of the old sequence give way to `inserted` ones of the new sequence. Some of
// them may be equal.
struct Difference {
  std::size_t old_first = 0;
  std::size_t removed = 0;
  std::size_t new_first = 0;
  std::size_t inserted = 0;
};

// `Sides` has:
//   old_count(), new_count()
//   count_same(old_index, new_index, most)   the length of the equal run there, up to `most`
//   confirming_count()                       the length of a run that is no coincidence
//   change(Difference) -> Result<void>       no element before its end is compared afterwards
template <class Sides>
class Alignment {
 public:
  explicit Alignment(Sides& sides) : sides_(sides) {}

  // Reports the differences in ascending order, and stops at the first error.
  Result<void> run() {
    for (;;) {
      const std::size_t equal = sides_.count_same(old_, new_, std::min(old_left(), new_left()));
      old_ += equal;
      new_ += equal;
      if (old_left() == 0 && new_left() == 0) {
        return {};
      }
      Distance to = find_match().value_or(Distance{old_left(), new_left()});
      while (to.in_old > 0 && to.in_new > 0 &&
             sides_.count_same(old_ + to.in_old - 1, new_ + to.in_new - 1, 1) == 1) {
        --to.in_old;
        --to.in_new;
      }
      VARVE_TRY(sides_.change({old_, to.in_old, new_, to.in_new}));
      old_ += to.in_old;
      new_ += to.in_new;
    }
  }

 private:
  static constexpr std::size_t k_growth = 4;
  // A search that fails is wasted, so it spans only this fraction of the elements, plus the
  // difference of the lengths and k_min_window.
  static constexpr std::size_t k_window_fraction = 8;
  static constexpr std::size_t k_min_window = 64;

  // From the mismatch.
  struct Distance {
    std::size_t in_old = 0;
    std::size_t in_new = 0;
  };

  std::size_t old_left() const { return sides_.old_count() - old_; }
  std::size_t new_left() const { return sides_.new_count() - new_; }

  // Both distances must be within the sequences. A shorter run counts if it ends both.
  bool matches(std::size_t in_old, std::size_t in_new) const {
    const std::size_t old_rest = old_left() - in_old;
    const std::size_t new_rest = new_left() - in_new;
    const std::size_t needed = std::min(sides_.confirming_count(), std::max(old_rest, new_rest));
    return needed <= std::min(old_rest, new_rest) &&
           sides_.count_same(old_ + in_old, new_ + in_new, needed) == needed;
  }

  std::optional<Distance> find_match() const {
    const std::size_t shorter = std::min(old_left(), new_left());
    const std::size_t longer = std::max(old_left(), new_left());
    if (shorter == 0) {
      return std::nullopt;
    }
    const std::size_t max_shift =
        std::min(longer, k_min_window + longer / k_window_fraction + (longer - shorter));
    for (std::size_t reach = 1;; reach *= k_growth) {
      const std::size_t ahead = std::min(reach, shorter - 1);
      if (ahead > 0 && matches(ahead, ahead)) {
        return Distance{ahead, ahead};
      }
      const std::size_t window = std::min(reach * k_growth, max_shift);
      for (std::size_t shifted = ahead + 1; shifted <= ahead + window; ++shifted) {
        if (shifted < old_left() && matches(shifted, ahead)) {
          return Distance{shifted, ahead};
        }
        if (shifted < new_left() && matches(ahead, shifted)) {
          return Distance{ahead, shifted};
        }
      }
      if (window == max_shift) {
        return std::nullopt;
      }
    }
  }

  Sides& sides_;
  std::size_t old_ = 0;  // the first elements that are still to be aligned
  std::size_t new_ = 0;
};

}  // namespace varve::kladde::detail
