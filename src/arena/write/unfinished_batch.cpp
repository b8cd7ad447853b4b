// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/write/unfinished_batch.hpp"

#include <algorithm>

#include "arena/read/batch_tail.hpp"
#include "arena/read/interrupted_write.hpp"
#include "io/zero_ahead.hpp"

namespace varve::arena {

Result<void> plan_batch_cut(const StoreMap& map, const SegmentImage& image, WriteBackPlan& plan) {
  TailState& tail = plan.tail;
  const auto from = acknowledged_offset(map);
  if (!from || *from >= tail.end || tail.kind == TailState::Kind::marker) {
    return {};
  }
  VARVE_ASSIGN(const BatchTail batch, scan_batches(map.run(), image, *from, tail.end));
  if (!batch.is_unfinished() || batch.end.offset != tail.end ||
      batch.unfinished_frames > tail.frames) {
    return {};
  }
  const std::uint64_t end = plan.torn.value_or(plan.behind.value_or(Range{0, tail.end})).end;
  plan.torn = Range{batch.finished_end, end};
  plan.behind.reset();
  plan.cuts_batch = true;
  tail.kind = TailState::Kind::torn;
  tail.end = batch.finished_end;
  tail.frames -= batch.unfinished_frames;
  tail.next_seq = batch.first_count;
  tail.bad = {UnitKind::invalid, tail.end, {}, {k_unfinished_batch, 0, {}, {}}};
  tail.torn_bytes = plan.torn->length();
  return {};
}

// The batch is cleared from its end, and its mark last. A concurrent reader, or the next writer
// after a kill, thus finds a shorter unfinished batch, and never valid frames after the log's end.
Result<void> cut_batch(const StoreMap& map, const WriteBackPlan& plan) {
  constexpr std::uint64_t k_step_bytes_to_clear = 4096;  // a kill does not tear a page
  VARVE_ASSERT(plan.cuts_batch && plan.torn);
  const Range batch = *plan.torn;
  const std::uint64_t head_end = std::min(
      (batch.begin + k_header_bytes + k_sector_bytes - 1) / k_sector_bytes * k_sector_bytes,
      batch.end);
  VARVE_ASSIGN(const auto file,
               map.live->open_file(map.segments.back().name, io::OpenMode::read_write));
  for (std::uint64_t end = batch.end; end > head_end;) {
    const std::uint64_t begin =
        std::max((end - 1) / k_step_bytes_to_clear * k_step_bytes_to_clear, head_end);
    VARVE_TRY(io::write_zeros(*file, begin, end - begin));
    end = begin;
  }
  VARVE_TRY(file->sync());
  base::Bytes head;
  append_marker(head);
  head.resize(head_end - batch.begin);
  VARVE_TRY(file->write_at(head, batch.begin));
  return file->sync();
}

}  // namespace varve::arena
