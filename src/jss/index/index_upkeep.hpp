// SPDX-License-Identifier: MIT OR Apache-2.0
// Brings the side indexes of an archive up to date. It changes no segment and takes no lock on
// one, so a recorder, a compaction or a Jetstream server may run meanwhile.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "varve/store.hpp"

namespace varve::jss {

struct IndexOptions {
  bool build = true;    // false only removes the indexes that cannot be used
  bool remove = false;  // removes all indexes and their folder instead
  bool verify = true;   // reads each index whole; false finds only those that are stale
  bool dry_run = false;
  unsigned threads = 0;
};

struct IndexReport {
  std::vector<WriteReport::Action> actions;
  std::uint64_t built = 0;
  std::uint64_t current = 0;
  std::uint64_t removed = 0;      // files, not counting those that were built again
  std::uint64_t skipped = 0;      // segments that another process was indexing or replacing
  std::uint64_t index_bytes = 0;  // of those that were built or current
  std::uint64_t segment_bytes = 0;
};

// A segment that fails does not keep the others from being indexed; the first such error is
// returned at the end. Files in the folder that are not named like an index are kept.
Result<IndexReport> update_index(io::FileSystem& files, const std::string& path,
                                 const IndexOptions& options);

}  // namespace varve::jss
