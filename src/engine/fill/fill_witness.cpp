// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/fill/fill_witness.hpp"

#include <algorithm>
#include <bit>
#include <utility>

#include "base/checksum.hpp"
#include "base/endian.hpp"

namespace varve::model {

namespace {

// More than the markers that end a transaction, and few enough to follow most damage.
constexpr std::uint64_t k_min_equal_run = 16;
// Enough to contain a marker twice, unless transactions are very long.
constexpr std::size_t k_min_counted_records = 256;

Result<std::uint64_t> mark_of_unit(FileWindow& file, const FillUnit& unit) {
  VARVE_ASSIGN(const base::ByteSpan check, file.at(unit.check_offset, unit.check_bytes));
  return base::xxh3_64(check);
}

}  // namespace

Result<void> WitnessJudge::count_records(const LogFillRules& rules, FileWindow& store,
                                         FileWindow& copy,
                                         const std::map<std::uint64_t, std::uint64_t>& intact) {
  std::vector<std::uint64_t> marks = std::exchange(counted_, {});
  for (std::uint64_t at = 0;;) {
    FileWindow* file = &copy;
    VARVE_ASSIGN(auto unit, rules.unit_at(copy, at));
    if (!unit || unit->kind == FillUnit::end) {
      file = &store;
      VARVE_ASSIGN(unit, rules.unit_at(store, at));
    }
    if (unit && unit->kind != FillUnit::end) {
      VARVE_ASSIGN(const std::uint64_t mark, mark_of_unit(*file, *unit));
      marks.push_back(mark);
      at += unit->length;
    } else if (const auto next = intact.upper_bound(at); next != intact.end()) {
      at = next->first;
    } else {
      break;
    }
  }
  std::ranges::sort(marks);
  for (const std::uint64_t mark : marks) {
    if (counted_.size() < 2 || counted_[counted_.size() - 2] != mark) {
      counted_.push_back(mark);
    }
  }
  return {};
}

bool WitnessJudge::knows_too_few() const { return counted_.size() < k_min_counted_records; }

Result<void> WitnessJudge::add_pending(FileWindow& copy, const FillUnit& unit) {
  VARVE_ASSIGN(const std::uint64_t mark, mark_of_unit(copy, unit));
  pending_.push_back(mark);
  equal_run_ = 0;
  return {};
}

void WitnessJudge::forget_pending() {
  pending_.clear();
  equal_run_ = 0;
}

Result<bool> WitnessJudge::proves_pending(FileWindow& copy, const FillUnit& unit) {
  VARVE_ASSIGN(const std::uint64_t mark, mark_of_unit(copy, unit));
  if (!is_repeated(mark)) {
    return true;
  }
  return ++equal_run_ == k_min_equal_run &&
         std::ranges::all_of(pending_, [this](std::uint64_t one) { return is_repeated(one); });
}

bool WitnessJudge::is_repeated(std::uint64_t mark) const {
  return std::ranges::equal_range(counted_, mark).size() > 1;
}

Result<bool> has_another_checksum(FileWindow& store, FileWindow& copy, std::uint64_t offset,
                                  const FillUnit& unit) {
  VARVE_ASSIGN(const base::ByteSpan own, store.at(offset, unit.head_bytes));
  VARVE_ASSIGN(const base::ByteSpan good, copy.at(offset, unit.head_bytes));
  if (own.empty() || own.size() != good.size()) {
    return false;
  }
  // The damage itself may be a flipped bit in the rest of the header.
  int flipped_bits = 0;
  for (std::size_t i = unit.check_bytes; i < own.size(); ++i) {
    flipped_bits += std::popcount(base::u8(own[i] ^ good[i]));
  }
  if (flipped_bits > 1) {
    return false;
  }
  // Zeros and a single wrong byte are what damage leaves of the same checksum.
  int differing = 0;
  for (std::size_t i = 0; i < unit.check_bytes; ++i) {
    differing += own[i] != good[i] && own[i] != std::byte() ? 1 : 0;
  }
  return differing > 1;
}

}  // namespace varve::model
