// SPDX-License-Identifier: MIT OR Apache-2.0
// Where a frame ends by its own structure, found from a file without decompressing anything: the
// second witness beside the length prefix.
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "jss/read/segment_file.hpp"

namespace varve::jss {

// The fewest bytes that can begin a frame: a prefix and the zstd magic.
inline constexpr std::uint64_t k_least_frame_bytes = k_length_prefix_bytes + 4;

inline constexpr std::string_view k_zstd_magic_text = "\x28\xb5\x2f\xfd";

// Small reads at ascending places, served from one page-sized window.
class WindowReader {
 public:
  explicit WindowReader(const SegmentFile& file) : file_(file) {}
  // The `count` (at most 64) bytes at `offset`, which end at or before the file's end. Good until
  // the next call.
  Result<const std::byte*> read(std::uint64_t offset, std::size_t count);
  std::uint64_t size() const { return file_.size(); }

 private:
  const SegmentFile& file_;
  std::array<std::byte, 4096> window_;
  std::uint64_t begin_ = 0;
  std::size_t filled_ = 0;
};

struct FrameExtent {
  enum class Kind : std::uint8_t {
    no_frame,   // the bytes do not begin with the zstd magic
    malformed,  // they do, but what follows is no frame
    runs_out,   // a frame that goes on behind `end`
    complete,
  };
  Kind kind = Kind::no_frame;
  std::uint64_t bytes = 0;               // of a complete frame
  bool has_checksum = false;             // of a complete frame: it ends with a content checksum
  std::uint64_t most_content_bytes = 0;  // what the blocks looked at can make
};

// Looks for a zstd frame at [offset, end). `budget` counts down by one a zstd block looked at; at
// zero the frame is called malformed.
Result<FrameExtent> probe_frame(WindowReader& reader, std::uint64_t offset, std::uint64_t end,
                                std::uint64_t& budget);

// The bytes of the zstd frame whose length prefix stands at `offset`, if prefix and structure agree
// about where it ends.
Result<std::optional<std::uint64_t>> agreed_frame(WindowReader& reader, std::uint64_t offset,
                                                  std::uint64_t end, std::uint64_t& budget);

// The first zstd block of the frame at `offset`, as a frame of its own without a checksum. Empty
// unless it ends within `max_bytes`, which the file has.
Result<base::Bytes> first_zstd_block(const SegmentFile& file, std::uint64_t offset,
                                     std::uint64_t max_bytes);

}  // namespace varve::jss
