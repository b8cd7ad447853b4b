// SPDX-License-Identifier: MIT OR Apache-2.0
// A document's file as a whole: creating, reloading and replacing it.
//
// A migration and a purge replace the file in the same steps, under the old file's lock:
// 1. Write every allocation into a new store under a staging name.
// 2. Load it, which verifies every page.
// 3. Delete the previous earlier file. Keep the old file as the next one, or else delete the saved
//    tails of its journal.
// 4. Rename it over the old file, and sync the directory.
// A crash leaves the old or the new file, and perhaps the staging file, which the next run reuses.
#include <algorithm>
#include <cerrno>
#include <tuple>

#include "base/assert.hpp"
#include "base/ensure.hpp"
#include "base/whole_number.hpp"
#include "engine/files/aside.hpp"
#include "engine/files/replace_file.hpp"
#include "io/access.hpp"
#include "io/take_after.hpp"
#include "kladde/document/earlier_file.hpp"
#include "kladde/document/heap.hpp"
#include "kladde/document/types/versions.hpp"
#include "kladde/document/value_path.hpp"
#include "kladde/write/new_file.hpp"
#include "kladde/write/store_core.hpp"

namespace varve::kladde::detail {

namespace {

// A locked, empty staging file.
Result<io::StagedFile> stage_store(io::Directory& directory, const std::string& name) {
  auto taken = io::StagedFile::take_up(directory, "." + name + ".new");
  if (!taken && taken.error().code == ErrorCode::locked) {
    return fail(ErrorCode::locked, "locked", "another process is creating the file; try again",
                directory.path() + "/" + name);
  }
  VARVE_ASSIGN(auto staged, std::move(taken));
  VARVE_TRY(staged.file().truncate(0));
  return staged;
}

// Fails unless `file` verifies, and is at `epoch`.
Result<void> read_back(const io::File& file, std::uint64_t epoch, const StoreOptions& options) {
  const auto world = load_world(file, load_request_for(options), Policy::strict(file.path()));
  if (!world && world.error().code != ErrorCode::damaged) {
    return std::unexpected(world.error());
  }
  if (!world || !*world || (*world)->header.epoch != epoch) {
    return model::reads_back_wrong(file.path());
  }
  return {};
}

// Their names begin with their offset. What a salvage has put into the same folder stays, because
// it may be the only copy of a lost value.
Result<void> remove_saved_tails(io::Directory& directory, const std::string& name) {
  const std::string folder = model::folder_next_to(name);
  const auto saved = directory.open_directory(folder);
  if (!saved) {
    const int reason = saved.error().system_errno;
    if (reason == ENOENT || reason == ENAMETOOLONG || reason == ENOTDIR) {
      return {};
    }
    return std::unexpected(saved.error());
  }
  VARVE_ASSIGN(const auto entries, (*saved)->list());
  bool is_emptied = true;
  for (const io::DirectoryEntry& entry : entries) {
    if (base::whole_number<std::uint64_t>(entry.name.substr(0, entry.name.find('-')))) {
      VARVE_TRY((*saved)->remove_file(entry.name));
    } else {
      is_emptied = false;
    }
  }
  VARVE_TRY((*saved)->sync());
  return is_emptied ? directory.remove_directory(folder) : Result<void>();
}

Result<WrittenValue> create_file(io::FileSystem& files, const std::string& path,
                                 const TypeTable& table, Encoder initial,
                                 const StoreOptions& options) {
  VARVE_TRY(encode_type_table(table));  // refuses a type that cannot be stored
  return Heap::write_new_file(HeapPointer(new Heap(files, path, table, options, nullptr)), table,
                              initial);
}

}  // namespace

// Encodes a value and its schema into a heap without a store.
Result<Roots> Heap::build(const TypeTable& schema, Encoder value) {
  base::Bytes encoded;
  Output out{*this, encoded, !is_fixed(0)};
  if (auto done = value.encode(out, value.value); !done) {
    return with_value_path(std::move(done).error(), *this, {.spot = {}, .encoder = value});
  }
  Roots roots;
  roots.root_fingerprint = type_fingerprint(schema);
  VARVE_ASSIGN(roots.root_allocation, create(encoded));
  VARVE_TRY(check_charge());
  VARVE_ASSIGN(const base::Bytes descriptors, encode_type_table(schema));
  if (descriptors.size() > options_.max_memory_bytes) {
    return fail(ErrorCode::limit, word::limit, "the schema exceeds the memory limit", path_);
  }
  VARVE_ASSIGN(roots.schema_table, create(descriptors));
  return roots;
}

Result<WrittenValue> Heap::write_new_file(HeapPointer fresh, const TypeTable& schema,
                                          Encoder initial) {
  Heap& heap = *fresh;
  VARVE_TRY(io::refuse_existing(heap.files_, heap.path_));
  WrittenValue written{std::move(fresh)};
  VARVE_ASSIGN(written.roots, heap.build(schema, initial));
  const io::SplitPath split = io::split_path(heap.path_);
  VARVE_ASSIGN(const auto directory, heap.files_.open_directory(split.parent));
  VARVE_ASSIGN(auto staged, stage_store(*directory, split.name));
  const std::vector<Id> ids = heap.images_.ids();
  VARVE_ASSERT(std::ranges::is_sorted(ids));
  const NewFileContent content{ids, [&](Id id) { return heap.bytes(id); }, written.roots};
  VARVE_ASSIGN(written.epoch, write_new_store(staged.file(), Header(), content, heap.options_));
  VARVE_ASSIGN(written.file, staged.file().identity());
  VARVE_TRY(staged.publish(split.name, io::Replace::no_under_lock));
  return written;
}

// The allocations that are no part of the value, ascending. Fails unless the file may be replaced.
Result<std::vector<Id>> Heap::foreign_ids() const {
  VARVE_TRY(guard_.check());
  VARVE_ASSIGN(Store * store, idle_store());
  VARVE_TRY(StoreCore::of(*store).change([] { return Result<void>(); }));
  if (!walks_.empty()) {
    return fail(ErrorCode::invalid_argument, "transaction", "purge is not allowed inside for_each",
                path_);
  }
  std::vector<Id> ids = store->ids();
  std::erase_if(ids, [&](Id id) { return images_.contains(id); });
  return ids;
}

// `carried` are copied from the old file. The result has no heap.
Result<WrittenValue> Heap::replace_file(const Images& images, const std::vector<Id>& carried,
                                        const Roots& roots, OldFile old_file) {
  StoreCore& old = StoreCore::of(*store_);
  const io::SplitPath split = io::split_path(io::resolve_last_component(files_, path_));
  VARVE_ASSIGN(const auto directory, files_.open_directory(split.parent));
  VARVE_ASSIGN(const io::FileIdentity named, directory->identity_of(split.name));
  VARVE_ASSIGN(const io::FileIdentity opened, old.file->identity());
  if (!named.same_object(opened)) {
    return fail(ErrorCode::invalid_argument, "path",
                "the path names another file by now; open the document again", path_);
  }
  Header header;
  header.format_version = old.header.format_version;
  // The next epoch that belongs in slot 0. A backup then sees that the file has not gone back.
  header.epoch = (old.header.epoch | 1) + 1;
  VARVE_ASSIGN(auto staged, stage_store(*directory, split.name));
  VARVE_TRY(io::take_after(staged.file(), *directory, split.name, io::MadeFor::writing));
  // Without its descriptors, a document only lacks one sign about the earlier file.
  const TypeTable stored = stored_schema().value_or(TypeTable());
  WrittenValue written{.heap = nullptr, .roots = roots};
  VARVE_ASSIGN(written.file, staged.file().identity());
  const auto build = [&]() -> Result<void> {
    Images foreign;
    for (const Id id : carried) {
      VARVE_TRY(store_->read(id, 0, foreign.add(id, store_->size(id))));
    }
    std::vector<Id> ids = images.ids();
    ids.insert(ids.end(), carried.begin(), carried.end());
    std::ranges::sort(ids);
    const auto bytes_of = [&](Id id) { return (images.contains(id) ? images : foreign).bytes(id); };
    VARVE_ASSIGN(written.epoch,
                 write_new_store(staged.file(), header, {ids, bytes_of, roots}, options_));
    return {};
  };
  const auto verify = [&]() -> Result<void> {
    VARVE_TRY(read_back(staged.file(), written.epoch, options_));
    // A purge promises that the erased values are gone, but a conversion must let the program
    // start.
    if (auto removed = remove_earlier_file(*directory, split.name, stored);
        !removed && old_file == OldFile::purged) {
      return removed;
    }
    if (old_file == OldFile::kept) {
      std::ignore = keep_earlier_file(*directory, split.name, *old.file);
    } else if (auto removed = remove_saved_tails(*directory, split.name);
               !removed && old_file == OldFile::purged) {
      return removed;
    }
    old.poisoned = true;  // from here on, its file may have lost its name
    return {};
  };
  auto replaced = model::replace_file(staged, split.name, io::Replace::yes, build, verify);
  if (!replaced && replaced.error().system_errno == EBUSY) {
    replaced.error().path = path_;
    replaced.error().message =
        "the file is a mount point, so it cannot be replaced; mount its directory instead";
  }
  VARVE_TRY(replaced);
  return written;
}

Result<WrittenValue> Heap::migrate(TypeTable schema, Encoder value, OldFile old_file) {
  VARVE_ASSIGN(std::vector<Id> carried, foreign_ids());
  std::erase(carried, store_->roots().schema_table);
  if (old_file == OldFile::kept) {
    schema = with_mark(std::move(schema), earlier_mark_of(*StoreCore::of(*store_).file));
  }
  HeapPointer fresh(new Heap(files_, path_, schema, options_, nullptr));
  fresh->reserved_ids_ = carried;
  VARVE_ASSIGN(Roots roots, fresh->build(schema, value));
  if (std::ranges::binary_search(carried, store_->roots().consolidator_state)) {
    roots.consolidator_state = store_->roots().consolidator_state;
  }
  VARVE_ASSIGN(WrittenValue written, replace_file(fresh->images_, carried, roots, old_file));
  written.heap = std::move(fresh);
  return written;
}

HeapPointer Heap::lenient_heap() const {
  HeapPointer fresh(new Heap(files_, path_, declared_, options_, nullptr));
  fresh->is_lenient_ = true;
  return fresh;
}

Result<HeapPointer> Heap::in_memory(const TypeTable& table, Encoder value) const {
  HeapPointer fresh(new Heap(files_, path_, table, options_, nullptr));
  // With the same id, references to the root survive a refresh that converts the value again.
  fresh->root_ = root_;
  fresh->reserved_ids_ = {root_};
  base::Bytes encoded;
  Output out{*fresh, encoded, !fresh->is_fixed(0)};
  if (auto done = value.encode(out, value.value); !done) {
    return with_value_path(std::move(done).error(), *fresh, {.spot = {}, .encoder = value});
  }
  fresh->add_image(root_, encoded);
  VARVE_TRY(fresh->check_charge());
  return fresh;
}

void Heap::carry_lost_header(std::string& earlier) {
  std::string& own = StoreCore::of(*store_).lost_header;
  if (own.empty()) {
    own = earlier;
  }
  earlier = own;
}

void Heap::stand_in_for(Heap& source) {
  VARVE_ASSERT(options_.read_only && !store_);
  store_ = std::move(source.store_);
  stands_in_ = true;
}

Result<TypeTable> Heap::stored_schema() const { return schema_in(*store_, options_, path_); }

Result<void> Heap::store_schema(const TypeTable& schema) {
  Roots roots = store_->roots();
  VARVE_ENSURE(type_fingerprint(schema) == roots.root_fingerprint);
  VARVE_ASSIGN(const base::Bytes encoded, encode_type_table(schema));
  if (roots.schema_table == 0) {
    VARVE_ASSIGN(roots.schema_table, store_->fresh_id());
  }
  Transaction change;
  change.splice(roots.schema_table, 0, store_->size(roots.schema_table), encoded);
  VARVE_TRY(store_->commit(change));
  store_->set_roots(roots);
  return store_->flush();
}

// A dead slot still has the key and the value that were erased.
Result<void> Heap::drop_dead_slots() {
  std::vector<PointerUse> waiting;
  scanner_.scan(0, !is_fixed(0), bytes(root_), waiting);
  while (!waiting.empty()) {
    const PointerUse next = waiting.back();
    waiting.pop_back();
    const base::ByteSpan content = bytes(next.target);
    if (scanner_.owns(next.type)) {
      scanner_.scan(next.type, false, content, waiting);
    }
    if (const std::size_t slot_bytes = scanner_.slot_bytes(next.type); slot_bytes != 0) {
      VARVE_TRY(pack_slots(next.target, slot_bytes));
    }
  }
  return {};
}

Result<void> Heap::purge() {
  VARVE_ASSIGN(const std::vector<Id> carried, foreign_ids());
  if (const auto stored = stored_schema(); !stored && stored.error().reason == word::type_table &&
                                           store_->exists(store_->roots().schema_table)) {
    VARVE_TRY(store_schema(declared_));  // salvage has left zeros in its place
  }
  const Scope scope(*this);  // undoes the edits unless they are in the new file
  VARVE_TRY(drop_dead_slots());
  VARVE_ASSIGN(const WrittenValue written,
               replace_file(images_, carried, store_->roots(), OldFile::purged));
  forget_edits();
  VARVE_ASSIGN(auto store, open_document_store(files_, path_, options_));
  if (store->status().epoch != written.epoch) {
    return fail(ErrorCode::locked, "locked",
                "the file was purged, but another writer has changed it since; open it again",
                path_);
  }
  store_ = std::move(store);
  spare_ids_.clear();
  return {};
}

Result<WrittenValue> create_missing_file(io::FileSystem& files, const std::string& path,
                                         const TypeTable& table, Encoder initial,
                                         const StoreOptions& options) {
  if (options.read_only || files.identity_of(path)) {
    return WrittenValue();
  }
  auto created = create_file(files, path, table, initial, options);
  if (!created && created.error().system_errno == EEXIST && files.identity_of(path)) {
    return WrittenValue();
  }
  return created;
}

Result<HeapPointer> create_heap(io::FileSystem& files, const std::string& path,
                                const TypeTable& table, Encoder initial,
                                const StoreOptions& options) {
  VARVE_ASSIGN(WrittenValue written, create_file(files, path, table, initial, options));
  return open_written_heap(files, path, table, options, 1, std::move(written));
}

Result<void> Heap::reload() {
  VARVE_ASSERT(reopen != nullptr);
  VARVE_ASSIGN(const HeapPointer fresh, reopen());
  const std::uint64_t generation = find(root_)->generation;
  Image& root = *fresh->find(fresh->root_);
  images_.replace_by(fresh->images_);
  if (std::exchange(root_, fresh->root_) == fresh->root_) {
    root.generation = generation;
  }
  store_.swap(fresh->store_);
  charge_bytes_ = fresh->charge_bytes_;
  stands_in_ = fresh->stands_in_;
  replica_.reset();
  return {};
}

Result<void> purge_heap(Heap& heap) { return heap.purge(); }

}  // namespace varve::kladde::detail
