// SPDX-License-Identifier: MIT OR Apache-2.0
#include "mirror/mirror_lineage.hpp"

#include <algorithm>
#include <cerrno>
#include <iterator>
#include <optional>
#include <string>
#include <utility>

#include "base/format.hpp"
#include "jss/codec/footer.hpp"
#include "jss/read/gap_notes.hpp"
#include "model/continuity.hpp"
#include "remote/remote_extent.hpp"

namespace varve::serve {

namespace {

using model::History;
using model::Witness;

constexpr const char* k_expired_cause = "the server removed them before they were copied";

bool is_among(std::span<const model::Gap> gaps, const model::Gap& gap) {
  return std::ranges::count(gaps, gap.id(), &model::Gap::id) != 0;
}

bool has_sealed_rows(const jss::Member& member) {
  return member.head.state == jss::SegmentState::sealed && member.head.header.max_seq != 0;
}

// What the server shows in the place of a segment of the copy. A damaged header shows nothing.
Result<Witness> compare_segment(jss::Archive& copy, std::size_t at,
                                const model::LogExtent& server) {
  const jss::Member& member = copy.members()[at];
  if (!has_sealed_rows(member)) {
    return Witness::gone;
  }
  const jss::Header& header = member.head.header;
  const Witness shown =
      model::witness_of_segment({*member.number, header.min_seq, header.max_seq,
                                 header.min_witnessed_at, header.max_witnessed_at},
                                server);
  if (shown != Witness::differs) {
    return shown;
  }
  VARVE_ASSIGN(const bool is_intact, copy.hash_holds(at));
  return is_intact ? shown : Witness::gone;
}

// Adds a break if the server's log went back behind the copy's end. `both`: the extent of the two
// sides together.
void check_copy_end(std::span<const jss::Member> found, const std::vector<RemoteSegment>& segments,
                    const model::LogExtent& both, std::vector<MirrorBreak>& breaks) {
  using Kind = model::Continuity::Kind;
  const RemoteSegment& oldest = segments.front();
  model::Witnesses shown;
  MirrorBreak back{{Kind::went_back}};
  if (!both.segments.empty() && both.segments.back().id > segments.back().index) {
    shown.last = Witness::differs;
    back.how.gap.cause =
        "the server's last segment is " + segments.back().name + ", and the copy has later ones";
    back.next_segment = segments.back().index + 1;
  } else if (!found.empty() && has_sealed_rows(found.back()) && oldest.kept_from_seq != 0 &&
             *found.back().number + 1 == oldest.index) {
    // The server has removed the copy's last segment, but remembers where that ended.
    const std::uint64_t next_seq = found.back().head.header.max_seq + 1;
    shown.last = next_seq == oldest.kept_from_seq ? Witness::same : Witness::differs;
    back.how.gap.cause =
        base::format("{} ended at seq {} on the server, and ends at {} in the copy",
                     found.back().label, oldest.kept_from_seq - 1, next_seq - 1);
    back.next_segment = oldest.index;
    if (next_seq < oldest.kept_from_seq) {
      const model::Gap gap{
          .first = next_seq, .last = oldest.kept_from_seq - 1, .cause = k_expired_cause};
      breaks.push_back({{Kind::missing, gap}, oldest.index});
    }
  }
  if (model::judge_history(shown) == History::went_back) {
    breaks.push_back(std::move(back));
  }
}

// Whether the copy has the segments that the server lacks in a gap before `segment`. `both`: the
// extent of the two sides together.
bool is_filled(const model::Gap& gap, const RemoteSegment& segment,
               const std::vector<RemoteSegment>& listed, const model::LogExtent& both) {
  if (!gap.last || gap.last >= segment.bounds.min_seq) {
    return false;
  }
  const auto before = std::ranges::lower_bound(listed, segment.index, {}, &RemoteSegment::index);
  // A gap before the server's first row concerns the copy only if it follows the copy's last
  // earlier row.
  const auto own =
      std::ranges::lower_bound(both.segments, segment.index, {}, &model::SegmentBounds::id);
  const auto is_empty = [](const RemoteSegment& one) { return one.bounds.max_seq == 0; };
  if (own != both.segments.begin() && std::prev(own)->last >= gap.last &&
      std::all_of(listed.begin(), before, is_empty)) {
    return true;
  }
  if (before == listed.begin()) {
    return own == both.segments.begin();
  }
  const std::uint64_t after = std::prev(before)->index;
  const auto copied = std::ranges::count_if(both.segments, [&](const model::SegmentBounds& one) {
    return one.id > after && one.id < segment.index;
  });
  // A gap that begins after the copied rows is at the start of `segment` itself.
  const bool reaches_gap = std::ranges::any_of(both.segments, [&](const model::SegmentBounds& one) {
    return one.id < segment.index && one.last >= gap.first;
  });
  return copied != 0 && reaches_gap && std::cmp_equal(copied, segment.index - after - 1);
}

// Leaves out the first rows of a gap before `segment` if only the copy still has their segment.
// Nullopt if no row remains.
std::optional<model::Gap> uncopied_part(model::Gap gap, const RemoteSegment& segment,
                                        const std::vector<RemoteSegment>& listed,
                                        const model::LogExtent& both) {
  if (!jss::is_own_loss(gap) || !gap.last || gap.last >= segment.bounds.min_seq) {
    return gap;
  }
  for (const model::SegmentBounds& one : both.segments) {
    const bool is_own = !std::ranges::binary_search(listed, one.id, {}, &RemoteSegment::index);
    if (is_own && one.first <= gap.first && one.last >= gap.first) {
      if (one.last >= gap.last) {
        return std::nullopt;
      }
      gap.first = one.last + 1;
    }
  }
  return gap;
}

bool has_segment(std::span<const jss::Member> found, std::uint64_t number) {
  return std::ranges::count(found, std::optional(number), &jss::Member::number) != 0;
}

// A server lists the lost end of a segment with the next one. The copy may have taken that one
// already, while the damage kept the first one out.
bool ends_uncopied_segment(const model::Gap& gap, const RemoteSegment& next,
                           const std::vector<RemoteSegment>& listed,
                           std::span<const jss::Member> found) {
  return jss::is_own_loss(gap) && gap.first < next.bounds.min_seq && next.index != 0 &&
         std::ranges::binary_search(listed, next.index - 1, {}, &RemoteSegment::index) &&
         !has_segment(found, next.index - 1);
}

Result<std::vector<MirrorBreak>> find_breaks(const io::Directory& directory,
                                             std::span<const jss::Member> found,
                                             const std::vector<RemoteSegment>& segments) {
  using Kind = model::Continuity::Kind;
  std::vector<MirrorBreak> breaks;
  if (segments.empty()) {
    return breaks;
  }
  std::vector<RemoteSegment> both = segments;
  for (const jss::Member& one : found) {
    if (!std::ranges::binary_search(segments, *one.number, {}, &RemoteSegment::index)) {
      both.push_back(
          {.name = one.label,
           .index = *one.number,
           .bounds = has_sealed_rows(one) ? bounds_of(one.head.header) : SegmentBounds()});
    }
  }
  std::ranges::sort(both, {}, &RemoteSegment::index);
  const model::LogExtent extent = listed_extent(both);
  VARVE_ASSIGN(const auto recorded, jss::read_gaps(directory));
  for (const RemoteSegment& segment : segments) {
    for (const model::Gap& gap : segment.gaps) {
      const bool is_copied = has_segment(found, segment.index);
      if (is_copied && !ends_uncopied_segment(gap, segment, segments, found)) {
        continue;
      }
      if (is_among(recorded, gap) || is_filled(gap, segment, segments, extent)) {
        continue;
      }
      const auto lacked = uncopied_part(gap, segment, segments, extent);
      if (lacked && !is_among(recorded, *lacked)) {
        breaks.push_back({{Kind::missing, *lacked}, segment.index - (is_copied ? 1 : 0), true});
      }
    }
  }
  for (model::Gap gap : extent.holes) {
    const auto after = std::ranges::find_if(
        extent.segments, [&](const model::SegmentBounds& one) { return one.first > gap.first; });
    if (after == extent.segments.end() || gap.recorded ||
        std::ranges::any_of(recorded, [&](const model::Gap& one) { return one.covers(gap); })) {
      continue;
    }
    const model::LogExtent server = listed_extent(segments);
    const bool expired = server.first != 0 && after->id <= server.segments.front().id;
    if (expired) {
      gap.cause = k_expired_cause;
    }
    breaks.push_back({{expired ? Kind::missing : Kind::hole, gap}, after->id});
  }
  check_copy_end(found, segments, extent, breaks);
  std::ranges::sort(breaks, {}, [](const MirrorBreak& one) {
    return std::pair(one.next_segment, one.how.gap.first);
  });
  return breaks;
}

// A compaction keeps the bounds of a segment's seqs and times (section 14.3), and seqs ascend from
// segment to segment (section 15). No crash changes a sealed segment, so each is a distant witness.
Result<void> check_same_archive(jss::Archive& copy, const std::vector<RemoteSegment>& segments) {
  const model::LogExtent server = listed_extent(segments);
  for (std::size_t at = 0; at < copy.members().size(); ++at) {
    VARVE_ASSIGN(const Witness shown, compare_segment(copy, at, server));
    const jss::Member& one = copy.members()[at];
    const bool is_left_unsealed = one.head.state == jss::SegmentState::active &&
                                  one.head.header.max_seq == 0 &&
                                  one.identity.size_bytes > jss::k_first_frame_offset &&
                                  !segments.empty() && one.number <= segments.back().index;
    if (!is_left_unsealed && model::judge_history({.distant = shown}) != History::another_store) {
      continue;
    }
    Error error = fail_errno(EEXIST, "mirror", copy.path() + "/" + one.label).error();
    error.message =
        is_left_unsealed
            ? "this segment is not sealed, but the server has sealed segments from its number on; "
              "the directory is a writer's archive or a copy of one; nothing was changed"
            : base::format(
                  "this segment (seq {} to {}) belongs to a different archive than the one on the "
                  "server; nothing was changed; if the server was restored or rebuilt, keep this "
                  "copy and mirror into a new directory",
                  one.head.header.min_seq, one.head.header.max_seq);
    return std::unexpected(std::move(error));
  }
  return {};
}

// Whether a segment of the copy has rows of a gap that the copy records. A restore or a fill on the
// server brings rows back, and the gap stays listed. A failed read must not permit a replacement.
bool may_have_regained(jss::Archive& copy, std::uint64_t number, const model::Gap& gap) {
  const std::vector<jss::Member>& members = copy.members();
  const auto member = std::ranges::find(members, std::optional(number), &jss::Member::number);
  if (member == members.end()) {
    return false;
  }
  const auto own = copy.open_segment(static_cast<std::size_t>(member - members.begin()), {});
  if (!own) {
    return true;
  }
  const auto lies_in_gap = [&](const jss::IndexEntry& block) {
    return block.event_count != 0 && (gap.overlaps(block.min_seq, block.min_seq) ||
                                      gap.overlaps(block.max_seq, block.max_seq));
  };
  return (*own)->trusted() && std::ranges::any_of(*(*own)->footer->index, lies_in_gap);
}

}  // namespace

Result<std::optional<MirrorBreak>> first_break(jss::Archive& copy, MirrorDirectory& directory,
                                               const std::vector<RemoteSegment>& segments,
                                               const MirrorOptions& options,
                                               std::vector<model::Gap>& recorded) {
  VARVE_TRY(check_same_archive(copy, segments));
  // The copy's own version fills such a segment's gap. The last one shows where the server ends.
  std::vector<RemoteSegment> supplied = segments;
  std::erase_if(supplied, [&](const RemoteSegment& one) {
    return one.index != segments.back().index && is_emptied_segment(copy, one);
  });
  VARVE_ASSIGN(auto breaks, find_breaks(directory.place(), copy.members(), supplied));
  const bool is_new = directory.own_names().empty();
  for (MirrorBreak& one : breaks) {
    if (one.next_segment + (one.is_listed ? 1 : 0) <= options.first_segment ||
        one.next_segment > options.last_segment) {
      continue;
    }
    if (!options.allow_gap && !(one.is_listed && is_new)) {
      // --allow-gap would accept a log that went back too, so the user must hear of that first.
      const auto back = std::ranges::find_if(breaks, [&](const MirrorBreak& other) {
        return other.how.kind == model::Continuity::Kind::went_back &&
               other.next_segment <= options.last_segment;
      });
      return MirrorBreak{back != breaks.end() ? back->how : one.how, one.next_segment};
    }
    // The copy may stop before the rows of a refetch, and its owner accepts its gaps.
    one.how.gap.state = model::Gap::State::open;
    const bool is_repeat = is_among(recorded, one.how.gap);
    if (one.how.kind != model::Continuity::Kind::went_back && !is_repeat) {
      VARVE_TRY(one.is_listed ? directory.copy_gap(one.how.gap)
                              : directory.record_gap(one.how.gap));
      recorded.push_back(std::move(one.how.gap));
    }
  }
  return std::nullopt;
}

bool is_lost_segment(std::uint64_t number, std::span<const RemoteSegment> listed) {
  const auto next = std::ranges::lower_bound(listed, number, {}, &RemoteSegment::index);
  return next != listed.begin() && next != listed.end() &&
         std::ranges::any_of(next->gaps, [&](const model::Gap& gap) {
           return jss::is_own_loss(gap) && gap.first < next->bounds.min_seq;
         });
}

bool predates_loss(jss::Archive& copy, std::span<const model::Gap> recorded,
                   const RemoteSegment& segment) {
  return std::ranges::any_of(segment.gaps, [&](const model::Gap& gap) {
    return jss::is_own_loss(gap) && gap.overlaps(segment.bounds.min_seq, segment.bounds.max_seq) &&
           (!is_among(recorded, gap) || may_have_regained(copy, segment.index, gap));
  });
}

bool is_emptied_segment(const jss::Archive& copy, const RemoteSegment& segment) {
  const auto is_own_version = [&](const jss::Member& one) {
    return one.number == segment.index && has_sealed_rows(one);
  };
  return segment.rows == 0 && segment.bounds.max_seq == 0 &&
         std::ranges::any_of(copy.members(), is_own_version);
}

bool is_earlier_generation(const io::Directory& directory, const RemoteSegment& segment) {
  const auto file = jss::SegmentFile::open(directory, segment.name);
  const auto head = file ? jss::read_head(**file) : std::unexpected(file.error());
  if (!head || head->state != jss::SegmentState::sealed || !has_all_rows(head->header, segment)) {
    return false;
  }
  const auto checksum = jss::metadata_checksum(**file, *head);
  return checksum && *checksum == head->header.checksum;
}

}  // namespace varve::serve
