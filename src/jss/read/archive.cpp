// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/archive.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "engine/renamed_segments.hpp"
#include "engine/tree_walk.hpp"
#include "io/same_state.hpp"
#include "jss/codec/names.hpp"
#include "jss/read/archive_memory.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/read/server_directory.hpp"

namespace varve::jss {

namespace {

std::shared_ptr<const Dictionary> dictionary_of(const std::string& label) {
  auto dictionary = std::make_shared<Dictionary>();
  dictionary->add(label);
  return dictionary;
}

Finding note(const char* code, std::string file, std::string message) {
  Finding finding = make_finding(code, "", file, 0, 0, "file", std::move(message));
  finding.severity = Severity::note;
  return finding;
}

// A listed segment that is gone says nothing about the store: the read can be repeated.
template <class T>
Result<void> unless_removed(const Result<T>& result) {
  if (result) {
    return {};
  }
  if (result.error().system_errno != ENOENT) {
    return std::unexpected(result.error());
  }
  return fail(ErrorCode::locked, "changed-while-reading",
              "the segment was removed while the archive was read, as retention does; run the "
              "command again",
              result.error().path);
}

constexpr model::SegmentNaming k_segment_naming{
    k_name_prefix, "0123456789abcdefghijklmnopqrstuvwxyz", k_name_suffix,
    [](std::string_view name) { return segment_number(name) || is_temporary_name(name); }};

}  // namespace

std::optional<Finding> missing_between(const Member& before, const Member& after) {
  if (*after.number == *before.number + 1) {
    return std::nullopt;
  }
  Finding finding =
      make_finding("segment-gap", k_stage_verify, after.name, 0, 0, "segment",
                   "the archive has no segment between " + before.label + " and " + after.label);
  finding.severity = Severity::warning;
  finding.expected = Number::decimal(*before.number + 1);
  finding.actual = Number::decimal(*after.number);
  return finding;
}

Result<std::unique_ptr<Archive>> Archive::open(io::FileSystem& files, const std::string& path,
                                               std::shared_ptr<ArchiveMemory> memory) {
  std::unique_ptr<Archive> archive(new Archive(files.anchored(), path, std::move(memory)));
  VARVE_ASSIGN(const io::FileIdentity identity, files.identity_of(path));
  if (identity.type == io::FileType::directory) {
    VARVE_TRY(archive->add_directory());
    return archive;
  }
  VARVE_ASSIGN(auto file, files.open_file(path, io::OpenMode::read));
  VARVE_TRY(archive->add_member("", io::split_path(path).name, std::move(file)));
  return archive;
}

std::unique_ptr<Archive> Archive::of_log(io::FileSystem& files, std::string path,
                                         LogReader reader) {
  std::unique_ptr<Archive> archive(new Archive(files.anchored(), std::move(path), nullptr));
  archive->log_reader_ = std::move(reader);
  return archive;
}

Result<void> Archive::add_directory() {
  VARVE_ASSIGN(directory_, files_.open_directory(path_));
  VARVE_ASSIGN(auto entries, list_entries(*directory_));
  const auto is_segment = [](const io::DirectoryEntry& e) { return segment_number(e.name); };
  has_folders_ = std::ranges::any_of(entries, [](const io::DirectoryEntry& e) {
    return e.identity.type == io::FileType::directory;
  });
  // A data directory of the reference keeps its segments one level down.
  if (std::none_of(entries.begin(), entries.end(), is_segment) &&
      std::any_of(entries.begin(), entries.end(), [](const io::DirectoryEntry& e) {
        return e.name == "segments" && e.identity.type == io::FileType::directory;
      })) {
    VARVE_ASSIGN(directory_, directory_->open_directory("segments"));
    VARVE_ASSIGN(entries, list_entries(*directory_));
    prefix_ = "segments/";
  }
  return add_members(entries);
}

Result<std::vector<std::unique_ptr<Archive>>> Archive::other_logs() const {
  std::vector<std::unique_ptr<Archive>> logs;
  if (!has_folders_) {
    return logs;
  }
  VARVE_ASSIGN(const auto root, files_.open_directory(path_));
  VARVE_ASSIGN(const auto folders, find_log_folders(*root));
  for (const std::string& folder : folders) {
    if (folder.empty() || folder + '/' == prefix_) {
      continue;
    }
    std::unique_ptr<Archive> log(new Archive(files_, path_, nullptr));
    log->prefix_ = folder + '/';
    VARVE_ASSIGN(log->directory_, model::open_directory_below(*root, folder));
    VARVE_ASSIGN(const auto entries, list_entries(*log->directory_));
    VARVE_TRY(log->add_members(entries));
    logs.push_back(std::move(log));
  }
  return logs;
}

Result<void> Archive::add_members(const std::vector<io::DirectoryEntry>& entries) {
  notes_ = model::find_renamed_segments(entries, k_segment_naming, prefix_);
  for (const io::DirectoryEntry& entry : entries) {
    if (is_temporary_name(entry.name)) {
      notes_.push_back(note("stale-temporary", prefix_ + entry.name,
                            "left over from an interrupted rewrite; readers ignore it"));
      continue;
    }
    if (entry.name == k_gaps_note_name) {
      VARVE_ASSIGN(gaps_, read_gaps(*directory_));
      for (const model::Gap& gap : gaps_) {
        notes_.push_back(recorded_gap_finding(gap, prefix_ + entry.name));
      }
    }
    if (!segment_number(entry.name)) {
      continue;
    }
    VARVE_TRY(refuse_link(*directory_, entry));
    if (entry.identity.type != io::FileType::regular) {
      notes_.push_back(note("not-a-regular-file", prefix_ + entry.name,
                            "has a segment name but is not a regular file; ignored"));
      continue;
    }
    auto file = directory_->open_file(entry.name, io::OpenMode::read);
    if (!file && file.error().system_errno == ENOENT && members_.empty()) {
      continue;  // retention removed the oldest segment after the listing
    }
    VARVE_TRY(unless_removed(file));
    VARVE_TRY(add_member(prefix_ + entry.name, entry.name, *std::move(file)));
    const io::FileIdentity& opened = members_.back().identity;
    // Where a system numbers files differently in a listing, the times are still the same.
    if (!opened.same_object(entry.identity) && opened.modified_ns != entry.identity.modified_ns) {
      replaced_ = true;
    }
  }
  if (members_.empty()) {
    return fail(ErrorCode::not_a_store, "not_a_store", "the directory contains no segment files",
                path_);
  }
  return {};
}

Result<void> Archive::add_member(std::string name, std::string label,
                                 std::unique_ptr<io::File> file) {
  VARVE_ASSIGN(const auto segment, SegmentFile::adopt(std::move(file), name));
  Member member;
  member.number = segment_number(label);
  member.label_dictionary = dictionary_of(label);
  member.name = std::move(name);
  member.label = std::move(label);
  VARVE_ASSIGN(member.head, read_head(*segment));
  member.identity = segment->identity();
  members_.push_back(std::move(member));
  return {};
}

Result<std::unique_ptr<Archive>> Archive::as_it_is_now() const {
  return open(files_, path_, memory_);
}

std::optional<Error> Archive::overlap() const {
  const Member* last = nullptr;
  for (const Member& member : members_) {
    const Header& header = member.head.header;
    if (member.head.state != SegmentState::sealed || header.event_count == 0) {
      continue;
    }
    if (last != nullptr && header.min_seq <= last->head.header.max_seq) {
      Error error;
      error.code = ErrorCode::damaged;
      error.path = member.name;
      error.reason = "segment-overlap";
      error.message = "the segment begins at or below the last seq of " + last->label;
      error.expected = Number::decimal(last->head.header.max_seq);
      error.actual = Number::decimal(header.min_seq);
      return error;
    }
    last = &member;
  }
  return std::nullopt;
}

std::vector<std::optional<std::size_t>> Archive::take_over(const Archive& old) {
  std::vector<std::optional<std::size_t>> out;
  std::size_t at = 0;  // both ascend by name
  for (Member& member : members_) {
    while (at < old.members_.size() && old.members_[at].name < member.name) {
      ++at;
    }
    out.emplace_back();
    if (at == old.members_.size() || old.members_[at].name != member.name) {
      continue;
    }
    const Member& before = old.members_[at];
    if (before.identity.same_object(member.identity) &&
        before.identity.size_bytes == member.identity.size_bytes &&
        before.identity.modified_ns == member.identity.modified_ns &&
        before.head.raw == member.head.raw) {
      member.hash_holds = before.hash_holds;
      out.back() = at;
    }
  }
  return out;
}

void Archive::forget_unsealed() {
  std::erase_if(members_,
                [](const Member& member) { return member.head.state != SegmentState::sealed; });
}

Result<std::unique_ptr<io::File>> Archive::file_of(const Member& member) {
  if (directory_ == nullptr) {
    return files_.open_file(path_, io::OpenMode::read);
  }
  auto file = directory_->open_file(member.label, io::OpenMode::read);
  VARVE_TRY(unless_removed(file));
  return file;
}

Result<bool> Archive::still_same(std::size_t index) {
  Member& member = members_[index];
  VARVE_ASSIGN(const io::FileIdentity now, directory_ != nullptr
                                               ? directory_->identity_of(member.label)
                                               : files_.identity_of(path_));
  if (io::same_state(now, member.identity)) {
    return true;
  }
  VARVE_ASSIGN(auto file, file_of(member));
  VARVE_ASSIGN(const auto segment, SegmentFile::adopt(std::move(file), member.name));
  member.hash_holds = false;
  VARVE_ASSIGN(member.head, read_head(*segment));
  member.identity = segment->identity();
  return false;
}

Result<std::shared_ptr<OpenSegment>> Archive::open_file(std::size_t index) {
  Member& member = members_[index];
  VARVE_ASSIGN(auto file, file_of(member));
  VARVE_ASSIGN(const io::FileIdentity now, file->identity());
  bool same = now.same_object(member.identity);
  // A rewrite frees the inode, and the next one may get it back. Then only the header differs.
  if (same && !io::same_state(now, member.identity) &&
      (member.head.state == SegmentState::sealed || now.size_bytes < member.identity.size_bytes)) {
    VARVE_ASSIGN(auto again, file_of(member));
    VARVE_ASSIGN(const auto whole, SegmentFile::adopt(std::move(again), member.name));
    VARVE_ASSIGN(const SegmentHead head, read_head(*whole));
    same = head.state != SegmentState::sealed || head.raw == member.head.raw;
  }
  auto segment = std::make_shared<OpenSegment>();
  VARVE_ASSIGN(segment->file,
               SegmentFile::adopt(std::move(file), member.name,
                                  same ? std::optional(member.identity.size_bytes) : std::nullopt));
  if (!same) {
    replaced_ = true;
  }
  // Cut since the store was opened, the smaller size is the horizon from now on.
  if (!same || segment->file->size() < member.identity.size_bytes) {
    member.hash_holds = false;
    VARVE_ASSIGN(member.head, read_head(*segment->file));
    member.identity = segment->file->identity();
  }
  segment->head = member.head;
  return segment;
}

Result<std::shared_ptr<OpenSegment>> Archive::open_segment(std::size_t index,
                                                           FooterOptions options) {
  VARVE_ASSIGN(auto segment, open_file(index));
  Member& member = members_[index];
  if (segment->head.fault) {
    segment->findings.push_back(*segment->head.fault);
  }
  segment->findings.insert(segment->findings.end(), segment->head.oddities.begin(),
                           segment->head.oddities.end());
  if (segment->head.state != SegmentState::sealed) {
    return segment;
  }
  if (memory_ != nullptr) {
    if ((segment->footer = memory_->footer(member)) != nullptr) {
      member.hash_holds = true;
      return segment;
    }
    options.keep_bytes = false;  // what is remembered is to be small
  }
  options.check_hash = !member.hash_holds;
  VARVE_ASSIGN(segment->footer,
               load_footer(*segment->file, segment->head, options, segment->findings));
  if (!segment->footer->trusted) {
    VARVE_TRY(segment->file->still_whole());
  }
  member.hash_holds = segment->footer->trusted;
  if (memory_ != nullptr && member.hash_holds) {
    memory_->keep_footer(member, segment->footer);
  }
  return segment;
}

Result<bool> Archive::hash_holds(std::size_t index) {
  if (members_[index].hash_holds) {
    return true;
  }
  if (memory_ != nullptr && memory_->footer(members_[index]) != nullptr) {
    members_[index].hash_holds = true;
    return true;
  }
  VARVE_ASSIGN(const auto segment, open_file(index));
  if (segment->head.state != SegmentState::sealed) {
    return false;
  }
  VARVE_ASSIGN(const std::uint64_t computed, metadata_checksum(*segment->file, segment->head));
  members_[index].hash_holds = computed == segment->head.header.checksum;
  return members_[index].hash_holds;
}

}  // namespace varve::jss
