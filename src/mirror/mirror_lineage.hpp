// SPDX-License-Identifier: MIT OR Apache-2.0
// Whether the segments of a directory and those that a server lists are of one archive.
#pragma once

#include <span>
#include <vector>

#include "jss/read/archive.hpp"
#include "mirror/mirror.hpp"
#include "mirror/mirror_directory.hpp"
#include "model/cursor.hpp"
#include "remote/remote_archive.hpp"
#include "varve/file_system.hpp"
#include "varve/result.hpp"

namespace varve::serve {

struct MirrorBreak {
  model::Continuity how;
  std::uint64_t next_segment = 0;  // the first one after it, or the one that it lies in
  bool is_listed = false;          // the server records it
};
// The first place where the copy cannot continue with the server's segments: rows that neither side
// has and that the copy does not record as a gap, or the end of a log that went back. With
// `allow_gap` there is none; such rows are recorded instead, and added to `recorded`. A new copy
// always does that with the gaps that the server records.
//
// Error io with EEXIST if a segment of the directory cannot belong to the server's archive.
Result<std::optional<MirrorBreak>> first_break(jss::Archive& copy, MirrorDirectory& directory,
                                               const std::vector<RemoteSegment>& segments,
                                               const MirrorOptions& options,
                                               std::vector<model::Gap>& recorded);

// Whether the version of the segment in a copy with the `recorded` gaps is from before a salvage on
// the server, and so still has rows that the listed one has lost.
bool predates_loss(jss::Archive& copy, std::span<const model::Gap> recorded,
                   const RemoteSegment& segment);

// Whether a salvage on the server has left nothing of a segment, while the copy has a version with
// bounds. A compaction keeps those, even if it drops every row.
bool is_emptied_segment(const jss::Archive& copy, const RemoteSegment& segment);

// Whether a file of the directory has every row of the listed segment because it is an earlier
// generation of it. Believed only where header and footer are whole.
bool is_earlier_generation(const io::Directory& directory, const RemoteSegment& segment);

// Whether the server records a loss at this unlisted segment, between two that it still has.
bool is_lost_segment(std::uint64_t number, std::span<const RemoteSegment> listed);

}  // namespace varve::serve
