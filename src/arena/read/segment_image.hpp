// SPDX-License-Identifier: MIT OR Apache-2.0
// One segment file seen as its zero-extended image (section 2): bytes behind the end of the file,
// and holes in it, read as zeros. Never writes.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "arena/codec/codec.hpp"
#include "base/bytes.hpp"
#include "varve/file_system.hpp"

namespace varve::arena {

class SegmentImage {
 public:
  // `file_bytes` is the length that the caller saw: what is appended later is not looked at.
  // `logical_bytes` is L of section 3.2; of a longer file only the first L bytes count.
  SegmentImage(std::unique_ptr<io::File> file, std::uint32_t index, std::uint64_t file_bytes,
               std::uint64_t logical_bytes);

  std::uint32_t index() const { return index_; }
  std::uint64_t logical_bytes() const { return logical_bytes_; }
  // The bytes that are in the file; those from here to logical_bytes() are zero.
  std::uint64_t stored_bytes() const { return stored_bytes_; }
  const io::File& file() const { return *file_; }
  // The bytes before this offset hold only records that were dropped lazily. They were durable, so
  // the log cannot end among them.
  std::uint64_t live_start() const { return live_start_; }
  void set_live_start(std::uint64_t offset) { live_start_ = offset; }
  // If set, readers take the log to end here: where it ended when the reading began.
  std::optional<std::uint64_t> horizon() const { return horizon_; }
  void set_horizon(std::uint64_t offset) { horizon_ = offset; }
  // The first valid frames of a batch that lacks others (batch_tail.hpp). A walk treats them as a
  // torn frame. Setting them removes the horizon.
  struct Unfinished {
    std::uint64_t begin = 0;
    std::uint64_t end = 0;
    HeaderCheck at_end;         // what was there instead of a valid frame
    bool is_one_write = false;  // whatever is valid after `end` belongs to the batch too

    bool contains(std::uint64_t offset) const {
      return offset == begin || (begin < offset && offset < end);
    }
  };
  const std::optional<Unfinished>& unfinished() const { return unfinished_; }
  void set_unfinished(const Unfinished& frames) {
    unfinished_ = frames;
    horizon_.reset();
  }
  // Where a write past committed_end begins that a power failure seems to have interrupted.
  std::optional<std::uint64_t> interrupted_write() const { return interrupted_write_; }
  void set_interrupted_write(std::uint64_t offset) { interrupted_write_ = offset; }
  // The time of the file's last change, if that lay long back when the reading began.
  std::optional<std::int64_t> quiet_since_ns() const { return quiet_since_ns_; }
  void set_quiet_since_ns(std::int64_t time_ns) { quiet_since_ns_ = time_ns; }

  // Fills `out` with the bytes from `offset`. Thread-safe. A file that became shorter than it was
  // when it was opened is an error (reason "file_shrank"), not damage.
  Result<void> read(std::span<std::byte> out, std::uint64_t offset) const;

  // The first non-zero byte at or behind `from`; nullopt if all are zero. Skips holes.
  Result<std::optional<std::uint64_t>> first_nonzero(std::uint64_t from) const;
  // The last non-zero byte at or behind `from`.
  Result<std::optional<std::uint64_t>> last_nonzero(std::uint64_t from) const;

 private:
  std::unique_ptr<io::File> file_;
  std::uint32_t index_;
  std::uint64_t stored_bytes_;
  std::uint64_t logical_bytes_;
  std::uint64_t live_start_ = 0;
  std::optional<std::uint64_t> horizon_;
  std::optional<Unfinished> unfinished_;
  std::optional<std::uint64_t> interrupted_write_;
  std::optional<std::int64_t> quiet_since_ns_;
};

// The segments of one generation.
struct SegmentRun {
  const io::Directory& directory;
  Geometry geometry;
  std::uint32_t last_segment = 0;
  std::uint64_t first_number = 0;  // of ordinal 0, for messages

  Result<std::unique_ptr<SegmentImage>> open(std::uint32_t segment) const;
};

// The position of the first / last non-zero byte, or bytes.size() if there is none.
std::size_t find_nonzero(base::ByteSpan bytes);
std::size_t find_last_nonzero(base::ByteSpan bytes);

}  // namespace varve::arena
