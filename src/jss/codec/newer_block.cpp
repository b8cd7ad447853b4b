// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/codec/newer_block.hpp"

#include <algorithm>
#include <span>
#include <string_view>

#include "base/compression.hpp"
#include "jss/codec/layout.hpp"

namespace varve::jss {

bool is_newer_block(const Fault& fault, base::ByteSpan frame, Block& block) {
  if (std::string_view(fault.word) != k_body_kind) {
    return false;
  }
  // Without a checksum, such a kind may as well be a flipped bit.
  if (const auto header = base::zstd_frame_header(frame); !header || !header->has_checksum) {
    return false;
  }
  // The rules before that of the kinds have shown that the body has this column.
  const std::size_t rows = base::u32le(block.body.data());
  const std::span kinds(block.body.data() + k_body_count_bytes + rows * k_kind_column, rows);
  const base::Bytes stored(kinds.begin(), kinds.end());
  // The remaining rules do not depend on the kinds, so they are applied with known ones.
  for (std::byte& kind : kinds) {
    kind = std::min(kind, std::byte{k_max_kind});
  }
  const bool is_valid = !block.decode();
  std::ranges::copy(stored, kinds.begin());
  return is_valid;
}

}  // namespace varve::jss
