// SPDX-License-Identifier: MIT OR Apache-2.0
// CRC-32 and CRC-32C by ISA-L, short CRC-32C inputs by the SSE4.2 instruction, and combination.
#include <isa-l/crc.h>

#include <algorithm>
#include <bit>

#include "base/checksum.hpp"
#include "base/crc32c_inline.hpp"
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
