// SPDX-License-Identifier: MIT OR Apache-2.0
// Takes the unchanged files of a new backup from an earlier one (`backup --since`).
//
//   the file                              how it is shared   how it is known to be unchanged
//   no writer changes it in place         hard link          its stamp, or else both SHA-256 sums
//   any other, or it cannot be linked     patched clone      each block is compared
//
// A final file is also found under another name, by its SHA-256: a drop renames every segment.
// With `--reuse-compacted`, the format may also ask for the copy of a file that has changed.
//
// A backup may be used as a store, so a link to any other file would let a writer change both
// backups. Times do not show whether such a file changed, because an engine may map it.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "engine/backup/catalogue_check.hpp"
#include "engine/backup/copy_catalogue.hpp"

namespace varve::model {

// Changes when the source or its copy is written to or replaced, but not when the copy is linked.
std::string backup_stamp(const io::FileIdentity& source, const io::FileIdentity& copy);

class EarlierBackup {
 public:
  // ErrorCode::invalid_argument unless `directory` is a backup of that format. Without
  // `trusts_stamps`, each of its files is read before it is linked, which finds bit rot.
  static Result<EarlierBackup> open(io::FileSystem& files, const std::string& directory,
                                    const std::string& format, bool trusts_stamps);

  struct Shared {
    CopiedFile file;
    const char* how = "";  // "link" or "reuse"
    std::uint64_t copied_us = 0;
    bool before_compaction = false;
  };
  // Links `to` below `root`, whose directory exists, to the earlier copy of `member`. Returns
  // nullopt, with nothing created, if the member has to be copied.
  Result<std::optional<Shared>> share(const CopyRequest& request, const CopyMember& member,
                                      const io::File& source, io::Directory& root,
                                      const std::string& to) const;

  // The copy of the member `path`, unchecked, for CopyMember::earlier. Null if there is none.
  std::unique_ptr<io::File> open_copy(const std::string& path) const;

  // Lets open_recent() find the files that were first copied less than `max_age_ms` ago. It finds
  // none if the clock has gone back since this backup, which leaves their ages unknown.
  void allow_reuse(std::uint64_t now_us, std::uint64_t max_age_ms);
  bool allows_reuse() const { return max_age_ms_ != 0; }
  // The copy of the member `path`, unchecked. Null if there is none, or it is too old.
  std::unique_ptr<io::File> open_recent(const std::string& path) const;
  // As share(), but links that copy whatever the member contains now, if it has not rotted.
  Result<std::optional<Shared>> reuse(const std::string& path, io::Directory& root,
                                      const std::string& to) const;

 private:
  std::string place_of(const ListedFile& listed) const;
  // False, with nothing created, if the file cannot or must not be linked.
  Result<bool> link(const ListedFile& listed, io::Directory& root, const std::string& to) const;
  // The listed file with this path, unless only another one can have the source's bytes. Sets
  // `sha256` if it had to hash the source.
  const ListedFile* candidate(const std::string& path, const CopyMember& member,
                              const io::File& source, std::string& sha256) const;

  bool trusts_stamps_ = true;
  std::uint64_t created_us_ = 0;
  std::uint64_t now_us_ = 0;
  std::uint64_t max_age_ms_ = 0;
  std::unique_ptr<io::Directory> root_;
  std::string store_;
  std::map<std::string, ListedFile> files_;         // by path
  std::map<std::string, std::string> final_paths_;  // by SHA-256
};

}  // namespace varve::model
