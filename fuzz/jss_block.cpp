// SPDX-License-Identifier: MIT OR Apache-2.0
// The body of a block: what decodes must add up to the body, byte for byte. The same input as
// the prefix of a frame must be refused, or decode to valid rows without payloads.
#include <algorithm>
#include <cstdlib>

#include "fuzz/require.hpp"
#include "jss/codec/block.hpp"
#include "jss/codec/frame_prefix.hpp"

namespace {

using namespace varve;

// The input as it is, and as the only zstd block of a prefix, stored raw.
void decode_as_prefixes(base::ByteSpan input) {
  static jss::FrameDecoder decoder;
  static jss::Block block;
  const auto size = static_cast<std::uint32_t>(std::min<std::size_t>(input.size(), 1 << 17));
  base::Bytes wrapped;
  base::ByteWriter writer(wrapped);
  writer.u32le(jss::k_zstd_magic);
  writer.u16le(0x3800);
  writer.u16le(static_cast<std::uint16_t>(size << 3));
  writer.u8(static_cast<std::uint8_t>(size >> 13));
  writer.bytes(input.first(size));
  for (const base::ByteSpan bytes : {input, base::ByteSpan(wrapped)}) {
    for (const auto last :
         {jss::LastColumn::collection, jss::LastColumn::did, jss::LastColumn::rev}) {
      base::Bytes prefix(bytes.begin(), bytes.end());
      if (!jss::decode_prefix(prefix, last, 1 << 20, decoder, block) || block.columns.rows == 0) {
        continue;
      }
      const std::string_view end = block.columns.payload.at(block.columns.rows - 1);
      fuzz::require(end.empty() &&
                    base::as_bytes(end).data() == block.body.data() + block.body.size());
    }
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  decode_as_prefixes({reinterpret_cast<const std::byte*>(data), size});
  static jss::Block block;
  std::copy_n(reinterpret_cast<const std::byte*>(data), size, block.body.reserve(size + 1));
  block.body.set_size(size);
  if (const auto fault = block.decode()) {
    if (fault->offset > size || block.columns.rows != 0) {
      std::abort();
    }
    return 0;
  }
  const jss::BlockColumns& c = block.columns;
  std::uint64_t bytes = jss::k_body_count_bytes + jss::k_row_fixed_bytes * c.rows;
  std::uint64_t mixed = 0;
  for (std::uint32_t row = 0; row < c.rows; ++row) {
    if (!jss::is_kind(c.kind[row])) {
      std::abort();
    }
    for (const auto* strings : {&c.collection, &c.did, &c.rkey, &c.rev, &c.payload}) {
      const std::string_view text = strings->at(row);
      bytes += text.size();
      for (const char letter : text) {
        mixed += static_cast<unsigned char>(letter);  // each byte is readable
      }
    }
    mixed += c.seq[row] + static_cast<std::uint64_t>(c.witnessed_at[row] ^ c.indexed_at[row]);
  }
  if (bytes != size) {
    std::abort();
  }
  volatile std::uint64_t sink = mixed;
  static_cast<void>(sink);
  return 0;
}
