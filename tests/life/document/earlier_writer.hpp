// SPDX-License-Identifier: MIT OR Apache-2.0
// Writes a document with the file operations of Varve 0.8, whose new files have a dead journal and
// whose values are overwritten whole. Users have such files, and most kept stories need their
// layout, because a story's damage hits a random offset.
#pragma once

#include <new>

#include "base/endian.hpp"
#include "io/forwarding.hpp"
#include "io/publish.hpp"
#include "kladde/document/heap.hpp"
#include "kladde/write/store_core.hpp"
#include "tests/sim/simulated.hpp"

namespace varve::test::earlier_writer {

using namespace kladde;

template <class T>
struct LocatedRef : Ref<T> {
  using Ref<T>::location;
};
template <class T>
kladde::detail::Location location_of(const Ref<T>& reference) {
  return LocatedRef<T>{reference}.location();
}

// For opening a document, at which 0.8 did not sync the directory. A story's crash counts that
// call.
class FilesWithoutDirectorySyncs final : public io::ForwardingFileSystem {
 public:
  using ForwardingFileSystem::ForwardingFileSystem;

  Result<std::unique_ptr<io::Directory>> open_directory(const std::string& path) override {
    VARVE_ASSIGN(auto directory, inner().open_directory(path));
    return std::make_unique<UnsyncedDirectory>(std::move(directory));
  }
  // The writer's other files, such as a saved header, are made through this.
  io::FileSystem& anchored() override { return inner().anchored(); }

 private:
  struct UnsyncedDirectory final : io::ForwardingDirectory {
    using ForwardingDirectory::ForwardingDirectory;
    Result<void> sync() override { return {}; }
  };
};

inline Result<io::StagedFile> stage(io::Directory& directory, const std::string& name,
                                    const Header& header) {
  VARVE_ASSIGN(auto staged, io::StagedFile::take_up(directory, "." + name + ".new"));
  VARVE_TRY(staged.file().truncate(0));
  std::array<std::byte, k_slot_count * k_page_bytes> slots{};
  encode_slot(std::span(slots).first<k_page_bytes>(), header, std::array{std::byte{0}});
  VARVE_TRY(staged.file().write_at(slots, 0));
  return staged;
}

// A header, and a journal with the root and the types. The value of T must be all zeros.
template <class T>
Result<void> create(io::FileSystem& files, const std::string& path) {
  const TypeTable types = Document<T>::types();
  const Header header{
      .root_allocation = 1, .schema_table = 2, .root_fingerprint = type_fingerprint(types)};
  VARVE_ASSIGN(const base::Bytes descriptors, encode_type_table(types));
  TransactionBody body;
  body.add({.kind = RecordKind::write, .id = 1}, base::Bytes(kladde::detail::Codec<T>::size));
  body.add({.kind = RecordKind::write, .id = 2}, descriptors);
  VARVE_TRY(io::refuse_existing(files, path));
  const io::SplitPath split = io::split_path(path);
  VARVE_ASSIGN(const auto directory, files.open_directory(split.parent));
  VARVE_ASSIGN(auto staged, stage(*directory, split.name, header));
  JournalWriter journal;
  journal.begin(header.epoch + 1, header.journal_pointer);
  std::vector<Extent> extents;
  VARVE_TRY(journal.append(staged.file(), body.bytes, {}, extents));
  return staged.publish(split.name, io::Replace::no_under_lock);
}

// Opens a document whose newer header may be lost, which Document::open() refuses.
template <class T>
Result<Document<T>> open_older_state(io::FileSystem& files, const std::string& path,
                                     const StoreOptions& options) {
  using kladde::detail::HeapPointer;
  VARVE_TRY(kladde::detail::root_type_in(files, path));
  VARVE_ASSIGN(auto store, StoreCore::open(files, path, options,
                                           {.cache_pages = 512,
                                            .stay_pinned = true,
                                            .short_pauses = true,
                                            .end_pages_on_request = EndPages::of_this_run}));
  HeapPointer heap(
      new kladde::detail::Heap(files, path, Document<T>::types(), options, std::move(store)));
  VARVE_TRY(heap->load({}));
  // No public call makes a document of a heap, so another document gets this one.
  io::SimulatedFileSystem scratch;
  VARVE_ASSIGN(auto document, Document<T>::create(scratch, "/scratch"));
  static_assert(sizeof document == sizeof heap);
  *std::launder(reinterpret_cast<HeapPointer*>(&document)) = std::move(heap);
  return document;
}

// As up to 0.9: it writes no sync marker, and continues from the older header if the newer one is
// lost. `options` must defer syncs.
template <class T>
Result<Document<T>> open(io::FileSystem& files, const std::string& path,
                         const StoreOptions& options) {
  auto document = Document<T>::open(files, path, options);
  if (!document && document.error().reason == word::other_slot) {
    return open_older_state<T>(files, path, options);
  }
  if (document) {
    VARVE_ASSIGN(Store * store, location_of(document->root()).heap->idle_store());
    StoreCore::of(*store).marks_syncs = false;
  }
  return document;
}

template <class M>
Result<void> put(const Ref<M>& map, const typename M::key_type& key,
                 const typename M::mapped_type& value) {
  return kladde::detail::put_entry(location_of(map), kladde::detail::key_view(key),
                                   kladde::detail::encoder_of(value));
}

template <class T>
Result<void> close(Document<T>& document) {
  VARVE_ASSIGN(Store * store, location_of(document.root()).heap->idle_store());
  return store->close();
}

// Commits the heap's allocations and the store's other ones to the empty store at `path`.
inline Result<void> copy_and_compact(io::FileSystem& files, const std::string& path,
                                     const kladde::detail::Heap& heap, Store& old,
                                     const StoreOptions& options) {
  VARVE_ASSIGN(const auto store, Store::open(files, path, options));
  Transaction all;
  for (const Id id : heap.images().ids()) {
    all.write(id, 0, heap.bytes(id));
  }
  for (const Id id : old.ids()) {
    if (base::Bytes content(old.size(id)); !heap.images().contains(id)) {
      VARVE_TRY(old.read(id, 0, content));
      all.write(id, 0, content);
    }
  }
  VARVE_TRY(store->commit(all));
  store->set_roots(old.roots());
  VARVE_TRY(store->compact());
  VARVE_TRY(StoreCore::of(*store).flush_to_both_slots());
  return store->close();
}

// `map` is the only one in the document, and a field of its root.
template <class T, class M>
Result<void> purge(FilesWithoutDirectorySyncs& files, Document<T>& document, const Ref<M>& map,
                   const StoreOptions& options) {
  const kladde::detail::Location place = location_of(map);
  kladde::detail::Heap& heap = *place.heap;
  const std::string path = heap.path();
  VARVE_ASSIGN(Store * old, heap.idle_store());
  StoreCore& core = StoreCore::of(*old);
  VARVE_TRY(core.check_writer());
  if (const auto stored = heap.stored_schema(); !stored &&
                                                stored.error().reason == word::type_table &&
                                                old->exists(old->roots().schema_table)) {
    VARVE_TRY(heap.store_schema(Document<T>::types()));
  }
  {
    const kladde::detail::Scope undone(heap);
    if (const Id slots = base::u32le(&heap.bytes(place.id)[place.offset]); slots != 0) {
      VARVE_TRY(heap.pack_slots(slots, heap.slots_of(place.type).slot_bytes));
    }
    const io::SplitPath split = io::split_path(path);
    VARVE_ASSIGN(const auto directory, files.inner().open_directory(split.parent));
    VARVE_ASSIGN(const bool is_named, core.file->is_at_path());
    if (!is_named) {
      return fail(ErrorCode::invalid_argument, "path", "the path names another file by now");
    }
    VARVE_ASSIGN(auto staged,
                 stage(*directory, split.name, {.epoch = (core.header.epoch | 1) + 1}));
    VARVE_TRY(staged.file().unlock());
    VARVE_TRY(copy_and_compact(files, split.parent + "/" + staged.name(), heap, *old, options));
    VARVE_TRY(staged.publish(split.name, io::Replace::yes));
  }
  VARVE_ASSIGN(document, open<T>(files, path, options));
  return {};
}

}  // namespace varve::test::earlier_writer
