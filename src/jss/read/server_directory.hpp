// SPDX-License-Identifier: MIT OR Apache-2.0
// An archive's directory as a whole, which may be the data directory of a Jetstream server: what
// its entries are, where its logs lie, and the server's lock.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "model/common_entries.hpp"
#include "model/entries.hpp"
#include "varve/file_system.hpp"

namespace varve::jss {

inline constexpr model::EntryRule k_entries[] = {
    {"seg_*.jss", model::EntryKind::log},
    {"seg_*.jss.tmp", model::EntryKind::temporary},
    {"*lost+found", model::EntryKind::saved},
    {"*.before-*", model::EntryKind::saved, model::EntryRule::unchecked},
    {"varve-record.lock", model::EntryKind::lock},
    {"varve-feed.lock", model::EntryKind::lock},
    {"varve-index", model::EntryKind::cache},
    model::side_file("varve-gaps.jsonl", model::SideRole::evidence),
    model::side_file("varve-record.json", model::SideRole::evidence),
    model::side_file("varve-record-scope.json", model::SideRole::evidence),
    model::side_file("varve-record-accounts.json", model::SideRole::evidence),
    model::side_file("varve-compaction.json", model::SideRole::evidence),
    model::side_file("varve-retention.json", model::SideRole::evidence),
    // A compaction purges it, so an older copy may have deleted records.
    model::side_file("varve-record-rejected.jsonl", model::SideRole::evidence,
                     model::SideLifetime::removable),
    model::side_file("varve-feed.json", model::SideRole::intent),
    model::side_file("varve-lexicons.json", model::SideRole::intent),
    model::side_file("varve-labels.jsonl", model::SideRole::intent),
    // Directories: the damaged bytes that a feed keeps for a time, and a mirror's work.
    {"varve-damaged", model::EntryKind::saved, model::EntryRule::unchecked},
    model::side_file(".varve-mirror", model::SideRole::disposable),
    model::k_events_entry,
    model::k_history_entry,
    {"varve-*", model::EntryKind::saved},
    {".varve-*", model::EntryKind::saved},

    // A server's data directory. During a bootstrap, live events go to a log of their own.
    {"segments", model::EntryKind::log, model::EntryRule::store},
    {"backfill", model::EntryKind::log, model::EntryRule::folder},
    {"backfill/live_segments", model::EntryKind::log, model::EntryRule::store},
    {"backfill/live", model::EntryKind::log, model::EntryRule::folder},
    {"backfill/live/segments", model::EntryKind::log, model::EntryRule::store},
    {"meta.pebble/LOCK", model::EntryKind::lock},
    {"meta.pebble", model::EntryKind::metadata, model::EntryRule::unchecked},
    {"import-rules", model::EntryKind::metadata, model::EntryRule::unchecked},
    {"imports", model::EntryKind::metadata, model::EntryRule::unchecked},
};

inline constexpr std::string_view k_server_database = "meta.pebble";

// Whether a path, relative to a data directory, lies in one of the server's two databases.
inline bool is_in_server_database(const std::string& path) {
  return path.starts_with("meta.pebble/") || path.starts_with("import-rules/");
}

// Whether `directory` is a server's data directory.
bool has_server_database(io::FileSystem& files, const std::string& directory);

// The data directory of the server whose `segments/` is `archive`, however that was named.
std::optional<std::string> server_of_archive(io::FileSystem& files, const io::Directory& archive);

// The folders below `root` that contain segments, relative to it; "" for `root` itself. The first
// is the archive that readers open.
Result<std::vector<std::string>> find_log_folders(const io::Directory& root);

// Keeps a Jetstream server from starting until the returned file is closed. `directory` need not
// exist, and may be the server's data directory or any of its folders, named in any way. Null if it
// is none of these. ErrorCode::locked, reason "server-running", if the server runs or its lock
// cannot be tested.
Result<std::unique_ptr<io::File>> lock_out_server(io::FileSystem& files,
                                                  const std::string& directory);

// As lock_out_server(), for a command that puts segments directly into `directory`. Also fails,
// with EEXIST, for a data directory: those segments would hide the ones in its `segments`.
Result<std::unique_ptr<io::File>> lock_for_new_segments(io::FileSystem& files,
                                                        const std::string& directory);

}  // namespace varve::jss
