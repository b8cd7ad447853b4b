// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/commands/bookmark.hpp"

#include <algorithm>
#include <ranges>

#include "tay/read/window.hpp"

namespace varve::tay {

namespace {

struct RecordBookmark {
  std::uint64_t segment_id = 0;
  ProvenRun verified;
  model::FileMark mark;
};

}  // namespace

std::optional<ProvenRun> resume_at_bookmark(const Snapshot& snapshot, model::ResumableSink* sink,
                                            SegmentRange& range) {
  const auto* const bookmark = sink != nullptr ? sink->bookmark<RecordBookmark>() : nullptr;
  if (bookmark == nullptr || !range.in_order) {
    return std::nullopt;
  }
  const auto segment = std::ranges::find(snapshot.segments, bookmark->segment_id, &Segment::id);
  const auto index = static_cast<std::size_t>(segment - snapshot.segments.begin());
  if (index < range.first || index >= range.last || segment->bytes() < bookmark->verified.end) {
    return std::nullopt;
  }
  const auto file = open_listed(*snapshot.segments_directory, segment->name);
  if (!file || !bookmark->mark.matches(**file)) {
    return std::nullopt;
  }
  sink->resume();
  range.first = index;
  return bookmark->verified;
}

Result<void> set_bookmark(const Snapshot& snapshot, std::span<const Segment> walked,
                          model::ResumableSink* sink) {
  const auto newest_first = std::views::reverse(walked);
  const auto last =
      std::ranges::find_if(newest_first, [](const Segment& one) { return one.records != 0; });
  if (sink == nullptr || last == newest_first.end() || last->hurt) {
    return {};
  }
  const std::uint64_t end = last->sealed ? last->bytes() - k_footer_bytes : last->end;
  VARVE_ASSIGN(const auto file, open_listed(*snapshot.segments_directory, last->name));
  VARVE_ASSIGN(const model::FileMark mark, model::FileMark::at(*file, end));
  sink->set_bookmark(
      RecordBookmark{last->id, {end, last->records, last->last_sequence, last->crc}, mark},
      last->last_sequence + 1);
  return {};
}

}  // namespace varve::tay
