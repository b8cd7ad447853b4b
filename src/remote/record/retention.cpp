// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/record/retention.hpp"

#include <utility>

#include "jss/codec/footer.hpp"
#include "jss/read/segment_directory.hpp"

namespace varve::serve {

namespace {

// Removes the segment if it is sealed and, unless `over_size`, has no row since `oldest_us`.
Result<bool> remove_if_expired(io::Directory& directory, const std::string& name, bool over_size,
                               std::int64_t oldest_us) {
  VARVE_ASSIGN(auto opened, directory.open_file(name, io::OpenMode::read));
  VARVE_ASSIGN(const auto file, jss::SegmentFile::adopt(std::move(opened), name));
  VARVE_ASSIGN(const jss::SegmentHead head, jss::read_head(*file));
  if (head.fault) {
    return std::unexpected(to_error(*head.fault));
  }
  if (head.state != jss::SegmentState::sealed ||
      (!over_size && head.header.max_witnessed_at >= oldest_us)) {
    return false;
  }
  VARVE_ASSIGN(const std::uint64_t checksum, jss::metadata_checksum(*file, head));
  if (checksum != head.header.checksum) {
    return fail(ErrorCode::damaged, jss::k_checksum_mismatch,
                "the segment is damaged, so it was not removed; run `varve verify`", file->path());
  }
  // Without the lock, a compaction could rename its new generation into the emptied place.
  VARVE_ASSIGN(const auto lock, jss::open_to_lock(directory, name));
  if (auto locked = lock->lock(io::LockKind::exclusive); !locked) {
    return locked.error().code == ErrorCode::locked ? Result<bool>(false)
                                                    : std::unexpected(std::move(locked).error());
  }
  VARVE_ASSIGN(const bool unchanged, jss::is_named(directory, name, file->file()));
  if (unchanged) {
    VARVE_TRY(directory.remove_file(name));
    VARVE_TRY(directory.sync());
  }
  return unchanged;
}

}  // namespace

Result<std::uint64_t> apply_retention(io::Directory& directory, const Retention& keep,
                                      std::int64_t now_us) {
  VARVE_ASSIGN(const auto segments, jss::list_segments(directory));
  std::uint64_t bytes = 0;
  std::size_t newest_with_rows = 0;
  for (std::size_t at = 0; at < segments.size(); ++at) {
    bytes += segments[at].identity.size_bytes;
    if (segments[at].identity.size_bytes > jss::k_header_bytes) {
      newest_with_rows = at;
    }
  }
  const std::int64_t oldest_us = keep.age ? now_us - keep.age->count() : INT64_MIN;
  std::uint64_t removed = 0;
  for (; removed < newest_with_rows; ++removed) {
    const jss::NumberedSegment& segment = segments[removed];
    const bool over_size = keep.bytes && bytes > *keep.bytes;
    VARVE_ASSIGN(const bool gone, remove_if_expired(directory, segment.name, over_size, oldest_us));
    if (!gone) {
      break;
    }
    bytes -= segment.identity.size_bytes;
  }
  return removed;
}

}  // namespace varve::serve
