// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/document/value_scan.hpp"

#include "base/endian.hpp"
#include "base/text_coding.hpp"

namespace varve::kladde::detail {

namespace {

bool are_bools(base::ByteSpan bytes, std::size_t first, std::size_t stride) {
  std::byte seen{};
  for (std::size_t at = first; at < bytes.size(); at += stride) {
    seen |= bytes[at];
  }
  return seen <= std::byte{1};
}

}  // namespace

ValueScanner::ValueScanner(const TypeTable& table)
    : table_(table), reader_(table), shapes_(table.size()) {
  for (std::uint32_t index = 0; index < table.size(); ++index) {
    const Type& type = table[index];
    Shape& shape = shapes_[index];
    shape.owns = reader_.may_point(index);
    shape.is_flat = flatten(index, shape);
    shape.is_text = reader_.is_packed_text(index);
    if (type.kind == TypeKind::sequence && is_map_slot(table, type.references.front())) {
      shape.slot_bytes = reader_.fixed_size(type.references.front()).value_or(0);
    }
  }
}

bool ValueScanner::flatten(std::uint32_t type, Shape& into) const {
  const Type& described = table_[type];
  if (described.kind == TypeKind::structure) {
    for (const TypeField& field : described.fields) {
      if (!flatten(field.type, into)) {
        return false;
      }
    }
    return true;
  }
  if (described.kind == TypeKind::pointer) {
    into.pointers.push_back({into.size, described.references.front()});
  } else if (described.kind != TypeKind::primitive || described.primitive == Primitive::character) {
    return false;
  } else if (described.primitive == Primitive::boolean) {
    into.bools.push_back(into.size);
  }
  into.size += *reader_.fixed_size(type);
  return true;
}

bool ValueScanner::scan_flat(const Shape& shape, const std::byte* value,
                             std::vector<PointerUse>& found) {
  for (const std::size_t offset : shape.bools) {
    if (base::u8(value[offset]) > 1) {
      return false;
    }
  }
  for (const PointerField& field : shape.pointers) {
    if (const Id target = base::u32le(value + field.offset); target != 0) {
      found.push_back({target, field.target_type});
    }
  }
  return true;
}

bool ValueScanner::scan(std::uint32_t type, bool packed, base::ByteSpan bytes,
                        std::vector<PointerUse>& found) const {
  const Shape& shape = shapes_[type];
  if (shape.is_text) {
    return base::is_utf8(base::as_text(bytes));
  }
  if (!packed && shape.is_flat) {
    return bytes.size() == shape.size && scan_flat(shape, bytes.data(), found);
  }
  if (!packed && table_[type].kind == TypeKind::sequence) {
    const Shape& element = shapes_[table_[type].references.front()];
    if (element.is_flat && element.size > 0) {
      bool valid = bytes.size() % element.size == 0;
      if (element.pointers.empty() && element.bools.size() <= 1) {
        return valid && (element.bools.empty() || are_bools(bytes, element.bools[0], element.size));
      }
      for (std::size_t at = 0; valid && at < bytes.size(); at += element.size) {
        const bool dead = shape.slot_bytes != 0 && bytes[at] == std::byte{0};
        valid = dead || scan_flat(element, bytes.data() + at, found);
      }
      return valid;
    }
  }
  const auto value =
      reader_.read(type, packed ? Encoding::packed : Encoding::slotted, bytes, false);
  if (value) {
    found.insert(found.end(), value->pointers.begin(), value->pointers.end());
  }
  return value.has_value();
}

}  // namespace varve::kladde::detail
