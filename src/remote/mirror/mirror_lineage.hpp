// SPDX-License-Identifier: MIT OR Apache-2.0
// Whether the segments of a directory and those that a server lists are of one archive.
#pragma once

#include <vector>

#include "remote/remote_archive.hpp"
#include "varve/file_system.hpp"
#include "varve/result.hpp"

namespace varve::serve {

// A compaction leaves the bounds of a segment's seqs and times as they were (section 14.3), and
// seqs ascend from segment to segment (section 15): where two generations of a segment differ in
// their bounds, or a segment of the directory overlaps one of the server's, the two archives are
// not the same. Nor is a directory a copy that has rows in an active segment before sealed ones of
// the server. Error io with EEXIST, which names the first such segment of the directory. Files
// whose header does not hold say nothing.
Result<void> check_same_archive(const io::Directory& directory,
                                const std::vector<RemoteSegment>& segments);

// Whether a file of the directory has every row of the listed segment because it is an earlier
// generation of it. Believed only where header and footer are whole.
bool is_earlier_generation(const io::Directory& directory, const RemoteSegment& segment);

}  // namespace varve::serve
