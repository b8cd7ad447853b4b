// SPDX-License-Identifier: MIT OR Apache-2.0
// The first step of archive.hpp: which members a snapshot has.
#include <algorithm>
#include <cerrno>
#include <utility>

#include "engine/files/renamed_segments.hpp"
#include "engine/files/tree_walk.hpp"
#include "io/join.hpp"
#include "io/same_state.hpp"
#include "io/system_file.hpp"
#include "jss/codec/names.hpp"
#include "jss/read/archive.hpp"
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

constexpr model::SegmentNaming k_segment_naming{
    k_name_prefix, "0123456789abcdefghijklmnopqrstuvwxyz", k_name_suffix,
    [](std::string_view name) { return segment_number(name) || is_temporary_name(name); }};

const Member* find_unchanged(const Archive* earlier, const io::DirectoryEntry& entry) {
  if (earlier == nullptr) {
    return nullptr;
  }
  const auto known = std::ranges::lower_bound(earlier->members(), entry.name, {}, &Member::label);
  const bool unchanged = known != earlier->members().end() && known->label == entry.name &&
                         known->head.state == SegmentState::sealed &&
                         io::same_state(known->identity, entry.identity);
  return unchanged ? &*known : nullptr;
}

}  // namespace

Result<std::unique_ptr<Archive>> Archive::open(io::FileSystem& files, const std::string& path,
                                               std::shared_ptr<ArchiveMemory> memory) {
  std::unique_ptr<Archive> archive(new Archive(files.anchored(), path, std::move(memory)));
  const std::int64_t began_ns = io::system_environment().now_ns();
  VARVE_ASSIGN(const io::FileIdentity identity, files.identity_of(path));
  if (identity.type == io::FileType::directory) {
    VARVE_TRY(archive->add_directory(identity, began_ns));
    return archive;
  }
  VARVE_ASSIGN(auto file, files.open_file(path, io::OpenMode::read));
  VARVE_TRY(archive->add_member("", io::split_path(path).name, std::move(file)));
  return archive;
}

Result<std::unique_ptr<Archive>> Archive::list(io::FileSystem& files,
                                               const std::shared_ptr<const StorePlace>& place,
                                               const Archive* earlier, bool skips_links) {
  const io::Directory& directory = *place->directory;
  std::unique_ptr<Archive> archive(new Archive(files.anchored(), directory.path(), nullptr));
  if (place->single_file) {
    VARVE_ASSIGN(archive, open(files, io::join(directory.path(), *place->single_file)));
    archive->members_.front().name = *place->single_file;
  } else {
    archive->directory_ = {place, &directory};
    archive->stamp_directory(std::nullopt, io::system_environment().now_ns());
    VARVE_ASSIGN(const auto entries, list_entries(directory));
    VARVE_TRY(archive->add_members(entries, earlier, skips_links));
  }
  for (std::size_t at = 0; at < archive->members_.size(); ++at) {
    // A segment that was just removed is absent from the next listing.
    if (const auto verified = archive->bounds_verified(at);
        !verified && verified.error().code != ErrorCode::locked) {
      return std::unexpected(verified.error());
    }
  }
  return archive;
}

Result<void> Archive::add_directory(const io::FileIdentity& root, std::int64_t began_ns) {
  VARVE_ASSIGN(directory_, files_.open_directory(path_));
  stamp_directory(root, began_ns);
  VARVE_ASSIGN(auto entries, list_entries(*directory_));
  has_folders_ = std::ranges::any_of(entries, [](const io::DirectoryEntry& e) {
    return e.identity.type == io::FileType::directory;
  });
  if (has_segments_below(entries)) {
    VARVE_ASSIGN(directory_, directory_->open_directory(k_segments_directory));
    stamp_directory(root, began_ns);
    VARVE_ASSIGN(entries, list_entries(*directory_));
    prefix_ = "segments/";
  }
  VARVE_TRY(add_members(entries));
  VARVE_TRY(require_members());
  if (memory_ != nullptr) {
    memory_->forget_footers_before(members_.front());
  }
  return {};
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
    VARVE_TRY(log->require_members());
    logs.push_back(std::move(log));
  }
  return logs;
}

Result<void> Archive::add_members(const std::vector<io::DirectoryEntry>& entries,
                                  const Archive* earlier, bool skips_links) {
  notes_ = model::find_renamed_segments(entries, k_segment_naming, prefix_);
  for (const io::DirectoryEntry& entry : entries) {
    if (is_temporary_name(entry.name)) {
      notes_.push_back(note("stale-temporary", prefix_ + entry.name,
                            "left over from an interrupted rewrite; readers ignore it"));
      continue;
    }
    if (entry.name == k_gaps_note_name) {
      gaps_file_ = entry.identity;
      VARVE_ASSIGN(gaps_, read_gaps(*directory_));
      for (const model::Gap& gap : open_gaps(gaps_)) {
        notes_.push_back(recorded_gap_finding(gap, prefix_ + entry.name));
      }
    }
    if (!segment_number(entry.name)) {
      continue;
    }
    if (!skips_links) {
      VARVE_TRY(refuse_link(*directory_, entry));
    }
    if (entry.identity.type != io::FileType::regular) {
      notes_.push_back(note("not-a-regular-file", prefix_ + entry.name,
                            "has a segment name but is not a regular file; ignored"));
      continue;
    }
    if (const Member* const known = find_unchanged(earlier, entry)) {
      members_.push_back(*known);
      continue;
    }
    auto file = open_by_name(entry.name);
    if (!file && file.error().system_errno == ENOENT &&
        std::ranges::all_of(members_, [&](const Member& older) {
          const auto found = directory_->identity_of(older.label);
          return !found && found.error().system_errno == ENOENT;
        })) {
      members_.clear();  // retention removed the oldest segments after the listing
      continue;
    }
    if (!file) {
      return listed_segment_error(std::move(file).error());
    }
    VARVE_TRY(add_member(prefix_ + entry.name, entry.name, *std::move(file)));
    const io::FileIdentity& opened = members_.back().identity;
    // Where a system numbers files differently in a listing, the times are still the same.
    if (!opened.same_object(entry.identity) && opened.modified_ns != entry.identity.modified_ns) {
      replaced_ = true;
    }
  }
  if (!members_.empty()) {
    last_label_ = members_.back().label;
    last_state_ = members_.back().head.state;
  }
  replaced_ = replaced_ && has_sealed_more();
  return {};
}

Result<void> Archive::require_members() const {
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

}  // namespace varve::jss
