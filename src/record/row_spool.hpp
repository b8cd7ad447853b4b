// SPDX-License-Identifier: MIT OR Apache-2.0
// Rows that are written once and read later, as compressed blocks in scratch files.
#pragma once

#include <deque>
#include <memory>
#include <span>

#include "base/mutex.hpp"
#include "jss/codec/block_builder.hpp"
#include "record/recorded_archive.hpp"

namespace varve::serve {

// A file lasts as long as one of its blocks.
struct SpooledBlock {
  std::shared_ptr<io::File> file;
  std::uint64_t offset = 0;
  std::size_t size_bytes = 0;
};

// Thread-safe.
class BlockSpool {
 public:
  // `archive` takes the files, and outlives the object. A new one begins after `file_bytes`.
  BlockSpool(const RecordedArchive& archive, std::uint64_t file_bytes)
      : archive_(archive), file_bytes_(file_bytes) {}

  Result<SpooledBlock> write(const jss::BlockBuilder& rows);

 private:
  const RecordedArchive& archive_;
  const std::uint64_t file_bytes_;
  base::Mutex mutex_;
  std::weak_ptr<io::File> file_ VARVE_GUARDED_BY(mutex_);
  std::uint64_t offset_ VARVE_GUARDED_BY(mutex_) = 0;
  base::ZstdEncoder encoder_ VARVE_GUARDED_BY(mutex_){1};
};

// Not thread-safe.
class SpoolReader {
 public:
  // The rows are valid until the next call.
  Result<std::vector<jss::Event>> read(const SpooledBlock& spooled);

 private:
  jss::FrameDecoder decoder_;
  jss::Block block_;
};

// Rows that are read once, in order. Not thread-safe.
class RowSpool {
 public:
  // `archive` takes the file, and outlives the object.
  explicit RowSpool(const RecordedArchive& archive) : spool_(archive, UINT64_MAX) {}

  Result<void> add(const jss::Event& row);
  // The next rows, valid until the next call; none at the end.
  Result<std::vector<jss::Event>> next();

 private:
  Result<void> write_block();

  BlockSpool spool_;
  std::deque<SpooledBlock> unread_;
  jss::BlockBuilder filling_;
  SpoolReader reader_;
};

}  // namespace varve::serve
