// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/document/value_place.hpp"

#include <algorithm>
#include <array>

#include "base/text_coding.hpp"

namespace varve::kladde::detail {

namespace {

constexpr const char* k_stale_reference = "the reference is stale: its container has changed";

constexpr std::size_t k_min_spilled_bytes = 64;  // a shorter small container returns

base::ByteSpan bytes_from(const Heap& heap, Spot spot) {
  return heap.images().bytes_from(spot.id, spot.offset);
}

void advance(ValuePlace& place, std::size_t length) {
  place.spot.offset += length;
  place.bytes += length;
}

// Moves `place` to one of its parts; returns the reason if there is no such part.
const char* take_step(Heap& heap, ValuePlace& place, const Location::Step& step) {
  const Type& type = heap.table()[place.type];
  if (type.kind == TypeKind::structure) {
    for (std::size_t i = 0; i < step.index; ++i) {
      place.type = type.fields[i].type;
      advance(place, bytes_of(heap, place).size());
    }
    place.type = type.fields[step.index].type;
    return nullptr;
  }
  if (type.kind == TypeKind::enumeration) {
    Input in{&heap, place.bytes, place.packed, 0};
    if (take_number(in, type.width) != type.variants[step.index].discriminant) {
      return "the optional is empty, or the variant has another alternative";
    }
    advance(place, static_cast<std::size_t>(in.at - place.bytes));
    place.type = type.references[step.index];
    return nullptr;
  }
  const Container elements(heap, place);
  if (elements.generation() != step.generation) {
    return k_stale_reference;
  }
  const auto offset = elements.offset_of(step.index);
  if (!offset || *offset == elements.size_bytes()) {
    return k_out_of_range;
  }
  place = elements.place_at(*offset);
  return nullptr;
}

// Updates a small container whose content has grown by `growth`, which is negative in two's
// complement if it shrank. Returns how much the container itself has grown.
Result<std::size_t> resize_small(Heap& heap, Spot small, std::size_t growth) {
  const base::ByteSpan stored = bytes_from(heap, small);
  base::Bytes encoded;
  Output out{heap, encoded, true};
  if (stored[0] != k_spilled) {
    const std::size_t length = base::u8(stored[0]) + growth;
    if (length <= k_max_inline_bytes) {
      VARVE_TRY(heap.splice(small.id, small.offset, 1, std::array{static_cast<std::byte>(length)}));
      return growth;
    }
    VARVE_TRY(put_content(out, Layout::small, stored.subspan(1, length)));
    VARVE_TRY(heap.splice(small.id, small.offset, 1 + length, encoded));
    return growth + encoded.size() - (1 + length);
  }
  Input in{&heap, stored.data() + 1, true, 0};
  const auto id = static_cast<Id>(take_number(in, sizeof(Id)));
  if (heap.bytes(id).size() >= k_min_spilled_bytes) {
    return 0;
  }
  const auto length = static_cast<std::size_t>(in.at - stored.data());
  VARVE_TRY(put_content(out, Layout::small, heap.bytes(id)));
  heap.free(id);
  VARVE_TRY(heap.splice(small.id, small.offset, length, encoded));
  return encoded.size() - length;
}

}  // namespace

void put_bytes(Output& out, const void* bytes, std::size_t size) {
  out.bytes.append_range(base::ByteSpan(static_cast<const std::byte*>(bytes), size));
}

void put_bools(Output& out, const bool* values, std::size_t count) {
  for (const std::byte value : std::as_bytes(std::span(values, count))) {
    out.bytes.push_back(value != std::byte{0} ? std::byte{1} : std::byte{0});
  }
}

void put_number(Output& out, std::uint64_t value, std::size_t width) {
  if (out.packed) {
    base::ByteWriter(out.bytes).varint(value);
  } else {
    put_bytes(out, &value, width);
  }
}

std::uint64_t take_varint(Input& in) {
  std::uint64_t value = 0;
  for (unsigned shift = 0;; shift += 7) {
    const std::uint64_t byte = base::u8(*in.at++);
    value |= (byte & 0x7F) << shift;
    if (byte < 0x80) {
      return value;
    }
  }
}

Result<void> put_content(Output& out, Layout layout, std::span<const std::byte> content) {
  if (layout == Layout::small) {
    const bool fits = content.size() <= k_max_inline_bytes;
    out.bytes.push_back(fits ? static_cast<std::byte>(content.size()) : k_spilled);
    if (fits) {
      out.bytes.insert(out.bytes.end(), content.begin(), content.end());
      return {};
    }
  }
  Id id = 0;
  if (!content.empty()) {
    VARVE_ASSIGN(id, out.heap.create(content));
  }
  put_number(out, id, sizeof id);
  return {};
}

std::span<const std::byte> take_content(Input& in, Layout layout) {
  if (layout == Layout::small) {
    if (const std::byte tag = *in.at++; tag != k_spilled) {
      return {std::exchange(in.at, in.at + base::u8(tag)), base::u8(tag)};
    }
  }
  const auto id = static_cast<Id>(take_number(in, sizeof(Id)));
  return in.heap->images().bytes(id);
}

void move_error(Result<void>& from, Result<void>& to) { to = std::move(from); }

bool is_lenient(const Heap& heap) { return heap.is_lenient(); }

Result<void> check_text(const Heap& heap, std::string_view text) {
  if (base::is_utf8(text) || heap.is_lenient()) {
    return {};
  }
  return fail(ErrorCode::invalid_argument, k_invalid_text,
              "a string must be UTF-8; store other bytes in a vector of std::uint8_t", heap.path());
}

bool can_contain(const TypeTable& table, std::uint32_t outer, std::uint32_t inner) {
  std::vector<bool> seen(table.size());
  for (std::vector<std::uint32_t> waiting{outer}; !waiting.empty();) {
    const std::uint32_t next = waiting.back();
    waiting.pop_back();
    if (!seen[next]) {
      seen[next] = true;
      std::ranges::copy(table[next].references, std::back_inserter(waiting));
      std::ranges::transform(table[next].fields, std::back_inserter(waiting), &TypeField::type);
    }
  }
  return seen[inner];
}

const char* locate(const Location& location, ValuePlace& place) {
  if (!location.heap->guard().usable()) {
    return "the document must be opened again";
  }
  if (location.fault != nullptr) {
    return location.fault;
  }
  Heap& heap = *location.heap;
  const Image* image = heap.find(location.id);
  if (image == nullptr || image->generation != location.generation) {
    return k_stale_reference;
  }
  place.spot = {location.id, location.offset};
  place.bytes = image->bytes.at(location.offset);
  place.type = location.first_type;
  place.packed = !heap.is_fixed(location.first_type);
  for (const Location::Step& step : location.steps) {
    if (const char* fault = take_step(heap, place, step)) {
      return fault;
    }
  }
  return nullptr;
}

base::ByteSpan bytes_of(const Heap& heap, const ValuePlace& place) {
  return {place.bytes, place.packed ? heap.packed_length(place.type, bytes_from(heap, place.spot))
                                    : heap.size_of(place.type)};
}

Result<void> splice_within(Heap& heap, Spot spot, std::size_t removed, base::ByteSpan inserted,
                           std::span<const Spot> smalls) {
  VARVE_TRY(heap.splice(spot.id, spot.offset, removed, inserted));
  std::size_t growth = inserted.size() - removed;
  for (auto small = smalls.rbegin(); small != smalls.rend() && growth != 0; ++small) {
    VARVE_ASSIGN(growth, resize_small(heap, *small, growth));
  }
  return {};
}

Container::Container(Heap& heap, ValuePlace place) : heap_(heap), place_(std::move(place)) {
  const Type& type = heap.table()[place_.type];
  const Type* content = &heap.table()[type.references.front()];
  small_ = type.kind == TypeKind::small;
  packed_ = small_ || content->kind == TypeKind::packed;
  if (content->kind == TypeKind::packed) {
    content = &heap.table()[content->references.front()];
  }
  element_ = content->references.front();
  if (small_ && place_.bytes[0] != k_spilled) {
    content_ = {place_.spot.id, place_.spot.offset + 1};
    inline_ = {place_.bytes + 1, base::u8(place_.bytes[0])};
    return;
  }
  Input in{&heap, place_.bytes + (small_ ? 1 : 0), true, 0};
  content_.id =
      place_.packed ? static_cast<Id>(take_number(in, sizeof(Id))) : base::u32le(place_.bytes);
  image_ = heap.find(content_.id);
}

std::pair<std::size_t, std::size_t> Container::seek(std::size_t index) const {
  if (!packed_) {
    const std::size_t size = heap_.size_of(element_);
    const std::size_t passed = std::min(index, size_bytes() / size);
    return {passed, passed * size};
  }
  std::vector<std::uint32_t> inline_ends;
  std::vector<std::uint32_t>& ends = image_ != nullptr ? image_->ends : inline_ends;
  for (std::size_t end = ends.empty() ? 0 : ends.back();
       ends.size() < index && end < size_bytes();) {
    end += heap_.packed_length(element_, from(end));
    ends.push_back(static_cast<std::uint32_t>(end));
  }
  const std::size_t passed = std::min(index, ends.size());
  return {passed, passed == 0 ? 0 : ends[passed - 1]};
}

std::optional<std::size_t> Container::offset_of(std::size_t index) const {
  const auto [passed, length] = seek(index);
  return passed == index ? std::optional(length) : std::nullopt;
}

std::vector<Spot> Container::smalls_of_elements() const {
  std::vector<Spot> smalls;
  if (small_) {
    smalls = place_.smalls;
    smalls.push_back(place_.spot);
  }
  return smalls;
}

ValuePlace Container::place_at(std::size_t offset) const {
  return {{content_.id, content_.offset + offset},
          from(offset).data(),
          element_,
          packed_,
          smalls_of_elements()};
}

void Container::invalidate() const {
  if (image_ != nullptr) {
    heap_.invalidate(*image_);
  }
}

Result<void> Container::splice(std::size_t offset, std::size_t removed,
                               base::ByteSpan inserted) const {
  if (removed == 0 && inserted.empty()) {
    return {};
  }
  if (content_.id != 0 && !small_) {
    return heap_.splice(content_.id, offset, removed, inserted, Cut::between_elements);
  }
  if (content_.id != 0) {
    return splice_within(heap_, {content_.id, content_.offset + offset}, removed, inserted,
                         smalls_of_elements());
  }
  base::Bytes encoded;
  Output out{heap_, encoded, place_.packed};
  VARVE_TRY(put_content(out, small_ ? Layout::small : Layout::slotted, inserted));
  return splice_within(heap_, place_.spot, bytes_of(heap_, place_).size(), encoded, place_.smalls);
}

}  // namespace varve::kladde::detail
