// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/read/slot_mending.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <vector>

#include "base/checksum.hpp"
#include "base/endian.hpp"
#include "kladde/codec/crc_unwinder.hpp"

namespace varve::kladde {

namespace {

class Search {
 public:
  // `header_bytes` precede the frame.
  Search(base::ByteSpan page, std::size_t header_bytes)
      : page_(page),
        size_offset_(header_bytes + k_content_size_offset),
        content_offset_(header_bytes + k_content_offset),
        max_content_(k_max_page_content - header_bytes) {
    std::uint32_t crc = base::crc32c(page.first(size_offset_));
    sums_.push_back(crc);
    for (const std::byte& byte : page.subspan(content_offset_, max_content_)) {
      sums_.push_back(crc = base::crc32c({&byte, 1}, crc));
    }
  }

  std::vector<SlotMend> run() {
    try_sizes();
    const std::size_t size = base::u16le(page_.data() + size_offset_);
    if (size <= max_content_ && stored(size) != sums_[size]) {
      try_checksum(size);
      try_covered(size);
    }
    return std::move(found_);
  }

 private:
  // The checksum does not cover the content's size, but stands behind it.
  void try_sizes() {
    for (std::size_t at = 0; at < 2; ++at) {
      const std::size_t offset = size_offset_ + at;
      for (unsigned value = 0; value < 256; ++value) {
        std::array<std::byte, 2> field{page_[size_offset_], page_[size_offset_ + 1]};
        field[at] = static_cast<std::byte>(value);
        const std::size_t size = base::u16le(field.data());
        if (field[at] != page_[offset] && size <= max_content_ && stored(size) == sums_[size]) {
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
            {content_offset_ + size + at, static_cast<std::byte>(sums_[size] >> (8 * at))});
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
      step(content_offset_ + i - 1);
    }
    for (std::size_t i = size_offset_; i > 0; --i) {
      step(i - 1);
    }
  }
  std::uint32_t stored(std::size_t size) const {
    return base::u32le(page_.data() + content_offset_ + size);
  }

  base::ByteSpan page_;
  std::size_t size_offset_;
  std::size_t content_offset_;
  std::size_t max_content_;
  std::vector<std::uint32_t> sums_;  // by the content's size
  std::vector<SlotMend> found_;
};

}  // namespace

std::optional<MendedSlot> mend_slot(unsigned index, base::ByteSpan page) {
  if (page.size() < k_page_bytes || decode_slot(index, page).valid()) {
    return std::nullopt;
  }
  std::optional<MendedSlot> out;
  for (const SlotMend& mend : Search(page, k_header_bytes).run()) {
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

std::optional<SlotMend> find_flipped_bit(base::ByteSpan page) {
  if (decode_page(page)) {
    return std::nullopt;
  }
  std::vector<SlotMend> found = Search(page, 0).run();
  std::erase_if(found, [&](const SlotMend& mend) {
    return !std::has_single_bit(base::u8(mend.value ^ page[mend.offset]));
  });
  return found.size() == 1 ? std::optional(found.front()) : std::nullopt;
}

base::Bytes with_bit_corrected(base::ByteSpan page) {
  base::Bytes corrected(page.begin(), page.end());
  if (const auto bit = find_flipped_bit(page)) {
    corrected[bit->offset] = bit->value;
  }
  return corrected;
}

}  // namespace varve::kladde
