// SPDX-License-Identifier: MIT OR Apache-2.0
// The changes to the bytes of one allocation. They are collected while the old bytes are still
// being read, and then made together, in the way that costs the journal and the flush least.
#pragma once

#include <vector>

#include "kladde/document/value_place.hpp"

namespace varve::kladde::detail {

// The number of leading bytes that are equal, up to `most`.
std::size_t count_equal_bytes(const std::byte* one, const std::byte* other, std::size_t most);

class Patch {
 public:
  // `old` must stay unchanged until the patch is stored.
  explicit Patch(base::ByteSpan old) : old_(old), new_bytes_(old.size()) {}

  // Replaces `removed` old bytes by the `inserted` ones at `source_offset` of the source, which is
  // passed later. Offsets must ascend.
  void replace(std::size_t offset, std::size_t removed, std::size_t source_offset,
               std::size_t inserted);

  // Each of these ends the patch, and needs an open scope.
  // The old bytes are the content of a container with the allocation `id`, or 0 if it has none.
  // Encodes the container as put_content() does.
  Result<void> store_content(Output& out, Layout layout, Id id, base::ByteSpan source);
  // The old bytes are all of the allocation `id`.
  Result<void> store_allocation(Heap& heap, Id id, base::ByteSpan source);

  // Whether the index of a map, or the known ends of packed elements, become wrong.
  bool moves_elements = false;
  // Whether the source is all of the new content, and not only the inserted bytes.
  bool has_complete_source = false;

 private:
  friend Result<void> patch_value(Heap&, const ValuePlace&, base::ByteSpan, base::ByteSpan);
  struct Change {
    std::size_t offset = 0;
    std::size_t removed = 0;
    std::size_t source_offset = 0;
    std::size_t inserted = 0;
    bool resizes() const { return removed != inserted; }
  };

  // The new content, in `source` or in `buffer`.
  base::ByteSpan applied(base::ByteSpan source, base::Bytes& buffer) const;
  // Narrows the changes to the bytes that differ. Returns false, and keeps them, if writing all the
  // content is cheaper.
  bool narrow(base::ByteSpan source);

  base::ByteSpan old_;
  std::size_t new_bytes_;
  std::vector<Change> changes_;
};

// Changes the value at `place` from the bytes `old` to `now`. Needs an open scope.
Result<void> patch_value(Heap& heap, const ValuePlace& place, base::ByteSpan old,
                         base::ByteSpan now);

}  // namespace varve::kladde::detail
