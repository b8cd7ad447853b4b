// SPDX-License-Identifier: MIT OR Apache-2.0
// Validates a document's values and finds their pointers. Slotted values that consist of numbers,
// bools, pointers and enums are scanned by lists of offsets; ValueReader reads the others.
#pragma once

#include <vector>

#include "kladde/payload/value.hpp"

namespace varve::kladde::detail {

class ValueScanner {
 public:
  // `table` must break no rule, come from with_variant_structs(), and outlive the scanner.
  explicit ValueScanner(const TypeTable& table);

  const ValueReader& reader() const { return reader_; }
  // Whether values of the type can have pointers.
  bool owns(std::uint32_t type) const { return shapes_[type].owns; }
  // The size of a slot if the type is a map's sequence; else 0.
  std::size_t slot_bytes(std::uint32_t type) const { return shapes_[type].slot_bytes; }
  // In a slotted value, ascending, without those inside enums.
  std::vector<std::size_t> pointer_offsets(std::uint32_t type) const;

  // Adds the pointers of a value that takes all of `bytes` to `found`; false if it is invalid.
  bool scan(std::uint32_t type, bool packed, base::ByteSpan bytes,
            std::vector<PointerUse>& found) const;

 private:
  struct PointerField {
    std::size_t offset = 0;
    std::uint32_t target_type = 0;
  };
  struct EnumField {
    std::size_t offset = 0;
    std::uint32_t type = 0;
  };
  struct Shape {
    bool is_known = false;
    bool owns = false;
    bool is_text = false;
    bool is_flat = false;  // then the size and the two lists describe its slotted encoding
    std::size_t size = 0;
    std::vector<PointerField> pointers;
    std::vector<EnumField> enums;
    std::size_t slot_bytes = 0;
    std::size_t exact_bytes = 0;  // of the sequence in a FixedBytes
  };
  const Shape& flatten(std::uint32_t type);
  bool scan_flat(const Shape& shape, const std::byte* value, std::vector<PointerUse>& found) const;
  bool scan_enum(std::uint32_t type, const std::byte* value, std::vector<PointerUse>& found) const;

  const TypeTable& table_;
  ValueReader reader_;
  std::vector<Shape> shapes_;  // by type
};

}  // namespace varve::kladde::detail
