// SPDX-License-Identifier: MIT OR Apache-2.0
// `backup`: a copy of a store whose writer and compactor may go on meanwhile.
#include "jss/admin/backup.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "base/reasons.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/backup/report_warning.hpp"
#include "io/join.hpp"
#include "jss/admin/backup_reuse.hpp"
#include "jss/codec/encode.hpp"
#include "jss/codec/names.hpp"
#include "jss/commands/append.hpp"
#include "jss/read/archive.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/read/server_directory.hpp"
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
  return segment_number(io::split_path(path).name) &&
         model::kind_of(k_entries, path) == model::EntryKind::log;
}

// Whether the file is the next version of a segment or a note, which was never published.
bool is_unpublished_file(const model::TreeEntry& entry) {
  if (!entry.is_file() || !entry.path.ends_with(k_temporary_suffix)) {
    return false;
  }
  if (is_temporary_name(entry.name)) {
    return model::kind_of(k_entries, entry.path) == model::EntryKind::temporary;
  }
  const model::EntryRule* const note = model::rule_for(
      k_entries, entry.path.substr(0, entry.path.size() - k_temporary_suffix.size()));
  return note != nullptr && model::is_worth_keeping(note->role);
}

model::Treatment backup_treatment(const model::TreeEntry& entry) {
  using model::Treatment;
  if (model::kind_of(k_entries, entry.path) == model::EntryKind::cache) {
    return {Treatment::leave, "cache"};
  }
  if (is_unpublished_file(entry)) {
    return {Treatment::leave, "temporary"};
  }
  return {entry.is_file() && is_segment_path(entry.path) ? Treatment::handled : Treatment::foreign};
}

// The files of a server's databases, and its log folders. A database is copied file by file, which
// gives a state that it can open only if it did no more meanwhile than extend its write-ahead log.
std::vector<std::pair<std::string, std::uint64_t>> database_files(const model::TreeSurvey& survey) {
  std::vector<std::pair<std::string, std::uint64_t>> out;
  for (const model::TreeSurvey::Item& item : survey.items) {
    const model::TreeEntry& entry = item.entry;
    if (is_in_server_database(entry.path) ||
        (entry.is_directory() && model::kind_of(k_entries, entry.path) == model::EntryKind::log)) {
      const bool may_grow = entry.is_directory() || entry.name.ends_with(".log");
      out.emplace_back(entry.path, may_grow ? 0 : entry.identity.size_bytes);
    }
  }
  return out;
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

// Opens a segment for copying. One that is not pinned may be a later generation by now.
Result<std::shared_ptr<const io::File>> open_to_copy(Archive& log, std::size_t index,
                                                     model::CopyMember& member) {
  VARVE_ASSIGN(const auto segment, log.open_file(index));
  if (log.replaced()) {
    // Rows may be gone for newer ones that this snapshot does not have.
    return fail(ErrorCode::locked, reasons::k_changed,
                "segments were rewritten during the backup; try again", log.path());
  }
  if (segment->head.state == SegmentState::sealed) {
    member.length = segment->file->size();
    member.identity = segment->file->identity();
  }
  return std::shared_ptr<const io::File>(segment, &segment->file->file());
}

// Fixes the end of each log, and adds its segments, which stay pinned as long as `copy` lives.
Result<void> add_segments(io::FileSystem& files, model::CopyRequest& copy) {
  VARVE_ASSIGN(auto archive, Archive::open(files, copy.source_path));
  VARVE_ASSIGN(const model::Snapshot current, Archive::pin_current(archive));
  VARVE_ASSIGN(auto logs, archive->other_logs());
  logs.insert(logs.begin(), std::move(archive));
  std::uint64_t segments = 0;
  std::uint64_t active = 0;
  for (auto& opened : logs) {
    const std::shared_ptr<Archive> log = std::move(opened);
    VARVE_ASSIGN(const model::Snapshot held, log->pin());
    if (!copy.find_reusable) {  // only the first log is compacted
      copy.find_reusable = [log](const model::EarlierBackup& earlier, const WriteRequest& write) {
        return find_reusable_copies(*log, earlier, write);
      };
    }
    for (std::size_t i = 0; i < log->members().size(); ++i) {
      VARVE_ASSIGN(model::CopyMember member, copy_member_of(*log, i, copy.left_behind));
      member.open = [log, held, i](model::CopyMember& own) { return open_to_copy(*log, i, own); };
      active += log->members()[i].head.state == SegmentState::active ? 1 : 0;
      ++segments;
      copy.members.push_back(std::move(member));
    }
  }
  copy.detail.set("segments", segments).set("active_segments", active);
  return {};
}

// A server resumes from the position in its database. With an older one it fetches events again;
// with a newer one it skips them for good. So everything else is copied before the logs' ends are
// fixed.
Result<model::CopyRequest> copy_request_of(io::FileSystem& files, const std::string& path) {
  VARVE_ASSIGN(const auto archive, Archive::open(files, path));
  model::CopyRequest copy;
  copy.format = "jss";
  copy.entries = k_entries;
  copy.source_path = path;
  copy.single_file = !archive->is_directory();
  copy.source_directory = copy.single_file ? io::split_path(path).parent : path;
  copy.store_name = model::copy_name(path, "archive");
  copy.mark = segment_mark;
  copy.is_final_mark = [](std::string_view mark) {
    return mark != k_active_mark && mark != k_invalid_mark;
  };
  if (copy.single_file) {
    VARVE_TRY(add_segments(files, copy));
    return copy;
  }
  const auto survey_now = [&files, path]() -> Result<model::TreeSurvey> {
    VARVE_ASSIGN(const auto root, files.open_directory(path));
    return model::survey_tree(*root, backup_treatment, model::Unreadable::leave);
  };
  const auto expired_now = [&files, path]() -> std::optional<std::uint64_t> {
    const auto root = files.open_directory(path);
    const auto note = root ? read_removed_segment(**root).value_or(std::nullopt) : std::nullopt;
    return note ? std::optional(note->number) : std::nullopt;
  };
  const auto expired = expired_now();
  VARVE_ASSIGN(auto survey, survey_now());
  copy.add_later = [&files, survey_now, expired_now, expired,
                    before = database_files(survey)](model::CopyRequest& rest) -> Result<void> {
    if (!before.empty()) {
      VARVE_ASSIGN(const auto now, survey_now());
      if (database_files(now) != before) {
        return fail(ErrorCode::locked, reasons::k_changed,
                    "the server reorganised its database during the backup; try again, or stop "
                    "the server",
                    rest.source_path);
      }
    }
    VARVE_TRY(add_segments(files, rest));
    // With the older note, the copy would seem to have lost its first segment.
    return expired_now() == expired ? Result<void>() : model::outdated_snapshot(rest.source_path);
  };
  copy.add(std::move(survey));
  return copy;
}

}  // namespace

Result<WriteReport> backup_store(io::FileSystem& files, const std::string& path,
                                 const std::string& target, const WriteRequest& request) {
  return model::retry_while_changing([&]() -> Result<WriteReport> {
    VARVE_ASSIGN(model::CopyRequest copy, copy_request_of(files, path));
    copy.target = target;
    VARVE_ASSIGN(WriteReport report, model::copy_with_catalogue(files, std::move(copy), request));
    if (const auto source = files.open_directory(path);
        source && server_of_archive(files, **source)) {
      model::add_warning(report, "the server cannot resume from this; back up its data directory");
    }
    return report;
  });
}

Result<void> explain_backup_differences(model::ChangedBackup& backup) {
  const auto is_segment = [](const std::string& path) {
    return path.empty() || is_segment_path(path);
  };
  VARVE_ASSIGN(const auto archive, Archive::open(backup.files, backup.path));
  const auto listed =
      std::ranges::count_if(backup.catalogue.files, is_segment, &model::ListedFile::path);
  VARVE_ASSIGN(const auto others, archive->other_logs());
  std::size_t present = archive->members().size();
  for (const auto& other : others) {
    present += other->members().size();
  }
  bool written = std::cmp_greater(present, listed);
  for (model::Difference& difference : backup.differences) {
    if (is_segment(difference.listed.path)) {
      VARVE_ASSIGN(difference.by_writer, is_newer_version(backup, difference));
      written = written || difference.by_writer;
    }
  }
  for (model::Difference& difference : backup.differences) {
    const std::string& path = difference.listed.path;
    // A compaction or a mirror may update its notes without changing a segment. Varve 0.4 copied
    // the side index into its backups.
    if (!is_segment(path)) {
      const model::EntryRule* const rule = model::rule_for(k_entries, path);
      const bool is_disposable = rule != nullptr && (rule->role == model::SideRole::disposable ||
                                                     rule->kind == model::EntryKind::cache);
      difference.by_writer = written || is_disposable || path.ends_with(k_compaction_note_name);
    }
  }
  return {};
}

}  // namespace varve::jss
