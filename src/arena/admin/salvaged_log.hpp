// SPDX-License-Identifier: MIT OR Apache-2.0
// The log that a salvage writes: the frames that it keeps, and in a repair whole intact segments.
//
// Readers take a segment that ends early for complete only if the next one continues its seqs. So
// copied frames are numbered on from the segment before them, and the last of them gets the seq
// that the following linked segment expects. Where that cannot be arranged, that segment is copied
// too.
#pragma once

#include <memory>

#include "arena/read/store_map.hpp"
#include "arena/write/log_writer.hpp"

namespace varve::arena {

class SalvagedLog {
 public:
  // Makes the store's directories and manifest at `path`. `files` and `map` must outlive it.
  static Result<std::unique_ptr<SalvagedLog>> create(io::FileSystem& files, const StoreMap& map,
                                                     const std::string& path);

  // Precedes the frames of each segment of the source. One that `is_intact` is linked if possible.
  Result<void> begin_segment(std::size_t position, const SegmentImage& image, bool is_intact);
  Result<void> add(const FrameHeader& header, base::ByteSpan data);
  Result<void> finish();

 private:
  SalvagedLog(io::FileSystem& files, const StoreMap& map, std::unique_ptr<io::Directory> arena);

  bool can_precede(std::uint32_t seq) const;
  Result<void> write_held();

  io::FileSystem& files_;
  const StoreMap& map_;
  std::unique_ptr<io::Directory> arena_;
  SegmentShape shape_;
  std::unique_ptr<LogWriter> writer_;  // null at first, and after a linked segment
  std::uint32_t next_segment_ = 0;     // while there is no writer, as is the seq
  std::uint32_t next_seq_ = 0;
  bool linked_ = false;  // the segment at hand
  base::Bytes held_;     // the last frame, whose seq is still open
};

}  // namespace varve::arena
