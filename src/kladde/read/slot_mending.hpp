// SPDX-License-Identifier: MIT OR Apache-2.0
// A header slot that fails because of one hurt byte: its checksum says which byte that is, and what
// it was. Only `salvage` reads a world through such a slot; the format's own readers pass it over.
#pragma once

#include <cstddef>
#include <optional>

#include "kladde/codec/codec.hpp"

namespace varve::kladde {

struct SlotMend {
  std::size_t offset = 0;  // in the slot
  std::byte value{0};      // what stood there
};

struct MendedSlot {
  SlotMend mend;
  base::Bytes page;  // with that byte put back
  Slot slot;
};

// Slot `index` as it was; nullopt if it is valid, or if not exactly one byte explains that it is
// not. One that was hurt in many places passes for that once in some 4,000 cases.
std::optional<MendedSlot> mend_slot(unsigned index, base::ByteSpan page);

// The same for one bit of a table or data page. Two wrong bits never pass for one, and a page with
// many does once in some 130,000 cases.
std::optional<SlotMend> find_flipped_bit(base::ByteSpan page);
// A copy of the page, with that bit corrected if there is one.
base::Bytes with_bit_corrected(base::ByteSpan page);

}  // namespace varve::kladde
