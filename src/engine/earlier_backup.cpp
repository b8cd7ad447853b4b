// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/earlier_backup.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "io/clone_file.hpp"
#include "io/hard_link.hpp"
#include "io/join.hpp"

namespace varve::model {

namespace {

std::string source_stamp(const io::FileIdentity& source) {
  return fmt::format("{}:{}:{}:", source.inode, source.modified_ns, source.changed_ns);
}

}  // namespace

std::string backup_stamp(const io::FileIdentity& source, const io::FileIdentity& copy) {
  return fmt::format("{}{}:{}", source_stamp(source), copy.inode, copy.modified_ns);
}

Result<EarlierBackup> EarlierBackup::open(io::FileSystem& files, const std::string& directory,
                                          const std::string& format, bool trusts_stamps) {
  EarlierBackup out;
  out.trusts_stamps_ = trusts_stamps;
  auto root = files.open_directory(directory);
  if (!root) {
    root.error().message += "; omit --since for a full backup";
  }
  VARVE_ASSIGN(out.root_, std::move(root));
  const auto catalogue = read_catalogue(files, directory);
  if (!catalogue || !catalogue->valid || catalogue->format != format) {
    return fail(ErrorCode::invalid_argument, k_since_option,
                "--since needs the directory with backup.json that `varve backup` wrote for a "
                "store of this format (" +
                    format + ')',
                directory);
  }
  out.store_ = catalogue->store;
  for (const ListedFile& file : catalogue->files) {
    out.files_.emplace(file.path, file);
    if (!file.stamp.empty()) {
      out.final_paths_.emplace(file.sha256, file.path);
    }
  }
  return out;
}

const ListedFile* EarlierBackup::candidate(const std::string& path, const CopyMember& member,
                                           const io::File& source, std::string& sha256) const {
  const auto found = files_.find(path);
  const ListedFile* const named = found != files_.end() ? &found->second : nullptr;
  if (!member.is_final || final_paths_.empty() ||
      (named != nullptr &&
       named->stamp.starts_with(source_stamp(source.identity().value_or(io::FileIdentity()))))) {
    return named;
  }
  sha256 = sha256_of_prefix(source, member.length).value_or("");
  const auto moved = final_paths_.find(sha256);
  return moved != final_paths_.end() ? &files_.at(moved->second) : named;
}

Result<std::optional<EarlierBackup::Shared>> EarlierBackup::share(const CopyRequest& request,
                                                                  const CopyMember& member,
                                                                  const io::File& source,
                                                                  io::Directory& root,
                                                                  const std::string& to) const {
  std::string sha256;
  const ListedFile* const found =
      candidate(request.single_file ? std::string() : member.path, member, source, sha256);
  if (found == nullptr || found->bytes != std::max(member.length, member.padded_length)) {
    return std::nullopt;
  }
  const ListedFile& listed = *found;
  const std::string from = listed.path.empty() ? store_ : io::join(store_, listed.path);
  const auto earlier = open_file_below(*root_, from, io::OpenMode::read);
  if (!earlier) {
    return std::nullopt;
  }
  VARVE_ASSIGN(const io::FileIdentity kept, (*earlier)->identity());
  VARVE_ASSIGN(const io::FileIdentity live, source.identity());
  if (kept.size_bytes != listed.bytes || live.size_bytes != listed.bytes + member.hole_bytes ||
      kept.same_object(live) || !live.same_object(member.identity.value_or(live))) {
    return std::nullopt;
  }
  const auto matches = [&](const io::File& file) {
    return sha256_of_prefix(file, listed.bytes).value_or("") == listed.sha256;
  };
  const auto source_matches = [&] {
    return sha256.empty() ? matches(source) : sha256 == listed.sha256;
  };
  const io::SplitPath old_place = io::split_path(from);
  const io::SplitPath place = io::split_path(to);
  std::unique_ptr<io::Directory> old_folder;
  std::unique_ptr<io::Directory> folder;
  if (!request.single_file) {
    VARVE_ASSIGN(old_folder, open_directory_below(*root_, old_place.parent));
    VARVE_ASSIGN(folder, open_directory_below(root, place.parent));
  }
  io::Directory& home = folder ? *folder : root;
  const CopiedFile shared{to, listed.bytes, listed.sha256};
  // The earlier backup has a stamp only if the file was final there too.
  if (is_final(request, member, listed.mark) && (!listed.stamp.empty() || !listed.mark.empty())) {
    const bool stamped = listed.stamp == backup_stamp(live, kept);
    if ((!stamped && !source_matches()) || (!(stamped && trusts_stamps_) && !matches(**earlier))) {
      return std::nullopt;
    }
    // Another user could change a file that is theirs.
    const bool same_owner = io::access_of(*root_, from).value_or(io::Access()).user ==
                            io::access_of(root, ".").value_or(io::Access()).user;
    if (same_owner &&
        io::hard_link(old_folder ? *old_folder : *root_, old_place.name, home, place.name)) {
      return Shared{shared, "link"};
    }
  }
  VARVE_ASSIGN(auto clone, home.open_file(place.name, io::OpenMode::create_exclusive));
  if (io::clone_file(**earlier, *clone) && source_matches() && matches(*clone)) {
    VARVE_TRY(clone->sync());
    return Shared{shared, "clone"};
  }
  clone.reset();
  VARVE_TRY(home.remove_file(place.name));
  return std::nullopt;
}

}  // namespace varve::model
