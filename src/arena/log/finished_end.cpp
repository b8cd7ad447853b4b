// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/finished_end.hpp"

#include <algorithm>

#include "arena/read/interrupted_write.hpp"
#include "arena/read/side_files.hpp"
#include "arena/read/walker.hpp"
#include "io/same_state.hpp"

namespace varve::arena {

Result<LogPlace> FinishedEnd::advance(const StoreMap& map, LogPlace wanted) {
  constexpr LogPlace k_unlimited{UINT32_MAX, UINT64_MAX};
  if (!map.standalone || map.segments.empty()) {
    return known_ = k_unlimited;
  }
  const std::uint32_t last = map.segments.back().number;
  known_ = std::max({known_ == k_unlimited ? LogPlace() : known_, {last, 0}, map.durable_end()});
  if (wanted < known_) {
    return known_;
  }
  // The file may be newer than the map, so it is read even if the map has none.
  const auto note = read_small_file(*map.live, k_committed_end_name);
  committed_ = parse_committed_end(note.value_or(std::nullopt).value_or(""));
  known_ = std::max(known_, committed_.value_or(LogPlace()));
  if (wanted < known_ || known_.segment != last) {
    return known_;
  }
  const bool has_note = !note || note->has_value();
  // A caller that wants no frame of the last segment must not be kept from the earlier ones.
  if (auto scanned = scan(map.run(), wanted, has_note); !scanned && wanted.segment == last) {
    return std::unexpected(std::move(scanned).error());
  }
  return known_;
}

Result<void> FinishedEnd::scan(const SegmentRun& run, LogPlace wanted, bool has_note) {
  VARVE_ASSIGN(const auto image, run.open(run.last_segment));
  VARVE_ASSIGN(const io::FileIdentity file, image->file().identity());
  if (has_note && abandoned_ && io::same_state(file, *abandoned_)) {
    return {};
  }
  VARVE_ASSIGN(BatchTail tail, scan_batches(run, *image, known_.offset));
  if (!tail.is_unfinished() && tail.end.kind != UnitKind::marker &&
      wanted.segment == run.last_segment && wanted.offset > tail.end.offset) {
    // The caller has a position past damage.
    VARVE_ASSIGN(const BatchTail later, scan_batches(run, *image, wanted.offset));
    tail = later.finished_end != wanted.offset ? later : tail;
  }
  unfinished_.reset();
  if (tail.is_unfinished()) {
    VARVE_ASSIGN(unfinished_, unfinished_batch_of(*image, tail));
  }
  abandoned_ = unfinished_ && !modified_lately(file) ? std::optional(file) : std::nullopt;
  known_.offset = has_note ? tail.finished_end : tail.end.offset;  // see has_atomic_batches()
  return {};
}

}  // namespace varve::arena
