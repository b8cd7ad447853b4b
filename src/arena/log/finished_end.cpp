// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/finished_end.hpp"

#include <algorithm>

#include "arena/read/batch_tail.hpp"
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
  VARVE_ASSIGN(const auto note, read_small_file(*map.live, k_committed_end_name));
  committed_ = parse_committed_end(note.value_or(""));
  known_ = std::max(known_, committed_.value_or(LogPlace()));
  if (wanted < known_ || known_.segment != last) {
    return known_;
  }
  const SegmentRun run = map.run();
  VARVE_ASSIGN(const auto image, run.open(last));
  VARVE_ASSIGN(const io::FileIdentity file, image->file().identity());
  if (note && abandoned_ && io::same_state(file, *abandoned_)) {
    return known_;
  }
  VARVE_ASSIGN(BatchTail tail, scan_batches(run, *image, known_.offset));
  if (!tail.is_unfinished() && tail.end.kind != UnitKind::marker && wanted.segment == last &&
      wanted.offset > tail.end.offset) {  // the caller has a position past damage
    VARVE_ASSIGN(const BatchTail later, scan_batches(run, *image, wanted.offset));
    tail = later.finished_end != wanted.offset ? later : tail;
  }
  const bool is_abandoned = tail.is_unfinished() && !modified_lately(file);
  abandoned_ = is_abandoned ? std::optional(file) : std::nullopt;
  known_.offset = note ? tail.finished_end : tail.end.offset;  // see has_atomic_batches()
  return known_;
}

}  // namespace varve::arena
