// SPDX-License-Identifier: MIT OR Apache-2.0
// The index keys of blocks that no side index covers, as lookups have decoded them. Later lookups
// of the same statement, or of the same server, read such a block only if it has one of their keys.
// A cache of accounts would not help the explorer, because each page has other authors.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/mutex.hpp"
#include "io/per_process.hpp"
#include "jss/codec/block.hpp"
#include "jss/read/archive.hpp"

namespace varve::jss {

struct BlockKeys {
  std::uint64_t stamp = 0;  // distinguishes the frame from another one at its place
  std::uint32_t rows = 0;
  std::int64_t min_witnessed_at = INT64_MAX;
  std::int64_t max_witnessed_at = INT64_MIN;
  bool has_commits = false;                // otherwise it has only the keys of accounts
  std::vector<std::uint32_t> hashes = {};  // the low halves of the keys, ascending
};
using KnownBlocks = std::vector<std::shared_ptr<const BlockKeys>>;  // by block; null if unknown

// Thread-safe. It takes at most 64 MiB, of which the keys of commits get three quarters.
class LearnedKeys {
 public:
  // What is known of this generation of a member. An active segment can be cut and written again,
  // so the caller compares the stamps of its blocks.
  KnownBlocks of(const Member& member) const;
  // Call it before learn(). Forgets the member's other generations, and the segments that
  // retention has removed.
  void prepare(const Member& member, const Member& oldest);
  void learn(const Member& member, std::uint32_t number, const BlockColumns& block,
             std::uint64_t stamp, bool with_commits);

 private:
  struct Segment {
    bool is(const Member& member) const;

    io::FileIdentity identity;
    SegmentState state = SegmentState::refused;
    KnownBlocks blocks;
    std::uint64_t bytes = 0;
  };
  struct Segments {
    base::Mutex mutex;
    std::map<std::string, Segment> by_label VARVE_GUARDED_BY(mutex);
    std::uint64_t bytes VARVE_GUARDED_BY(mutex) = 0;
  };
  io::PerProcess<Segments> segments_;
};

}  // namespace varve::jss
