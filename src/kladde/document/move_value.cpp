// SPDX-License-Identifier: MIT OR Apache-2.0
// Moves a value between containers. Only the bytes in its place are written again; the pointers
// among them keep their targets.
#include <algorithm>

#include "kladde/document/value_place.hpp"

namespace varve::kladde::detail {

namespace {

struct LiftedValue {
  std::uint32_t type = 0;
  bool packed = false;
  base::Bytes bytes;
};

template <class Number>
void recode_number(Input& in, Output& out) {
  Number number{};
  Codec<Number>::decode(in, number);
  (void)Codec<Number>::encode(out, number);  // a number cannot fail
}

// From the packed encoding to the slotted one, or back. The type must have both.
void recode(std::uint32_t index, Input& in, Output& out) {
  // In the order of Primitive. A document has characters only in strings.
  static constexpr std::array k_primitives{
      recode_number<std::uint8_t>,  recode_number<std::uint16_t>, recode_number<std::uint32_t>,
      recode_number<std::uint64_t>, recode_number<std::int8_t>,   recode_number<std::int16_t>,
      recode_number<std::int32_t>,  recode_number<std::int64_t>,  recode_number<float>,
      recode_number<double>,        recode_number<bool>};
  const Type& type = out.heap.table()[index];
  if (type.kind == TypeKind::primitive) {
    return k_primitives[static_cast<std::size_t>(type.primitive)](in, out);
  }
  if (type.kind == TypeKind::pointer) {
    return recode_number<Id>(in, out);
  }
  const std::byte* const read_from = in.at;
  const std::size_t written_from = out.bytes.size();
  std::span<const TypeField> fields = type.fields;
  if (type.kind == TypeKind::enumeration) {
    const std::uint64_t discriminant = take_number(in, type.width);
    put_number(out, discriminant, type.width);
    fields = std::ranges::find(type.variants, discriminant, &TypeVariant::discriminant)->fields;
  }
  for (const TypeField& field : fields) {
    recode(field.type, in, out);
  }
  if (out.packed) {
    in.at = read_from + out.heap.size_of(index);
  } else {
    out.bytes.resize(written_from + out.heap.size_of(index));
  }
}

Result<void> encode_lifted(Output& out, const void* erased) {
  const auto& value = *static_cast<const LiftedValue*>(erased);
  if (value.packed == out.packed) {
    out.bytes.insert(out.bytes.end(), value.bytes.begin(), value.bytes.end());
  } else {
    Input in{&out.heap, value.bytes.data(), value.packed, 0};
    recode(value.type, in, out);
  }
  return {};
}

bool is_part_of(const Heap& heap, const ValuePlace& part, const ValuePlace& whole,
                base::ByteSpan bytes) {
  if (part.spot.id == whole.spot.id) {
    return part.spot.offset - whole.spot.offset < bytes.size();
  }
  std::vector<PointerUse> waiting;
  if (can_contain(heap.table(), whole.type, part.type)) {
    heap.scanner().scan(whole.type, whole.packed, bytes, waiting);
  }
  while (!waiting.empty() && waiting.back().target != part.spot.id) {
    const PointerUse next = waiting.back();
    waiting.pop_back();
    if (heap.scanner().owns(next.type)) {
      heap.scanner().scan(next.type, false, heap.bytes(next.target), waiting);
    }
  }
  return !waiting.empty();
}

// Whether `other` leads through a neighbour of `element`, so that erasing the element would make it
// stale.
bool passes_neighbour(const Location& other, const Location& element) {
  if (other.id != element.id || element.steps.empty()) {
    return other.id == element.id;
  }
  const auto index = &Location::Step::index;
  const std::size_t shared = element.steps.size() - 1;
  return other.offset == element.offset && other.steps.size() > shared &&
         std::ranges::equal(std::span(other.steps).first(shared),
                            std::span(element.steps).first(shared), {}, index, index);
}

}  // namespace

Result<void> move_value(const Position& from, const Position& to) {
  Heap& heap = *from.container.heap;
  const auto refuse = [&](const char* message) {
    return fail(ErrorCode::invalid_argument, "reference", message, heap.path());
  };
  if (to.container.heap != &heap) {
    return refuse("the target is in another document; copy the value with get()");
  }
  const Location element = from.key ? entry_of(from.container, from.key->bytes)
                                    : element_of(from.container, *from.index);
  VARVE_ASSIGN(const ValuePlace source, place_of(element));
  const base::ByteSpan bytes = bytes_of(heap, source);
  const LiftedValue value{source.type, source.packed, {bytes.begin(), bytes.end()}};
  VARVE_ASSIGN(const ValuePlace target, place_of(to.container));
  if (is_part_of(heap, target, source, value.bytes)) {
    return refuse("a value cannot be moved into itself");
  }
  const auto add = [&] {
    const Encoder encoder{&value, encode_lifted};
    return to.key ? put_entry(to.container, *to.key, encoder)
                  : insert_element(to.container, to.index, encoder);
  };
  Scope scope(heap);
  const bool adds_first = passes_neighbour(to.container, element);
  if (adds_first) {
    VARVE_TRY(add());
  }
  if (from.key) {
    VARVE_TRY(erase_entry(from.container, from.key->bytes, Owned::handed_over));
  } else {
    VARVE_TRY(erase_elements(from.container, *from.index, 1, Owned::handed_over));
  }
  if (!adds_first) {
    VARVE_TRY(add());
  }
  return scope.commit();
}

}  // namespace varve::kladde::detail
