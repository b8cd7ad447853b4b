// SPDX-License-Identifier: MIT OR Apache-2.0
// Ref::set() by differences, for strings, vectors and pointers; merge_entries.cpp has the maps.
//
// 1. The codecs walk the new value and the stored one together (Codec::merge).
// 2. A container skips the elements that are the same (alignment.hpp), and merges the others in
//    pairs. It frees what is left over of the old ones, and encodes what is left of the new ones.
// 3. Only then does it edit its own allocation (patch.hpp). So the bytes that the walk is reading
//    stay in place: all edits so far were to allocations that they own.
#include <algorithm>
#include <cstring>

#include "base/assert.hpp"
#include "base/endian.hpp"
#include "kladde/document/alignment.hpp"
#include "kladde/document/patch.hpp"
#include "kladde/document/types/type_shape.hpp"

namespace varve::kladde::detail {

namespace {

// Fewer equal bytes in a row may be a coincidence.
constexpr std::size_t k_confirming_bytes = 32;

std::size_t confirming_count_of(std::size_t element_bytes) {
  return (k_confirming_bytes + element_bytes - 1) / element_bytes;
}

// Elements that own nothing, as their bytes.
class EncodedSides {
 public:
  EncodedSides(base::ByteSpan old, base::ByteSpan now, std::size_t element_bytes, Patch& patch)
      : old_(old.data()),
        new_(now.data()),
        size_(element_bytes),
        old_count_(old.size() / size_),
        new_count_(now.size() / size_),
        confirming_count_(confirming_count_of(size_)),
        patch_(patch) {}

  std::size_t old_count() const { return old_count_; }
  std::size_t new_count() const { return new_count_; }
  std::size_t confirming_count() const { return confirming_count_; }
  std::size_t count_same(std::size_t old_index, std::size_t new_index, std::size_t most) const {
    const std::byte* const one = old_ + old_index * size_;
    const std::byte* const other = new_ + new_index * size_;
    return most == 0 || *one != *other ? 0 : count_equal_bytes(one, other, most * size_) / size_;
  }
  std::size_t find_shift(bool of_old, std::size_t old_index, std::size_t new_index,
                         std::size_t most) const {
    base::ByteSpan shifted(old_ + old_index * size_, (old_count_ - old_index) * size_);
    base::ByteSpan fixed(new_ + new_index * size_, (new_count_ - new_index) * size_);
    if (!of_old) {
      std::swap(shifted, fixed);
    }
    const std::size_t length = confirming_count_ * size_;
    const std::size_t end = std::min(shifted.size(), most * size_ + length);
    for (std::size_t from = size_; length <= fixed.size() && from + length <= end;) {
      const void* const found = ::memmem(&shifted[from], end - from, fixed.data(), length);
      if (found == nullptr) {
        break;
      }
      const auto at =
          static_cast<std::size_t>(static_cast<const std::byte*>(found) - shifted.data());
      if (at % size_ == 0) {
        return at / size_;
      }
      from = (at / size_ + 1) * size_;
    }
    return 0;
  }
  Result<void> change(const Difference& found) {
    const std::size_t offset = found.old_first * size_;
    const std::size_t source = found.new_first * size_;
    const std::size_t paired = std::min(found.removed, found.inserted) * size_;
    patch_.replace(offset, paired, source, paired);
    patch_.replace(offset + paired, found.removed * size_ - paired, source + paired,
                   found.inserted * size_ - paired);
    return {};
  }

 private:
  const std::byte* old_;
  const std::byte* new_;
  std::size_t size_;
  std::size_t old_count_;
  std::size_t new_count_;
  std::size_t confirming_count_;
  Patch& patch_;
};

Result<void> merge_encoded(Output& out, const FormerContent& old, Layout layout,
                           base::ByteSpan content, std::size_t element_bytes) {
  Patch patch(old.bytes);
  patch.has_complete_source = true;
  if (std::min(old.bytes.size(), content.size()) <= Images::k_max_short_bytes) {
    patch.replace(0, old.bytes.size(), 0, content.size());
  } else {
    EncodedSides sides(old.bytes, content, element_bytes, patch);
    VARVE_TRY(Alignment(sides).run());
  }
  return patch.store_content(out, layout, old.id, content);
}

const void* address_of(const Elements& elements, std::size_t index) {
  return elements.first != nullptr
             ? static_cast<const std::byte*>(elements.first) + index * elements.stride
             : elements.addresses[index];
}

// Stored elements and those of a program. The changed ones are encoded to `out`.
class ElementSides {
 public:
  ElementSides(Output& out, base::ByteSpan old, std::uint32_t type, const Elements& now,
               Patch& patch)
      : out_(out), old_(old), type_(type), new_(now), patch_(patch) {
    if (!out.packed) {
      size_ = out.heap.size_of(type);
      old_count_ = old.size() / size_;
      return;
    }
    for (offsets_.push_back(0); offsets_.back() < old.size(); ++old_count_) {
      offsets_.push_back(offsets_.back() +
                         out.heap.packed_length(type, old.subspan(offsets_.back())));
    }
  }

  std::size_t old_count() const { return old_count_; }
  std::size_t new_count() const { return new_.count; }
  std::size_t confirming_count() const {
    return out_.heap.scanner().owns(type_) ? 1 : confirming_count_of(size_);
  }
  std::size_t count_same(std::size_t old_index, std::size_t new_index, std::size_t most) const {
    Former old = former_at(old_index);
    std::size_t count = 0;
    while (count < most && new_.operations.same(old, address_of(new_, new_index + count))) {
      ++count;
    }
    return count;
  }
  Result<void> change(const Difference& found) {
    if (out_.bytes.empty()) {
      out_.bytes.reserve(found.inserted * size_);
    }
    const std::size_t paired = std::min(found.removed, found.inserted);
    for (std::size_t i = 0; i < paired; ++i) {
      if (count_same(found.old_first + i, found.new_first + i, 1) == 0) {
        VARVE_TRY(merge_pair(found.old_first + i, found.new_first + i));
      }
    }
    return replace({found.old_first + paired, found.removed - paired, found.new_first + paired,
                    found.inserted - paired});
  }
  Result<void> replace(const Difference& found) {
    const std::size_t end = found.old_first + found.removed;
    for (std::size_t i = found.old_first; i < end; ++i) {
      out_.heap.release(type_, out_.packed,
                        old_.subspan(offset_of(i), offset_of(i + 1) - offset_of(i)));
    }
    const std::size_t source = out_.bytes.size();
    for (std::size_t i = 0; i < found.inserted; ++i) {
      VARVE_TRY(new_.operations.encode(out_, address_of(new_, found.new_first + i)));
    }
    const std::size_t offset = offset_of(found.old_first);
    patch_.replace(offset, offset_of(end) - offset, source, out_.bytes.size() - source);
    return {};
  }

 private:
  std::size_t offset_of(std::size_t index) const {
    return out_.packed ? offsets_[index] : index * size_;
  }
  Former former_at(std::size_t index) const {
    return former_of(out_.heap, old_.subspan(offset_of(index)), out_.packed, out_.depth);
  }
  Result<void> merge_pair(std::size_t old_index, std::size_t new_index) {
    Former old = former_at(old_index);
    const std::size_t source = out_.bytes.size();
    VARVE_TRY(new_.operations.merge(out_, old, type_, address_of(new_, new_index)));
    VARVE_ASSERT(old.at == old_.data() + offset_of(old_index + 1));
    const std::size_t offset = offset_of(old_index);
    patch_.replace(offset, offset_of(old_index + 1) - offset, source, out_.bytes.size() - source);
    return {};
  }

  Output& out_;
  base::ByteSpan old_;
  std::uint32_t type_;
  const Elements& new_;
  Patch& patch_;
  std::size_t size_ = 1;  // of a slotted element
  std::size_t old_count_ = 0;
  std::vector<std::size_t> offsets_;  // of packed elements, and of their end
};

}  // namespace

FormerContent take_former_content(Former& old, Layout layout) {
  if (layout == Layout::small) {
    if (*old.at != k_spilled) {
      return {0, take_content(old, layout)};
    }
    ++old.at;
  }
  const auto id = static_cast<Id>(take_number(old, sizeof(Id)));
  return {id, old.owner->invalidated_bytes(id)};
}

const Type& type_at(const Heap& heap, std::uint32_t type) { return heap.table()[type]; }

Former enter_content(Former& old, Layout layout) {
  return former_of(*old.owner, take_former_content(old, layout).bytes, layout != Layout::slotted,
                   old.depth + 1);
}

bool same_content(Former& old, Layout layout, std::span<const std::byte> content) {
  return base::as_text(take_former_content(old, layout).bytes) == base::as_text(content);
}

Result<void> replace_former(Output& out, Former& old, std::uint32_t type, Encoder value) {
  const std::size_t length =
      old.packed ? out.heap.packed_length(type, {old.at, old.end}) : out.heap.size_of(type);
  VARVE_TRY(out.heap.encode_over(type, {old.at, length}, value, out));
  old.at += length;
  return {};
}

Result<void> merge_content(Output& out, Former& old, Layout layout,
                           std::span<const std::byte> content, std::size_t element_bytes) {
  return merge_encoded(out, take_former_content(old, layout), layout, content, element_bytes);
}

Result<void> merge_utf8(Output& out, Former& old, Layout layout, std::string_view text) {
  const FormerContent stored = take_former_content(old, layout);
  if (base::as_text(stored.bytes) != text) {
    VARVE_TRY(check_text(out.heap, text));
  }
  return merge_encoded(out, stored, layout, base::as_bytes(text), 1);
}

Result<void> merge_elements(Output& out, Former& old, std::uint32_t type,
                            const Elements& elements) {
  const TypeShape shape = shape_in(out.heap.table(), type);
  const FormerContent stored = take_former_content(old, shape.layout);
  base::Bytes encoded;
  Output inner{out.heap, encoded, shape.layout != Layout::slotted, out.depth + 1};
  if (inner.packed && !out.heap.scanner().owns(shape.element)) {
    // Encoding the new elements is faster than finding the old ones.
    for (std::size_t i = 0; i < elements.count; ++i) {
      VARVE_TRY(elements.operations.encode(inner, address_of(elements, i)));
    }
    return merge_encoded(out, stored, shape.layout, encoded, 1);
  }
  Patch patch(stored.bytes);
  ElementSides sides(inner, stored.bytes, shape.element, elements, patch);
  VARVE_TRY(merges_at(out.depth) ? Alignment(sides).run()
                                 : sides.replace({0, sides.old_count(), 0, elements.count}));
  return patch.store_content(out, shape.layout, stored.id, encoded);
}

Result<void> put_target(Output& out, Encoder target) {
  base::Bytes encoded;
  Output inner{out.heap, encoded, false, out.depth + 1};
  VARVE_TRY(needs_new_stack(out.depth) ? encode_on_new_stack(inner, target)
                                       : target.encode(inner, target.value));
  VARVE_ASSIGN(const Id id, out.heap.create(encoded));
  put_number(out, id, sizeof id);
  return {};
}

const std::byte* take_target(Input& in) {
  const auto id = static_cast<Id>(take_number(in, sizeof(Id)));
  return id != 0 ? in.heap->bytes(id).data() : nullptr;
}

Result<void> merge_target(Output& out, Former& old, std::uint32_t type, Encoder target) {
  const FormerContent stored = take_former_content(old, Layout::slotted);
  if (stored.id == 0) {
    return put_target(out, target);
  }
  const std::uint32_t target_type = out.heap.table()[type].references.front();
  if (!merges_at(out.depth)) {
    out.heap.release(target_type, false, stored.bytes);
    out.heap.free(stored.id);
    return put_target(out, target);
  }
  base::Bytes encoded;
  Output inner{out.heap, encoded, false, out.depth + 1};
  Former former = former_of(out.heap, stored.bytes, false, inner.depth);
  VARVE_TRY(target.merge(inner, former, target_type, target.value));
  put_number(out, stored.id, sizeof(Id));
  Patch patch(stored.bytes);
  patch.replace(0, stored.bytes.size(), 0, encoded.size());
  return patch.store_allocation(out.heap, stored.id, encoded);
}

}  // namespace varve::kladde::detail
