// SPDX-License-Identifier: MIT OR Apache-2.0
// The start of a block's frame, which has every column but the last few:
//
//   body    fixed-width columns | collections | DIDs | record keys | revisions | payloads
//   frame   header | zstd block | zstd block | zstd block | ... | zstd block | checksum
//
// A zstd block depends only on those before it, so a prefix of whole zstd blocks can be
// decompressed alone. The frame's own checksum cannot verify that, so a side index keeps one for
// each prefix.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <vector>

#include "jss/codec/block.hpp"

namespace varve::jss {

// The most that one zstd block decompresses to.
inline constexpr std::uint32_t k_zstd_max_block_bytes = 128 * 1024;

// The last column that a prefix has in full.
enum class LastColumn : std::uint8_t { collection, did, rev };

struct FramePrefix {
  std::uint32_t bytes = 0;  // 0 if the column needs the whole frame
  std::uint32_t crc = 0;
};
using FramePrefixes = std::array<FramePrefix, 3>;  // by LastColumn

// `frame` is valid, and has the rows of `block` that `dropped` does not mark. That may be empty.
FramePrefixes find_prefixes(base::ByteSpan frame, const BlockColumns& block,
                            const std::vector<bool>& dropped);

// Decodes a prefix whose checksum the caller has verified, and overwrites its bytes. The columns
// after `last` become empty. False if the bytes are not such a prefix.
bool decode_prefix(std::span<std::byte> prefix, LastColumn last, std::uint64_t cap_bytes,
                   FrameDecoder& decoder, Block& block);

}  // namespace varve::jss
