// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/read/store_map.hpp"

#include <algorithm>
#include <utility>

#include "arena/codec/generation_name.hpp"

namespace varve::arena {

bool StoreMap::lacks_manifest() const { return manifest_lost && !(store_is_arena && manifest); }

std::uint64_t StoreMap::first_number() const {
  return first_record_number(live_name) + start.ordinal;
}

SegmentRun StoreMap::run() const {
  return {*live, geometry, segments.empty() ? 0 : segments.back().number,
          first_record_number(live_name)};
}

void StoreMap::add(Finding finding) {
  if (finding.severity == Severity::error && !refusal) {
    refusal = to_error(finding);
  }
  findings.push_back(std::move(finding));
}

Result<std::unique_ptr<SegmentImage>> StoreMap::open_segment(std::size_t position) const {
  const SegmentFile& segment = segments[position];
  VARVE_ASSIGN(auto file, live->open_file(segment.name, io::OpenMode::read));
  std::uint64_t logical = geometry.logical_bytes(segment.file_bytes, is_final(position));
  if (segment.file_bytes > logical) {
    // The format refuses such a store, most likely for a manifest that is not its own. The frames
    // are read wherever they stand.
    const std::uint64_t steps = (segment.file_bytes - 1) / geometry.step_bytes + 1;
    logical = steps * geometry.step_bytes;
  }
  auto image =
      std::make_unique<SegmentImage>(std::move(file), segment.number, segment.file_bytes, logical);
  if (start.place.segment == segment.number) {
    image->set_live_start(std::min(start.place.offset, logical));
  }
  return image;
}

}  // namespace varve::arena
