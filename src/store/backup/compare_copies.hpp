// SPDX-License-Identifier: MIT OR Apache-2.0
// Whether a later copy of a store has lost records of an earlier one. Each copy verifies by itself
// after a lost last file, a salvage or a restore, so only a comparison shows those.
//
// 1. Take the earlier copy's last record that no truncation has removed since.
// 2. If the later log still reaches back to it, it must have that record, and no new gap before it.
// 3. Where that record may not vouch for the others, compare them all
// (engine/backup/shared_history.hpp).
// 4. For what the later log lacks, the format compares the two in its own terms: a queue's jobs, a
//    document's pages, an archive's retention and compaction.
// 5. An archive that has had no retention must still have its first segment.
//
// A server's data directory is compared tenant by tenant.
#pragma once

#include <optional>
#include <string>

#include "engine/backup/succession.hpp"

namespace varve::store {

// With either, the answer `contained` vouches for every record, which can take a scan of both.
struct CopyOccasion {
  bool replaced = false;  // other files may have been put in the store's place between the two
  bool before_removal = false;  // of the earlier copy
};

// `earlier` and `later` are paths of stores. Fails if damage or an error leaves the answer open.
Result<model::Succession> compare_copies(const Format& format, io::FileSystem& files,
                                         const std::string& earlier, const std::string& later,
                                         const OpenOptions& options, CopyOccasion occasion);

// Whether all that `later` has lost of `earlier` lies in gaps that were fetched again or accepted.
Result<bool> lacks_only_closed_gaps(const Format& format, io::FileSystem& files,
                                    const std::string& earlier, const std::string& later,
                                    const OpenOptions& options);

// The options that read both stores with the key that only one of them has, if that is so.
std::optional<OpenOptions> with_lone_key(const Format& format, io::FileSystem& files,
                                         const std::string& one, const std::string& other,
                                         OpenOptions options);

}  // namespace varve::store
