// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/write/earlier_remains.hpp"

#include "arena/read/findings.hpp"
#include "arena/read/header_walk.hpp"
#include "arena/read/log_frames.hpp"
#include "model/repair_advice.hpp"

namespace varve::arena {

namespace {

Error hurt_header(const SegmentContext& segment, const HeaderSummary& headers) {
  Damage damage;
  damage.kind = Damage::Kind::earlier;
  damage.at = headers.end;
  return to_error(damage_finding(segment, damage, headers.frames));
}

}  // namespace

std::unexpected<Error> hidden_frames_error(const StoreMap& map, std::size_t position) {
  return fail(ErrorCode::damaged, "frames-behind-end",
              "a valid frame follows the end of the log in " + map.segments[position].name +
                  ", and `" + model::repair_command(map.path) +
                  "` shows how to keep it; --discard-frames-behind-end saves a "
                  "copy and clears it",
              map.path);
}

Result<std::vector<EarlierRemains>> find_earlier_remains(const StoreMap& map,
                                                         std::size_t first_position,
                                                         std::size_t last_position,
                                                         std::uint64_t first_offset) {
  std::vector<EarlierRemains> out;
  for (std::size_t i = first_position; i <= last_position && i + 1 < map.segments.size(); ++i) {
    VARVE_ASSIGN(const auto image, map.open_segment(i));
    const std::uint64_t from = i == first_position ? first_offset : 0;
    VARVE_ASSIGN(const HeaderSummary headers, walk_headers(*image, from));
    if (headers.end.kind == UnitKind::invalid) {
      return std::unexpected(hurt_header({map, i, *image}, headers));
    }
    TailScanner scanner(*image);
    VARVE_ASSIGN(const auto behind, look_behind(*image, end_of_run(headers.end), scanner));
    if (!behind) {
      continue;
    }
    // A hurt length may have led the headers here: then this is no end, and damage is what to say.
    const std::uint32_t number = map.segments[i].number;
    VARVE_TRY(each_frame(*map.live, map.geometry, {number, from}, {number, headers.end.offset},
                         [](const StoredFrame&) { return Result<void>(); }));
    out.push_back({i,
                   {behind->first_nonzero, behind->last_nonzero + 1},
                   behind->frame.has_value() || behind->undecided});
  }
  return out;
}

Result<void> refuse_hidden_frames(const StoreMap& map, bool behind_last,
                                  std::span<const EarlierRemains> earlier, Consent consent) {
  std::vector<std::size_t> hiding;
  for (const EarlierRemains& remains : earlier) {
    if (remains.needs_consent) {
      hiding.push_back(remains.position);
    }
  }
  if (behind_last) {
    hiding.push_back(map.segments.size() - 1);
  }
  if (hiding.empty() || consent == Consent::yes) {
    return {};
  }
  return hidden_frames_error(map, hiding.front());
}

}  // namespace varve::arena
