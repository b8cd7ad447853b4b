// SPDX-License-Identifier: MIT OR Apache-2.0
// Locates a single wrong byte from a CRC-32C mismatch. The CRC is linear, so the difference between
// the stored and the computed value can be stepped backwards through the input, one byte at a time.
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "base/checksum.hpp"

namespace varve::kladde {

class CrcUnwinder {
 public:
  // `difference` is the stored checksum XOR the computed one; it must not be 0.
  explicit CrcUnwinder(std::uint32_t difference) : difference_(difference) {}

  // Steps back over one input byte, starting with the last. Returns the bits to flip in that byte
  // if this alone makes the checksum match.
  std::optional<std::byte> step_back() {
    static const Effects k_effects;
    const std::uint8_t change = k_effects.by_top[difference_ >> 24];
    const bool explains = difference_ == k_effects.of[change];
    difference_ = ((difference_ ^ k_effects.of[change]) << 8) | change;
    return explains ? std::optional(static_cast<std::byte>(change)) : std::nullopt;
  }
  // The bits to flip in the four bytes stepped over last (little-endian) to make it match.
  std::uint32_t difference() const { return difference_; }

 private:
  // How a changed last byte changes the checksum, and the inverse by the effect's highest byte.
  struct Effects {
    std::array<std::uint32_t, 256> of{};
    std::array<std::uint8_t, 256> by_top{};
    Effects() {
      const std::uint32_t zero = base::crc32c(std::array{std::byte{0}});
      for (unsigned change = 0; change < 256; ++change) {
        of[change] = base::crc32c(std::array{static_cast<std::byte>(change)}) ^ zero;
        by_top[of[change] >> 24] = static_cast<std::uint8_t>(change);
      }
    }
  };

  std::uint32_t difference_;
};

}  // namespace varve::kladde
