// SPDX-License-Identifier: MIT OR Apache-2.0
// Validates a document's values and finds their pointers. Types that consist of numbers, bools and
// pointers are scanned by a list of offsets; ValueReader reads the others.
#pragma once

#include <vector>

#include "kladde/payload/value.hpp"

namespace varve::kladde::detail {

class ValueScanner {
 public:
  // `table` must break no rule, and outlive the scanner.
  explicit ValueScanner(const TypeTable& table);

  const ValueReader& reader() const { return reader_; }
  // Whether values of the type can have pointers.
  bool owns(std::uint32_t type) const { return shapes_[type].owns; }
  // The size of a slot if the type is a map's sequence; else 0.
  std::size_t slot_bytes(std::uint32_t type) const { return shapes_[type].slot_bytes; }

  // Adds the pointers of a value that takes all of `bytes` to `found`; false if it is invalid.
  bool scan(std::uint32_t type, bool packed, base::ByteSpan bytes,
            std::vector<PointerUse>& found) const;

 private:
  struct PointerField {
    std::size_t offset = 0;
    std::uint32_t target_type = 0;
  };
  struct Shape {
    bool owns = false;
    bool is_text = false;
    bool is_flat = false;  // then the size and the two lists describe its slotted encoding
    std::size_t size = 0;
    std::vector<std::size_t> bools;
    std::vector<PointerField> pointers;
    std::size_t slot_bytes = 0;
  };
  bool flatten(std::uint32_t type, Shape& into) const;
  static bool scan_flat(const Shape& shape, const std::byte* value, std::vector<PointerUse>& found);

  const TypeTable& table_;
  ValueReader reader_;
  std::vector<Shape> shapes_;  // by type
};

}  // namespace varve::kladde::detail
