// SPDX-License-Identifier: MIT OR Apache-2.0
// 1. Translate each descriptor that the root reaches. Pointers and wrappers disappear.
// 2. Merge equal descriptors. kladde has one per language type, and the fingerprint of a recursive
//    type depends on which are shared.
// 3. Number them in the order in which a depth-first walk meets them, as kladde does, and encode.
#include "kladde/payload/span_schema.hpp"

#include <algorithm>
#include <map>
#include <numeric>
#include <optional>
#include <ranges>
#include <utility>

#include "base/format.hpp"
#include "kladde/payload/resolved_value.hpp"
#include "kladde/payload/span_types.hpp"
#include "kladde/payload/type_rules.hpp"

namespace varve::kladde {

namespace {

// Unreferenced structs with this prefix record a document's version (document/versions.hpp).
constexpr std::string_view k_history_mark_prefix = "varve.";

std::uint64_t smallest_width(std::uint64_t largest_discriminant) {
  std::uint64_t width = 1;
  while (width < 8 && largest_discriminant >> (8 * width) != 0) {
    width *= 2;
  }
  return width;
}

// Only its name distinguishes a std::array from a tuple of equal types.
bool is_stored_array(const Type& type) {
  std::size_t position = 0;
  return type.name == "Array" && std::ranges::all_of(type.fields, [&](const TypeField& field) {
           return field.name == std::to_string(position++) && field.type == type.fields[0].type;
         });
}

bool holds_one_value(const TypeVariant& variant) {
  return variant.fields.size() == 1 && variant.fields[0].name == "0";
}

// `numbers` gives the index in the output of each type that `type` refers to.
void encode_descriptor(const SpanType& type, const std::vector<std::uint32_t>& numbers,
                       base::Bytes& bytes) {
  base::ByteWriter out(bytes);
  const auto put_name = [&out](const std::string& name) {
    out.varint(name.size());
    out.text(name);
  };
  const bool is_enum = type.tag == SpanTag::enumeration;
  const bool has_names = is_enum || type.tag == SpanTag::structure;
  out.u8(static_cast<std::uint8_t>(type.tag));
  if (has_names) {
    put_name(type.name);
    if (is_enum) {
      out.u8(static_cast<std::uint8_t>(type.number));
    }
    out.varint(type.members.size());
  }
  for (const SpanType::Member& member : type.members) {
    if (is_enum) {
      out.varint(member.discriminant);
    }
    if (has_names) {
      put_name(member.name);
    }
    out.varint(numbers[member.type]);
  }
  if (type.tag == SpanTag::array) {
    out.varint(type.number);
  }
}

class SchemaTranslator {
 public:
  explicit SchemaTranslator(const TypeTable& table) : table_(table) {}

  Result<SpanSchema> run() {
    std::vector<std::uint32_t> roots{number_of(0)};
    for (std::uint32_t index = 1; index < table_.size(); ++index) {
      const Type& type = table_[index];
      if (type.name.starts_with(k_history_mark_prefix) && type.kind == TypeKind::structure) {
        roots.push_back(number_of(index));
      }
    }
    while (!waiting_.empty()) {
      const auto [stored, number] = waiting_.back();
      waiting_.pop_back();
      VARVE_ASSIGN(SpanType translated, translate(stored));
      types_[number] = std::move(translated);
    }
    return SpanSchema{encode(roots, merge_equal()), std::move(warnings_)};
  }

 private:
  // A stored descriptor, and for a sequence whether it is packed.
  using StoredType = std::pair<std::uint32_t, bool>;

  std::uint32_t add(SpanType type) {
    types_.push_back(std::move(type));
    return static_cast<std::uint32_t>(types_.size() - 1);
  }

  // What a stored type is without its pointers and wrappers.
  StoredType unwrapped(std::uint32_t index) const {
    bool is_packed = false;
    // The bound ends a cycle of pointers alone, which translate() then refuses.
    for (unsigned step = 0; step < k_max_resolved_depth; ++step) {
      const TypeKind kind = table_[index].kind;
      if (kind != TypeKind::pointer && kind != TypeKind::slotted && kind != TypeKind::packed &&
          kind != TypeKind::small) {
        break;
      }
      is_packed = kind == TypeKind::packed || kind == TypeKind::small;
      index = table_[index].references.front();
    }
    return {index, is_packed && table_[index].kind == TypeKind::sequence};
  }

  // The position in `types_` of a stored type, which is translated later if it is new.
  std::uint32_t number_of(std::uint32_t index) {
    const StoredType stored = unwrapped(index);
    const auto [found, is_new] = known_.try_emplace(stored);
    if (is_new) {
      found->second = add({});
      waiting_.emplace_back(stored, found->second);
    }
    return found->second;
  }

  Result<SpanType> translate(StoredType stored) {
    const Type& type = table_[stored.first];
    switch (type.kind) {
      case TypeKind::primitive:
        return SpanType{static_cast<SpanTag>(type.primitive), {}, 0, {}};
      case TypeKind::structure:
        return is_stored_array(type) ? array(type) : structure(type.name, type.fields);
      case TypeKind::enumeration:
        return enumeration(type);
      case TypeKind::sequence:
        return sequence(type, stored.second);
      case TypeKind::opaque:
        return fail(ErrorCode::unsupported, k_unrepresentable,
                    base::format("the type {}::{} is opaque and may refer to allocations, so only "
                                 "the library that wrote it can convert it",
                                 type.library, type.name));
      default:
        return fail(ErrorCode::unsupported, k_unrepresentable,
                    "a type consists of pointers alone, which the span revision cannot describe");
    }
  }

  SpanType structure(const std::string& name, const std::vector<TypeField>& fields) {
    SpanType out{SpanTag::structure, name, 0, {}};
    for (const TypeField& field : fields) {
      out.members.push_back({field.name, 0, number_of(field.type)});
    }
    return out;
  }

  SpanType array(const Type& type) {
    if (type.fields.empty()) {
      warnings_.emplace_back(
          "an array of length 0 does not store its element type; the reading program must declare "
          "an empty struct in its place");
      return structure(type.name, {});
    }
    return {SpanTag::array, {}, type.fields.size(), {{{}, 0, number_of(type.fields[0].type)}}};
  }

  SpanType sequence(const Type& type, bool is_packed) {
    const std::uint32_t element = type.references.front();
    const SequenceKind kind = kind_of_sequence(table_, type, is_packed);
    if (kind == SequenceKind::text) {
      return {SpanTag::text, {}, 0, {}};
    }
    if (kind == SequenceKind::elements) {
      return {SpanTag::sequence, {}, 0, {{{}, 0, number_of(element)}}};
    }
    const std::vector<TypeField>& slot = table_[element].fields;
    return {
        SpanTag::map, {}, 0, {{{}, 0, number_of(slot[1].type)}, {{}, 0, number_of(slot[2].type)}}};
  }

  std::uint32_t payload_of(const TypeVariant& variant) {
    if (holds_one_value(variant)) {
      return number_of(variant.fields[0].type);
    }
    return add(structure(variant.fields.empty() ? "" : variant.name, variant.fields));
  }

  // kladde-cpp names an alternative of a std::variant after its type, as Document does, but it
  // calls a string "Text" and every type without a declared name "Value".
  std::string name_of(const Type& type, const TypeVariant& variant) const {
    if (type.name != "Variant" || !holds_one_value(variant)) {
      return variant.name;
    }
    const Type& held = table_[unwrapped(variant.fields[0].type).first];
    if (held.kind == TypeKind::sequence) {
      return kind_of_sequence(table_, held, true) == SequenceKind::text ? "Text" : "Value";
    }
    constexpr std::string_view k_undeclared[] = {"Option", "Variant", "Tuple", "Array"};
    return std::ranges::count(k_undeclared, held.name) != 0 ? "Value" : variant.name;
  }

  SpanType enumeration(const Type& type) {
    SpanType out{SpanTag::enumeration, type.name, type.width, {}};
    for (const TypeVariant& variant : type.variants) {
      out.members.push_back({name_of(type, variant), variant.discriminant, payload_of(variant)});
    }
    const bool is_plain = std::ranges::all_of(
        type.variants, [](const TypeVariant& variant) { return variant.fields.empty(); });
    // Document stores no other enums than these and Option. Those of kladde's own libraries have
    // the width that their declaration gives them in both revisions.
    if (type.variants.empty() || (!is_plain && type.name != "Variant")) {
      return out;
    }
    const TypeVariant& last = type.variants.back();
    out.number = smallest_width(last.discriminant);
    if (last.discriminant >> (8 * type.width - 1) != 0) {
      warnings_.push_back(
          base::format("{}::{} is stored as {}; if it is negative in your program, the reading "
                       "program must declare each negative enumerator with its unsigned value",
                       type.name, last.name, last.discriminant));
    }
    return out;
  }

  // For each type, the one that represents all that are equal to it. Each pass merges at least one
  // more level of nesting, and no value that can be converted has more levels than there are
  // passes.
  std::vector<std::uint32_t> merge_equal() const {
    std::vector<std::uint32_t> merged(types_.size());
    std::iota(merged.begin(), merged.end(), 0U);
    bool changed = true;
    for (unsigned pass = 0; changed && pass < k_max_resolved_depth; ++pass) {
      std::map<std::string, std::uint32_t> seen;
      std::vector<std::uint32_t> next;
      for (const SpanType& type : types_) {
        base::Bytes key;
        encode_descriptor(type, merged, key);
        const auto index = static_cast<std::uint32_t>(next.size());
        next.push_back(seen.try_emplace(std::string(base::as_text(key)), index).first->second);
      }
      changed = next != merged;
      merged = std::move(next);
    }
    return merged;
  }

  base::Bytes encode(const std::vector<std::uint32_t>& roots,
                     const std::vector<std::uint32_t>& merged) const {
    std::vector<std::uint32_t> order;
    std::vector<std::optional<std::uint32_t>> position(types_.size());
    std::vector<std::uint32_t> stack(roots.rbegin(), roots.rend());
    while (!stack.empty()) {
      const std::uint32_t index = merged[stack.back()];
      stack.pop_back();
      if (position[index]) {
        continue;
      }
      position[index] = static_cast<std::uint32_t>(order.size());
      order.push_back(index);
      for (const SpanType::Member& member : std::views::reverse(types_[index].members)) {
        stack.push_back(member.type);
      }
    }
    std::vector<std::uint32_t> numbers(merged.size());
    std::ranges::transform(merged, numbers.begin(),
                           [&](std::uint32_t index) { return position[index].value_or(0); });
    base::Bytes bytes;
    base::ByteWriter(bytes).varint(order.size());
    for (const std::uint32_t index : order) {
      encode_descriptor(types_[index], numbers, bytes);
    }
    return bytes;
  }

  const TypeTable& table_;
  std::vector<SpanType> types_;
  std::map<StoredType, std::uint32_t> known_;
  std::vector<std::pair<StoredType, std::uint32_t>> waiting_;
  std::vector<std::string> warnings_;
};

}  // namespace

SequenceKind kind_of_sequence(const TypeTable& table, const Type& sequence, bool is_packed) {
  const std::uint32_t element = sequence.references.front();
  if (table[element].kind == TypeKind::primitive &&
      table[element].primitive == Primitive::character) {
    return SequenceKind::text;
  }
  return !is_packed && is_map_slot(table, element) ? SequenceKind::map : SequenceKind::elements;
}

Result<SpanSchema> to_span_schema(const TypeTable& table) { return SchemaTranslator(table).run(); }

}  // namespace varve::kladde
