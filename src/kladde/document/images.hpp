// SPDX-License-Identifier: MIT OR Apache-2.0
// The bytes of a document's allocations in memory, by id.
//
// Most allocations are short strings. They are packed into blocks and cost 8 bytes beside their
// own; one becomes an Image only when it is edited in place or a reference points into it.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <unordered_map>
#include <vector>

#include "base/bytes.hpp"
#include "kladde/document/gap_buffer.hpp"
#include "kladde/document/map_index.hpp"
#include "varve/kladde.hpp"

namespace varve::kladde::detail {

struct Image {
  explicit Image(std::size_t size) : bytes(size) {}
  void forget_positions() {
    index.reset();
    ends.clear();
  }

  GapBuffer bytes;
  std::uint64_t generation = 0;     // changes when references into it become stale
  std::uint32_t loan = 0;           // its position in Heap::loans_, plus 1
  std::unique_ptr<MapIndex> index;  // of a map, once it is needed
  std::vector<std::uint32_t> ends;  // of a packed vector's first elements, as far as known
};

// A call that throws has changed nothing.
class Images {
 public:
  static constexpr std::size_t k_max_short_bytes = 256;

  Images() = default;
  ~Images();
  Images(const Images&) = delete;
  Images& operator=(const Images&) = delete;

  // About so many allocations will be added, in any order.
  void expect(std::size_t count) { expected_ = count; }
  bool contains(Id id) const { return handle_of(id) != 0; }
  // Empty if there is no such allocation.
  [[gnu::always_inline]] base::ByteSpan bytes(Id id) const { return bytes_of(handle_of(id)); }
  // The allocation must exist. Moves no byte.
  std::size_t size(Id id) const {
    const Handle handle = handle_of(id);
    return is_short(handle) ? size_of(handle) : image_of(handle)->bytes.size();
  }
  // The bytes from `offset` on, at least to the end of the element there. Moves no byte.
  base::ByteSpan bytes_from(Id id, std::size_t offset) const {
    const Handle handle = handle_of(id);
    return is_short(handle) ? bytes_of(handle).subspan(offset)
                            : image_of(handle)->bytes.from(offset);
  }
  // Null if there is no such allocation. Valid until the allocation is removed.
  Image* open(Id id) {
    const Handle handle = handle_of(id);
    return is_short(handle) ? unpack(id, handle) : image_of(handle);
  }
  // Makes references into the allocation stale.
  void invalidate(Image& image) { image.generation = ++generations_; }
  // The same, and then as bytes(). A short allocation has no references into it.
  base::ByteSpan invalidated_bytes(Id id) {
    const Handle handle = handle_of(id);
    if (handle != 0 && !is_short(handle)) {
      invalidate(*image_of(handle));
    }
    return bytes_of(handle);
  }
  std::vector<Id> ids() const;

  // Exchanges all allocations, and makes all references stale. Neither may be pinned or have
  // detached allocations, and `other` may have no index.
  void replace_by(Images& other) noexcept;

  // The id must be unused. The caller fills the result.
  std::span<std::byte> add(Id id, std::size_t size);
  void remove(Id id) noexcept;
  // Removes an allocation so that reattach() can bring it back, last one first, as it was.
  void detach(Id id);
  void reattach(Id id) noexcept;
  void drop_detached() noexcept;

  // While pinned, the bytes of removed allocations stay readable. Pins nest.
  void pin() { ++pins_; }
  void unpin() noexcept;

 private:
  // 0 is none. An odd handle is a place in the blocks; an even one is the address of an Image.
  using Handle = std::uint64_t;
  static constexpr std::size_t k_page_ids = 1024;
  static constexpr std::size_t k_block_bytes = std::size_t{64} << 10;
  static constexpr std::size_t k_class_bytes = 4;  // short sizes are rounded up to this
  using Page = std::array<Handle, k_page_ids>;

  static bool is_short(Handle handle) { return (handle & 1) != 0; }
  static Image* image_of(Handle handle) { return reinterpret_cast<Image*>(handle); }
  static std::size_t size_of(Handle handle) { return (handle & 0xFFFF) >> 1; }
  static std::size_t class_of(std::size_t size) {
    return (size + k_class_bytes - 1) / k_class_bytes;
  }
  std::span<std::byte> bytes_of(Handle handle) const {
    if (is_short(handle)) {
      return {blocks_[handle >> 32] + ((handle >> 16) & 0xFFFF), size_of(handle)};
    }
    return handle != 0 ? image_of(handle)->bytes.all() : std::span<std::byte>();
  }
  const Handle* find(Id id) const {
    if (id / k_page_ids < pages_.size() && pages_[id / k_page_ids] && far_.empty()) {
      return &(*pages_[id / k_page_ids])[id % k_page_ids];
    }
    return find_anywhere(id);
  }
  const Handle* find_anywhere(Id id) const;
  Handle handle_of(Id id) const {
    const Handle* const handle = find(id);
    return handle != nullptr ? *handle : 0;
  }
  template <class Visit>
  void for_each_image(Visit visit);
  Handle& cell(Id id);
  Image* unpack(Id id, Handle handle);
  std::byte* carve(std::size_t size);
  Handle make_short(std::size_t size);
  Handle make_image(std::size_t size);
  void retire(Handle handle) noexcept;
  void dispose(Handle handle) noexcept;

  std::vector<LargeVector<std::byte>> slabs_;  // the memory of pages_ and blocks_
  std::span<std::byte> spare_;                 // of the last slab
  std::vector<Page*> pages_;
  std::unordered_map<Id, Handle> far_;  // ids far above the others, as a foreign file may have
  std::size_t count_ = 0;
  std::size_t expected_ = 0;
  std::vector<std::byte*> blocks_;
  std::size_t block_used_ = k_block_bytes;
  std::array<std::vector<Handle>, k_max_short_bytes / k_class_bytes + 1> unused_;  // by class
  std::vector<Handle> detached_;
  std::vector<Handle> retired_;  // removed while pinned
  unsigned pins_ = 0;
  std::uint64_t generations_ = 0;
};

}  // namespace varve::kladde::detail
