// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads an archive from some row on, block by block, for a client that is not at the end: only the
// blocks that can hold rows it wants (spec section 12).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "jss/read/block_scan.hpp"
#include "serve/stream_tail.hpp"

namespace varve::serve {

class StreamReader {
 public:
  // Begins again: the rows that the query can want, of the archive as `view` has it.
  void begin(const StreamTail::View& view, jss::RowQuery query);
  bool begun() const { return archive_ != nullptr; }
  void end();
  // The next block that may hold such rows, among others; null when all rows below through_seq()
  // are read (begin again then). Rows from there on may not be durable yet. An error leaves the
  // reader ended.
  Result<const jss::BlockColumns*> next();
  std::uint64_t through_seq() const { return through_seq_; }
  // After begin(): the error of model::Continuity if rows from the query's first on were removed.
  // Otherwise the read ends before the next gap that the archive records.
  Result<void> check_continues();
  // The stream has passed the row `seq` without this reader.
  void note_passed(std::uint64_t seq);

 private:
  Result<void> start_scan();
  Result<const jss::BlockColumns*> read_block();

  jss::BlockReader reader_{jss::k_max_body_bytes};
  jss::Block block_;
  std::uint64_t through_seq_ = 1;
  jss::RowQuery query_;
  model::LogExtent extent_;                // at the last check
  std::unique_ptr<jss::Archive> archive_;  // null unless begun
  std::optional<jss::ArchiveSegments> segments_;
  std::optional<jss::BlockScan> blocks_;

  // Where the reader came to in an active segment: the frames before are below the rows to come.
  struct Mark {
    std::string name;  // a later segment can get the inode that a compaction has freed
    io::FileIdentity file;
    std::uint64_t offset = 0;
    std::uint32_t blocks = 0;
    std::uint64_t seq = 0;  // of the last row before
  };
  std::optional<Mark> mark_;
};

// The seq of the first row from `seq` on that was witnessed at or after `time`; nothing if there is
// none yet.
Result<std::optional<std::uint64_t>> find_time(const StreamTail::View& view, std::uint64_t seq,
                                               std::int64_t time);

}  // namespace varve::serve
