// SPDX-License-Identifier: MIT OR Apache-2.0
// The allocations of an open document, all in memory, with transactions over them.
//
// 1. A mutation changes the images at once, so a transaction reads its own writes.
// 2. Each change is logged with the bytes that it removed and inserted.
// 3. A rollback applies the log backwards; the outermost commit turns it into one transaction of
//    the store.
// 4. A change allocates before it logs or edits, so a lack of memory is rolled back too. If the
//    rollback itself runs out of memory, the heap is abandoned.
#pragma once

#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "io/writer_guard.hpp"
#include "kladde/payload/value.hpp"
#include "kladde/state/slot_index.hpp"
#include "varve/kladde_document.hpp"

namespace varve::kladde::detail {

struct Image {
  LargeVector<std::byte> bytes;
  std::uint64_t generation = 0;      // changes when references into it become stale
  std::unique_ptr<SlotIndex> index;  // of a map, once it is needed
  std::vector<std::uint32_t> ends;   // of a packed vector's first elements, as far as known
};

class Heap {
 public:
  // `table` must break no rule. Without a store the heap can build a value but not commit it.
  Heap(TypeTable table, std::string path, std::unique_ptr<Store> store);

  // Reads and validates everything that the store's root reaches.
  Result<void> load(std::uint64_t max_bytes);
  Result<void> write_new_file(io::FileSystem& files, const TypeTable& schema, Encoder initial);

  // The document's types, then one struct per variant of an enum, named by the enum's references.
  const TypeTable& table() const { return table_; }
  const std::string& path() const { return path_; }
  std::uint32_t size_of(std::uint32_t type) const { return sizes_[type]; }
  bool is_fixed(std::uint32_t type) const { return fixed_[type] != 0; }
  // The length of the packed value that `bytes` begin with.
  std::size_t packed_length(std::uint32_t type, base::ByteSpan bytes) const;
  // An empty buffer, which the next call takes back.
  base::Bytes& scratch() {
    scratch_.clear();
    return scratch_;
  }
  io::WriterGuard& guard() { return guard_; }
  Id root() const { return root_; }
  Store* idle_store() const { return open_scopes_ == 0 ? store_.get() : nullptr; }
  // Null if there is no such allocation. Valid until the allocation is freed.
  Image* find(Id id);
  const Image& at(Id id) const { return images_.at(id); }
  // Makes references into the allocation stale.
  void invalidate(Image& image) { image.generation = ++generations_; }

  // Changes; they need an open scope. `inserted` must not point into the image.
  Result<Id> create(base::ByteSpan bytes);
  void free(Id id);
  Result<void> splice(Id id, std::size_t offset, std::size_t removed, base::ByteSpan inserted);
  // Frees everything that `bytes`, a value of that type, owns.
  void release(std::uint32_t type, bool packed, base::ByteSpan bytes);

  // Scopes nest. begin() returns the mark that roll_back() takes; either end closes the scope.
  std::size_t begin();
  Result<void> commit();  // leaves the scope open if it fails
  void roll_back(std::size_t mark);

 private:
  enum class EditKind : std::uint8_t { create, free, splice, append, truncate };
  struct Edit {
    EditKind kind = EditKind::create;
    Id id = 0;
    std::uint32_t offset = 0;
    std::uint32_t removed = 0;
    std::uint32_t inserted = 0;
    std::size_t logged_at = 0;  // in logged_: the removed bytes, then the inserted ones
  };
  void log(EditKind kind, Id id, std::size_t offset, base::ByteSpan removed,
           base::ByteSpan inserted);
  void undo(const Edit& edit);
  void add_record(const Edit& edit);

  TypeTable table_;
  ValueReader reader_;
  std::vector<std::uint32_t> sizes_;  // by type; 0 without a fixed encoding
  std::vector<std::uint8_t> fixed_;   // by type: whether it has a fixed encoding
  std::vector<bool> owns_;            // by type: whether its values can have pointers
  std::string path_;
  io::WriterGuard guard_;
  std::unique_ptr<Store> store_;
  Id root_ = 0;
  std::unordered_map<Id, Image> images_;
  std::uint64_t generations_ = 0;

  unsigned open_scopes_ = 0;
  std::vector<Edit> edits_;
  base::Bytes logged_;
  base::Bytes scratch_;
  std::vector<Id> spare_ids_;  // taken from the store by a transaction that was rolled back
  Transaction transaction_;
};

}  // namespace varve::kladde::detail
