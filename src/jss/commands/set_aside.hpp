// SPDX-License-Identifier: MIT OR Apache-2.0
// The stream messages that a recorder could not turn into rows: one per line, as received, in a
// file next to the segments. They hold users' data, so deletions and retention apply to them.
//
// Each change holds the file's lock, so a compaction in another process can run during a recording.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "varve/file_system.hpp"

namespace varve::jss {

inline constexpr std::string_view k_set_aside_name = "varve-record-rejected.jsonl";

// Equal for the messages of one event, whichever server or stream sent them.
std::uint64_t set_aside_key(std::string_view line);

struct RejectedMessage {
  std::string line;
  std::string reason;
};
// Leaves out the messages that compact_set_aside() would remove if they were saved.
Result<void> drop_superseded(io::FileSystem& files, const std::string& path,
                             std::vector<RejectedMessage>& messages);

// Visits the lines in order. A missing file has none.
Result<void> read_set_aside(const io::Directory& directory,
                            const std::function<Result<void>(std::string_view line)>& visit);
// Appends complete lines, durably. A new file gets the permissions of the file `segment`.
Result<void> append_set_aside(io::Directory& directory, std::string_view lines,
                              std::string_view segment);

// These replace the file atomically if a line must go, and return the number of such lines.

// Removes the events from before `oldest_us`.
Result<std::uint64_t> expire_set_aside(io::Directory& directory, std::int64_t oldest_us);
// Removes the events that an update, delete, sync or account deletion in the archive supersedes.
// It lists the others in the compaction note, so that later calls compare them only with
// newer rows.
Result<std::uint64_t> compact_set_aside(io::FileSystem& files, const std::string& path,
                                        bool dry_run);

}  // namespace varve::jss
