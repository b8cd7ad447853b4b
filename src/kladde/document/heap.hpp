// SPDX-License-Identifier: MIT OR Apache-2.0
// The allocations of an open document, all in memory, with transactions over them.
//
// 1. A mutation changes the images at once, so a transaction reads its own writes.
// 2. Each change is logged with the bytes that it removed and inserted. Changes of a map's index
//    and of an iteration's position are logged too.
// 3. A rollback applies the log backwards; the outermost commit turns it into one transaction of
//    the store.
// 4. A change allocates before it logs or edits, so a lack of memory is rolled back too. If the
//    rollback itself runs out of memory, the heap is abandoned.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "io/writer_guard.hpp"
#include "kladde/document/images.hpp"
#include "kladde/document/replica.hpp"
#include "kladde/document/value_scan.hpp"
#include "varve/kladde_document.hpp"

namespace varve::kladde::detail {

// A map or a file is rewritten once its content has shrunk by this factor, so the erasures before
// pay for the work.
inline constexpr std::size_t k_drained_ratio = 4;

// A value that this process has just written to a new file. Opening that file takes the value from
// here, instead of loading it.
struct WrittenValue {
  HeapPointer heap;  // without a store; null if no file was written
  io::FileIdentity file = {};
  std::uint64_t epoch = 0;
  Roots roots = {};
};

// What a replacement does with the old file; see earlier_file.hpp.
enum class OldFile : std::uint8_t { kept, dropped, purged };

class Heap {
 public:
  // `table` must break no rule. Without a store the heap can build a value but not commit it.
  Heap(io::FileSystem& files, std::string path, TypeTable table, const StoreOptions& options,
       std::unique_ptr<Store> store);

  // The calls on whole files, in heap_load.cpp and heap_file.cpp.
  // Reads and validates all that the root reaches, unless the store has exactly `written`.
  Result<void> load(WrittenValue written);
  static Result<WrittenValue> write_new_file(HeapPointer fresh, const TypeTable& schema,
                                             Encoder initial);
  // Replaces the file by one with this type and value, and closes the heap.
  Result<WrittenValue> migrate(TypeTable schema, Encoder value, OldFile old_file);
  // A heap without a store that has this type and value. Its root has the same id as this one's.
  Result<HeapPointer> in_memory(const TypeTable& table, Encoder value) const;
  // Makes this heap, from in_memory(), the value of the file that `source` has open for reading.
  void stand_in_for(Heap& source);
  // An empty heap of the same types that has no store, and encodes invalid values too.
  HeapPointer lenient_heap() const;
  bool is_lenient() const { return is_lenient_; }
  Result<void> purge();
  Result<void> close();
  // See Document::refresh(); in replica.cpp.
  Result<bool> refresh();
  // For a reader: refresh() loads the file again by this function, which must give the same type.
  std::function<Result<HeapPointer>()> reopen;
  // From refuse_stored(), until decoding_error() takes it.
  mutable std::optional<Error> decoding_refusal;
  // Takes over StoreStatus::lost_header from earlier openings of the same call, which a migration
  // has closed, and updates `earlier` for the next one.
  void carry_lost_header(std::string& earlier);
  // The descriptors in the file, with their names and lineage; empty if the file has none.
  Result<TypeTable> stored_schema() const;
  // Durably replaces them by a table with the same fingerprint.
  Result<void> store_schema(const TypeTable& schema);

  // The document's types, then one struct per variant of an enum, named by the enum's references.
  const TypeTable& table() const { return table_; }
  const ValueScanner& scanner() const { return scanner_; }
  const std::string& path() const { return path_; }
  std::uint32_t size_of(std::uint32_t type) const { return sizes_[type]; }
  bool is_fixed(std::uint32_t type) const { return fixed_[type] != 0; }
  // `type` must be that of a map.
  const SlotLayout& slots_of(std::uint32_t type) const { return slots_[type]; }
  // The length of the packed value that `bytes` begin with.
  std::size_t packed_length(std::uint32_t type, base::ByteSpan bytes) const;
  // An empty buffer, which the next call takes back.
  base::Bytes& scratch() {
    scratch_.clear();
    return scratch_;
  }
  io::WriterGuard& guard() { return guard_; }
  Id root() const { return root_; }
  // Fails inside a transaction.
  Result<Store*> idle_store() const;
  const Images& images() const { return images_; }
  // Null if there is no such allocation. Valid until the allocation is freed.
  Image* find(Id id) { return images_.open(id); }
  base::ByteSpan bytes(Id id) const { return images_.bytes(id); }
  // Makes references into the allocation stale.
  void invalidate(Image& image) { images_.invalidate(image); }
  base::ByteSpan invalidated_bytes(Id id) { return images_.invalidated_bytes(id); }
  // Builds the index if the map has none.
  MapIndex& index_of(Image& map, const SlotLayout& layout) const {
    if (!map.index) {
      map.index = std::make_unique<MapIndex>(images_, map.bytes.slots(), layout);
    }
    return *map.index;
  }

  // Changes; they need an open scope. `inserted` must not point into the image.
  Result<Id> create(base::ByteSpan bytes);
  // Without a store: gives an allocation that was created empty its bytes.
  Result<void> fill(Id id, base::ByteSpan bytes);
  // Fails if the value, with so many bytes more, exceeds the memory limit.
  Result<void> check_charge(std::uint64_t more_bytes = 0) const;
  void free(Id id);
  // Gives an allocation other bytes, and keeps those that it owns.
  Result<void> refill(Id id, base::ByteSpan bytes);
  // Precedes splices that may leave the gap inside an element, or move a map's keys. A rollback
  // repairs both, and until then the caller does.
  Image& begin_patch(Id id);
  // Precedes a set() by differences of the value at this place. Even if nothing differs, the commit
  // then fails where a change would, and a rollback makes the references into the value stale.
  void note_set(Id id, std::size_t offset, std::size_t length, std::uint32_t type, bool packed);
  Result<void> splice(Id id, std::size_t offset, std::size_t removed, base::ByteSpan inserted,
                      Cut cut = Cut::anywhere);
  // Removes the dead slots of a map, if it has any.
  Result<void> pack_slots(Id map, std::size_t slot_bytes);
  // Releases `old` and encodes `value`, whose allocations take over the released ids: the store
  // sees overwrites. Returns whether `old` owned any allocation.
  Result<bool> encode_over(std::uint32_t type, base::ByteSpan old, Encoder value, Output& out);
  // Frees everything that `bytes`, a value of that type, owns.
  void release(std::uint32_t type, bool packed, base::ByteSpan bytes);
  // For a map that has an index: right after the splice that wrote the slot.
  void index_slot(Image& map, std::uint32_t slot) noexcept;
  // The same, before the slot is released.
  void unindex_slot(Id map, std::uint32_t slot);

  // The iterations in progress, outermost first.
  const std::vector<Walk*>& walks() const { return walks_; }
  void enter(Walk& walk);
  void leave(Walk& walk) noexcept;
  // Needs an open scope.
  void move_walk(Walk& walk, std::size_t next);

  // Scopes nest. begin() returns the mark that roll_back() takes; either end closes the scope.
  std::size_t begin();
  Result<void> commit();  // leaves the scope open if it fails
  void roll_back(std::size_t mark);

 private:
  friend class Replica;
  // What an allocation counts against StoreOptions::max_memory_bytes, beside its bytes.
  static constexpr std::uint64_t k_allocation_charge_bytes = 128;
  enum class EditKind : std::uint8_t {
    create,
    free,    // `offset` is the size
    refill,  // a create that takes over a vacated id; `offset` is the former size
    splice,
    append,
    truncate,
    // These give no record of their own.
    run,      // creates `offset` allocations from `id` on; see heap_bulk.cpp
    unindex,  // `offset` is the slot
    vacate,   // a free whose id was taken over
    reindex,  // the slots of a map, or the elements of a vector, may have moved
    set,      // see note_set(); `removed` is the length, `inserted` the type, `indexed` packed
    walk,     // `id` is the walk's serial number and `offset` its former position
  };
  struct Edit {
    EditKind kind = EditKind::create;
    Cut cut = Cut::anywhere;
    Id id = 0;
    std::uint32_t offset = 0;
    std::uint32_t removed = 0;
    std::uint32_t inserted = 0;
    std::uint32_t indexed = 0;        // the slot of a map that it wrote, plus 1
    std::size_t logged_at = 0;        // in logged_: the removed bytes, then the inserted ones
    std::uint64_t charge_before = 0;  // charge_bytes_ before the edit
  };
  // The log does not copy the bytes of a large new allocation, unless they change before the
  // commit.
  static constexpr std::size_t k_min_lent_bytes = 1024;
  struct Loan {
    std::size_t edit = 0;  // that created it
    Image* image = nullptr;
    base::Bytes original;  // empty while the image has these bytes
  };
  void prepare_log(std::size_t bytes);
  void log(EditKind kind, Id id, std::size_t offset, base::ByteSpan removed,
           base::ByteSpan inserted);
  void add_image(Id id, base::ByteSpan bytes);
  void undo(const Edit& edit);
  // Calls visit(id) for each allocation that the value owns, after it has read that allocation.
  template <class Visit>
  void for_each_owned(std::uint32_t type, bool packed, base::ByteSpan value, Visit visit);
  // In heap_bulk.cpp.
  static constexpr std::size_t k_max_edits_before_runs = 4096;
  struct IdRun {
    Id first = 0;
    std::uint32_t count = 0;
  };
  Result<Id> create_in_run();
  // Ascending.
  std::vector<IdRun> logged_runs() const;
  static bool is_in(std::span<const IdRun> runs, Id id);
  Result<void> commit_with(std::span<const IdRun> runs);
  // Leaves out the allocations of `runs`.
  void make_transaction(std::span<const IdRun> runs);
  // Makes the logged changes final in memory.
  void forget_edits() noexcept;
  // Begins to compact the file if the value has drained from a charge of at least `min_peak_bytes`,
  // and continues a compaction by about so much work.
  void shrink_file(std::uint64_t min_peak_bytes, std::uint64_t max_work);

  Result<void> load_all(std::span<const PointerUse> uses, std::vector<PointerUse>& found);
  bool apply_foreign(std::span<const Record> records, base::ByteSpan bytes);
  Result<void> reload();
  Result<Roots> build(const TypeTable& schema, Encoder value);
  Result<void> drop_dead_slots();
  Result<std::vector<Id>> foreign_ids() const;
  Result<WrittenValue> replace_file(const Images& images, const std::vector<Id>& carried,
                                    const Roots& roots, OldFile old_file);
  Result<bool> take_written(WrittenValue& written);

  io::FileSystem& files_;
  std::string path_;
  StoreOptions options_;
  TypeTable declared_;  // as the constructor got it
  TypeTable table_;
  ValueScanner scanner_;
  std::vector<std::uint32_t> sizes_;  // by type; 0 without a fixed encoding
  std::vector<std::uint8_t> fixed_;   // by type: whether it has a fixed encoding
  std::vector<SlotLayout> slots_;     // by type, for maps
  io::WriterGuard guard_;
  std::unique_ptr<Store> store_;
  Id root_ = 0;
  Images images_;
  std::uint64_t charge_bytes_ = 0;  // what opening would count for the value
  std::uint64_t peak_bytes_ = 0;    // the highest charge that was lowered since shrink_file() ran
  std::vector<Walk*> walks_;
  std::uint32_t walk_serial_ = 0;

  unsigned open_scopes_ = 0;
  std::vector<Edit> edits_;
  std::size_t last_mark_ = 0;  // from begin(); no open scope has a later one
  // During encode_over(): the range of edits_ with the frees whose ids create() may take.
  std::size_t vacant_begin_ = 0;
  std::size_t vacant_end_ = 0;
  base::Bytes logged_;
  std::vector<Loan> loans_;
  base::Bytes scratch_;
  std::vector<PointerUse> owned_;  // for_each_owned()'s stack
  std::vector<Id> spare_ids_;      // taken from the store, but not in use
  Id last_id_ = 0;                 // without a store
  std::vector<Id> reserved_ids_;   // without a store: not handed out; ascending
  bool is_lenient_ = false;
  Transaction transaction_;
  std::unique_ptr<Replica> replica_;  // from the first change that refresh() applies
  bool must_reload_ = false;          // a refresh has failed
  bool stands_in_ = false;            // the images are not the store's allocations
};

// The calls that open a heap, in heap_open.cpp.

inline constexpr const char* k_schema_mismatch = "schema-mismatch";
inline constexpr const char* k_unknown_version = "unknown-version";

// The fingerprint in the governing header; nullopt without one, which opening the store reports.
// Fails if the only header that names a root is corrupt.
Result<std::optional<Fingerprint>> root_type_in(io::FileSystem& files, const std::string& path);
// `accept` may refuse the store before a byte of it has changed.
Result<std::unique_ptr<Store>> open_document_store(
    io::FileSystem& files, const std::string& path, const StoreOptions& options,
    const std::function<Result<void>(Store&)>& accept = nullptr);
// Writes no file if there is one, or if another process creates it first.
Result<WrittenValue> create_missing_file(io::FileSystem& files, const std::string& path,
                                         const TypeTable& table, Encoder initial,
                                         const StoreOptions& options);
// As Heap::stored_schema().
Result<TypeTable> schema_in(Store& store, const StoreOptions& options, const std::string& path);
// Opens the store read-only, whatever the options say, and so changes no byte.
Result<std::unique_ptr<Store>> peek_at(io::FileSystem& files, const std::string& path,
                                       StoreOptions options);
// Opens the store, and loads its value as the type that `choose` returns for it. If `choose` fails,
// no byte has changed. If a writer cannot open the store, as when it is locked, but `choose`
// refuses it when it is opened for reading, that refusal is the error: waiting for the lock would
// not help.
using ChooseType = std::function<Result<TypeTable>(Store& store)>;
Result<HeapPointer> load_heap_or_explain(io::FileSystem& files, const std::string& path,
                                         const StoreOptions& options, const ChooseType& choose,
                                         WrittenValue written);
// As open_heap().
Result<HeapPointer> open_written_heap(io::FileSystem& files, const std::string& path,
                                      const TypeTable& table, const StoreOptions& options,
                                      std::uint32_t version, WrittenValue written);
// The descriptors of a file; empty if they cannot be read.
TypeTable readable_schema(io::FileSystem& files, const std::string& path,
                          const StoreOptions& options);

}  // namespace varve::kladde::detail
