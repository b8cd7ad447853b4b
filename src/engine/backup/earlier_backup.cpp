// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/backup/earlier_backup.hpp"

#include <algorithm>

#include "base/format.hpp"
#include "io/hard_link.hpp"
#include "io/join.hpp"

namespace varve::model {

namespace {

std::string source_stamp(const io::FileIdentity& source) {
  return base::format("{}:{}:{}:", source.inode, source.modified_ns, source.changed_ns);
}

// The directory of the file `path`, or null if that is `root` itself.
Result<std::unique_ptr<io::Directory>> folder_below(io::Directory& root, const std::string& path) {
  return path.contains('/') ? open_directory_below(root, io::split_path(path).parent) : nullptr;
}

}  // namespace

std::string backup_stamp(const io::FileIdentity& source, const io::FileIdentity& copy) {
  return base::format("{}{}:{}", source_stamp(source), copy.inode, copy.modified_ns);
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
  out.created_us_ = catalogue->created_us;
  for (const ListedFile& file : catalogue->files) {
    out.files_.emplace(file.path, file);
    if (!file.stamp.empty()) {
      out.final_paths_.emplace(file.sha256, file.path);
    }
  }
  return out;
}

std::string EarlierBackup::place_of(const ListedFile& listed) const {
  return listed.path.empty() ? store_ : io::join(store_, listed.path);
}

Result<bool> EarlierBackup::link(const ListedFile& listed, io::Directory& root,
                                 const std::string& to) const {
  const std::string from = place_of(listed);
  VARVE_ASSIGN(const auto old_folder, folder_below(*root_, from));
  VARVE_ASSIGN(const auto folder, folder_below(root, to));
  // Another user could change a file that is theirs.
  const bool same_owner = io::access_of(*root_, from).value_or(io::Access()).user ==
                          io::access_of(root, ".").value_or(io::Access()).user;
  return same_owner && io::hard_link(old_folder ? *old_folder : *root_, io::split_path(from).name,
                                     folder ? *folder : root, io::split_path(to).name);
}

void EarlierBackup::allow_reuse(std::uint64_t now_us, std::uint64_t max_age_ms) {
  now_us_ = now_us;
  max_age_ms_ = now_us >= created_us_ ? max_age_ms : 0;
}

std::unique_ptr<io::File> EarlierBackup::open_recent(const std::string& path) const {
  const auto found = files_.find(path);
  if (found == files_.end() || found->second.copied_us > now_us_ ||
      (now_us_ - found->second.copied_us) / 1000 >= max_age_ms_) {
    return nullptr;
  }
  return open_copy(path);
}

Result<std::optional<EarlierBackup::Shared>> EarlierBackup::reuse(const std::string& path,
                                                                  io::Directory& root,
                                                                  const std::string& to) const {
  const auto file = open_recent(path);
  const ListedFile& listed = files_.at(path);
  const bool intact = file &&
                      file->identity().value_or(io::FileIdentity()).size_bytes == listed.bytes &&
                      sha256_of_prefix(*file, listed.bytes).value_or("") == listed.sha256;
  VARVE_ASSIGN(const bool linked, intact ? link(listed, root, to) : false);
  if (!linked) {
    return std::nullopt;
  }
  return Shared{{to, listed.bytes, listed.sha256}, "reuse", listed.copied_us, true};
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
  // The earlier backup has a stamp only if the file was final there too.
  if (!is_final(request, member, listed.mark) || (listed.stamp.empty() && listed.mark.empty())) {
    return std::nullopt;
  }
  const auto earlier = open_file_below(*root_, place_of(listed), io::OpenMode::read);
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
  const bool stamped = listed.stamp == backup_stamp(live, kept);
  if (!stamped && !(sha256.empty() ? matches(source) : sha256 == listed.sha256)) {
    return std::nullopt;
  }
  if (!(stamped && trusts_stamps_) && !matches(**earlier)) {
    return std::nullopt;
  }
  VARVE_ASSIGN(const bool linked, link(listed, root, to));
  if (!linked) {
    return std::nullopt;
  }
  return Shared{{to, listed.bytes, listed.sha256}, "link", listed.copied_us};
}

std::unique_ptr<io::File> EarlierBackup::open_copy(const std::string& path) const {
  const auto found = files_.find(path);
  if (found == files_.end()) {
    return nullptr;
  }
  // One that cannot be opened only costs a full copy.
  return open_file_below(*root_, place_of(found->second), io::OpenMode::read).value_or(nullptr);
}

}  // namespace varve::model
