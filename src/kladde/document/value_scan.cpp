// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/document/value_scan.hpp"

#include <algorithm>

#include "base/endian.hpp"
#include "base/text_coding.hpp"
#include "kladde/document/types/type_shape.hpp"

namespace varve::kladde::detail {

ValueScanner::ValueScanner(const TypeTable& table)
    : table_(table), reader_(table), shapes_(table.size()) {
  for (std::uint32_t index = 0; index < table.size(); ++index) {
    const Type& type = table[index];
    Shape& shape = shapes_[index];
    shape.owns = reader_.may_point(index);
    flatten(index);
    if (const auto length = fixed_length_of(table, index)) {
      shapes_[table[type.fields.front().type].references.front()].exact_bytes = *length;
    }
    shape.is_text = reader_.is_packed_text(index);
    if (type.kind == TypeKind::sequence && is_map_slot(table, type.references.front())) {
      shape.slot_bytes = reader_.fixed_size(type.references.front()).value_or(0);
    }
  }
}

// The rules bound the depth of the recursion.
const ValueScanner::Shape& ValueScanner::flatten(std::uint32_t type) {
  Shape& shape = shapes_[type];
  const auto size = reader_.fixed_size(type);
  if (std::exchange(shape.is_known, true) || !size) {
    return shape;
  }
  const Type& described = table_[type];
  shape.size = *size;
  shape.is_flat = true;
  if (described.kind == TypeKind::structure) {
    std::size_t offset = 0;
    for (const TypeField& field : described.fields) {
      const Shape& part = flatten(field.type);
      shape.is_flat = shape.is_flat && part.is_flat;
      for (const PointerField& pointer : part.pointers) {
        shape.pointers.push_back({offset + pointer.offset, pointer.target_type});
      }
      for (const EnumField& choice : part.enums) {
        shape.enums.push_back({offset + choice.offset, choice.type});
      }
      offset += part.size;
    }
  } else if (described.kind == TypeKind::enumeration) {
    shape.is_flat = std::ranges::all_of(
        described.references, [&](std::uint32_t variant) { return flatten(variant).is_flat; });
    shape.enums.push_back({0, type});
  } else if (described.kind == TypeKind::pointer) {
    shape.pointers.push_back({0, described.references.front()});
  } else if (described.kind != TypeKind::primitive || described.primitive == Primitive::character) {
    shape.is_flat = false;
  }
  return shape;
}

std::vector<std::size_t> ValueScanner::pointer_offsets(std::uint32_t type) const {
  std::vector<std::size_t> offsets;
  std::ranges::transform(shapes_[type].pointers, std::back_inserter(offsets),
                         &PointerField::offset);
  return offsets;
}

bool ValueScanner::scan_enum(std::uint32_t type, const std::byte* value,
                             std::vector<PointerUse>& found) const {
  const Type& described = table_[type];
  const std::vector<TypeVariant>& variants = described.variants;
  const std::uint64_t discriminant = described.width == 1   ? base::u8(*value)
                                     : described.width == 2 ? base::u16le(value)
                                     : described.width == 4 ? base::u32le(value)
                                                            : base::u64le(value);
  std::size_t position = discriminant;
  if (discriminant >= variants.size() || variants[position].discriminant != discriminant) {
    position = static_cast<std::size_t>(
        std::ranges::lower_bound(variants, discriminant, {}, &TypeVariant::discriminant) -
        variants.begin());
    if (position == variants.size() || variants[position].discriminant != discriminant) {
      return false;
    }
  }
  return variants[position].fields.empty() ||
         scan_flat(shapes_[described.references[position]], value + described.width, found);
}

bool ValueScanner::scan_flat(const Shape& shape, const std::byte* value,
                             std::vector<PointerUse>& found) const {
  for (const PointerField& field : shape.pointers) {
    if (const Id target = base::u32le(value + field.offset); target != 0) {
      found.push_back({target, field.target_type});
    }
  }
  return std::ranges::all_of(shape.enums, [&](const EnumField& field) {
    return scan_enum(field.type, value + field.offset, found);
  });
}

bool ValueScanner::scan(std::uint32_t type, bool packed, base::ByteSpan bytes,
                        std::vector<PointerUse>& found) const {
  const Shape& shape = shapes_[type];
  if (shape.is_text) {
    return base::is_utf8(base::as_text(bytes));
  }
  if (shape.exact_bytes != 0) {
    return bytes.empty() || bytes.size() == shape.exact_bytes;
  }
  if (!packed && shape.is_flat) {
    return bytes.size() == shape.size && scan_flat(shape, bytes.data(), found);
  }
  if (!packed && table_[type].kind == TypeKind::sequence) {
    const Shape& element = shapes_[table_[type].references.front()];
    if (element.is_flat && element.size > 0) {
      bool valid = bytes.size() % element.size == 0;
      if (element.pointers.empty() && element.enums.empty()) {
        return valid;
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
