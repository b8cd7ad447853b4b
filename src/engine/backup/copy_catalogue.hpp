// SPDX-License-Identifier: MIT OR Apache-2.0
// The copying half of `varve backup`, the same for every format: the format says which bytes make
// up the store, this copies them into a new directory with a SHA-256 catalogue beside the copy.
//
//   TARGET/backup.json    varve.backup/1: what was copied, from where, with hashes
//   TARGET/SHA256SUMS     the same hashes for `sha256sum -c`
//   TARGET/<store_name>   the copy: a directory with the members, or one file
//
// The catalogue lies outside the copy, which thus holds the store's own files and nothing else.
// TARGET appears under its name only when all of it is durable.
//
// A TARGET with the name of a nightly backup (backup_name.hpp) is one. It reads each file before it
// shares it, and its catalogue always has the store's history (engine/replace/store_history.hpp).
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "engine/tree_copy.hpp"
#include "model/entries.hpp"
#include "varve/file_system.hpp"
#include "varve/json.hpp"
#include "varve/store.hpp"

namespace varve::model {

// The catalogue's file name; a directory that holds one opens as the store it names.
inline constexpr std::string_view k_backup_catalogue_name = "backup.json";

// The entry of a staging directory that holds a backup. The next backup clears abandoned ones.
inline constexpr std::string_view k_staged_backup = "backup";

// The option of a WriteRequest that names an earlier backup (earlier_backup.hpp).
inline constexpr const char* k_since_option = "since";
// The option with the time for which its copies may stand in for files that were compacted since.
inline constexpr const char* k_reuse_compacted_option = "reuse-compacted";

class EarlierBackup;
struct Growth;  // continuation.hpp

// The members whose earlier copies have the same live records, and only more superseded ones.
struct Reusable {
  std::set<std::string> paths;  // relative to the store; empty if the store is the file
  std::string obstacle;         // why others have to be copied, if that is worth saying
};

struct CopyRequest {
  std::string format;
  std::string source_path;       // as the user gave it, for the catalogue
  std::string source_directory;  // the directory that members are relative to
  std::string store_name;        // the copy's name in the target: one path component
  // A store of one file: exactly one member, copied to `store_name` itself.
  bool single_file = false;
  std::vector<std::string> directories;  // also made when no member lies in them, e.g. "segments"
  std::vector<CopyMember> members;       // copied in this order
  std::string target;                    // must not exist; its parent must
  Json detail = Json::object();          // the format's own words for the catalogue
  // If set: called once `members` are copied, to append more of them. For a log whose end must be
  // fixed after the files that describe it were copied.
  std::function<Result<void>(CopyRequest& request)> add_later = {};
  // If set: asked when all is copied. An error means that the copy is worth nothing, and drops it.
  std::function<Result<void>()> confirm = {};
  // If set: applied to each copied file that is not foreign. What it returns, unless empty, is the
  // file's "mark" in the catalogue: the format's own way to identify that version of the file.
  std::function<Result<std::string>(const io::File& copy)> mark = {};
  std::vector<LeftBehind> left_behind = {};
  // If set: whether a file with this mark is final, as in CopyMember::is_final.
  bool (*is_final_mark)(std::string_view mark) = nullptr;
  // Called with k_reuse_compacted_option, before the members that it may name are copied.
  // `add_later` may set it.
  std::function<Result<Reusable>(const EarlierBackup& earlier, const WriteRequest& write)>
      find_reusable = {};
  EntryRules entries = {};  // of the format; they say where repairs keep originals
  // If set, a backup of a series notes whether it continues the one before it.
  const Growth* growth = nullptr;
  // Of a store whose own writer may replace its file during the copy: the file that is copied.
  struct OpenedFile {
    std::uint64_t birth = 0;    // see io::birth_of()
    std::uint64_t seen_us = 0;  // see Catalogue::seen_us
  };
  std::optional<OpenedFile> opened = {};

  // Adds what a survey of `source_directory` found, foreign files first, before the other members.
  void add(TreeSurvey survey);
};

// The path of a store without links, as the catalogue records it.
std::string absolute_origin(io::FileSystem& files, const std::string& store);

bool is_final(const CopyRequest& request, const CopyMember& member, std::string_view mark);

// A `confirm` step for a store that had no writer when its members were listed: ErrorCode::locked
// if one that is not foreign has changed since.
std::function<Result<void>()> confirm_idle(io::FileSystem& files, const CopyRequest& request);

// The last component of `path` as the name of its copy, or `fallback` if it has none ("/", "..").
std::string copy_name(const std::string& path, std::string_view fallback = "store");

// Calls `attempt` again, up to five times in all, while it fails because the store changed:
// ErrorCode::locked, or ENOENT.
Result<WriteReport> retry_while_changing(const std::function<Result<WriteReport>()>& attempt);

// Copies. Errors: ErrorCode::io with EEXIST if the target exists (nothing is touched); `locked` if
// a member is shorter than its length or another object by now; what reading and writing gives.
// The copy is built in a StagingDirectory. The detail of the report and of the catalogue lists the
// Omissions. With `dry_run` nothing is written.
Result<WriteReport> copy_with_catalogue(io::FileSystem& files, CopyRequest request,
                                        const WriteRequest& write);

}  // namespace varve::model
