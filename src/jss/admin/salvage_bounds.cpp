// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/admin/salvage_bounds.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "engine/tree_copy.hpp"
#include "jss/codec/encode.hpp"
#include "jss/codec/footer.hpp"
#include "jss/read/archive.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/write/active_segment.hpp"

namespace varve::jss {

namespace {

struct BoundedSegment {
  std::string name;
  Envelope bounds;  // max_seq is 0 if it never had rows
  bool sealed = true;
  bool dense = true;  // an active segment has every number within its bounds
};

Result<BoundedSegment> read_bounded(io::Directory& archive, const Member& member) {
  if (member.head.state == SegmentState::sealed) {
    return BoundedSegment{member.label, envelope_of(member.head.header)};
  }
  VARVE_ASSIGN(const auto active, ActiveSegment::resume(archive, member.label, 1));
  const std::uint64_t rows = active->summary().event_count();
  const Envelope bounds = rows != 0 ? envelope_of(active->summary()) : Envelope();
  return BoundedSegment{member.label, bounds, false,
                        rows == 0 || bounds.max_seq - bounds.min_seq == rows - 1};
}

// Replaces a segment that is shared with the original by a copy.
Result<void> unshare_segment(io::Directory& archive, const std::string& name) {
  VARVE_ASSIGN(const io::FileIdentity identity, archive.identity_of(name));
  if (identity.links <= 1) {
    return {};
  }
  VARVE_ASSIGN(auto shared, archive.open_file(name, io::OpenMode::read));
  VARVE_TRY(archive.remove_file(name));
  model::Omissions none;
  VARVE_TRY(
      model::TreeCopy(archive, none)
          .copy(std::move(shared), {name, identity.size_bytes, std::nullopt, std::nullopt}, name));
  return {};
}

Result<void> seal_with_bounds(io::Directory& archive, const BoundedSegment& segment) {
  VARVE_TRY(unshare_segment(archive, segment.name));
  if (!segment.sealed) {
    VARVE_ASSIGN(const auto active, ActiveSegment::resume(archive, segment.name, 1));
    VARVE_TRY(active->seal());
  }
  VARVE_ASSIGN(const auto out, archive.open_file(segment.name, io::OpenMode::read_write));
  VARVE_ASSIGN(const auto file, SegmentFile::open(archive, segment.name));
  VARVE_ASSIGN(SegmentHead head, read_head(*file));
  head.header.min_seq = segment.bounds.min_seq;
  head.header.max_seq = segment.bounds.max_seq;
  head.header.min_witnessed_at = segment.bounds.min_witnessed_at;
  head.header.max_witnessed_at = segment.bounds.max_witnessed_at;
  head.raw = encode_header(head.header);
  VARVE_ASSIGN(head.header.checksum, metadata_checksum(*file, head));
  VARVE_TRY(out->write_at(encode_header(head.header), 0));
  return out->sync();
}

}  // namespace

bool has_credible_bounds(const SegmentHead& head, std::uint64_t file_bytes) {
  const Header& header = head.header;
  if (!head.magic_holds || header.event_count == 0 || header.min_seq == 0 ||
      header.min_seq > header.max_seq || header.max_seq >= std::uint64_t{INT64_MAX}) {
    return false;
  }
  const std::uint64_t numbers = header.max_seq - header.min_seq + 1;
  const bool truncated =
      header.footer_offset > file_bytes && header.footer_offset == header.block_index_offset;
  return numbers == header.event_count || (numbers > header.event_count && truncated);
}

std::optional<std::uint64_t> rows_lost_by_header(const OpenSegment& segment, std::uint64_t found) {
  const std::uint64_t stated = segment.head.header.event_count;
  if (segment.trusted() || stated <= found ||
      !has_credible_bounds(segment.head, segment.file->size())) {
    return std::nullopt;
  }
  return stated - found;
}

Result<void> cover_gaps(io::FileSystem& files, io::Directory& archive,
                        std::uint64_t server_last_seq) {
  VARVE_ASSIGN(const auto salvaged, Archive::open(files, archive.path()));
  std::vector<BoundedSegment> segments;
  std::uint64_t last_seq = 0;
  for (const Member& member : salvaged->members()) {
    VARVE_ASSIGN(BoundedSegment segment, read_bounded(archive, member));
    last_seq = std::max(last_seq, segment.bounds.max_seq);
    segments.push_back(std::move(segment));
  }
  if (last_seq < server_last_seq) {
    VARVE_TRY(record_gap(archive,
                         {.first = last_seq + 1,
                          .last = server_last_seq,
                          .cause = "the server had stored them, but salvage did not find them",
                          .listed_origin = model::Gap::Origin::lost_end},
                         segments.front().name));
  }
  const auto has_bounds = [](const BoundedSegment& one) { return one.bounds.max_seq != 0; };
  Envelope before;
  for (auto segment = segments.begin(); segment != segments.end(); ++segment) {
    const auto next = std::find_if(segment + 1, segments.end(), has_bounds);
    const bool is_last = segment + 1 == segments.end();
    std::uint64_t needed = next != segments.end()
                               ? std::max<std::uint64_t>(next->bounds.min_seq, 1) - 1
                               : server_last_seq;
    if (!is_last && next != segment + 1 && (next != segments.end() || segment[1].sealed)) {
      needed = 0;  // the following segment has lost all its rows, and takes the gap
    }
    Envelope& bounds = segment->bounds;
    const bool is_empty = !has_bounds(*segment);
    if (is_empty && is_last && !segment->sealed && before.max_seq >= needed) {
      break;
    }
    if (is_empty) {
      // The server finds a segment by a binary search, so the bounds must not descend.
      const std::int64_t time = before.max_seq != 0 || next == segments.end()
                                    ? before.max_witnessed_at
                                    : next->bounds.min_witnessed_at;
      bounds = {std::min(before.max_seq + 1, std::max(before.max_seq, needed)), before.max_seq,
                time, time};
    }
    const bool must_be_sealed = !is_last || !segment->dense;
    if (is_empty || bounds.max_seq < needed || (must_be_sealed && !segment->sealed)) {
      bounds.max_seq = std::max(bounds.max_seq, needed);
      VARVE_TRY(seal_with_bounds(archive, *segment));
    }
    before = bounds;
  }
  return {};
}

}  // namespace varve::jss
