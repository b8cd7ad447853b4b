// SPDX-License-Identifier: MIT OR Apache-2.0
// Compares a backup with its catalogue (see copy_catalogue.hpp).
//
// A backup can be used as a store where it is, so a difference need not be damage:
//   1. Each listed file is compared by length and SHA-256. Files that are not listed are ignored.
//   2. The format marks the differences that its writers can have caused. These become notes.
//   3. Every other difference is damage.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "engine/replace/store_history.hpp"
#include "io/access.hpp"
#include "model/descriptor.hpp"
#include "varve/file_system.hpp"
#include "varve/finding.hpp"

namespace varve::model {

struct ListedFile {
  std::string path;  // relative to the store; empty if the store is the file
  std::uint64_t bytes = 0;
  std::string sha256;
  std::string mark;              // see CopyRequest::mark; empty in catalogues of release 0.1
  std::string stamp = {};        // see backup_stamp(); empty unless the file is final
  std::uint64_t hole_bytes = 0;  // see CopyMember::hole_bytes
  // When the first of the backups that share this file was made. Earlier releases recorded only the
  // time of each backup, at which the store had these bytes too.
  std::uint64_t copied_us = 0;
  bool before_compaction = false;  // the store had only a compacted version of it
};

struct Catalogue {
  std::string store;  // the copy's name: a single path component
  std::string format;
  std::vector<ListedFile> files;
  std::optional<std::uint64_t> epoch;  // "epoch" of the format's detail, if there is one
  bool valid = false;                  // false if only `store` could be read
  // By path relative to the store, which is "" itself. Empty in catalogues of earlier releases.
  std::map<std::string, io::Access> access = {};
  std::string origin = {};  // see absolute_origin(); likewise
  std::uint64_t created_us = 0;
  StoreHistory history = {};  // that the store had then
  // The fingerprint of the backup that this one continues (continuation.hpp).
  std::optional<std::uint64_t> continues = {};
  // No file that the store's own writer has put in its place since was created before this time.
  std::uint64_t seen_us = 0;
};

// Reads the catalogue in `directory`; nullopt if there is none of schema varve.backup/1 that names
// a store. The text is not trusted: its size is limited, and no path leads out of the store.
std::optional<Catalogue> read_catalogue(io::FileSystem& files, const std::string& directory);

// From a catalogue down to the deepest store that it can list: STORE/tenants/TENANT.
inline constexpr int k_max_levels_in_backup = 3;

struct Difference {
  enum Kind : std::uint8_t {
    missing,    // or no regular file any more
    shorter,    //
    extended,   // longer, with the listed bytes intact
    rewritten,  // not shorter, but the listed bytes differ
  };
  ListedFile listed;
  Kind kind = missing;
  std::uint64_t bytes = 0;  // the file's length now
  bool by_writer = false;
};

// A backup that differs from its catalogue.
struct ChangedBackup {
  io::FileSystem& files;
  std::string path;  // of the store
  const Catalogue& catalogue;
  std::vector<Difference> differences;
};

// What a finding of check_catalogue() with an error says is wrong, without a remedy.
std::string catalogue_fault(const Finding& finding);

// The findings about the store at `path`. With `quick` only lengths are compared. `explain` may be
// null: then every difference is damage.
Result<std::vector<Finding>> check_catalogue(io::FileSystem& files, const std::string& path,
                                             const Catalogue& catalogue, bool quick,
                                             ExplainDifferences explain);

}  // namespace varve::model
