// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/admin/segment_growth.hpp"

#include <algorithm>
#include <cstring>

#include "arena/codec/codec.hpp"
#include "engine/piece.hpp"

namespace varve::arena {

namespace {

// With zeros for what lies past the end of the file.
Result<base::Bytes> read_padded(const io::File& file, std::uint64_t offset, std::size_t length) {
  base::Bytes bytes(length);
  VARVE_TRY(file.read_at(bytes, offset));
  return bytes;
}

Result<bool> is_blank_from(const io::File& file, std::uint64_t offset) {
  VARVE_ASSIGN(const io::FileIdentity identity, file.identity());
  const base::Bytes zeros(model::k_piece_bytes);
  bool is_blank = true;
  const auto see = [&](base::ByteSpan bytes) {
    is_blank = is_blank && std::memcmp(bytes.data(), zeros.data(), bytes.size()) == 0;
  };
  VARVE_ASSIGN(const auto data, file.next_data(offset));
  if (data && *data < identity.size_bytes) {
    VARVE_TRY(model::read_in_order(file, *data, identity.size_bytes, see));
  }
  return is_blank;
}

// True if the earlier version has no frame from the first byte on in which the two differ.
Result<bool> continues_segment(const model::ChangedFile& file) {
  constexpr std::uint64_t k_block_bytes = model::ChangedFile::k_block_bytes;
  const auto block = std::ranges::find(file.differs, true);
  if (block == file.differs.end()) {
    return true;
  }
  const auto start = static_cast<std::uint64_t>(block - file.differs.begin()) * k_block_bytes;
  VARVE_ASSIGN(const base::Bytes then, read_padded(file.earlier, start, k_block_bytes));
  VARVE_ASSIGN(const base::Bytes now, read_padded(file.later, start, k_block_bytes));
  const std::uint64_t first =
      start + static_cast<std::uint64_t>(std::ranges::mismatch(then, now).in1 - then.begin());
  // A marker begins with the same bytes as some frames, so it may begin before the difference.
  base::Bytes marker;
  append_marker(marker);
  const std::uint64_t from = first - std::min<std::uint64_t>(first, marker.size() - 1);
  VARVE_ASSIGN(const base::Bytes around,
               read_padded(file.earlier, from, first - from + marker.size()));
  const auto found = std::ranges::search(around, marker);
  return is_blank_from(
      file.earlier,
      found.empty() ? first : from + static_cast<std::uint64_t>(found.end() - around.begin()));
}

}  // namespace

const model::Growth& segment_growth() {
  static constexpr model::Growth k_growth{continues_segment};
  return k_growth;
}

}  // namespace varve::arena
