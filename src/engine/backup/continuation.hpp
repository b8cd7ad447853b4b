// SPDX-License-Identifier: MIT OR Apache-2.0
// Whether a new backup continues the one before it: the store has only been written on since. That
// is found out while the store is copied, and spares pruning a comparison of the two.
//
//   a file of the earlier backup                the new backup continues it if
//   a side file, a cache, a lock, unknown       always; these have no records
//   any other, with the same SHA-256            always
//   a file of the log, with another SHA-256     it begins with those bytes, or the format says so
//   any other                                   never, as after a drop or a compaction
//
// The new catalogue then has the earlier backup's fingerprint, which any write to that one changes.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "engine/backup/catalogue_check.hpp"
#include "engine/tree_copy.hpp"

namespace varve::model {

// Two versions of a file that its writer changes in place.
struct ChangedFile {
  static constexpr std::uint64_t k_block_bytes = 4096;

  const io::File& earlier;
  const io::File& later;
  // For each block of `earlier`: false only if `later` has the same bytes there.
  const std::vector<bool>& differs;
};

// How a format's writers continue a file of its log.
struct Growth {
  // Whether the later version has every record of the earlier one. Null if writers only append.
  Result<bool> (*continues)(const ChangedFile& file) = nullptr;
};

// A hash of the catalogue, and of the name, length and time of each file of the copied store.
Result<std::uint64_t> backup_fingerprint(io::FileSystem& files, const std::string& directory,
                                         const Catalogue& catalogue);

// A failed read of the earlier backup never fails the new one. It only leaves the answer "no".
class Continuation {
 public:
  // Null unless `earlier` is a backup that has exactly the files of its catalogue.
  static std::unique_ptr<Continuation> open(io::FileSystem& files, const std::string& earlier,
                                            EntryRules rules, Growth growth);
  ~Continuation();

  // Paths are relative to the store, and empty if the store is the file. The result, unless it is
  // empty, must see the new copy of `path` before add() is called for it.
  SeeBytes watch(const std::string& path);
  // Takes each file of the new backup.
  void add(const std::string& path, const std::string& sha256, const io::File& copy);
  // The earlier backup's fingerprint, if the files that were added continue it.
  std::optional<std::uint64_t> result() const;

 private:
  class Watch;

  Continuation(io::FileSystem& files, std::string store, EntryRules rules, Growth growth);
  EntryKind kind_at(const std::string& path) const;

  io::FileSystem& files_;
  std::string store_;
  EntryRules rules_;
  Growth growth_;
  std::uint64_t fingerprint_ = 0;
  std::map<std::string, ListedFile> owed_;  // by path: what the new backup has yet to continue
  std::set<std::string> log_folders_;       // a writer adds segments only there
  std::unique_ptr<Watch> watch_;            // of the file that is being copied
  bool has_new_structure_ = false;
};

}  // namespace varve::model
