// SPDX-License-Identifier: MIT OR Apache-2.0
// Rows that are written once and read later, as compressed blocks in scratch files.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "base/mutex.hpp"
#include "jss/codec/block_builder.hpp"
#include "record/archive/recorded_archive.hpp"

namespace varve::serve {

inline constexpr const char* k_scratch_space_reason = "scratch-space";

class SpoolFile;

// A file lasts as long as one of its blocks.
struct SpooledBlock {
  std::shared_ptr<SpoolFile> file;
  std::uint64_t offset = 0;
  std::size_t size_bytes = 0;
};

// Thread-safe. Its blocks may be read while others are written.
class BlockSpool {
 public:
  // `archive` takes the files, and outlives the object. With `max_bytes`, they never exceed that
  // size together, nor half of the disk's free space.
  BlockSpool(const RecordedArchive& archive, std::optional<std::uint64_t> max_bytes)
      : archive_(archive), max_bytes_(max_bytes) {}

  // `held_bytes` is the size of the caller's earlier blocks. A caller may hold only as much as it
  // leaves to the others, so the largest is refused first. A failure affects no later call.
  //
  // Errors: k_scratch_space_reason for that refusal, and those of the file.
  Result<SpooledBlock> write(const jss::BlockBuilder& rows, std::uint64_t held_bytes = 0);

 private:
  std::uint64_t count_used_bytes() VARVE_REQUIRES(mutex_);
  std::uint64_t limit_bytes(std::uint64_t used_bytes) const;

  struct WrittenFile {
    std::weak_ptr<SpoolFile> file;
    std::uint64_t size_bytes = 0;
    bool is_closed = false;
  };

  const RecordedArchive& archive_;
  const std::optional<std::uint64_t> max_bytes_;
  base::Mutex mutex_;
  std::vector<WrittenFile> files_ VARVE_GUARDED_BY(mutex_);  // the last one takes new blocks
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
  explicit RowSpool(const RecordedArchive& archive) : spool_(archive, std::nullopt) {}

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
