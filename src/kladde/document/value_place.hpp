// SPDX-License-Identifier: MIT OR Apache-2.0
// Finds the values of a document in its allocations, and edits their bytes.
//
//   container        in its place                              the elements
//   vector, map      a pointer                                 at multiples of their fixed size
//   packed, string   a pointer                                 packed, back to back
//   small            a length byte and the elements, or        packed, back to back
//                    255 and a pointer once it has spilled
//
// A pointer is 0 until the container gets its first element.
#pragma once

#include <vector>

#include "kladde/document/heap.hpp"

namespace varve::kladde::detail {

inline constexpr const char* k_out_of_range = "the index is out of range";
// The reasons for refusing a value.
inline constexpr const char* k_invalid_text = "text";
inline constexpr const char* k_invalid_enum = "enum";

// The length byte of a small container that has an allocation.
inline constexpr std::byte k_spilled{255};
inline constexpr std::size_t k_max_inline_bytes = 128;  // a longer small container spills

struct Spot {
  Id id = 0;
  std::size_t offset = 0;
};

// Where a value is now. Valid until the next change of the heap.
struct ValuePlace {
  Spot spot;
  const std::byte* bytes = nullptr;  // at the spot
  std::uint32_t type = 0;
  bool packed = false;
  std::vector<Spot> smalls = {};  // the small containers whose size includes it, outermost first
};

// Follows the steps of a location into a new `place`. Returns null, or the reason why the location
// names no value. Moving a place instead would cost a map operation a fifth of its time.
[[nodiscard]] const char* locate(const Location& location, ValuePlace& place);

// The same, with the reason as an error.
Result<ValuePlace> place_of(const Location& location);

// What an erasure does with the allocations of the value.
enum class Owned : std::uint8_t { freed, handed_over };
Result<void> erase_elements(const Location& vector, std::size_t index, std::size_t count,
                            Owned owned);
Result<bool> erase_entry(const Location& map, base::ByteSpan key, Owned owned);

// Whether a value of type `outer` can be or contain one of type `inner`.
bool can_contain(const TypeTable& table, std::uint32_t outer, std::uint32_t inner);

// Fails unless the text is UTF-8.
Result<void> check_text(const Heap& heap, std::string_view text);

inline Former former_of(Heap& heap, base::ByteSpan bytes, bool packed, unsigned depth = 0) {
  return {{&heap, bytes.data(), packed, depth}, &heap, bytes.data() + bytes.size()};
}
// Whether set() looks for differences inside a container at this depth, instead of replacing all
// that it has. Each level compares what lies below it again, and cannot change to a new stack.
inline bool merges_at(unsigned depth) {
  constexpr unsigned k_max_merged_depth = 256;
  // A level of merging takes several times the stack of one of encoding, so it is checked sooner.
  constexpr unsigned k_max_unchecked_depth = 6;
  return depth <= k_max_unchecked_depth || (depth < k_max_merged_depth && !is_stack_low());
}
struct FormerContent {
  Id id = 0;  // 0 if the container is empty or stored in place
  base::ByteSpan bytes;
};
// As enter_content().
FormerContent take_former_content(Former& old, Layout layout);

// The encoded value.
base::ByteSpan bytes_of(const Heap& heap, const ValuePlace& place);

// Heap::splice(), after which the small containers around the spot get their new lengths, spill or
// return to their places.
Result<void> splice_within(Heap& heap, Spot spot, std::size_t removed, base::ByteSpan inserted,
                           std::span<const Spot> smalls);

// The elements of the container at a place. A splice invalidates it.
class Container {
 public:
  Container(Heap& heap, ValuePlace place);

  std::size_t size_bytes() const {
    return image_ != nullptr ? image_->bytes.size() : inline_.size();
  }
  // The bytes from `offset` on, at least to the end of the element there.
  base::ByteSpan from(std::size_t offset) const {
    return image_ != nullptr ? image_->bytes.from(offset) : inline_.subspan(offset);
  }
  std::uint32_t element() const { return element_; }
  bool packed() const { return packed_; }
  // What a reference to a packed element compares to detect that it is stale.
  std::uint64_t generation() const { return image_ != nullptr && !small_ ? image_->generation : 0; }

  std::size_t count() const { return seek(SIZE_MAX).first; }
  // The offset of an element, or of the end if `index` is count(); nullopt beyond that.
  std::optional<std::size_t> offset_of(std::size_t index) const;
  ValuePlace place_at(std::size_t offset) const;
  // A reference to a part of a slotted element.
  Location location_at(std::size_t offset, std::uint32_t type) const {
    return {&heap_, content_.id, static_cast<std::uint32_t>(offset),
            type,   type,        image_->generation};
  }

  // Makes references to the elements stale.
  void invalidate() const;
  // Makes the allocation if the container needs one.
  Result<void> splice(std::size_t offset, std::size_t removed, base::ByteSpan inserted) const;

 private:
  // Passes up to `index` elements; returns their number and length.
  std::pair<std::size_t, std::size_t> seek(std::size_t index) const;
  std::vector<Spot> smalls_of_elements() const;

  Heap& heap_;
  ValuePlace place_;
  Spot content_;  // id 0 if there is neither an allocation nor inline content
  base::ByteSpan inline_;
  Image* image_ = nullptr;
  std::uint32_t element_ = 0;
  bool packed_ = false;
  bool small_ = false;
};

}  // namespace varve::kladde::detail
