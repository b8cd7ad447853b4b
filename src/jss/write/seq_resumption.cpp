// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/write/seq_resumption.hpp"

#include <algorithm>
#include <ranges>

#include "base/reasons.hpp"
#include "jss/codec/footer.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/segment_file.hpp"
#include "jss/write/recovery.hpp"

namespace varve::jss {

namespace {

// The header of a sealed segment whose checksum holds; none for an active one.
Result<std::optional<Header>> sealed_header(SegmentFile& file) {
  VARVE_ASSIGN(const bool unborn, is_unborn(file));
  if (unborn) {
    return std::optional<Header>();
  }
  VARVE_ASSIGN(const SegmentHead head, read_head(file));
  if (head.state == SegmentState::active) {
    return std::optional<Header>();
  }
  Error error;
  if (head.state == SegmentState::refused) {
    error = to_error(*head.fault);
  } else {
    VARVE_ASSIGN(const std::uint64_t checksum, metadata_checksum(file, head));
    if (checksum == head.header.checksum) {
      return std::optional(head.header);
    }
    error.code = ErrorCode::damaged;
    error.reason = k_checksum_mismatch;
    error.expected = Number::hex64(head.header.checksum);
    error.actual = Number::hex64(checksum);
    error.message = "the checksum of the segment's header and footer does not match";
  }
  error.path = file.path();
  return std::unexpected(std::move(error));
}

// Bounds and counts of a segment that none is appended to: an active one that is not the last has
// no header that tells them, only its frames.
Result<Header> settled_header(SegmentFile& file) {
  VARVE_ASSIGN(const auto sealed, sealed_header(file));
  if (sealed) {
    return *sealed;
  }
  VARVE_ASSIGN(const RecoveryDecision decision, decide_recovery(file, RecoveryOptions{}));
  Header out;
  out.block_count = static_cast<std::uint32_t>(decision.summary.entries().size());
  out.event_count = static_cast<std::uint32_t>(decision.summary.event_count());
  out.min_seq = decision.summary.min_seq();
  out.max_seq = decision.summary.max_seq();
  return out;
}

}  // namespace

Result<RowsBefore> rows_before(const io::Directory& directory,
                               std::span<const NumberedSegment> before) {
  for (const NumberedSegment& earlier : std::views::reverse(before)) {
    VARVE_ASSIGN(const auto file, SegmentFile::open(directory, earlier.name));
    const auto header = settled_header(*file);
    if (!header && header.error().code == ErrorCode::io) {
      return std::unexpected(header.error());
    }
    if (header && header->event_count != 0) {
      return RowsBefore{earlier.name, header->max_seq};
    }
  }
  return RowsBefore();
}

Result<void> check_ascent(const RowsBefore& before, const std::string& segment,
                          std::uint64_t min_seq) {
  if (before.segment.empty() || min_seq > before.max_seq) {
    return {};
  }
  Error error;
  error.code = ErrorCode::damaged;
  error.path = segment;
  error.reason = reasons::k_segment_overlap;
  error.message = "the segment begins at or below the last seq of " + before.segment;
  error.expected = Number::decimal(before.max_seq + 1);
  error.actual = Number::decimal(min_seq);
  return std::unexpected(std::move(error));
}

Result<bool> last_is_active(const io::Directory& directory,
                            const std::vector<NumberedSegment>& segments) {
  if (segments.empty()) {
    return false;
  }
  VARVE_ASSIGN(const auto file, SegmentFile::open(directory, segments.back().name));
  VARVE_ASSIGN(const auto header, sealed_header(*file));
  return !header.has_value();
}

Result<std::optional<std::string>> emptied_last_segment(const StorePlace& place) {
  if (!place.is_archive() || place.server_lock != nullptr) {
    return std::nullopt;
  }
  VARVE_ASSIGN(const auto segments, list_segments(*place.directory));
  if (segments.empty() || segments.back().identity.size_bytes > k_header_bytes) {
    return std::nullopt;
  }
  VARVE_ASSIGN(const auto file, SegmentFile::open(*place.directory, segments.back().name));
  VARVE_ASSIGN(const bool unborn, is_unborn(*file));
  return unborn ? std::optional(segments.back().name) : std::nullopt;
}

Result<void> refuse_emptied_segment(const StorePlace& place) {
  VARVE_ASSIGN(const auto emptied, emptied_last_segment(place));
  if (!emptied) {
    return {};
  }
  return fail(ErrorCode::damaged, k_corrupt_segment,
              "the last segment has been emptied, so rows may be lost",
              place.directory->path() + '/' + *emptied);
}

Result<std::uint64_t> last_settled_seq(const io::Directory& directory,
                                       std::span<const NumberedSegment> segments) {
  std::uint64_t last = 0;
  for (; !segments.empty(); segments = segments.first(segments.size() - 1)) {
    const NumberedSegment& segment = segments.back();
    VARVE_ASSIGN(const auto file, SegmentFile::open(directory, segment.name));
    VARVE_ASSIGN(const Header header, settled_header(*file));
    last = std::max(last, header.max_seq);
    // The bounds of a segment that lost its rows are history, and need not lie above those of the
    // rows before it.
    if (header.event_count != 0) {
      VARVE_ASSIGN(const RowsBefore before,
                   rows_before(directory, segments.first(segments.size() - 1)));
      VARVE_TRY(check_ascent(before, segment.name, header.min_seq));
      break;
    }
  }
  return last;
}

Result<std::uint64_t> seq_after_gaps(const io::Directory& directory) {
  VARVE_ASSIGN(const auto gaps, read_gaps(directory));
  std::uint64_t end = 0;
  for (const model::Gap& gap : gaps) {
    if (gap.last && *gap.last < std::uint64_t{INT64_MAX}) {
      end = std::max(end, *gap.last + 1);
    }
  }
  return end;
}

}  // namespace varve::jss
