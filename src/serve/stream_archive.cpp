// SPDX-License-Identifier: MIT OR Apache-2.0
#include "serve/stream_archive.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "jss/codec/footer.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/segment_gap.hpp"
#include "jss/write/seq_resumption.hpp"

namespace varve::serve {

namespace {

std::vector<jss::NumberedSegment> numbered(std::span<const StreamSegment> segments) {
  std::vector<jss::NumberedSegment> out;
  for (const StreamSegment& segment : segments) {
    out.push_back({segment.number, segment.name, segment.identity});
  }
  return out;
}

bool has_blocks(const StreamSegment& segment) {
  return segment.state == jss::SegmentState::sealed && segment.header.block_count != 0;
}

}  // namespace

bool unchanged(const io::FileIdentity& a, const io::FileIdentity& b) {
  return a.same_object(b) && a.size_bytes == b.size_bytes && a.modified_ns == b.modified_ns;
}

Result<StreamArchive> StreamArchive::open(io::FileSystem& files, const std::string& path) {
  VARVE_ASSIGN(jss::StorePlace place, jss::open_place(files, path));
  return StreamArchive(std::unique_ptr<Shared>(
      new Shared{files, path, {}, std::make_shared<const jss::StorePlace>(std::move(place))}));
}

std::shared_ptr<const jss::StorePlace> StreamArchive::place() const {
  const std::lock_guard lock(shared_->mutex);
  return shared_->place;
}

Result<std::vector<jss::NumberedSegment>> StreamArchive::list() const {
  const auto here = place();
  if (here->is_archive()) {
    return jss::list_segments(*here->directory);
  }
  VARVE_ASSIGN(const io::FileIdentity identity, here->directory->identity_of(*here->single_file));
  return std::vector<jss::NumberedSegment>{{0, *here->single_file, identity}};
}

Result<io::FileIdentity> StreamArchive::directory_now() const {
  auto here = place();
  VARVE_ASSIGN(const bool there, jss::still_in_place(shared_->files, *here->directory));
  if (!there) {
    VARVE_ASSIGN(jss::StorePlace now, jss::open_place(shared_->files, shared_->path));
    here = std::make_shared<const jss::StorePlace>(std::move(now));
    const std::lock_guard lock(shared_->mutex);
    shared_->place = here;
  }
  return here->directory->identity();
}

Result<std::unique_ptr<jss::SegmentFile>> StreamArchive::open_file(const std::string& name) const {
  VARVE_ASSIGN(auto file, place()->directory->open_file(name, io::OpenMode::read));
  return jss::SegmentFile::adopt(std::move(file), name);
}

Result<StreamSegment> StreamArchive::read(const jss::NumberedSegment& found) const {
  VARVE_ASSIGN(const auto file, open_file(found.name));
  VARVE_ASSIGN(const jss::SegmentHead head, jss::read_head(*file));
  StreamSegment out;
  out.number = found.number;
  out.name = found.name;
  out.identity = file->identity();
  out.state = head.state;
  if (head.state == jss::SegmentState::sealed) {
    out.header = head.header;
    VARVE_ASSIGN(const std::uint64_t checksum, jss::metadata_checksum(*file, head));
    out.believed = checksum == head.header.checksum;
  }
  return out;
}

Result<StreamSegments> StreamArchive::look(const StreamSegments& before) const {
  VARVE_ASSIGN(const auto found, list());
  auto out = std::make_shared<std::vector<StreamSegment>>();
  out->reserve(found.size());
  for (const jss::NumberedSegment& one : found) {
    if (before != nullptr) {
      const auto known = std::ranges::lower_bound(*before, one.number, {}, &StreamSegment::number);
      if (known != before->end() && known->number == one.number && known->believed &&
          unchanged(known->identity, one.identity)) {
        out->push_back(*known);
        continue;
      }
    }
    auto segment = read(one);
    if (!segment) {
      if (segment.error().system_errno == ENOENT) {
        continue;  // removed since the listing
      }
      return std::unexpected(std::move(segment).error());
    }
    if (segment->state != jss::SegmentState::refused || one.number != found.back().number) {
      out->push_back(*std::move(segment));
    }
  }
  return out;
}

Result<std::shared_ptr<jss::OpenSegment>> StreamArchive::open(const StreamSegment& segment) const {
  auto out = std::make_shared<jss::OpenSegment>();
  VARVE_ASSIGN(out->file, open_file(segment.name));
  VARVE_ASSIGN(out->head, jss::read_head(*out->file));
  if (out->head.fault) {
    return std::unexpected(to_error(*out->head.fault));
  }
  if (out->head.state != jss::SegmentState::sealed) {
    return out;
  }
  jss::FooterOptions options;
  options.check_hash = !(segment.believed && unchanged(segment.identity, out->file->identity()));
  options.first_only = true;
  VARVE_ASSIGN(out->footer, jss::load_footer(*out->file, out->head, options, out->findings));
  if (!out->footer->trusted) {
    VARVE_TRY(out->file->still_whole());
    return out->findings.empty() ? fail(ErrorCode::damaged, jss::k_invalid_footer,
                                        "the footer cannot be used", segment.name)
                                 : std::unexpected(to_error(out->findings.front()));
  }
  return out;
}

Result<model::LogExtent> StreamArchive::extent(std::span<const StreamSegment> segments) const {
  std::vector<jss::ListedSegment> listed;
  for (const StreamSegment& segment : segments) {
    listed.push_back({segment.number, segment.believed ? &segment.header : nullptr});
  }
  const auto here = place();
  const io::Directory* const directory = here->is_archive() ? here->directory.get() : nullptr;
  VARVE_ASSIGN(model::LogExtent extent, jss::listed_extent(listed, directory, [&](std::size_t at) {
                 return open(segments[at]);
               }));
  if (directory != nullptr) {
    VARVE_ASSIGN(const auto gaps, jss::read_gaps(*directory));
    jss::add_recorded_gaps(gaps, extent);
  }
  return extent;
}

Result<std::optional<io::FileIdentity>> StreamArchive::identity_of(const std::string& name) const {
  auto found = place()->directory->identity_of(name);
  if (found) {
    return *found;
  }
  return found.error().system_errno == ENOENT ? Result<std::optional<io::FileIdentity>>()
                                              : std::unexpected(std::move(found).error());
}

Result<void> StreamArchive::make_durable(const std::string& name) const {
  VARVE_ASSIGN(const auto file, place()->directory->open_file(name, io::OpenMode::read));
  auto synced = file->data_sync();
  const bool refused =
      !synced && (synced.error().system_errno == EROFS || synced.error().system_errno == EINVAL);
  return refused ? Result<void>() : synced;
}

Result<void> StreamArchive::check_ascent(std::span<const StreamSegment> before,
                                         const std::string& segment,
                                         std::uint64_t first_seq) const {
  VARVE_ASSIGN(const auto rows, jss::rows_before(*place()->directory, numbered(before)));
  return jss::check_ascent(rows, segment, first_seq);
}

Result<std::uint64_t> StreamArchive::last_seq(std::span<const StreamSegment> segments) const {
  return jss::last_settled_seq(*place()->directory, numbered(segments));
}

std::optional<StreamFloor> floor_of(const std::vector<StreamSegment>& segments,
                                    std::int64_t oldest_us) {
  const StreamSegment* at = nullptr;
  for (const StreamSegment& segment : segments) {
    if (!has_blocks(segment)) {
      continue;
    }
    at = &segment;
    if (segment.header.max_witnessed_at >= oldest_us) {
      break;
    }
  }
  return at == nullptr
             ? std::nullopt
             : std::optional(StreamFloor{at->header.min_seq, at->header.min_witnessed_at});
}

}  // namespace varve::serve
