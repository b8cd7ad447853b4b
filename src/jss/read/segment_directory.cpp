// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/segment_directory.hpp"

#include <algorithm>
#include <cerrno>

#include "jss/codec/names.hpp"
#include "jss/read/segment_file.hpp"
#include "jss/read/server_directory.hpp"

namespace varve::jss {

namespace {

// Whether the file system has no such lock for the file, so that nobody can tell who uses it.
bool cannot_lock(const Error& error) {
  return error.system_errno == EOPNOTSUPP || error.system_errno == ENOSYS ||
         error.system_errno == ENOLCK || error.system_errno == EBADF;
}

bool is_absent(const Error& error) {
  return error.system_errno == ENOENT || error.system_errno == ENOTDIR;
}

}  // namespace

bool has_segments_below(const std::vector<io::DirectoryEntry>& entries) {
  const auto is_segment = [](const auto& entry) { return segment_number(entry.name).has_value(); };
  return std::ranges::none_of(entries, is_segment) &&
         std::ranges::any_of(entries, [](const auto& entry) {
           return entry.name == k_segments_directory &&
                  entry.identity.type == io::FileType::directory;
         });
}

std::unexpected<Error> listed_segment_error(Error error) {
  if (error.system_errno != ENOENT) {
    return std::unexpected(std::move(error));
  }
  return fail(ErrorCode::locked, reasons::k_changed_while_reading,
              "the segment was removed while the archive was read, as retention does; run the "
              "command again",
              error.path);
}

Result<StorePlace> open_place(io::FileSystem& files, const std::string& path) {
  StorePlace place;
  VARVE_ASSIGN(const io::FileIdentity identity, files.identity_of(path));
  if (identity.type != io::FileType::directory) {
    const io::SplitPath split = io::split_path(path);
    VARVE_ASSIGN(place.directory, files.open_directory(split.parent));
    VARVE_ASSIGN(const io::FileIdentity named, place.directory->identity_of(split.name));
    VARVE_TRY(refuse_link(*place.directory, {split.name, named}));
    place.single_file = split.name;
    return place;
  }
  VARVE_ASSIGN(place.directory, files.open_directory(path));
  VARVE_ASSIGN(auto entries, place.directory->list());
  if (has_segments_below(entries)) {
    VARVE_ASSIGN(place.directory, place.directory->open_directory(k_segments_directory));
    VARVE_ASSIGN(entries, place.directory->list());
    place.prefix = std::string(k_segments_directory) + "/";
  }
  for (const io::DirectoryEntry& entry : entries) {
    if (segment_number(entry.name)) {
      VARVE_TRY(refuse_link(*place.directory, entry));
    }
  }
  return place;
}

Result<StorePlace> open_place_to_write(io::FileSystem& files, const std::string& path) {
  VARVE_ASSIGN(StorePlace place, open_place(files, path));
  if (place.single_file && !segment_number(*place.single_file)) {
    return place;
  }
  VARVE_ASSIGN(place.server_lock, lock_out_server(files, place.directory->path()));
  return place;
}

Result<bool> still_in_place(io::FileSystem& files, const io::Directory& directory) {
  VARVE_ASSIGN(const io::FileIdentity opened, directory.identity());
  VARVE_ASSIGN(const io::FileIdentity named, files.identity_of(directory.path()));
  return named.same_object(opened);
}

Result<void> refuse_link(const io::Directory& directory, const io::DirectoryEntry& segment) {
  if (segment.identity.type != io::FileType::symlink) {
    return {};
  }
  return fail(ErrorCode::unsupported, "not-a-regular-file",
              "the segment is a symbolic link, which is not followed; name the file itself, or "
              "replace the link with it",
              directory.path() + "/" + segment.name);
}

Result<std::vector<io::DirectoryEntry>> list_entries(const io::Directory& directory) {
  VARVE_ASSIGN(auto listed, directory.list());
  std::ranges::sort(listed, {}, &io::DirectoryEntry::name);
  std::vector<io::DirectoryEntry> entries;
  std::optional<std::uint64_t> last;
  for (io::DirectoryEntry& entry : listed) {
    if (const auto number = segment_number(entry.name)) {
      for (std::uint64_t next = last ? *last + 1 : *number; next < *number; ++next) {
        std::string name = *segment_name(next);
        const auto identity = directory.identity_of(name);
        if (!identity) {
          break;
        }
        entries.push_back({std::move(name), *identity});
      }
      last = number;
    }
    entries.push_back(std::move(entry));
  }
  return entries;
}

Result<std::vector<NumberedSegment>> list_segments(const io::Directory& directory) {
  std::vector<NumberedSegment> out;
  VARVE_ASSIGN(const auto entries, list_entries(directory));
  for (const io::DirectoryEntry& entry : entries) {
    const auto number = segment_number(entry.name);
    if (number && entry.identity.type == io::FileType::regular) {
      out.push_back({*number, entry.name, entry.identity});
    }
  }
  return out;
}

Result<bool> is_named(const io::Directory& directory, std::string_view name, const io::File& file) {
  VARVE_ASSIGN(const io::FileIdentity opened, file.identity());
  const auto named = directory.identity_of(name);
  return named && named->same_object(opened);
}

Result<std::unique_ptr<io::File>> open_to_lock(const io::Directory& directory,
                                               std::string_view name) {
  auto file = directory.open_file(name, io::OpenMode::read_write);
  return file ? std::move(file) : directory.open_file(name, io::OpenMode::read);
}

// A rewrite never removes its original, so such a file was left by another program.
Result<bool> is_only_copy(const io::Directory& directory, const std::string& name) {
  if (!is_temporary_name(name)) {
    return false;
  }
  const auto original = directory.identity_of(name.substr(0, name.rfind(k_temporary_suffix)));
  if (original || !is_absent(original.error())) {
    VARVE_TRY(original);
    return false;
  }
  VARVE_ASSIGN(const io::FileIdentity identity, directory.identity_of(name));
  if (identity.size_bytes <= k_header_bytes) {
    return false;  // a new segment has no row yet, whether or not the disk can read it
  }
  VARVE_ASSIGN(auto file, directory.open_file(name, io::OpenMode::read));
  VARVE_ASSIGN(const auto segment, SegmentFile::adopt(std::move(file), name));
  VARVE_ASSIGN(const SegmentHead head, read_head(*segment));
  return head.state == SegmentState::sealed;
}

Result<bool> remove_leftover(io::Directory& directory, const std::string& name, bool dry_run) {
  const auto file = open_to_lock(directory, name);
  if (!file && file.error().system_errno == ENOENT) {
    return false;
  }
  if (file) {
    if (auto locked = (*file)->lock(io::LockKind::exclusive); !locked) {
      return locked.error().code == ErrorCode::locked ? Result<bool>(false)
                                                      : std::unexpected(std::move(locked).error());
    }
    VARVE_ASSIGN(const bool still, is_named(directory, name, **file));
    if (!still) {
      return false;
    }
    VARVE_ASSIGN(const bool only_copy, is_only_copy(directory, name));
    if (only_copy) {
      return false;
    }
  }
  if (!dry_run) {
    if (auto removed = directory.remove_file(name); !removed) {
      return removed.error().system_errno == ENOENT ? Result<bool>(false)
                                                    : std::unexpected(std::move(removed).error());
    }
  }
  return true;
}

Result<std::vector<std::string>> remove_temporaries(io::Directory& directory, bool dry_run) {
  std::vector<std::string> out;
  VARVE_ASSIGN(const auto entries, directory.list());
  for (const io::DirectoryEntry& entry : entries) {
    if (is_temporary_name(entry.name) && entry.identity.type == io::FileType::regular) {
      const auto removed = remove_leftover(directory, entry.name, dry_run);
      if (!removed && !cannot_lock(removed.error())) {
        return std::unexpected(removed.error());
      }
      if (removed && *removed) {
        out.push_back(entry.name);
      }
    }
  }
  std::ranges::sort(out);
  if (!out.empty() && !dry_run) {
    VARVE_TRY(directory.sync());
  }
  return out;
}

}  // namespace varve::jss
