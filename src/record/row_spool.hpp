// SPDX-License-Identifier: MIT OR Apache-2.0
// Rows that are written once and then read in order, as compressed blocks in a scratch file.
#pragma once

#include <deque>
#include <span>

#include "jss/codec/block_builder.hpp"
#include "record/recorded_archive.hpp"

namespace varve::serve {

// Not thread-safe.
class RowSpool {
 public:
  // `archive` takes the file, and outlives the object.
  explicit RowSpool(const RecordedArchive& archive) : archive_(archive) {}

  Result<void> add(const jss::Event& row);
  // The next rows, valid until the next call; none at the end.
  Result<std::vector<jss::Event>> next();

 private:
  Result<void> write_block();

  const RecordedArchive& archive_;
  std::unique_ptr<io::File> file_;
  std::deque<std::size_t> unread_bytes_;  // of each block
  std::uint64_t write_offset_ = 0;
  std::uint64_t read_offset_ = 0;
  jss::BlockBuilder filling_;
  base::ZstdEncoder encoder_{1};
  jss::FrameDecoder decoder_;
  jss::Block block_;
};

}  // namespace varve::serve
