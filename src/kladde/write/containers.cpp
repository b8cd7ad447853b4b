// SPDX-License-Identifier: MIT OR Apache-2.0
// The operations of Ref, on bytes and descriptors. A container is a pointer, 0 while it is empty:
//
//   string   UTF-8
//   vector   element i at i * size
//   map      slots {live, key, value}; an insert takes the lowest dead slot, a removal clears the
//   flag
#include <algorithm>
#include <array>

#include "base/checksum.hpp"
#include "base/text_coding.hpp"
#include "kladde/codec/layout.hpp"
#include "kladde/write/heap.hpp"

namespace varve::kladde::detail {

namespace {

constexpr const char* k_stale_reference = "the reference is stale: its container has changed";
constexpr const char* k_out_of_range = "the index is out of range";

std::unexpected<Error> misuse(const Heap& heap, const char* message) {
  return fail(ErrorCode::invalid_argument, "reference", message, heap.path());
}

Location faulty(Location location, const char* fault) {
  location.fault = location.fault != nullptr ? location.fault : fault;
  return location;
}

// Null if the location has a fault or is stale.
const std::byte* stored_at(const Location& location) {
  const Image* image = location.fault == nullptr ? location.heap->find(location.id) : nullptr;
  return image != nullptr && image->generation == location.generation
             ? image->bytes.data() + location.offset
             : nullptr;
}

// The allocation that a container's pointer leads to.
class Container {
 public:
  explicit Container(const Location& location) : location_(location), heap_(*location.heap) {
    const std::byte* pointer = stored_at(location);
    if (pointer == nullptr) {
      location_ = faulty(location, k_stale_reference);
      return;
    }
    id_ = base::u32le(pointer);
    image_ = heap_.find(id_);
    const std::uint32_t content = heap_.table()[location.type].references.front();
    element_ = heap_.table()[content].references.front();
  }

  bool valid() const { return location_.fault == nullptr; }
  Result<void> check() const { return valid() ? Result<void>() : misuse(heap_, location_.fault); }
  Location failed(const char* fault) const { return faulty(location_, fault); }
  base::ByteSpan bytes() const {
    return image_ != nullptr ? base::ByteSpan(image_->bytes) : base::ByteSpan();
  }
  Image* image() const { return image_; }
  std::uint32_t element() const { return element_; }
  std::size_t element_bytes() const { return std::max(heap_.size_of(element_), 1U); }
  std::size_t count() const { return bytes().size() / element_bytes(); }
  Location inside(std::size_t offset, std::uint32_t type) const {
    return {&heap_, id_, static_cast<std::uint32_t>(offset), type, image_->generation, nullptr};
  }

  // Makes the allocation if the container has none yet.
  Result<void> splice(std::size_t offset, std::size_t removed, base::ByteSpan inserted) {
    if (removed == 0 && inserted.empty()) {
      return {};
    }
    if (image_ != nullptr) {
      return heap_.splice(id_, offset, removed, inserted);
    }
    VARVE_ASSIGN(id_, heap_.create({inserted.begin(), inserted.end()}));
    image_ = heap_.find(id_);
    return heap_.splice(location_.id, location_.offset, sizeof id_,
                        std::as_bytes(std::span(&id_, 1)));
  }

 private:
  Location location_;
  Heap& heap_;
  Id id_ = 0;
  Image* image_ = nullptr;
  std::uint32_t element_ = 0;
};

// The slots of a valid map, by key.
class MapSlots {
 public:
  MapSlots(Heap& heap, const Container& map)
      : heap_(heap), map_(map), fields_(heap.table()[map.element()].fields) {}

  std::uint32_t value_type() const { return fields_[2].type; }
  bool has_text_keys() const { return heap_.table()[fields_[1].type].kind == TypeKind::pointer; }
  std::size_t value_offset() const { return 1 + std::size_t{heap_.size_of(fields_[1].type)}; }
  Location value_in(std::uint32_t slot) const {
    return map_.inside(slot * map_.element_bytes() + value_offset(), value_type());
  }
  static std::uint32_t hash_of(base::ByteSpan key) {
    return static_cast<std::uint32_t>(base::xxh3_64(key));
  }

  // The map must have an allocation.
  SlotIndex& index() const {
    auto& built = map_.image()->index;
    if (!built) {
      built = std::make_unique<SlotIndex>();
      for (std::uint32_t slot = 0; slot < map_.count(); ++slot) {
        if (map_.bytes()[slot * map_.element_bytes()] == std::byte{0}) {
          built->add_dead(slot);
        } else {
          built->insert(hash_of(key_in(slot)), slot);
        }
      }
    }
    return *built;
  }
  std::optional<std::uint32_t> find(base::ByteSpan key) const {
    if (map_.image() == nullptr) {
      return std::nullopt;
    }
    return index().find(hash_of(key), [&](std::uint32_t slot) {
      return base::as_text(key_in(slot)) == base::as_text(key);
    });
  }

 private:
  base::ByteSpan key_in(std::uint32_t slot) const {
    const auto key = map_.bytes().subspan(slot * map_.element_bytes() + 1, value_offset() - 1);
    return has_text_keys() ? target(heap_, key.data()) : key;
  }

  Heap& heap_;
  const Container& map_;
  const std::vector<TypeField>& fields_;
};

Result<void> check_text(const Heap& heap, std::string_view text) {
  return base::is_utf8(text) ? Result<void>()
                             : fail(ErrorCode::invalid_argument, "text",
                                    "a string must be UTF-8; store other bytes in a vector of "
                                    "std::uint8_t",
                                    heap.path());
}

}  // namespace

Result<void> allocate(Heap& heap, std::vector<std::byte> bytes, std::byte* pointer) {
  Id id = 0;
  if (!bytes.empty()) {
    VARVE_ASSIGN(id, heap.create(std::move(bytes)));
  }
  base::store_le(pointer, id);
  return {};
}

Result<void> allocate_text(Heap& heap, std::string_view text, std::byte* pointer) {
  VARVE_TRY(check_text(heap, text));
  const base::ByteSpan bytes = base::as_bytes(text);
  return allocate(heap, {bytes.begin(), bytes.end()}, pointer);
}

std::span<const std::byte> target(const Heap& heap, const std::byte* pointer) {
  const Id id = base::u32le(pointer);
  return id != 0 ? base::ByteSpan(heap.at(id).bytes) : base::ByteSpan();
}

std::uint32_t add_wrapper(TypeTable& table, TypeKind kind, std::uint32_t inner) {
  Type& type = table.emplace_back();
  type.kind = kind;
  type.references = {inner};
  return static_cast<std::uint32_t>(table.size() - 1);
}

std::vector<TypeField> name_fields(std::string_view names, std::span<const std::uint32_t> types) {
  std::vector<TypeField> fields;
  for (const std::uint32_t type : types) {
    names.remove_prefix(std::min(names.find_first_not_of(", "), names.size()));
    const std::string_view name = names.substr(0, names.find_first_of(", "));
    fields.push_back({std::string(name), type});
    names.remove_prefix(name.size());
  }
  return fields;
}

std::unexpected<Error> nested_too_deeply() {
  return fail(ErrorCode::limit, word::limit,
              "the value nests more than 256 containers; read it in parts");
}

Location root_of(Heap& heap) {
  return {&heap, heap.root(), 0, 0, heap.at(heap.root()).generation, nullptr};
}

Location field_of(const Location& record, std::size_t position) {
  const std::vector<TypeField>& fields = record.heap->table()[record.type].fields;
  if (record.fault != nullptr || position >= fields.size()) {
    return faulty(record, "the member is not listed in VARVE_KLADDE_STRUCT");
  }
  Location field = record;
  field.type = fields[position].type;
  for (std::size_t i = 0; i < position; ++i) {
    field.offset += record.heap->size_of(fields[i].type);
  }
  return field;
}

Location element_of(const Location& vector, std::size_t index) {
  const Container elements(vector);
  return elements.valid() && index < elements.count()
             ? elements.inside(index * elements.element_bytes(), elements.element())
             : elements.failed(k_out_of_range);
}

Location entry_of(const Location& map, std::span<const std::byte> key) {
  const Container entries(map);
  if (entries.valid()) {
    const MapSlots slots(*map.heap, entries);
    if (const auto slot = slots.find(key)) {
      return slots.value_in(*slot);
    }
  }
  return entries.failed("the map does not have the key");
}

Result<const std::byte*> bytes_at(const Location& location) {
  if (const std::byte* bytes = stored_at(location)) {
    return bytes;
  }
  return misuse(*location.heap, faulty(location, k_stale_reference).fault);
}

Result<const std::byte*> find_entry(const Location& map, std::span<const std::byte> key) {
  const Container entries(map);
  VARVE_TRY(entries.check());
  const MapSlots slots(*map.heap, entries);
  const auto slot = slots.find(key);
  return slot ? entries.bytes().data() + slots.value_in(*slot).offset : nullptr;
}

Result<std::size_t> count_of(const Location& container, bool map) {
  const Container counted(container);
  VARVE_TRY(counted.check());
  return map && counted.image() != nullptr ? MapSlots(*container.heap, counted).index().size()
                                           : counted.count();
}

Result<void> assign(const Location& location, Encoder value) {
  Heap& heap = *location.heap;
  VARVE_ASSIGN(const std::byte* stored, bytes_at(location));
  Scope scope(heap);
  base::Bytes bytes(heap.size_of(location.type));
  VARVE_TRY(value.encode(heap, value.value, bytes.data()));
  heap.release(location.type, {stored, bytes.size()});
  VARVE_TRY(heap.splice(location.id, location.offset, bytes.size(), bytes));
  return scope.commit();
}

Result<void> insert_element(const Location& vector, std::optional<std::size_t> index,
                            Encoder value) {
  Heap& heap = *vector.heap;
  Container elements(vector);
  VARVE_TRY(elements.check());
  const std::size_t count = elements.count();
  const std::size_t at = index.value_or(count);
  if (at > count) {
    return misuse(heap, k_out_of_range);
  }
  Scope scope(heap);
  base::Bytes bytes(elements.element_bytes());
  VARVE_TRY(value.encode(heap, value.value, bytes.data()));
  VARVE_TRY(elements.splice(at * bytes.size(), 0, bytes));
  if (at < count) {
    heap.invalidate(*elements.image());
  }
  return scope.commit();
}

Result<void> erase_elements(const Location& vector, std::size_t index, std::size_t count) {
  Heap& heap = *vector.heap;
  Container elements(vector);
  VARVE_TRY(elements.check());
  if (index > elements.count() || count > elements.count() - index) {
    return misuse(heap, k_out_of_range);
  }
  if (count == 0) {
    return {};
  }
  Scope scope(heap);
  const std::size_t size = elements.element_bytes();
  for (std::size_t i = index; i < index + count; ++i) {
    heap.release(elements.element(), elements.bytes().subspan(i * size, size));
  }
  VARVE_TRY(elements.splice(index * size, count * size, {}));
  heap.invalidate(*elements.image());
  return scope.commit();
}

Result<void> replace_text(const Location& text, std::optional<std::size_t> offset,
                          std::size_t length, std::string_view replacement) {
  Heap& heap = *text.heap;
  Container characters(text);
  VARVE_TRY(characters.check());
  const base::ByteSpan bytes = characters.bytes();
  const std::size_t from = offset.value_or(bytes.size());
  if (from > bytes.size() || length > bytes.size() - from) {
    return misuse(heap, k_out_of_range);
  }
  const auto splits = [&](std::size_t at) {
    return at < bytes.size() && (base::u8(bytes[at]) & 0xC0) == 0x80;
  };
  if (splits(from) || splits(from + length)) {
    return misuse(heap, "the range splits a character");
  }
  VARVE_TRY(check_text(heap, replacement));
  Scope scope(heap);
  VARVE_TRY(characters.splice(from, length, base::as_bytes(replacement)));
  return scope.commit();
}

Result<void> put_entry(const Location& map, std::span<const std::byte> key, Encoder value) {
  Heap& heap = *map.heap;
  Container entries(map);
  VARVE_TRY(entries.check());
  const MapSlots slots(heap, entries);
  if (const auto slot = slots.find(key)) {
    return assign(slots.value_in(*slot), value);
  }
  Scope scope(heap);
  base::Bytes bytes(entries.element_bytes());
  bytes[0] = std::byte{1};
  if (slots.has_text_keys()) {
    VARVE_TRY(allocate_text(heap, base::as_text(key), &bytes[1]));
  } else {
    std::ranges::copy(key, bytes.begin() + 1);
  }
  VARVE_TRY(value.encode(heap, value.value, &bytes[slots.value_offset()]));
  // A new allocation gets its index with the next lookup.
  SlotIndex* const index = entries.image() != nullptr ? &slots.index() : nullptr;
  const auto dead = index != nullptr ? index->take_dead() : std::nullopt;
  const std::uint32_t slot = dead.value_or(static_cast<std::uint32_t>(entries.count()));
  VARVE_TRY(entries.splice(slot * bytes.size(), dead ? bytes.size() : 0, bytes));
  if (index != nullptr) {
    index->insert(MapSlots::hash_of(key), slot);
  }
  return scope.commit();
}

Result<bool> erase_entry(const Location& map, std::span<const std::byte> key) {
  Heap& heap = *map.heap;
  Container entries(map);
  VARVE_TRY(entries.check());
  const MapSlots slots(heap, entries);
  const auto slot = slots.find(key);
  if (!slot) {
    return false;
  }
  Scope scope(heap);
  const std::size_t offset = *slot * entries.element_bytes();
  heap.release(entries.element(), entries.bytes().subspan(offset, entries.element_bytes()));
  VARVE_TRY(entries.splice(offset, 1, std::array{std::byte{0}}));
  slots.index().erase(MapSlots::hash_of(key), *slot);
  heap.invalidate(*entries.image());
  VARVE_TRY(scope.commit());
  return true;
}

}  // namespace varve::kladde::detail
