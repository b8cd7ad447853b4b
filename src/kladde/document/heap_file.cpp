// SPDX-License-Identifier: MIT OR Apache-2.0
// A document's file as a whole: creating, reloading and replacing it.
//
// A migration and a purge replace the file in the same steps, under the old file's lock:
// 1. Write every allocation into a new store under a staging name, and fold and close it.
// 2. Load it, which verifies every page.
// 3. Rename it over the old file, and sync the directory.
// A crash leaves the old or the new file, and perhaps the staging file, which the next run reuses.
#include <algorithm>
#include <array>
#include <cerrno>
#include <numeric>

#include "base/assert.hpp"
#include "base/ensure.hpp"
#include "engine/files/replace_file.hpp"
#include "io/take_after.hpp"
#include "kladde/document/heap.hpp"
#include "kladde/write/store_core.hpp"

namespace varve::kladde::detail {

namespace {

// Of one transaction into a replacement.
constexpr std::uint64_t k_copy_bytes = std::uint64_t{256} << 10;

// A locked staging file that is a store with this header and no allocations.
Result<io::StagedFile> stage_store(io::Directory& directory, const std::string& name,
                                   const Header& header) {
  auto taken = io::StagedFile::take_up(directory, "." + name + ".new");
  if (!taken && taken.error().code == ErrorCode::locked) {
    return fail(ErrorCode::locked, "locked", "another process is creating the file; try again",
                directory.path() + "/" + name);
  }
  VARVE_ASSIGN(auto staged, std::move(taken));
  VARVE_TRY(staged.file().truncate(0));
  std::array<std::byte, k_slot_count * k_page_bytes> slots{};
  encode_slot(std::span(slots).first<k_page_bytes>(), header, std::array{std::byte{0}});
  VARVE_TRY(staged.file().write_at(slots, 0));
  return staged;
}

// Writes allocations into a store in transactions of bounded size.
class StoreFiller {
 public:
  StoreFiller(Store& store, std::uint64_t max_memory_bytes)
      : store_(store),
        step_bytes_(std::clamp<std::uint64_t>(max_memory_bytes / 16, 1, k_copy_bytes)) {}

  Result<void> add(Id id, base::ByteSpan bytes) {
    constexpr std::size_t k_record_bytes = 16;  // about, without the payload
    std::size_t done = 0;
    do {
      const auto part = bytes.subspan(done, std::min(bytes.size() - done, step_bytes_));
      transaction_.write(id, static_cast<std::uint32_t>(done), part);
      done += part.size();
      pending_bytes_ += part.size() + k_record_bytes;
      if (pending_bytes_ >= step_bytes_) {
        VARVE_TRY(commit());
      }
    } while (done < bytes.size());
    return {};
  }
  Result<void> commit() {
    VARVE_TRY(store_.commit(transaction_));
    transaction_.clear();
    pending_bytes_ = 0;
    return {};
  }

 private:
  Store& store_;
  std::size_t step_bytes_;
  Transaction transaction_;
  std::size_t pending_bytes_ = 0;
};

}  // namespace

// Encodes a value and its schema into a heap without a store.
Result<Roots> Heap::build(const TypeTable& schema, Encoder value) {
  base::Bytes encoded;
  Output out{*this, encoded, !is_fixed(0)};
  VARVE_TRY(value.encode(out, value.value));
  Roots roots;
  roots.root_fingerprint = type_fingerprint(schema);
  VARVE_ASSIGN(roots.root_allocation, create(encoded));
  VARVE_TRY(check_charge());
  VARVE_ASSIGN(const base::Bytes descriptors, encode_type_table(schema));
  VARVE_ASSIGN(roots.schema_table, create(descriptors));
  return roots;
}

// The file is a header that names the roots and a journal of one transaction, published by rename.
Result<void> Heap::write_new_file(const TypeTable& schema, Encoder initial) {
  VARVE_TRY(io::refuse_existing(files_, path_));
  VARVE_ASSIGN(const Roots roots, build(schema, initial));
  Header header;
  header.root_fingerprint = roots.root_fingerprint;
  header.root_allocation = roots.root_allocation;
  header.schema_table = roots.schema_table;
  TransactionBody body;
  for (const Id id : images_.ids()) {
    Record record;
    record.kind = RecordKind::write;
    record.id = id;
    body.add(record, bytes(id));
  }
  if (body.broken || body.bytes.size() > options_.max_memory_bytes) {
    return fail(ErrorCode::limit, word::limit,
                "the initial value exceeds the memory limit or 2^32-1 bytes", path_);
  }
  const io::SplitPath split = io::split_path(path_);
  VARVE_ASSIGN(const auto directory, files_.open_directory(split.parent));
  VARVE_ASSIGN(auto staged, stage_store(*directory, split.name, header));
  JournalWriter journal;
  journal.begin(header.epoch + 1, header.journal_pointer);
  std::vector<PageNumber> pages(journal.pages_needed(body.bytes.size()));
  std::iota(pages.begin(), pages.end(), header.journal_pointer + 1);
  std::vector<Extent> extents;
  VARVE_TRY(journal.append(staged.file(), body.bytes, pages, extents));
  return staged.publish(split.name, io::Replace::no_under_lock);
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

// `carried` are copied from the old file. Returns the epoch of the new one.
Result<std::uint64_t> Heap::replace_file(const Images& images, const std::vector<Id>& carried,
                                         const Roots& roots) {
  const StoreCore& old = StoreCore::of(*store_);
  const io::SplitPath split = io::split_path(path_);
  VARVE_ASSIGN(const auto directory, files_.open_directory(split.parent));
  VARVE_ASSIGN(const io::FileIdentity named, directory->identity_of(split.name));
  VARVE_ASSIGN(const io::FileIdentity opened, old.file->identity());
  if (!named.same_object(opened)) {
    return fail(ErrorCode::invalid_argument, "path",
                "the path is a symbolic link or names another file by now; open the document by "
                "the file's own path",
                path_);
  }
  Header header;
  header.format_version = old.header.format_version;
  // The next epoch that belongs in slot 0. A backup then sees that the file has not gone back.
  header.epoch = (old.header.epoch | 1) + 1;
  VARVE_ASSIGN(auto staged, stage_store(*directory, split.name, header));
  VARVE_TRY(io::take_after(staged.file(), *directory, split.name, io::MadeFor::writing));
  VARVE_TRY(staged.file().unlock());
  const std::string staged_path = split.parent + "/" + staged.name();
  std::uint64_t epoch = 0;
  const auto build = [&]() -> Result<void> {
    VARVE_ASSIGN(const auto store, Store::open(files_, staged_path, options_));
    StoreFiller filler(*store, options_.max_memory_bytes);
    for (const Id id : images.ids()) {
      VARVE_TRY(filler.add(id, images.bytes(id)));
    }
    for (const Id id : carried) {
      base::Bytes content(store_->size(id));
      VARVE_TRY(store_->read(id, 0, content));
      VARVE_TRY(filler.add(id, content));
    }
    VARVE_TRY(filler.commit());
    store->set_roots(roots);
    VARVE_TRY(store->compact());
    VARVE_TRY(StoreCore::of(*store).flush_to_both_slots());
    VARVE_TRY(store->close());
    epoch = store->status().epoch;
    return {};
  };
  const auto verify = [&]() -> Result<void> {
    const auto world =
        load_world(staged.file(), load_request_for(options_), Policy::strict(staged_path));
    if (!world && world.error().code != ErrorCode::damaged) {
      return std::unexpected(world.error());
    }
    if (!world || !*world || (*world)->header.epoch != epoch) {
      return model::reads_back_wrong(staged_path);
    }
    StoreCore::of(*store_).poisoned = true;  // from here on, its file may have lost its name
    return {};
  };
  auto replaced = model::replace_file(staged, split.name, io::Replace::yes, build, verify);
  if (!replaced && replaced.error().system_errno == EBUSY) {
    replaced.error().path = path_;
    replaced.error().message =
        "the file is a mount point, so it cannot be replaced; mount its directory instead";
  }
  VARVE_TRY(replaced);
  return epoch;
}

Result<void> Heap::migrate(const TypeTable& schema, Encoder value) {
  VARVE_ASSIGN(std::vector<Id> carried, foreign_ids());
  std::erase(carried, store_->roots().schema_table);
  Heap fresh(files_, path_, schema, options_, nullptr);
  fresh.reserved_ids_ = carried;
  VARVE_ASSIGN(Roots roots, fresh.build(schema, value));
  if (std::ranges::binary_search(carried, store_->roots().consolidator_state)) {
    roots.consolidator_state = store_->roots().consolidator_state;
  }
  VARVE_TRY(replace_file(fresh.images_, carried, roots));
  return {};
}

Result<HeapPointer> Heap::in_memory(const TypeTable& table, Encoder value) const {
  HeapPointer fresh(new Heap(files_, path_, table, options_, nullptr));
  // With the same id, references to the root survive a refresh that converts the value again.
  fresh->root_ = root_;
  fresh->reserved_ids_ = {root_};
  base::Bytes encoded;
  Output out{*fresh, encoded, !fresh->is_fixed(0)};
  VARVE_TRY(value.encode(out, value.value));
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

bool sorts_maps(const Heap& heap) { return heap.sorts_maps(); }

Result<base::Sha256> Heap::digest_of(const TypeTable& schema, Encoder value) const {
  Heap fresh(files_, path_, schema, options_, nullptr);
  fresh.sorts_maps_ = true;
  VARVE_TRY(fresh.build(schema, value));
  base::Sha256Stream hash;
  for (const Id id : fresh.images_.ids()) {
    hash.update(base::sha256(fresh.bytes(id)));
  }
  return hash.digest();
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
  VARVE_ASSIGN(const std::uint64_t epoch, replace_file(images_, carried, store_->roots()));
  forget_edits();
  VARVE_ASSIGN(auto store, open_document_store(files_, path_, options_));
  if (store->status().epoch != epoch) {
    return fail(ErrorCode::locked, "locked",
                "the file was purged, but another writer has changed it since; open it again",
                path_);
  }
  store_ = std::move(store);
  spare_ids_.clear();
  return {};
}

Result<void> create_heap(io::FileSystem& files, const std::string& path, const TypeTable& table,
                         Encoder initial, const StoreOptions& options) {
  VARVE_TRY(encode_type_table(table));  // refuses a type that cannot be stored
  return Heap(files, path, table, options, nullptr).write_new_file(table, initial);
}

Result<void> create_missing_heap(io::FileSystem& files, const std::string& path,
                                 const TypeTable& table, Encoder initial,
                                 const StoreOptions& options) {
  if (options.read_only || files.identity_of(path)) {
    return {};
  }
  const auto created = create_heap(files, path, table, initial, options);
  return !created && created.error().system_errno == EEXIST && files.identity_of(path)
             ? Result<void>()
             : created;
}

Result<void> Heap::reload() {
  VARVE_ASSIGN(const HeapPointer fresh,
               reopen ? reopen() : open_heap(files_, path_, declared_, options_));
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
