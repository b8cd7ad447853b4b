// SPDX-License-Identifier: MIT OR Apache-2.0
// CRC-32 and CRC-32C by ISA-L, short CRC-32C inputs by the SSE4.2 instruction, and combination.
#include <isa-l/crc.h>

#include <algorithm>
#include <bit>

#include "base/checksum.hpp"
#include "base/crc32c_inline.hpp"
#include "base/crc32c_wide.hpp"
#include "base/crc_math.hpp"

namespace varve::base {

namespace {

constexpr std::uint32_t k_crc32c_polynomial = 0x82F63B78;
constexpr std::size_t k_most_call_bytes = std::size_t{1} << 30;  // crc32_iscsi takes an int length

#if defined(__x86_64__)
// ISA-L returns with the upper halves of the vector registers in use, which slows down every later
// instruction on their lower halves: hashing many short pieces took three times as long.
__attribute__((target("avx"))) void free_upper_halves() { _mm256_zeroupper(); }
const bool k_has_upper_halves = __builtin_cpu_supports("avx") != 0;
void leave_isal() {
  if (k_has_upper_halves) {
    free_upper_halves();
  }
}

VARVE_CRC32C_LOOP std::uint32_t crc32c_here(ByteSpan bytes, std::uint32_t previous) {
  return ~crc32c_extend(~previous, bytes.data(), bytes.size());
}
// For what is too short for ISA-L, whose call alone takes as long as hashing 2 KiB.
constexpr std::size_t k_wide_bytes = 4096;
constexpr std::size_t k_crc32_short_bytes = 256;
const bool k_has_wide_lanes = crc32c_has_wide_lanes();

// At least 128 bytes, in two times four lanes.
VARVE_CRC32C_WIDE std::uint32_t crc32c_wide(ByteSpan bytes, std::uint32_t previous) {
  const std::byte* at = bytes.data();
  std::size_t size = bytes.size();
  const __m128i state = _mm_cvtsi32_si128(static_cast<int>(~previous));
  __m512i a = _mm512_xor_si512(_mm512_loadu_si512(at), _mm512_zextsi128_si512(state));
  __m512i b = _mm512_loadu_si512(at + 64);
  for (at += 128, size -= 128; size >= 128; at += 128, size -= 128) {
    a = crc32c_math::fold_wide<128>(a, _mm512_loadu_si512(at));
    b = crc32c_math::fold_wide<128>(b, _mm512_loadu_si512(at + 64));
  }
  a = crc32c_math::fold_wide<64>(a, b);
  if (size >= 64) {
    a = crc32c_math::fold_wide<64>(a, _mm512_loadu_si512(at));
    at += 64;
    size -= 64;
  }
  alignas(64) std::byte lanes[64];
  _mm512_store_si512(lanes, a);
  return ~crc32c_math::from_lanes(crc32c_math::load(lanes), crc32c_math::load(lanes + 16),
                                  crc32c_math::load(lanes + 32), crc32c_math::load(lanes + 48), at,
                                  size);
}

// CRC-32 has no instruction, only the multiplication. A product of two reflected polynomials comes
// out divided by x, which the doubling makes good.
consteval std::int64_t crc32_factor(std::uint32_t exponent) {
  std::uint32_t power = 0x80000000U;  // x^0
  for (std::uint32_t i = 0; i < exponent; ++i) {
    power = (power & 1U) != 0 ? (power >> 1) ^ k_crc32_polynomial : power >> 1;
  }
  return std::int64_t{power} << 1;
}
// What moves the second and the first eight of 16 bytes over `distance` bytes.
consteval std::int64_t crc32_late(std::uint32_t distance) {
  return crc32_factor(8 * distance - 32);
}
consteval std::int64_t crc32_early(std::uint32_t distance) {
  return crc32_factor(8 * distance + 32);
}

// What the state at the beginning, all ones, adds to the CRC of a text of so many bytes.
constexpr auto k_crc32_beginnings = [] {
  std::array<std::uint32_t, k_crc32_short_bytes + 1> out{};
  std::uint32_t state = ~0U;
  for (std::uint32_t& entry : out) {
    entry = ~state;
    for (int i = 0; i < 8; ++i) {
      state = (state & 1U) != 0 ? (state >> 1) ^ k_crc32_polynomial : state >> 1;
    }
  }
  return out;
}();

// 16 bytes to their remainder: to 64 bits, then by Barrett's method, which divides by multiplying.
VARVE_CRC32C_WIDE __attribute__((always_inline)) inline std::uint32_t crc32_of_lane(__m128i lane) {
  constexpr std::int64_t k_polynomial = (std::int64_t{k_crc32_polynomial} << 1) | 1;
  constexpr std::int64_t k_quotient = 0x1F7011641;  // of x^64 by the polynomial
  const __m128i low_words = _mm_setr_epi32(~0, 0, ~0, 0);
  const __m128i shorten = _mm_set_epi64x(crc32_factor(64), crc32_factor(96));
  const __m128i divide = _mm_set_epi64x(k_quotient, k_polynomial);
  lane = _mm_xor_si128(_mm_srli_si128(lane, 8), _mm_clmulepi64_si128(lane, shorten, 0x00));
  lane = _mm_xor_si128(_mm_srli_si128(lane, 4),
                       _mm_clmulepi64_si128(_mm_and_si128(lane, low_words), shorten, 0x10));
  __m128i whole = _mm_clmulepi64_si128(_mm_and_si128(lane, low_words), divide, 0x10);
  whole = _mm_clmulepi64_si128(_mm_and_si128(whole, low_words), divide, 0x00);
  return static_cast<std::uint32_t>(_mm_extract_epi32(_mm_xor_si128(lane, whole), 1));
}

// 1 to k_crc32_short_bytes bytes. Those in front of the last whole 64, 128, ... are taken as 64
// that begin with zeros, which change no remainder.
VARVE_CRC32C_WIDE std::uint32_t crc32_here(ByteSpan bytes) {
  const std::size_t odd = (bytes.size() - 1) % 64 + 1;
  const std::byte* at = bytes.data() + odd;
  const std::byte* end = bytes.data() + bytes.size();
  __m512i lanes = _mm512_maskz_loadu_epi8(~std::uint64_t{0} << (64 - odd), at - 64);
  constexpr std::int64_t k_late = crc32_late(64);
  constexpr std::int64_t k_early = crc32_early(64);
  const __m512i by_64 =
      _mm512_set_epi64(k_late, k_early, k_late, k_early, k_late, k_early, k_late, k_early);
  constexpr int k_xor_of_three = 0x96;
  for (; at < end; at += 64) {
    lanes = _mm512_ternarylogic_epi64(_mm512_clmulepi64_epi128(lanes, by_64, 0x00),
                                      _mm512_clmulepi64_epi128(lanes, by_64, 0x11),
                                      _mm512_loadu_si512(at), k_xor_of_three);
  }
  // Three lanes onto the last one.
  const __m512i by_place = _mm512_set_epi64(0, 0, crc32_late(16), crc32_early(16), crc32_late(32),
                                            crc32_early(32), crc32_late(48), crc32_early(48));
  const __m512i moved = _mm512_xor_si512(_mm512_clmulepi64_epi128(lanes, by_place, 0x00),
                                         _mm512_clmulepi64_epi128(lanes, by_place, 0x11));
  // (GCC 12 warns of its own header where these are not told to mask.)
  const __m256i two = _mm256_xor_si256(_mm512_maskz_extracti64x4_epi64(0xF, moved, 0),
                                       _mm512_maskz_extracti64x4_epi64(0xF, moved, 1));
  const __m128i one =
      _mm_xor_si128(_mm_xor_si128(_mm256_castsi256_si128(two), _mm256_extracti128_si256(two, 1)),
                    _mm512_maskz_extracti64x2_epi64(0x3, lanes, 3));
  return crc32_of_lane(one) ^ k_crc32_beginnings[bytes.size()];
}

VARVE_CRC32C_LOOP std::uint32_t shift_here(std::uint32_t crc, std::uint64_t length) {
  return crc32c_shift(crc, length);
}
#else
void leave_isal() {}
#endif

// x^(8 * 2^k) for k = 0..63: the factors from which every shift by whole bytes is made.
template <std::uint32_t polynomial>
constexpr std::array<std::uint32_t, 64> make_powers() {
  std::array<std::uint32_t, 64> powers{};
  std::uint32_t power = 0x80000000U >> 8;  // x^8
  for (auto& entry : powers) {
    entry = power;
    power = crc_multiply<polynomial>(power, power);
  }
  return powers;
}
template <std::uint32_t polynomial>
constexpr auto k_powers = make_powers<polynomial>();

template <std::uint32_t polynomial>
std::uint32_t shift_factor(std::uint64_t length_bytes) {
  std::uint32_t factor = 0x80000000U;  // x^0
  for (int k = 0; length_bytes != 0; ++k, length_bytes >>= 1) {
    if ((length_bytes & 1) != 0) {
      factor = crc_multiply<polynomial>(factor, k_powers<polynomial>[k]);
    }
  }
  return factor;
}

// The CRC is linear: appending B shifts A's remainder by the length of B.
template <std::uint32_t polynomial>
std::uint32_t combine(std::uint32_t crc_a, std::uint32_t crc_b, std::uint64_t length_b) {
  return crc_multiply<polynomial>(shift_factor<polynomial>(length_b), crc_a) ^ crc_b;
}

}  // namespace

std::uint32_t crc32(ByteSpan bytes, std::uint32_t previous) {
#if defined(__x86_64__)
  if (bytes.size() - 1 < k_crc32_short_bytes && previous == 0 && k_has_wide_lanes) {
    return crc32_here(bytes);
  }
#endif
  const std::uint32_t crc =
      crc32_gzip_refl(previous, reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size());
  leave_isal();
  return crc;
}

std::uint32_t crc32c(ByteSpan bytes, std::uint32_t previous) {
#if defined(__x86_64__)
  if (bytes.size() < k_crc32c_inline_bytes && crc32c_inlines()) {
    return crc32c_here(bytes, previous);
  }
  if (bytes.size() < k_wide_bytes && k_has_wide_lanes) {
    return crc32c_wide(bytes, previous);
  }
#endif
  std::uint32_t state = ~previous;
  while (!bytes.empty()) {
    const std::size_t piece = std::min(bytes.size(), k_most_call_bytes);
    // ISA-L's signature lacks the const; it only reads.
    auto* data = const_cast<unsigned char*>(reinterpret_cast<const unsigned char*>(bytes.data()));
    state = crc32_iscsi(data, static_cast<int>(piece), state);
    bytes = bytes.subspan(piece);
  }
  leave_isal();
  return ~state;
}

std::uint32_t crc32_combine(std::uint32_t crc_a, std::uint32_t crc_b, std::uint64_t length_b) {
  return combine<k_crc32_polynomial>(crc_a, crc_b, length_b);
}

std::uint32_t crc32c_combine(std::uint32_t crc_a, std::uint32_t crc_b, std::uint64_t length_b) {
#if defined(__x86_64__)
  if (crc32c_inlines()) {
    return shift_here(crc_a, length_b) ^ crc_b;
  }
#endif
  return combine<k_crc32c_polynomial>(crc_a, crc_b, length_b);
}

Crc32cShift::Crc32cShift(std::uint64_t length_b) {
  const std::uint32_t factor = shift_factor<k_crc32c_polynomial>(length_b);
  for (int i = 0; i < 32; ++i) {
    matrix_[i] = crc_multiply<k_crc32c_polynomial>(factor, std::uint32_t{1} << i);
  }
}

std::uint32_t Crc32cShift::combine(std::uint32_t crc_a, std::uint32_t crc_b) const {
  std::uint32_t out = crc_b;
  while (crc_a != 0) {
    out ^= matrix_[std::countr_zero(crc_a)];
    crc_a &= crc_a - 1;
  }
  return out;
}

}  // namespace varve::base
