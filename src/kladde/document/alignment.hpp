// SPDX-License-Identifier: MIT OR Apache-2.0
// Finds the stretches in which two sequences differ, in linear time. The result is always correct,
// and close to minimal after the edits that programs make.
//
// 1. Skip the equal elements.
// 2. At a mismatch, look for a place where the two agree again: first one element ahead and shifted
//    by up to four, then four times as far in both respects, and so on. Last, try the shift that
//    the difference of the lengths suggests.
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
//   find_shift(of_old, old_index, new_index, most)   optional; a faster form of the one below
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
  // A search that fails is wasted, so it spans only this fraction of the elements, plus
  // k_min_window.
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

  // The least shift, up to `most`, of the old or else the new elements that gives a match at
  // `ahead` in the other ones. 0 if there is none.
  std::size_t find_shift(bool of_old, std::size_t ahead, std::size_t most) const {
    most = std::min(most, (of_old ? old_left() : new_left()) - ahead - 1);
    if constexpr (requires { sides_.find_shift(of_old, old_, new_, most); }) {
      return sides_.find_shift(of_old, old_ + ahead, new_ + ahead, most);
    } else {
      for (std::size_t shift = 1; shift <= most; ++shift) {
        if (matches(ahead + (of_old ? shift : 0), ahead + (of_old ? 0 : shift))) {
          return shift;
        }
      }
      return 0;
    }
  }

  std::optional<Distance> find_match() const {
    const std::size_t shorter = std::min(old_left(), new_left());
    if (shorter == 0) {
      return std::nullopt;
    }
    const std::size_t max_shift =
        k_min_window + std::max(old_left(), new_left()) / k_window_fraction;
    for (std::size_t reach = 1;; reach *= k_growth) {
      const std::size_t ahead = std::min(reach, shorter - 1);
      if (ahead > 0 && matches(ahead, ahead)) {
        return Distance{ahead, ahead};
      }
      const std::size_t window = std::min(reach * k_growth, max_shift);
      const std::size_t erased = find_shift(true, ahead, window);
      if (const std::size_t added = find_shift(false, ahead, erased != 0 ? erased - 1 : window);
          added != 0 || erased != 0) {
        return added != 0 ? Distance{ahead, ahead + added} : Distance{ahead + erased, ahead};
      }
      if (window == max_shift) {
        // One edit may be longer than the window, and be followed by others.
        const Distance by_lengths{ahead + old_left() - shorter, ahead + new_left() - shorter};
        return old_left() != new_left() && matches(by_lengths.in_old, by_lengths.in_new)
                   ? std::optional(by_lengths)
                   : std::nullopt;
      }
    }
  }

  Sides& sides_;
  std::size_t old_ = 0;  // the first elements that are still to be aligned
  std::size_t new_ = 0;
};

}  // namespace varve::kladde::detail
