// SPDX-License-Identifier: MIT OR Apache-2.0
// The mapper of a scan of the log whose caller keeps track of the blocks that it has read.
#pragma once

#include "jss/read/key_mapper.hpp"

namespace varve::jss {

struct Member;
struct SegmentBlocks;

// With this mapper, the times and the last seq of a request only select blocks. A batch thus has
// every row of its block that passes the other filters.
class BlockChooser : public KeyMapper {
 public:
  // May remove some of the frames that the scan is about to read. The scan calls it for one segment
  // at a time, on any thread.
  virtual void choose(const Member& member, SegmentBlocks& blocks) const = 0;
};

}  // namespace varve::jss
