// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/read/slot_mending.hpp"

#include <algorithm>
#include <array>
#include <vector>

#include "base/checksum.hpp"
#include "base/endian.hpp"
#include "kladde/codec/crc_unwinder.hpp"

namespace varve::kladde {

namespace {

class Search {
 public:
  explicit Search(base::ByteSpan page) : page_(page) {
    std::uint32_t crc = base::crc32c(page.first(k_slot_content_size_offset));
    sums_.push_back(crc);
    for (const std::byte& byte : page.subspan(k_slot_content_offset, k_max_header_content)) {
      sums_.push_back(crc = base::crc32c({&byte, 1}, crc));
    }
  }

  std::vector<SlotMend> run() {
    try_sizes();
    const std::size_t size = base::u16le(page_.data() + k_slot_content_size_offset);
    if (size <= k_max_header_content && stored(size) != sums_[size]) {
      try_checksum(size);
      try_covered(size);
    }
    return std::move(found_);
  }

 private:
  // The checksum does not cover the content's size, but stands behind it.
  void try_sizes() {
    for (std::size_t at = 0; at < 2; ++at) {
      const std::size_t offset = k_slot_content_size_offset + at;
      for (unsigned value = 0; value < 256; ++value) {
        std::array<std::byte, 2> field{page_[k_slot_content_size_offset],
                                       page_[k_slot_content_size_offset + 1]};
        field[at] = static_cast<std::byte>(value);
        const std::size_t size = base::u16le(field.data());
        if (field[at] != page_[offset] && size <= k_max_header_content &&
            stored(size) == sums_[size]) {
          found_.push_back({offset, field[at]});
        }
      }
    }
  }
  void try_checksum(std::size_t size) {
    const std::uint32_t difference = stored(size) ^ sums_[size];
    for (unsigned at = 0; at < k_page_crc_bytes; ++at) {
      if ((difference & ~(std::uint32_t{0xFF} << (8 * at))) == 0) {
        found_.push_back(
            {k_slot_content_offset + size + at, static_cast<std::byte>(sums_[size] >> (8 * at))});
      }
    }
  }
  // Takes the difference back byte by byte, to where a single one would have made it.
  void try_covered(std::size_t size) {
    CrcUnwinder unwinder(stored(size) ^ sums_[size]);
    const auto step = [&](std::size_t offset) {
      if (const auto change = unwinder.step_back()) {
        found_.push_back({offset, page_[offset] ^ *change});
      }
    };
    for (std::size_t i = size; i > 0; --i) {
      step(k_slot_content_offset + i - 1);
    }
    for (std::size_t i = k_slot_content_size_offset; i > 0; --i) {
      step(i - 1);
    }
  }
  std::uint32_t stored(std::size_t size) const {
    return base::u32le(page_.data() + k_slot_content_offset + size);
  }

  base::ByteSpan page_;
  std::vector<std::uint32_t> sums_;  // by the content's size
  std::vector<SlotMend> found_;
};

}  // namespace

std::optional<MendedSlot> mend_slot(unsigned index, base::ByteSpan page) {
  if (page.size() < k_page_bytes || decode_slot(index, page).valid()) {
    return std::nullopt;
  }
  std::optional<MendedSlot> out;
  for (const SlotMend& mend : Search(page).run()) {
    MendedSlot mended{mend, {page.begin(), page.end()}, {}};
    mended.page[mend.offset] = mend.value;
    mended.slot = decode_slot(index, mended.page);
    if (mended.slot.valid()) {
      if (out) {
        return std::nullopt;
      }
      out = std::move(mended);
    }
  }
  return out;
}

}  // namespace varve::kladde
