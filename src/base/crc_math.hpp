// SPDX-License-Identifier: MIT OR Apache-2.0
// Polynomials over GF(2) modulo that of a CRC, in the reflected representation: bit 31 is x^0.
#pragma once

#include <cstdint>

namespace varve::base {

inline constexpr std::uint32_t k_crc_one = 0x80000000U;

template <std::uint32_t polynomial>
constexpr std::uint32_t crc_multiply(std::uint32_t a, std::uint32_t b) {
  std::uint32_t product = 0;
  for (; a != 0; a <<= 1) {
    product ^= b & (0U - (a >> 31));
    b = (b >> 1) ^ (polynomial & (0U - (b & 1U)));
  }
  return product;
}

/// Of CRC-32, reflected.
inline constexpr std::uint32_t k_crc32_polynomial = 0xEDB88320;

}  // namespace varve::base
