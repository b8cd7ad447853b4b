// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/escaped_text.hpp"

namespace varve::base {

namespace {

constexpr std::uint64_t k_ones = 0x0101010101010101;
constexpr std::uint64_t k_top_bits = 0x8080808080808080;

// High bits set in the bytes of `word` that are zero (and perhaps in bytes behind such a one).
constexpr std::uint64_t zero_bytes(std::uint64_t word) {
  return (word - k_ones) & ~word & k_top_bits;
}

// High bits set in the bytes that need an escape: below a space, '"' or '\'. Exact up to the first
// of them in the order of significance, which is the order of the text if `word` was loaded as
// little endian.
constexpr std::uint64_t escape_bytes(std::uint64_t word) {
  const std::uint64_t below_space = (word - k_ones * ' ') & ~word & k_top_bits;
  return below_space | zero_bytes(word ^ (k_ones * '"')) | zero_bytes(word ^ (k_ones * '\\'));
}

char* write_escape(char* to, unsigned char c) {
  constexpr std::string_view k_hex = "0123456789abcdef";
  char letter = 0;
  switch (c) {
    case '"':
    case '\\':
      letter = static_cast<char>(c);
      break;
    case '\b':
      letter = 'b';
      break;
    case '\f':
      letter = 'f';
      break;
    case '\n':
      letter = 'n';
      break;
    case '\r':
      letter = 'r';
      break;
    case '\t':
      letter = 't';
      break;
    default:
      std::memcpy(to, "\\u00", 4);
      to[4] = k_hex[c >> 4];
      to[5] = k_hex[c & 15];
      return to + 6;
  }
  to[0] = '\\';
  to[1] = letter;
  return to + 2;
}

}  // namespace

char* write_escaped_slowly(char* to, std::string_view text, bool known_utf8) {
  if (!known_utf8 && !is_utf8(text)) {
    return nullptr;
  }
  const char* from = text.data();
  const char* const end = from + text.size();
  while (end - from >= 8) {
    const auto word = load_le<std::uint64_t>(from);
    store_le(to, word);
    const std::uint64_t escapes = escape_bytes(word);
    if (escapes == 0) {
      from += 8;
      to += 8;
      continue;
    }
    const int plain = std::countr_zero(escapes) / 8;
    from += plain;
    to = write_escape(to + plain, static_cast<unsigned char>(*from++));
  }
  for (; from != end; ++from) {
    const auto c = static_cast<unsigned char>(*from);
    if (c >= ' ' && c != '"' && c != '\\') {
      *to++ = static_cast<char>(c);
    } else {
      to = write_escape(to, c);
    }
  }
  return to;
}

}  // namespace varve::base
