// SPDX-License-Identifier: MIT OR Apache-2.0
// Unsigned LEB128, as Thrift and RowBinary have it.
#pragma once

#include <cstdint>
#include <string>

namespace varve::output {

inline void append_varint(std::string& out, std::uint64_t value) {
  while (value >= 0x80) {
    out += static_cast<char>(value | 0x80);
    value >>= 7;
  }
  out += static_cast<char>(value);
}

}  // namespace varve::output
