// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/text_coding.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>

#if defined(__x86_64__)
#include <tmmintrin.h>
#endif

namespace varve::base {

namespace {

constexpr std::string_view k_hex = "0123456789abcdef";
constexpr std::string_view k_base64 =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
constexpr std::string_view k_base32 = "abcdefghijklmnopqrstuvwxyz234567";

constexpr std::uint64_t k_each_byte = 0x0101010101010101;

constexpr std::array<std::int8_t, 256> inverse_of(std::string_view alphabet) {
  std::array<std::int8_t, 256> table{};
  table.fill(-1);
  for (std::size_t i = 0; i < alphabet.size(); ++i) {
    table[static_cast<unsigned char>(alphabet[i])] = static_cast<std::int8_t>(i);
  }
  return table;
}
constexpr auto k_base64_inverse = inverse_of(k_base64);
constexpr auto k_base32_inverse = inverse_of(k_base32);
constexpr auto k_hex_inverse = [] {
  auto table = inverse_of(k_hex);
  for (std::size_t i = 0; i < 6; ++i) {
    table['A' + i] = table['a' + i];
  }
  return table;
}();

// Reads digits of `Bits` bits each; leftover bits must be fewer than a digit and zero.
template <unsigned Bits>
std::optional<Bytes> from_digits(std::string_view text,
                                 const std::array<std::int8_t, 256>& inverse) {
  const std::size_t size = text.size() * Bits / 8;
  Bytes out(size + sizeof(std::uint64_t));
  std::byte* to = out.data();
  std::int8_t any_invalid = 0;
  // Eight digits make `Bits` bytes. They are stored as a whole word, with zeros after them.
  const auto take = [&](std::string_view digits) {
    std::uint64_t group = 0;
    for (const char c : digits) {
      const std::int8_t digit = inverse[static_cast<unsigned char>(c)];
      any_invalid |= digit;
      group = group << Bits | static_cast<std::uint8_t>(digit);
    }
    store_be(to, group << (64 - Bits * digits.size()));
    to += Bits;
  };
  const std::size_t spare_bits = text.size() * Bits % 8;
  for (; text.size() >= 8; text.remove_prefix(8)) {
    take({text.data(), 8});
  }
  if (!text.empty()) {
    take(text);
  }
  if (any_invalid < 0 || spare_bits >= Bits || out[size] != std::byte{0}) {
    return std::nullopt;
  }
  out.resize(size);
  return out;
}

// 1 in each byte of `values` (all below 128) that is at least `least`.
constexpr std::uint64_t at_least(std::uint64_t values, unsigned least) {
  return ((values + k_each_byte * (128 - least)) >> 7) & k_each_byte;
}

// Eight digits at a time, the first in the most significant byte. Each half of a piece moves into a
// lane of its own until a lane holds one digit; then its letter is found by what it is above.
constexpr std::uint64_t eight_base32_digits(std::uint64_t group) {
  std::uint64_t x = (group & 0xFFFFF00000) << 12 | (group & 0xFFFFF);
  x = (x & 0x000FFC00000FFC00) << 6 | (x & 0x000003FF000003FF);
  x = (x & 0x03E003E003E003E0) << 3 | (x & 0x001F001F001F001F);
  return x + k_each_byte * 'a' - at_least(x, 26) * ('a' + 26 - '2');
}
constexpr std::uint64_t eight_base64_digits(std::uint64_t group) {
  std::uint64_t x = (group & 0xFFFFFF000000) << 8 | (group & 0xFFFFFF);
  x = (x & 0x00FFF00000FFF000) << 4 | (x & 0x00000FFF00000FFF);
  x = (x & 0x0FC00FC00FC00FC0) << 2 | (x & 0x003F003F003F003F);
  return x + k_each_byte * 'A' + at_least(x, 26) * ('a' - 'A' - 26) -
         at_least(x, 52) * ('a' + 26 - '0') - at_least(x, 62) * ('0' + 10 - '+') +
         at_least(x, 63) * ('/' - '+' - 1);
}

#if defined(__x86_64__)
// Encodes 12 bytes at a time while 16 can be read, and returns the number of bytes encoded. The
// method is that of Mula and Lemire, "Faster Base64 Encoding and Decoding Using AVX2 Instructions".
__attribute__((target("ssse3"))) std::size_t write_base64_vectors(char* to, ByteSpan bytes) {
  const __m128i spread = _mm_setr_epi8(1, 0, 2, 1, 4, 3, 5, 4, 7, 6, 8, 7, 10, 9, 11, 10);
  constexpr char k_digit = '0' - 52;
  const __m128i letters =
      _mm_setr_epi8('a' - 26, k_digit, k_digit, k_digit, k_digit, k_digit, k_digit, k_digit,
                    k_digit, k_digit, k_digit, '+' - 62, '/' - 63, 'A', 0, 0);
  std::size_t done = 0;
  for (; done + 16 <= bytes.size(); done += 12, to += 16) {
    const __m128i in = _mm_shuffle_epi8(
        _mm_loadu_si128(reinterpret_cast<const __m128i*>(bytes.data() + done)), spread);
    const __m128i digits = _mm_or_si128(
        _mm_mulhi_epu16(_mm_and_si128(in, _mm_set1_epi32(0x0FC0FC00)), _mm_set1_epi32(0x04000040)),
        _mm_mullo_epi16(_mm_and_si128(in, _mm_set1_epi32(0x003F03F0)), _mm_set1_epi32(0x01000010)));
    const __m128i capital =
        _mm_and_si128(_mm_cmpgt_epi8(_mm_set1_epi8(26), digits), _mm_set1_epi8(13));
    const __m128i range = _mm_or_si128(_mm_subs_epu8(digits, _mm_set1_epi8(51)), capital);
    _mm_storeu_si128(reinterpret_cast<__m128i*>(to),
                     _mm_add_epi8(digits, _mm_shuffle_epi8(letters, range)));
  }
  return done;
}
#endif

char* write_first_digits(char* to, std::uint64_t digits, std::size_t count) {
  for (; count > 0; --count) {
    *to++ = static_cast<char>(digits >> 56);
    digits <<= 8;
  }
  return to;
}

// Most text is short and ASCII. Looks at words of eight bytes, the last of which overlaps the one
// before it.
bool is_ascii(std::string_view text) {
  constexpr std::uint64_t k_high_bits = 0x8080808080808080;
  const char* const from = text.data();
  const std::size_t size = text.size();
  std::uint64_t all = 0;
  if (size >= 8) {
    for (std::size_t at = 0; at + 8 <= size; at += 8) {
      all |= load_le<std::uint64_t>(from + at);
    }
    all |= load_le<std::uint64_t>(from + size - 8);
  } else if (size >= 4) {
    all = load_le<std::uint32_t>(from) | load_le<std::uint32_t>(from + size - 4);
  } else {
    for (const char c : text) {
      all |= static_cast<unsigned char>(c);
    }
  }
  return (all & k_high_bits) == 0;
}

using Utf8Block [[gnu::vector_size(16)]] = std::uint8_t;
constexpr std::size_t k_utf8_context_bytes = 3;

// Nonzero in each of the 16 bytes at `at` that cannot follow the three bytes before it, by the
// Unicode standard's table of well-formed sequences.
Utf8Block utf8_faults(const char* at) {
  const auto earlier_by = [at](std::size_t distance) {
    Utf8Block block;
    std::memcpy(&block, at - distance, sizeof block);
    return block;
  };
  const Utf8Block byte = earlier_by(0);
  const Utf8Block before = earlier_by(1);
  const auto must_continue = (before >= 0xC0) | (earlier_by(2) >= 0xE0) | (earlier_by(3) >= 0xF0);
  const auto misplaced = must_continue ^ ((byte & 0xC0) == 0x80);
  const auto never_used = ((byte & 0xFE) == 0xC0) | (byte >= 0xF5);
  const auto overlong = ((before == 0xE0) & (byte <= 0x9F)) | ((before == 0xF0) & (byte <= 0x8F));
  const auto no_scalar = ((before == 0xED) & (byte >= 0xA0)) | ((before == 0xF4) & (byte >= 0x90));
  return reinterpret_cast<Utf8Block>(misplaced | never_used | overlong | no_scalar);
}

// The same for a block at an end of the text, which is taken to have zeros on both sides.
Utf8Block utf8_faults_at_edge(std::string_view text, std::size_t offset) {
  std::array<char, k_utf8_context_bytes + sizeof(Utf8Block)> padded{};
  const std::size_t context = std::min(offset, k_utf8_context_bytes);
  text.copy(padded.data() + k_utf8_context_bytes - context, context + sizeof(Utf8Block),
            offset - context);
  return utf8_faults(padded.data() + k_utf8_context_bytes);
}

}  // namespace

void append_hex(std::string& out, ByteSpan bytes) {
  const std::size_t at = out.size();
  out.resize(at + bytes.size() * 2);
  char* to = out.data() + at;
  for (const std::byte b : bytes) {
    *to++ = k_hex[u8(b) >> 4];
    *to++ = k_hex[u8(b) & 15];
  }
}

std::string to_hex(ByteSpan bytes) {
  std::string out;
  append_hex(out, bytes);
  return out;
}

std::optional<Bytes> from_hex(std::string_view text) { return from_digits<4>(text, k_hex_inverse); }

char* write_base64(char* to, ByteSpan bytes) {
  std::size_t i = 0;
#if defined(__x86_64__)
  if (__builtin_cpu_supports("ssse3") != 0) {
    i = write_base64_vectors(to, bytes);
    to += base64_size(i);
  }
#endif
  for (; i + 6 <= bytes.size(); i += 6) {
    const std::byte* from = bytes.data() + i;
    const std::uint64_t group = static_cast<std::uint64_t>(u32be(from)) << 16 | u16be(from + 4);
    store_be(to, eight_base64_digits(group));
    to += 8;
  }
  const std::size_t left = bytes.size() - i;
  std::uint64_t group = 0;
  for (std::size_t j = 0; j < 6; ++j) {
    group = group << 8 | (j < left ? u8(bytes[i + j]) : 0U);
  }
  return write_first_digits(to, eight_base64_digits(group), base64_size(left));
}

void append_base64(std::string& out, ByteSpan bytes) {
  const std::size_t at = out.size();
  out.resize(at + base64_size(bytes.size()));
  write_base64(out.data() + at, bytes);
}

std::string to_base64(ByteSpan bytes) {
  std::string out;
  append_base64(out, bytes);
  return out;
}

std::optional<Bytes> from_base64(std::string_view text) {
  if (text.size() % 4 == 0) {
    for (int i = 0; i < 2 && text.ends_with('='); ++i) {
      text.remove_suffix(1);
    }
  }
  return from_digits<6>(text, k_base64_inverse);
}

char* write_base32(char* to, ByteSpan bytes) {
  std::size_t i = 0;
  for (; i + 5 <= bytes.size(); i += 5) {
    const std::uint64_t group =
        static_cast<std::uint64_t>(u32be(bytes.data() + i)) << 8 | u8(bytes[i + 4]);
    store_be(to, eight_base32_digits(group));
    to += 8;
  }
  const std::size_t left = bytes.size() - i;
  std::uint64_t group = 0;
  for (std::size_t j = 0; j < 5; ++j) {
    group = group << 8 | (j < left ? u8(bytes[i + j]) : 0U);
  }
  return write_first_digits(to, eight_base32_digits(group), base32_size(left));
}

std::optional<Bytes> from_base32(std::string_view text) {
  return from_digits<5>(text, k_base32_inverse);
}

bool is_utf8(std::string_view text) {
  if (is_ascii(text)) {
    return true;
  }
  Utf8Block faults = utf8_faults_at_edge(text, 0);
  std::size_t offset = sizeof(Utf8Block);
  for (; offset + sizeof(Utf8Block) <= text.size(); offset += sizeof(Utf8Block)) {
    faults |= utf8_faults(text.data() + offset);
  }
  if (offset <= text.size()) {  // the zero after the text shows a sequence that was cut
    faults |= utf8_faults_at_edge(text, offset);
  }
  return std::bit_cast<std::array<std::uint64_t, 2>>(faults) == std::array<std::uint64_t, 2>{};
}

void append_utf8(std::string& out, std::uint32_t code) {
  const auto put = [&](std::uint32_t byte) { out += static_cast<char>(byte); };
  if (code < 0x80) {
    put(code);
  } else if (code < 0x800) {
    put(0xC0 | (code >> 6));
    put(0x80 | (code & 0x3F));
  } else if (code < 0x10000) {
    put(0xE0 | (code >> 12));
    put(0x80 | ((code >> 6) & 0x3F));
    put(0x80 | (code & 0x3F));
  } else {
    put(0xF0 | (code >> 18));
    put(0x80 | ((code >> 12) & 0x3F));
    put(0x80 | ((code >> 6) & 0x3F));
    put(0x80 | (code & 0x3F));
  }
}

}  // namespace varve::base
