// SPDX-License-Identifier: MIT OR Apache-2.0
// The operations of Ref, on bytes and descriptors. A map is a vector of slots {live, key, value}:
// an insert takes the lowest dead slot, and a removal clears the flag. A large map that is mostly
// dead slots is packed.
#include <algorithm>
#include <array>

#include "base/endian.hpp"
#include "kladde/codec/layout.hpp"
#include "kladde/document/patch.hpp"
#include "kladde/document/value_path.hpp"

namespace varve::kladde::detail {

namespace {

std::unexpected<Error> misuse(const Heap& heap, const char* message) {
  return fail(ErrorCode::invalid_argument, "reference", message, heap.path());
}

Location faulty(Location location, const char* fault) {
  location.fault = location.fault != nullptr ? location.fault : fault;
  return location;
}

Location with_step(Location location, Location::Step step, std::uint32_t type) {
  location.steps.push_back(step);
  location.type = type;
  return location;
}

Location element_at(const Location& vector, const Container& elements, std::size_t index,
                    std::size_t offset) {
  return elements.packed() ? with_step(vector, {index, elements.generation()}, elements.element())
                           : elements.location_at(offset, elements.element());
}

std::unexpected<Error> unusable(Heap& heap, const char* fault) {
  return heap.guard().usable() ? misuse(heap, fault) : heap.guard().refusal();
}

bool is_over(const Walk& walk, const ValuePlace& place) {
  ValuePlace walked;
  return locate(walk.container, walked) == nullptr && walked.bytes == place.bytes &&
         walked.type == place.type;
}

// `parts` are the encoders of a key and of its value.
Result<void> encode_slot_of(Output& out, const void* parts) {
  const auto& [key, value] = *static_cast<const std::array<Encoder, 2>*>(parts);
  out.bytes.push_back(std::byte{1});
  VARVE_TRY(key.encode(out, key.value));
  return value.encode(out, value.value);
}

// The slots of a map, by key. Nothing but check() and fault() may be called if there is a fault.
class MapSlots {
 public:
  explicit MapSlots(const Location& map)
      : heap_(*map.heap), fault_(locate(map, place_)), layout_(heap_.slots_of(place_.type)) {
    if (fault_ == nullptr) {
      Input in{&heap_, place_.bytes, true, 0};
      id_ = place_.packed ? static_cast<Id>(take_number(in, sizeof(Id))) : base::u32le(in.at);
      image_ = heap_.find(id_);
    }
  }
  const char* fault() const { return fault_; }
  Result<void> check() const {
    return fault_ == nullptr ? Result<void>() : unusable(heap_, fault_);
  }

  std::size_t size() const { return image_ != nullptr ? index().size() : 0; }
  Location value_in(std::size_t slot) const {
    const auto offset = static_cast<std::uint32_t>(value_bytes(slot) - bytes_in(0));
    return {&heap_, id_, offset, layout_.value_type, layout_.value_type, image_->generation};
  }
  const std::byte* bytes_in(std::size_t slot) const {
    return image_->bytes.slots().data() + slot * layout_.slot_bytes;
  }
  const std::byte* value_bytes(std::size_t slot) const {
    return bytes_in(slot) + 1 + layout_.key_bytes;
  }
  // The first live slot from this one on.
  std::optional<std::size_t> live_from(std::size_t slot) const {
    for (; image_ != nullptr && has(slot); ++slot) {
      if (*bytes_in(slot) != std::byte{0}) {
        return slot;
      }
    }
    return std::nullopt;
  }

  std::optional<std::uint32_t> find(base::ByteSpan key) const {
    return image_ != nullptr ? index().find(key) : std::nullopt;
  }
  void find_all(std::span<const base::ByteSpan> keys, const std::byte** values) const {
    if (image_ == nullptr) {
      std::fill_n(values, keys.size(), nullptr);
    } else {
      index().find_all(keys, values);
    }
  }

  // The map must not have the key. Needs an open scope, as erase() does.
  Result<void> insert(Encoder key, Encoder value) const {
    Output out{heap_, heap_.scratch(), false};
    const std::array parts{key, value};
    if (auto encoded = encode_slot_of(out, &parts); !encoded) {
      return with_value_path(
          std::move(encoded).error(), heap_,
          {place_.spot, place_.type, "", Encoder{&parts, encode_slot_of}, layout_.slot_type});
    }
    if (image_ == nullptr) {
      return Container(heap_, place_).splice(0, 0, out.bytes);
    }
    const std::uint32_t slot = index().free_slot();
    VARVE_TRY(heap_.splice(id_, slot * layout_.slot_bytes, has(slot) ? layout_.slot_bytes : 0,
                           out.bytes));
    heap_.index_slot(*image_, slot);
    return {};
  }

  // The slot must come from find().
  Result<void> erase(std::uint32_t slot, Owned owned) const {
    heap_.unindex_slot(id_, slot);
    if (owned == Owned::freed) {
      heap_.release(layout_.slot_type, false, {bytes_in(slot), layout_.slot_bytes});
    } else {
      heap_.release(heap_.table()[layout_.slot_type].fields[1].type, false,
                    {bytes_in(slot) + 1, layout_.key_bytes});
    }
    heap_.invalidate(*image_);
    VARVE_TRY(heap_.splice(id_, slot * layout_.slot_bytes, 1, std::array{std::byte{0}}));
    const std::size_t bytes = image_->bytes.size();
    const bool sparse =
        bytes > k_page_bytes && size() * layout_.slot_bytes < bytes / k_drained_ratio;
    return sparse ? pack() : Result<void>();
  }

 private:
  Result<void> pack() const {
    for (Walk* walk : heap_.walks()) {
      if (is_over(*walk, place_)) {
        std::size_t passed = 0;
        for (auto slot = live_from(0); slot && *slot < walk->next; slot = live_from(*slot + 1)) {
          ++passed;
        }
        heap_.move_walk(*walk, passed);
      }
    }
    return heap_.pack_slots(id_, layout_.slot_bytes);
  }
  bool has(std::size_t slot) const { return slot * layout_.slot_bytes < image_->bytes.size(); }
  // The map must have an allocation.
  MapIndex& index() const { return heap_.index_of(*image_, layout_); }

  Heap& heap_;
  ValuePlace place_;
  const char* fault_;
  const SlotLayout& layout_;
  Id id_ = 0;
  Image* image_ = nullptr;  // null until the map gets its first key
};

// Keeps the iterations over the vector at `place` on their next element, when `inserted` elements
// replace `removed` ones at `index`.
void shift_walks(Heap& heap, const ValuePlace& place, std::size_t index, std::size_t removed,
                 std::size_t inserted) {
  for (Walk* walk : heap.walks()) {
    if (is_over(*walk, place) && walk->next > index) {
      heap.move_walk(*walk, walk->next - std::min(removed, walk->next - index) + inserted);
    }
  }
}

// Replaces the value at `place`, and all that it owns. The old allocations stay readable for the
// views of an iteration.
Result<void> overwrite(Heap& heap, const ValuePlace& place, Encoder value) {
  Output out{heap, heap.scratch(), place.packed};
  const base::ByteSpan old = bytes_of(heap, place);
  VARVE_ASSIGN(const bool owned, heap.encode_over(place.type, old, value, out));
  if (owned && std::ranges::equal(old, out.bytes)) {
    return {};
  }
  return splice_within(heap, place.spot, old.size(), out.bytes, place.smalls);
}

// The same by differences; see merge.cpp.
Result<void> merge_at(Heap& heap, const ValuePlace& place, Encoder value) {
  Output out{heap, heap.scratch(), place.packed};
  const base::ByteSpan old = bytes_of(heap, place);
  const bool owns = heap.scanner().owns(place.type);
  if (!owns) {
    VARVE_TRY(value.encode(out, value.value));
    if (old.size() <= Images::k_max_short_bytes && base::as_text(old) != base::as_text(out.bytes)) {
      return splice_within(heap, place.spot, old.size(), out.bytes, place.smalls);
    }
  }
  heap.note_set(place.spot.id, place.spot.offset, old.size(), place.type, place.packed);
  if (owns) {
    Former former = former_of(heap, old, place.packed);
    VARVE_TRY(value.merge(out, former, place.type, value.value));
  }
  return patch_value(heap, place, old, out.bytes);
}

}  // namespace

Result<ValuePlace> place_of(const Location& location) {
  ValuePlace place;
  if (const char* fault = locate(location, place)) {
    return unusable(*location.heap, fault);
  }
  return place;
}

Result<void> put_utf8(Output& out, Layout layout, std::string_view text) {
  VARVE_TRY(check_text(out.heap, text));
  return put_content(out, layout, base::as_bytes(text));
}

std::unexpected<Error> unlisted_enumerator(std::string_view enum_name, const std::string& number) {
  return fail(ErrorCode::invalid_argument, k_invalid_enum,
              "the value " + number + " of the enum " + std::string(enum_name) +
                  " is not a stored enumerator; declare one for it without skipping it, or for "
                  "flags specialise StoredAs");
}

Location root_of(Heap& heap) {
  return {&heap, heap.root(), 0,
          0,     0,           heap.guard().usable() ? heap.find(heap.root())->generation : 0};
}

Location field_of(const Location& record, std::size_t position) {
  const Heap& heap = *record.heap;
  const std::vector<TypeField>& fields = heap.table()[record.type].fields;
  if (record.fault != nullptr || position >= fields.size()) {
    return faulty(record, "the member is not stored: it is skipped, or its macro does not list it");
  }
  if (!record.steps.empty() || !heap.is_fixed(record.type)) {
    return with_step(record, {position, 0}, fields[position].type);
  }
  Location field = record;
  field.first_type = field.type = fields[position].type;
  for (std::size_t i = 0; i < position; ++i) {
    field.offset += heap.size_of(fields[i].type);
  }
  return field;
}

Location array_element_of(const Location& array, std::size_t index) {
  return index < array.heap->table()[array.type].fields.size() ? field_of(array, index)
                                                               : faulty(array, k_out_of_range);
}

Location variant_of(const Location& choice, std::size_t index) {
  return choice.fault != nullptr
             ? choice
             : with_step(choice, {index, 0}, choice.heap->table()[choice.type].references[index]);
}

Location element_of(const Location& vector, std::size_t index) {
  ValuePlace place;
  if (const char* fault = locate(vector, place)) {
    return faulty(vector, fault);
  }
  const Container elements(*vector.heap, std::move(place));
  const auto offset = elements.offset_of(index);
  if (!offset || *offset == elements.size_bytes()) {
    return faulty(vector, k_out_of_range);
  }
  return element_at(vector, elements, index, *offset);
}

Location target_of(const Location& pointer) {
  ValuePlace place;
  if (const char* fault = locate(pointer, place)) {
    return faulty(pointer, fault);
  }
  Heap& heap = *pointer.heap;
  Input in{&heap, place.bytes, place.packed, 0};
  const auto id = static_cast<Id>(take_number(in, sizeof(Id)));
  const std::uint32_t type = heap.table()[place.type].references.front();
  const Image* const image = heap.find(id);
  return image != nullptr ? Location{&heap, id, 0, type, type, image->generation}
                          : faulty(pointer, "the pointer is null");
}

Location entry_of(const Location& map, std::span<const std::byte> key) {
  const MapSlots slots(map);
  if (slots.fault() != nullptr) {
    return faulty(map, slots.fault());
  }
  const auto slot = slots.find(key);
  return slot ? slots.value_in(*slot) : faulty(map, "the map does not have the key");
}

Result<Input> input_at(const Location& location) {
  VARVE_ASSIGN(const ValuePlace place, place_of(location));
  return Input{location.heap, place.bytes, place.packed, 0};
}

Result<std::size_t> variant_index(const Location& choice) {
  VARVE_ASSIGN(Input in, input_at(choice));
  return take_number(in, choice.heap->table()[choice.type].width);
}

Result<const std::byte*> find_entry(const Location& map, std::span<const std::byte> key) {
  const MapSlots slots(map);
  VARVE_TRY(slots.check());
  const auto slot = slots.find(key);
  return slot ? slots.value_bytes(*slot) : nullptr;
}

Result<void> find_entries(const Location& map, std::span<const std::span<const std::byte>> keys,
                          const std::byte** values) {
  const MapSlots slots(map);
  VARVE_TRY(slots.check());
  slots.find_all(keys, values);
  return {};
}

Result<std::size_t> count_of(const Location& container, Counted what) {
  if (what == Counted::entries) {
    const MapSlots slots(container);
    VARVE_TRY(slots.check());
    return slots.size();
  }
  VARVE_ASSIGN(ValuePlace place, place_of(container));
  const Container counted(*container.heap, std::move(place));
  return what == Counted::bytes ? counted.size_bytes() : counted.count();
}

Result<void> assign(const Location& location, Encoder value) {
  Heap& heap = *location.heap;
  VARVE_ASSIGN(const ValuePlace place, place_of(location));
  Result<void> done;
  {
    Scope scope(heap);
    done = value.merge != nullptr && heap.walks().empty() ? merge_at(heap, place, value)
                                                          : overwrite(heap, place, value);
    if (done) {
      return scope.commit();
    }
  }
  // Only now has the rollback made the stored value complete again.
  return with_value_path(std::move(done).error(), heap,
                         {place.spot, place.type, "", value, place.type});
}

Result<void> insert_element(const Location& vector, std::optional<std::size_t> index,
                            Encoder value) {
  Heap& heap = *vector.heap;
  VARVE_ASSIGN(ValuePlace place, place_of(vector));
  const Container elements(heap, place);
  const std::size_t end = elements.size_bytes();
  const auto offset = index ? elements.offset_of(*index) : end;
  if (!offset) {
    return misuse(heap, k_out_of_range);
  }
  Scope scope(heap);
  shift_walks(heap, place, index.value_or(SIZE_MAX), 0, 1);
  Output out{heap, heap.scratch(), elements.packed()};
  if (auto encoded = value.encode(out, value.value); !encoded) {
    const std::string step = "/" + std::to_string(index ? *index : elements.count());
    return with_value_path(std::move(encoded).error(), heap,
                           {place.spot, place.type, step, value, elements.element()});
  }
  if (*offset < end) {
    elements.invalidate();
  }
  VARVE_TRY(elements.splice(*offset, 0, out.bytes));
  return scope.commit();
}

Result<void> erase_elements(const Location& vector, std::size_t index, std::size_t count) {
  return erase_elements(vector, index, count, Owned::freed);
}

Result<void> erase_elements(const Location& vector, std::size_t index, std::size_t count,
                            Owned owned) {
  Heap& heap = *vector.heap;
  VARVE_ASSIGN(ValuePlace place, place_of(vector));
  const Container elements(heap, place);
  const auto begin = elements.offset_of(index);
  const auto end = count <= SIZE_MAX - index ? elements.offset_of(index + count) : std::nullopt;
  if (!begin || !end) {
    return misuse(heap, k_out_of_range);
  }
  if (count == 0) {
    return {};
  }
  Scope scope(heap);
  shift_walks(heap, place, index, count, 0);
  for (std::size_t at = *begin; owned == Owned::freed && at < *end;) {
    const base::ByteSpan element = bytes_of(heap, elements.place_at(at));
    heap.release(elements.element(), elements.packed(), element);
    at += element.size();
  }
  elements.invalidate();
  VARVE_TRY(elements.splice(*begin, *end - *begin, {}));
  return scope.commit();
}

Result<void> replace_text(const Location& text, std::optional<std::size_t> offset,
                          std::size_t length, std::string_view replacement) {
  Heap& heap = *text.heap;
  VARVE_ASSIGN(ValuePlace place, place_of(text));
  const Container characters(heap, place);
  const std::size_t size = characters.size_bytes();
  const std::size_t from = offset.value_or(size);
  if (from > size || length > size - from) {
    return misuse(heap, k_out_of_range);
  }
  const auto splits = [&](std::size_t at) {
    return at < size && (base::u8(characters.from(at)[0]) & 0xC0) == 0x80;
  };
  if (splits(from) || splits(from + length)) {
    return misuse(heap, "the range splits a character");
  }
  if (auto valid = check_text(heap, replacement); !valid) {
    return with_value_path(std::move(valid).error(), heap, {place.spot, place.type});
  }
  Scope scope(heap);
  VARVE_TRY(characters.splice(from, length, base::as_bytes(replacement)));
  return scope.commit();
}

Result<void> put_entry(const Location& map, const KeyView& key, Encoder value) {
  const MapSlots slots(map);
  VARVE_TRY(slots.check());
  if (const auto slot = slots.find(key.bytes)) {
    return assign(slots.value_in(*slot), value);
  }
  Scope scope(*map.heap);
  VARVE_TRY(slots.insert(key.encoder, value));
  return scope.commit();
}

Result<bool> erase_entry(const Location& map, std::span<const std::byte> key) {
  return erase_entry(map, key, Owned::freed);
}

Result<bool> erase_entry(const Location& map, base::ByteSpan key, Owned owned) {
  const MapSlots slots(map);
  VARVE_TRY(slots.check());
  const auto slot = slots.find(key);
  if (!slot) {
    return false;
  }
  Scope scope(*map.heap);
  VARVE_TRY(slots.erase(*slot, owned));
  VARVE_TRY(scope.commit());
  return true;
}

Walk::Walk(Location walked) : container(std::move(walked)) { container.heap->enter(*this); }

Walk::~Walk() { container.heap->leave(*this); }

Result<bool> Walk::next_entry() {
  const MapSlots slots(container);
  VARVE_TRY(slots.check());
  const auto slot = slots.live_from(next);
  if (slot) {
    next = *slot + 1;
    key = {container.heap, slots.bytes_in(*slot) + 1, false, 0};
    value = {container.heap, slots.value_bytes(*slot), false, 0};
    location = slots.value_in(*slot);
  }
  return slot.has_value();
}

Result<bool> Walk::next_element() {
  VARVE_ASSIGN(ValuePlace place, place_of(container));
  const Container elements(*container.heap, std::move(place));
  const auto offset = elements.offset_of(next);
  if (!offset || *offset == elements.size_bytes()) {
    return false;
  }
  value = {container.heap, elements.from(*offset).data(), elements.packed(), 0};
  location = element_at(container, elements, next++, *offset);
  return true;
}

}  // namespace varve::kladde::detail
