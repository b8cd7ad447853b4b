// SPDX-License-Identifier: MIT OR Apache-2.0
#include "mirror/mirror_lineage.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <iterator>
#include <optional>
#include <string>
#include <utility>

#include "jss/codec/footer.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/segment_directory.hpp"
#include "remote/remote_extent.hpp"

namespace varve::serve {

namespace {

struct LocalSegment {
  std::uint64_t number = 0;
  bool active = false;   // with rows
  SegmentBounds bounds;  // of a sealed one
};

// Nothing for a file that has no rows or is no segment. `proven`: only where the metadata is whole,
// since a hurt header must not pass for another archive's.
Result<std::optional<LocalSegment>> look_at(const io::Directory& directory,
                                            const jss::NumberedSegment& found, bool proven) {
  const std::string& name = found.name;
  auto opened = directory.open_file(name, io::OpenMode::read);
  if (!opened && opened.error().system_errno == ENOENT) {
    return std::nullopt;  // removed since the directory was listed
  }
  if (!opened) {
    return std::unexpected(std::move(opened).error());
  }
  VARVE_ASSIGN(const auto file, jss::SegmentFile::adopt(*std::move(opened), name));
  VARVE_ASSIGN(const jss::SegmentHead head, jss::read_head(*file));
  const bool has_bounds = head.header.max_seq != 0;
  if (head.state == jss::SegmentState::active && !has_bounds &&
      file->size() > jss::k_first_frame_offset) {
    return LocalSegment{found.number, true, {}};
  }
  if (head.state != jss::SegmentState::sealed || !has_bounds) {
    return std::nullopt;
  }
  if (proven) {
    VARVE_ASSIGN(const std::uint64_t checksum, jss::metadata_checksum(*file, head));
    if (checksum != head.header.checksum) {
      return std::nullopt;
    }
  }
  return LocalSegment{found.number, false, bounds_of(head.header)};
}

// Whether a local segment can be in one archive with those of the server. Without bounds in the
// server's list nothing speaks against it.
bool fits(const LocalSegment& local, const std::vector<RemoteSegment>& segments) {
  const auto same = std::ranges::lower_bound(segments, local.number, {}, &RemoteSegment::index);
  if (local.active) {
    return same == segments.end();  // else it would be left behind, unsealed
  }
  const auto has_rows = [](const RemoteSegment& one) { return one.bounds.max_seq != 0; };
  if (same != segments.end() && same->index == local.number) {
    return !has_rows(*same) || same->bounds == local.bounds;
  }
  const auto above = std::find_if(same, segments.end(), has_rows);
  const auto below = std::find_if(std::reverse_iterator(same), segments.rend(), has_rows);
  return (above == segments.end() || above->bounds.min_seq > local.bounds.max_seq) &&
         (below == segments.rend() || below->bounds.max_seq < local.bounds.min_seq);
}

std::string why(const LocalSegment& local) {
  if (local.active) {
    return "this segment is not sealed, but the server has sealed segments from its number on; "
           "the directory is a writer's archive or a copy of one; nothing was changed";
  }
  return fmt::format(
      "this segment (seq {} to {}) belongs to a different archive than the one on the server; "
      "nothing was changed",
      local.bounds.min_seq, local.bounds.max_seq);
}

// Whether the copy has the segments that the server lacks in a gap before `segment`. `both`: the
// extent of the two sides together.
bool is_filled(const model::Gap& gap, const RemoteSegment& segment,
               const std::vector<RemoteSegment>& listed, const model::LogExtent& both) {
  if (!gap.last || gap.last >= segment.bounds.min_seq) {
    return false;
  }
  const auto before = std::ranges::lower_bound(listed, segment.index, {}, &RemoteSegment::index);
  if (before == listed.begin()) {
    // It concerns the copy only if it follows the copy's last earlier row.
    const auto own =
        std::ranges::lower_bound(both.segments, segment.index, {}, &model::SegmentBounds::id);
    return own == both.segments.begin() || std::prev(own)->last >= gap.last;
  }
  const std::uint64_t after = std::prev(before)->index;
  const auto copied = std::ranges::count_if(both.segments, [&](const model::SegmentBounds& one) {
    return one.id > after && one.id < segment.index;
  });
  return copied != 0 && std::cmp_equal(copied, segment.index - after - 1);
}

Result<std::vector<MirrorBreak>> find_breaks(const io::Directory& directory,
                                             const std::vector<RemoteSegment>& segments) {
  using Kind = model::Continuity::Kind;
  std::vector<MirrorBreak> breaks;
  if (segments.empty()) {
    return breaks;
  }
  std::vector<RemoteSegment> both = segments;
  VARVE_ASSIGN(const auto found, jss::list_segments(directory));
  for (const jss::NumberedSegment& one : found) {
    if (!std::ranges::binary_search(segments, one.number, {}, &RemoteSegment::index)) {
      VARVE_ASSIGN(const auto local, look_at(directory, one, false));
      both.push_back(
          {.name = one.name, .index = one.number, .bounds = local.value_or(LocalSegment()).bounds});
    }
  }
  std::ranges::sort(both, {}, &RemoteSegment::index);
  const model::LogExtent extent = listed_extent(both);
  VARVE_ASSIGN(const auto recorded, jss::read_gaps(directory));
  for (const RemoteSegment& segment : segments) {
    if (segment.gaps.empty() ||
        std::ranges::count(found, segment.index, &jss::NumberedSegment::number) != 0) {
      continue;
    }
    for (const model::Gap& gap : segment.gaps) {
      if (std::ranges::count(recorded, gap) == 0 && !is_filled(gap, segment, segments, extent)) {
        breaks.push_back({{Kind::missing, gap}, segment.index, true});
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
      gap.cause = "the server removed them before they were copied";
    }
    breaks.push_back({{expired ? Kind::missing : Kind::hole, gap}, after->id});
  }
  if (!extent.segments.empty() && extent.segments.back().id > segments.back().index) {
    const model::Gap gap{.cause = "the server's last segment is " + segments.back().name +
                                  ", and the copy has later ones"};
    breaks.push_back({{Kind::went_back, gap}, segments.back().index + 1});
  }
  std::ranges::sort(breaks, {}, [](const MirrorBreak& one) {
    return std::pair(one.next_segment, one.how.gap.first);
  });
  return breaks;
}

}  // namespace

Result<void> check_same_archive(const io::Directory& directory,
                                const std::vector<RemoteSegment>& segments) {
  VARVE_ASSIGN(const auto found, jss::list_segments(directory));
  for (const jss::NumberedSegment& one : found) {
    VARVE_ASSIGN(auto local, look_at(directory, one, false));
    if (!local || fits(*local, segments)) {
      continue;
    }
    // Only now is the footer worth reading.
    VARVE_ASSIGN(local, look_at(directory, one, true));
    if (local) {
      Error error = fail_errno(EEXIST, "mirror", directory.path() + "/" + one.name).error();
      error.message = why(*local);
      return std::unexpected(std::move(error));
    }
  }
  return {};
}

Result<std::optional<MirrorBreak>> first_break(MirrorDirectory& directory,
                                               const std::vector<RemoteSegment>& segments,
                                               const MirrorOptions& options,
                                               std::vector<model::Gap>& recorded) {
  VARVE_ASSIGN(auto breaks, find_breaks(directory.place(), segments));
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
    const bool is_repeat = std::ranges::count(recorded, one.how.gap) != 0;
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

bool predates_loss(std::span<const model::Gap> recorded, const RemoteSegment& segment) {
  return std::ranges::any_of(segment.gaps, [&](const model::Gap& gap) {
    return jss::is_own_loss(gap) && gap.overlaps(segment.bounds.min_seq, segment.bounds.max_seq) &&
           std::ranges::count(recorded, gap) == 0;
  });
}

bool is_earlier_generation(const io::Directory& directory, const RemoteSegment& segment) {
  auto opened = directory.open_file(segment.name, io::OpenMode::read);
  if (!opened) {
    return false;
  }
  const auto file = jss::SegmentFile::adopt(*std::move(opened), segment.name);
  const auto head = file ? jss::read_head(**file) : std::unexpected(file.error());
  if (!head || head->state != jss::SegmentState::sealed || !has_all_rows(head->header, segment)) {
    return false;
  }
  const auto checksum = jss::metadata_checksum(**file, *head);
  return checksum && *checksum == head->header.checksum;
}

}  // namespace varve::serve
