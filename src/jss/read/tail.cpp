// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/tail.hpp"

#include <algorithm>
#include <array>
#include <cstring>
#include <string_view>

#include "io/skip_hole.hpp"
#include "jss/codec/newer_block.hpp"

namespace varve::jss {

namespace {

constexpr std::size_t k_scan_bytes = 256 * 1024;
constexpr std::size_t k_first_look_bytes = 512;

}  // namespace

Result<bool> FrameProver::prove(std::uint64_t offset, std::uint64_t frame_bytes) {
  if (frame_bytes > cap_bytes_) {
    return false;
  }
  frame_.resize(static_cast<std::size_t>(frame_bytes));
  VARVE_TRY(file_.read(frame_, offset));
  const auto fault = decoder_.decode(frame_, cap_bytes_, block_);
  // A search that skipped a newer block would count it among the damaged bytes before it.
  return !fault || is_newer_block(*fault, frame_, block_);
}

Result<FrameProver::Trial> FrameProver::try_out(std::uint64_t offset, const FrameExtent& frame,
                                                HuntBudget& budget) {
  const std::uint64_t before = budget.decode_bytes;
  if (frame.bytes > cap_bytes_ || !budget.take(frame)) {
    return Trial::too_costly;
  }
  VARVE_ASSIGN(const bool proven, prove(offset, frame.bytes));
  if (!proven) {
    return Trial::no_block;
  }
  budget.decode_bytes = before;
  return Trial::proven;
}

Result<std::optional<IndexEntry>> FrameProver::implied(const FrameRef& frame) {
  if (const auto known = implied_.find(frame.offset); known != implied_.end()) {
    return known->second;
  }
  VARVE_ASSIGN(const bool whole, prove(frame.zstd_offset(), frame.frame_bytes));
  return implied_[frame.offset] =
             whole ? std::optional(implied_entry(frame, block_)) : std::nullopt;
}

IndexEntry implied_entry(const FrameRef& frame, const Block& block) {
  IndexEntry e = bounds_of(block.columns);
  e.offset = frame.offset;
  e.compressed_size = static_cast<std::uint32_t>(frame.frame_bytes);
  e.uncompressed_size = static_cast<std::uint32_t>(block.body.size());
  return e;
}

Result<bool> all_zero(const SegmentFile& file, std::uint64_t offset, std::uint64_t end) {
  // Mostly the first bytes decide, and hostile files ask at many places.
  base::Bytes buffer(k_first_look_bytes);
  for (; offset < end; buffer.resize(k_scan_bytes)) {
    const auto piece = std::span(buffer).first(
        static_cast<std::size_t>(std::min<std::uint64_t>(buffer.size(), end - offset)));
    VARVE_TRY(file.read(piece, offset));
    if (std::any_of(piece.begin(), piece.end(), [](std::byte b) { return b != std::byte{0}; })) {
      return false;
    }
    VARVE_ASSIGN(offset, io::skip_hole(file.file(), offset + piece.size(), end));
  }
  return true;
}

Result<bool> is_zero_tail(const SegmentFile& file, std::uint64_t at, std::uint64_t end) {
  return all_zero(file, end - at > k_length_prefix_bytes ? at + k_length_prefix_bytes : at, end);
}

Result<bool> may_be_footer(WindowReader& reader, std::span<const FrameRef> frames,
                           std::uint64_t offset) {
  if (frames.empty() || reader.size() - offset < k_index_entry_bytes) {
    return false;
  }
  VARVE_ASSIGN(const std::byte* const p, reader.read(offset, k_index_entry_bytes));
  const IndexEntry e = load_index_entry(p);
  return e.offset == frames[0].offset && e.compressed_size == frames[0].frame_bytes;
}

Result<bool> matches_footer(const SegmentFile& file, std::span<const FrameRef> frames,
                            std::uint64_t offset, std::uint64_t end, FrameProver& prover) {
  const std::uint64_t entries =
      std::min<std::uint64_t>(frames.size(), (end - offset) / k_index_entry_bytes);
  std::array<std::byte, k_index_entry_bytes> raw;
  for (std::uint64_t i = 0; i < entries; ++i) {
    VARVE_TRY(file.read(raw, offset + i * k_index_entry_bytes));
    const IndexEntry found = load_index_entry(raw.data());
    const FrameRef& frame = frames[i];
    if (found.offset != frame.offset || found.compressed_size != frame.frame_bytes) {
      return false;
    }
    VARVE_ASSIGN(const auto implied, prover.implied(frame));
    if (implied && found != *implied) {
      return false;
    }
  }
  return entries > 0;
}

namespace {

// Whether the frames end at `offset`, or prefix and structure agree that one begins there.
Result<bool> goes_on(WindowReader& reader, std::uint64_t offset, std::uint64_t end,
                     HuntBudget& budget) {
  VARVE_ASSIGN(const auto frame, agreed_frame(reader, offset, end, budget.blocks));
  return offset == end || frame;
}

// Judges one place where a magic stands. `left_out`: set where a frame above the memory limit may
// be whole.
Result<std::optional<FrameRef>> try_frame(WindowReader& reader, std::uint64_t magic_at,
                                          std::uint64_t end, WalkPolicy policy, FrameProver& prover,
                                          HuntBudget& budget, std::uint64_t displaced,
                                          bool& left_out) {
  const std::uint64_t offset = magic_at - k_length_prefix_bytes;
  const std::uint64_t blocks_before = budget.blocks;
  VARVE_ASSIGN(const FrameExtent extent, probe_frame(reader, magic_at, end, budget.blocks));
  if (extent.kind != FrameExtent::Kind::complete) {
    return std::optional<FrameRef>();
  }
  VARVE_ASSIGN(const std::byte* const p, reader.read(offset, k_length_prefix_bytes));
  const std::uint64_t prefix = base::u64le(p);
  if (prefix != extent.bytes) {
    // What follows may bear witness in its place.
    bool witnessed = policy == WalkPolicy::salvage || extent.bytes == displaced;
    if (!witnessed && extent.has_checksum) {
      VARVE_ASSIGN(witnessed, goes_on(reader, magic_at + extent.bytes, end, budget));
    }
    if (!witnessed || !extent.has_checksum) {
      return std::optional<FrameRef>();
    }
  }
  VARVE_ASSIGN(const auto trial, prover.try_out(magic_at, extent, budget));
  if (trial != FrameProver::Trial::proven) {
    left_out |= trial == FrameProver::Trial::too_costly;
    return std::optional<FrameRef>();
  }
  budget.blocks = blocks_before;
  return std::optional(FrameRef{offset, extent.bytes, prefix});
}

}  // namespace

Result<Hunt> hunt_frame(const SegmentFile& file, std::uint64_t first, std::uint64_t end,
                        WalkPolicy policy, FrameProver& prover, HuntBudget& budget,
                        std::uint64_t displaced) {
  WindowReader reader(file);
  bool left_out = false;
  base::Bytes buffer(static_cast<std::size_t>(std::min<std::uint64_t>(k_scan_bytes, end - first)));
  // The magic of the first frame that may be meant.
  std::uint64_t at = first + k_length_prefix_bytes;
  while (at < end && end - at >= k_zstd_magic_bytes) {
    const auto piece = std::span(buffer).first(
        static_cast<std::size_t>(std::min<std::uint64_t>(buffer.size(), end - at)));
    VARVE_TRY(file.read(piece, at));
    const std::string_view text = base::as_text(piece);
    for (std::size_t found = text.find(k_zstd_magic_text); found != std::string_view::npos;
         found = text.find(k_zstd_magic_text, found + 1)) {
      VARVE_ASSIGN(const auto frame,
                   try_frame(reader, at + found, end, policy, prover, budget, displaced, left_out));
      if (frame || budget.blocks == 0) {
        return Hunt{frame, !frame};
      }
    }
    // The last three bytes may begin a magic that the next piece ends.
    at += piece.size() - (k_zstd_magic_bytes - 1);
    VARVE_ASSIGN(at, io::skip_hole(file.file(), at, end));
  }
  return Hunt{std::nullopt, left_out};
}

}  // namespace varve::jss
