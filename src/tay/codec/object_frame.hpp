// SPDX-License-Identifier: MIT OR Apache-2.0
// What the small objects of both versions share: their first eight bytes, their checksum, a fault.
#pragma once

#include "base/checksum.hpp"
#include "tay/codec/objects.hpp"

namespace varve::tay {

inline void begin_object(base::ByteWriter& writer, std::string_view magic) {
  writer.text(magic);
  writer.u8(k_version);
  writer.zeros(3);
}

/// Appends the checksum of what `out` holds from `from` on.
inline void end_object(base::ByteWriter& writer, const Bytes& out, std::size_t from) {
  writer.u32be(base::crc32c(ByteSpan(out).subspan(from)));
}

inline ObjectFault corrupt_object(const char* word, std::uint64_t offset, Number expected = {},
                                  Number actual = {}) {
  return {ObjectFault::Class::corrupt, {word, offset, expected, actual}, 0};
}

}  // namespace varve::tay
