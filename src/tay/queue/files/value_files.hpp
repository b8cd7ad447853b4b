// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads the definitions and results of an open store's jobs from its segments.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tay/state/epoch_state.hpp"
#include "varve/file_system.hpp"

namespace varve::tay {

// Numbers the segments for SegmentPlace. No number is used twice, so places in the old and in the
// new epoch are both valid while a compaction moves them. Not thread-safe.
class ValueFiles {
 public:
  // `paths` are below `root`, which outlives the object, and get the numbers from `first` on.
  ValueFiles(const io::Directory& root, std::vector<std::string> paths, std::uint32_t first = 0)
      : root_(&root), paths_(std::move(paths)), first_(first) {}
  // The same segments, for another thread.
  ValueFiles copy() const { return {*root_, paths_, first_}; }

  std::uint32_t next_number() const { return first_ + static_cast<std::uint32_t>(paths_.size()); }
  void add(std::string path) { paths_.push_back(std::move(path)); }
  void forget_before(std::uint32_t number);

  // The value, valid until the next call. It may have been on disk for months, so its record is
  // verified each time: ErrorCode::damaged unless that is intact and belongs to the job.
  Result<ByteSpan> read(const Id& job, SegmentPlace place, std::uint32_t length);

 private:
  Result<const io::File*> open(std::uint32_t number);

  const io::Directory* root_;
  std::vector<std::string> paths_;
  std::uint32_t first_;
  std::vector<std::pair<std::uint32_t, std::unique_ptr<io::File>>> open_;  // the oldest first
  Bytes buffer_;
};

}  // namespace varve::tay
