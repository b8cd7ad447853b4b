// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/landmark.hpp"

#include <algorithm>
#include <ranges>
#include <utility>

#include "engine/function_sink.hpp"

namespace varve::store {

namespace {

// A marker that returns less often than this passes for a landmark.
constexpr std::size_t k_recent_records = 1024;

// The slot that has the key, or else the free one that would get it.
std::uint64_t& slot_in_generation(std::vector<std::uint64_t>& slots, std::uint64_t key) {
  constexpr std::size_t k_slots = 2 * k_recent_records;
  slots.resize(k_slots);
  std::size_t at = key % k_slots;
  while (slots[at] != 0 && slots[at] != key) {
    at = (at + 1) % k_slots;
  }
  return slots[at];
}

}  // namespace

bool LandmarkTracker::is_new(std::uint64_t fingerprint) {
  if (recent_count_ == k_recent_records) {
    older_ = std::exchange(recent_, {});
    recent_count_ = 0;
  }
  const std::uint64_t key = std::max<std::uint64_t>(fingerprint, 1);
  if (std::exchange(slot_in_generation(recent_, key), key) == key) {
    return false;
  }
  ++recent_count_;
  return slot_in_generation(older_, key) != key;
}

std::optional<model::Landmark> LandmarkTracker::before(const model::Cursor& cursor) const {
  for (const model::Landmark& candidate : std::views::reverse(candidates_)) {
    if (candidate.number < cursor.last) {
      return candidate;
    }
  }
  return std::nullopt;
}

Result<void> LandmarkTracker::resume(const model::Cursor& cursor, const model::CursorMaker& maker,
                                     const model::LogExtent& extent, StoreView& view) {
  *this = LandmarkTracker();
  if (!maker.needs_landmark() || cursor.last < extent.first) {
    return {};
  }
  if (cursor.landmark) {
    candidates_.push_back(*cursor.landmark);
  }
  const std::uint64_t last = cursor.last.value_or(0);
  ScanRequest request;
  request.threads = 1;
  request.predicate = model::records_numbered(
      last - std::min<std::uint64_t>(last - extent.first, k_recent_records), last);
  model::FunctionSink sink([&](const Batch& batch) {
    for (std::size_t row = 0; row < batch.rows; ++row) {
      const std::uint64_t number = maker.number(batch, row, 0, extent);
      const std::uint64_t fingerprint = maker.fingerprint(batch, row);
      // The first of a long run of repeats only seems new here. Only the cursor's own record can be
      // a newer landmark than the saved one.
      if (is_new(fingerprint) && (!cursor.landmark || number == last)) {
        candidates_.push_back(model::Landmark::of(number, fingerprint));
      }
    }
    return true;
  });
  FindingList ignored(0);  // the reader's own scan reports what concerns it
  VARVE_TRY(view.scan(request, sink, ignored));
  return {};
}

void LandmarkTracker::add(const model::CursorMaker& maker, const model::LogExtent& extent,
                          const Batch& batch, std::size_t first_row) {
  if (!maker.needs_landmark()) {
    return;
  }
  if (!candidates_.empty()) {
    candidates_.erase(candidates_.begin(), candidates_.end() - 1);
  }
  for (std::size_t row = first_row; row < batch.rows; ++row) {
    if (const std::uint64_t fingerprint = maker.fingerprint(batch, row); is_new(fingerprint)) {
      candidates_.push_back(model::Landmark::of(maker.number(batch, row, 0, extent), fingerprint));
    }
  }
}

}  // namespace varve::store
