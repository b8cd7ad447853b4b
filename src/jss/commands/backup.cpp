// SPDX-License-Identifier: MIT OR Apache-2.0
// `backup`: a copy of a store whose writer and compactor may go on meanwhile.
#include "jss/commands/backup.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "engine/copy_catalogue.hpp"
#include "io/join.hpp"
#include "jss/codec/encode.hpp"
#include "jss/codec/names.hpp"
#include "jss/commands/append.hpp"
#include "jss/read/archive.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/read/snapshot_plan.hpp"
#include "jss/write/compaction_note.hpp"

namespace varve::jss {

namespace {

// What of a file is copied. Of an active segment: the frames that are whole, behind a header that
// says active, whatever a seal that runs meanwhile puts there. Where bytes are hurt: all of them.
Result<model::CopyMember> copy_member_of(Archive& archive, std::size_t index,
                                         std::vector<model::LeftBehind>& left_behind) {
  const Member& member = archive.members()[index];
  model::CopyMember out;
  out.path = member.name.empty() ? member.label : member.name;
  out.length = member.identity.size_bytes;
  out.identity = member.identity;
  if (member.head.state != SegmentState::active) {
    return out;
  }
  VARVE_ASSIGN(const auto segment, archive.open_file(index));
  VARVE_ASSIGN(const SegmentWalk walk,
               walk_segment(*segment->file, segment->head, nullptr, WalkOptions{}));
  out.length = segment->file->size();
  if (walk.tail == TailState::unreadable || !walk.gaps.empty() || walk.too_many) {
    return out;
  }
  if (walk.tail == TailState::torn) {
    left_behind.push_back({out.path, "torn-tail"});
  }
  out.length = walk.frames_end;
  out.head = std::string(base::as_text(segment->head.raw));
  return out;
}

constexpr std::string_view k_active_mark = "active";
constexpr std::string_view k_invalid_mark = "invalid";

// Identifies a version of a segment: by the checksum in its header once it is sealed.
Result<std::string> segment_mark(const io::File& file) {
  HeaderBytes raw{};
  VARVE_ASSIGN(const std::size_t got, file.read_at(raw, 0));
  VARVE_ASSIGN(const io::FileIdentity identity, file.identity());
  const SegmentHead head = parse_head(base::ByteSpan(raw).first(got), identity.size_bytes, "");
  if (head.state == SegmentState::sealed) {
    return checksum_text(head.header.checksum);
  }
  return std::string(head.state == SegmentState::active ? k_active_mark : k_invalid_mark);
}

// Whether the path, relative to an archive, is where a segment of it can be.
bool is_segment_path(const std::string& path) {
  const io::SplitPath split = io::split_path(path);
  return segment_number(split.name) && (split.parent == "." || split.parent == "segments");
}

Result<void> add_other_files(const Archive& archive, model::CopyRequest& out) {
  using model::Treatment;
  const std::string& first = archive.members().front().name;
  const std::string home = first.contains('/') ? io::split_path(first).parent : "";
  const auto rule = [&](const model::TreeEntry& entry) -> Treatment {
    if (entry.parent != home || !entry.is_file()) {
      return {Treatment::foreign};
    }
    if (is_temporary_name(entry.name)) {
      return {Treatment::leave, "temporary"};
    }
    return {segment_number(entry.name) ? Treatment::handled : Treatment::foreign};
  };
  VARVE_ASSIGN(const auto root, archive.files().open_directory(archive.path()));
  VARVE_ASSIGN(auto survey, model::survey_tree(*root, rule, model::Unreadable::leave));
  out.add(std::move(survey));
  return {};
}

// A writer appends to an active segment, seals it, or replaces a sealed one by another version.
Result<bool> is_newer_version(const model::ChangedBackup& backup,
                              const model::Difference& difference) {
  const model::ListedFile& listed = difference.listed;
  if (difference.kind == model::Difference::missing) {
    return false;
  }
  VARVE_ASSIGN(
      const auto file,
      backup.files.open_file(listed.path.empty() ? backup.path : io::join(backup.path, listed.path),
                             io::OpenMode::read));
  VARVE_ASSIGN(const std::string mark, segment_mark(*file));
  if (mark == k_invalid_mark) {
    return false;
  }
  if (mark == k_active_mark) {
    return difference.kind == model::Difference::extended || listed.mark == k_invalid_mark;
  }
  return listed.mark.empty() ? difference.bytes != listed.bytes : mark != listed.mark;
}

Result<model::CopyRequest> copy_request_of(io::FileSystem& files, const std::string& path) {
  VARVE_ASSIGN(const auto archive, Archive::open(files, path));
  const io::SplitPath split = io::split_path(path);
  model::CopyRequest copy;
  copy.format = "jss";
  copy.source_path = path;
  copy.single_file = !archive->is_directory();
  copy.source_directory = copy.single_file ? split.parent : path;
  copy.store_name = model::copy_name(path, "archive");
  std::uint64_t active = 0;
  for (std::size_t i = 0; i < archive->members().size(); ++i) {
    VARVE_ASSIGN(model::CopyMember member, copy_member_of(*archive, i, copy.left_behind));
    active += archive->members()[i].head.state == SegmentState::active ? 1 : 0;
    copy.members.push_back(std::move(member));
  }
  if (archive->replaced()) {
    // Rows may be gone for newer ones that this look at the archive does not have.
    return fail(ErrorCode::locked, "changed",
                "segments were rewritten during the backup; try again", path);
  }
  copy.detail.set("segments", std::uint64_t{copy.members.size()}).set("active_segments", active);
  copy.mark = segment_mark;
  if (archive->is_directory()) {
    VARVE_TRY(add_other_files(*archive, copy));
  }
  return copy;
}

}  // namespace

Result<WriteReport> backup_store(io::FileSystem& files, const std::string& path,
                                 const std::string& target, const WriteRequest& request) {
  return model::retry_while_changing([&]() -> Result<WriteReport> {
    VARVE_ASSIGN(model::CopyRequest copy, copy_request_of(files, path));
    copy.target = target;
    return model::copy_with_catalogue(files, copy, request);
  });
}

Result<void> explain_backup_differences(model::ChangedBackup& backup) {
  const auto is_segment = [](const std::string& path) {
    return path.empty() || is_segment_path(path);
  };
  VARVE_ASSIGN(const auto archive, Archive::open(backup.files, backup.path));
  const auto listed =
      std::ranges::count_if(backup.catalogue.files, is_segment, &model::ListedFile::path);
  bool written = std::cmp_greater(archive->members().size(), listed);
  for (model::Difference& difference : backup.differences) {
    if (is_segment(difference.listed.path)) {
      VARVE_ASSIGN(difference.by_writer, is_newer_version(backup, difference));
      written = written || difference.by_writer;
    }
  }
  for (model::Difference& difference : backup.differences) {
    const std::string& path = difference.listed.path;
    // A compaction or a mirror may update its notes without changing a segment.
    if (!is_segment(path)) {
      difference.by_writer =
          written || path.ends_with(k_compaction_note_name) || path.starts_with(".varve-mirror/");
    }
  }
  return {};
}

}  // namespace varve::jss
