// SPDX-License-Identifier: MIT OR Apache-2.0
#include "serve/stream_archive.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "jss/codec/footer.hpp"
#include "jss/payload/gap_notice.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/segment_gap.hpp"
#include "jss/write/seq_resumption.hpp"

namespace varve::serve {

namespace {

std::vector<jss::NumberedSegment> numbered(std::span<const jss::Member> segments) {
  std::vector<jss::NumberedSegment> out;
  for (const jss::Member& segment : segments) {
    out.push_back({segment.number.value_or(0), segment.name, segment.identity});
  }
  return out;
}

bool has_blocks(const jss::Member& segment) {
  return segment.head.state == jss::SegmentState::sealed && segment.head.header.block_count != 0;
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
  const base::MutexLock lock(shared_->mutex);
  return shared_->place;
}

Result<io::FileIdentity> StreamArchive::directory_now() const {
  auto here = place();
  VARVE_ASSIGN(const bool there, jss::still_in_place(shared_->files, *here->directory));
  if (!there) {
    VARVE_ASSIGN(jss::StorePlace now, jss::open_place(shared_->files, shared_->path));
    here = std::make_shared<const jss::StorePlace>(std::move(now));
    const base::MutexLock lock(shared_->mutex);
    shared_->place = here;
  }
  return here->directory->identity();
}

Result<StreamSegments> StreamArchive::look(const StreamSegments& before) const {
  return jss::Archive::list(shared_->files, place(), before.get());
}

bool StreamArchive::has_same_members(const jss::Archive& listed) const {
  return listed.directory() == place()->directory.get() && listed.has_same_members();
}

Result<std::shared_ptr<jss::OpenSegment>> StreamArchive::open(const jss::Member& segment) const {
  auto out = std::make_shared<jss::OpenSegment>();
  VARVE_ASSIGN(auto file, place()->directory->open_file(segment.name, io::OpenMode::read));
  VARVE_ASSIGN(out->file, jss::SegmentFile::adopt(std::move(file), segment.name));
  VARVE_ASSIGN(out->head, jss::read_head(*out->file));
  if (out->head.fault) {
    return std::unexpected(to_error(*out->head.fault));
  }
  if (out->head.state != jss::SegmentState::sealed) {
    return out;
  }
  jss::FooterOptions options;
  options.check_hash = !(segment.hash_holds && unchanged(segment.identity, out->file->identity()));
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

std::span<const jss::Member> born_members(const jss::Archive& archive) {
  const std::span<const jss::Member> all = archive.members();
  const bool unborn = !all.empty() && all.back().head.state == jss::SegmentState::refused &&
                      all.back().identity.size_bytes <= jss::k_header_bytes;
  return all.first(all.size() - (unborn ? 1 : 0));
}

Result<model::LogExtent> stream_extent(jss::Archive& archive) {
  VARVE_ASSIGN(model::LogExtent extent, jss::outer_extent(archive));
  jss::add_recorded_gaps(archive.gaps(), extent);
  return extent;
}

Json public_gap_json(model::Gap gap) {
  if (!gap.source.empty()) {
    gap.source = "upstream";
    gap.cause = jss::k_upstream_gap_cause;
  }
  return gap.json_with_state();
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

Result<void> StreamArchive::check_ascent(std::span<const jss::Member> before,
                                         const std::string& segment,
                                         std::uint64_t first_seq) const {
  VARVE_ASSIGN(const auto rows, jss::rows_before(*place()->directory, numbered(before)));
  return jss::check_ascent(rows, segment, first_seq);
}

Result<std::uint64_t> StreamArchive::last_seq(std::span<const jss::Member> segments) const {
  return jss::last_settled_seq(*place()->directory, numbered(segments));
}

std::optional<StreamFloor> floor_of(const std::vector<jss::Member>& segments,
                                    std::int64_t oldest_us) {
  const jss::Member* at = nullptr;
  for (const jss::Member& segment : segments) {
    if (!has_blocks(segment)) {
      continue;
    }
    at = &segment;
    if (segment.head.header.max_witnessed_at >= oldest_us) {
      break;
    }
  }
  return at == nullptr ? std::nullopt
                       : std::optional(StreamFloor{at->head.header.min_seq,
                                                   at->head.header.min_witnessed_at});
}

}  // namespace varve::serve
