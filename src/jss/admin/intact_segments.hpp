// SPDX-License-Identifier: MIT OR Apache-2.0
// The sealed segments that a repair has found intact. A repair makes several passes over an
// archive, and all but the first take these from here instead of reading them.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "jss/read/archive.hpp"
#include "varve/salvage.hpp"
#include "varve/store.hpp"

namespace varve::jss {

// A segment is recognised by its file, so also under a hard link in the repaired archive.
class IntactSegments {
 public:
  // Those of the request's context (engine/salvage_context.hpp), or `fresh` if it has none.
  static IntactSegments& of(const SalvageRequest& request, IntactSegments& fresh);

  // `ranges` are those of a salvage that has kept all of the member without a finding.
  void add(const Member& member, std::vector<SalvageRange> ranges);
  // Null unless the member is such a file, with the same size, time and header.
  const std::vector<SalvageRange>* find(const Member& member) const;

 private:
  struct Known {
    io::FileIdentity identity;
    SegmentHead head;
    std::vector<SalvageRange> ranges;
  };
  std::map<std::pair<std::uint64_t, std::uint64_t>, Known> by_file_;  // device and inode
};

// A quick `verify` that does not open the intact segments of the request. In verify.cpp.
Result<void> verify_all_but_intact(io::FileSystem& files, const std::string& path,
                                   const SalvageRequest& request, FindingSink& findings);
// As recover_store(), but without a look at the blocks of sealed segments. In recover.cpp.
Result<WriteReport> recover_unchecked(io::FileSystem& files, const std::string& path,
                                      const WriteRequest& dry_run);

}  // namespace varve::jss
