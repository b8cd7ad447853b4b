// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/write/heap.hpp"

#include <algorithm>
#include <array>
#include <numeric>

#include "base/text_coding.hpp"
#include "io/publish.hpp"
#include "kladde/read/reader.hpp"
#include "kladde/write/journal_writer.hpp"
#include "kladde/write/transaction_body.hpp"

namespace varve::kladde::detail {

namespace {

constexpr std::uint64_t k_image_overhead_bytes = 128;
constexpr unsigned k_snapshot_attempts = 5;

// Grows geometrically, as an insertion would.
template <class Vector>
void reserve_for(Vector& vector, std::size_t size) {
  if (size > vector.capacity()) {
    vector.reserve(std::max(size, 2 * vector.size()));
  }
}

void splice_bytes(Image& image, std::size_t offset, std::size_t removed, base::ByteSpan inserted) {
  auto& bytes = image.bytes;
  const auto at = bytes.begin() + static_cast<std::ptrdiff_t>(offset);
  if (removed == inserted.size()) {
    std::ranges::copy(inserted, at);
    return;
  }
  bytes.insert(bytes.erase(at, at + static_cast<std::ptrdiff_t>(removed)), inserted.begin(),
               inserted.end());
  while (!image.ends.empty() && image.ends.back() >= offset) {
    image.ends.pop_back();
  }
}

TypeTable with_variant_structs(TypeTable table) {
  for (std::size_t type = table.size(); type-- > 0;) {
    for (std::size_t variant = 0; variant < table[type].variants.size(); ++variant) {
      Type fields;
      fields.kind = TypeKind::structure;
      fields.fields = table[type].variants[variant].fields;
      table[type].references.push_back(static_cast<std::uint32_t>(table.size()));
      table.push_back(std::move(fields));
    }
  }
  return table;
}

bool is_packed_text(const TypeTable& table, std::uint32_t type) {
  if (table[type].kind != TypeKind::packed) {
    return false;
  }
  const Type& element = table[table[table[type].references.front()].references.front()];
  return element.kind == TypeKind::primitive && element.primitive == Primitive::character;
}

std::unexpected<Error> allocation_too_large(const std::string& path) {
  return fail(ErrorCode::limit, word::limit, "a container would exceed 2^32-1 bytes", path);
}

Result<void> check_root_type(const Fingerprint& found, const Fingerprint& wanted,
                             const std::string& path) {
  if (found == wanted) {
    return {};
  }
  return fail(ErrorCode::unsupported, "schema-mismatch",
              "the file's root type has the fingerprint " + base::to_hex(found) + ", not " +
                  base::to_hex(wanted) + "; `varve get --root` shows its value",
              path);
}

}  // namespace

Heap::Heap(TypeTable table, std::string path, std::unique_ptr<Store> store)
    : table_(with_variant_structs(std::move(table))),
      reader_(table_),
      path_(std::move(path)),
      guard_(path_),
      store_(std::move(store)) {
  for (std::uint32_t type = 0; type < table_.size(); ++type) {
    sizes_.push_back(static_cast<std::uint32_t>(reader_.fixed_size(type).value_or(0)));
    fixed_.push_back(reader_.fixed_size(type) ? 1 : 0);
    owns_.push_back(reader_.may_point(type));
  }
}

Result<void> Heap::load(std::uint64_t max_bytes) {
  root_ = store_->roots().root_allocation;
  std::uint64_t loaded = 0;
  std::vector<PointerUse> waiting{{root_, 0}};
  while (!waiting.empty()) {
    const PointerUse next = waiting.back();
    waiting.pop_back();
    const auto invalid = [&](const char* reason, const char* what) {
      return fail(ErrorCode::damaged, reason,
                  "allocation " + std::to_string(next.target) + " " + what +
                      "; `varve get --root` shows what can be read",
                  path_);
    };
    if (!store_->exists(next.target)) {
      return invalid(word::dangling, "is pointed to but does not exist");
    }
    const auto [entry, fresh] = images_.try_emplace(next.target);
    if (!fresh || next.target == store_->roots().schema_table) {
      return invalid(word::cycle, "has two owners or is part of a cycle");
    }
    const std::uint32_t size = store_->size(next.target);
    loaded += size + k_image_overhead_bytes;
    if (loaded > max_bytes) {
      return fail(ErrorCode::limit, word::limit,
                  "the value exceeds the memory limit; raise StoreOptions::max_memory_bytes",
                  path_);
    }
    auto& bytes = entry->second.bytes;
    bytes.resize(size);
    VARVE_TRY(store_->read(next.target, 0, bytes));
    const auto value = next.target == root_ ? reader_.read_root(bytes, false)
                                            : reader_.read_target(next.type, bytes, false);
    if (!value || (is_packed_text(table_, next.type) && !base::is_utf8(base::as_text(bytes)))) {
      return invalid(word::value, "does not match its type");
    }
    waiting.insert(waiting.end(), value->pointers.rbegin(), value->pointers.rend());
  }
  return {};
}

// The file is a header that names the roots and a journal of one transaction, published by rename.
Result<void> Heap::write_new_file(io::FileSystem& files, const TypeTable& schema, Encoder initial) {
  VARVE_TRY(io::refuse_existing(files, path_));
  base::Bytes value;
  Output out{*this, value, !is_fixed(0)};
  VARVE_TRY(initial.encode(out, initial.value));
  Header header;
  header.root_fingerprint = type_fingerprint(schema);
  VARVE_ASSIGN(header.root_allocation, create(value));
  VARVE_ASSIGN(const base::Bytes descriptors, encode_type_table(schema));
  VARVE_ASSIGN(header.schema_table, create(descriptors));
  TransactionBody body;
  for (const Edit& edit : edits_) {
    Record record;
    record.kind = RecordKind::write;
    record.id = edit.id;
    body.add(record, at(edit.id).bytes);
  }
  if (body.broken) {
    return fail(ErrorCode::limit, word::limit, "the initial value exceeds 2^32-1 bytes", path_);
  }
  const io::SplitPath split = io::split_path(path_);
  VARVE_ASSIGN(const auto directory, files.open_directory(split.parent));
  VARVE_ASSIGN(auto staged, io::StagedFile::take_up(*directory, "." + split.name + ".new"));
  VARVE_TRY(staged.file().truncate(0));
  std::array<std::byte, k_slot_count * k_page_bytes> slots{};
  encode_slot(std::span(slots).first<k_page_bytes>(), header, std::array{std::byte{0}});
  VARVE_TRY(staged.file().write_at(slots, 0));
  JournalWriter journal;
  journal.begin(header.epoch + 1, header.journal_pointer);
  std::vector<PageNumber> pages(journal.pages_needed(body.bytes.size()));
  std::iota(pages.begin(), pages.end(), header.journal_pointer + 1);
  std::vector<Extent> extents;
  VARVE_TRY(journal.append(staged.file(), body.bytes, pages, extents));
  return staged.publish(split.name, io::Replace::no_under_lock);
}

std::size_t Heap::packed_length(std::uint32_t type, base::ByteSpan bytes) const {
  base::ByteCursor cursor(bytes);
  reader_.take(type, Encoding::packed, cursor, false);
  return cursor.position();
}

Image* Heap::find(Id id) {
  const auto found = images_.find(id);
  return found == images_.end() ? nullptr : &found->second;
}

void Heap::log(EditKind kind, Id id, std::size_t offset, base::ByteSpan removed,
               base::ByteSpan inserted) {
  reserve_for(logged_, logged_.size() + removed.size() + inserted.size());
  edits_.push_back({kind, id, static_cast<std::uint32_t>(offset),
                    static_cast<std::uint32_t>(removed.size()),
                    static_cast<std::uint32_t>(inserted.size()), logged_.size()});
  logged_.insert(logged_.end(), removed.begin(), removed.end());
  logged_.insert(logged_.end(), inserted.begin(), inserted.end());
}

Result<Id> Heap::create(base::ByteSpan bytes) {
  if (bytes.size() > k_max_u32) {
    return allocation_too_large(path_);
  }
  auto id = static_cast<Id>(images_.size() + 1);
  if (!spare_ids_.empty()) {
    id = spare_ids_.back();
    spare_ids_.pop_back();
  } else if (store_) {
    VARVE_ASSIGN(id, store_->fresh_id());
  }
  log(EditKind::create, id, 0, {}, bytes);  // undone whether or not the image exists
  Image& image = images_[id];
  image.bytes.assign(bytes.begin(), bytes.end());
  invalidate(image);
  return id;
}

void Heap::free(Id id) {
  log(EditKind::free, id, 0, at(id).bytes, {});
  images_.erase(id);
}

Result<void> Heap::splice(Id id, std::size_t offset, std::size_t removed, base::ByteSpan inserted) {
  Image& image = images_.at(id);
  const std::size_t new_size = image.bytes.size() - removed + inserted.size();
  if (new_size > k_max_u32) {
    return allocation_too_large(path_);
  }
  reserve_for(image.bytes, new_size);
  const base::ByteSpan bytes = image.bytes;
  const bool at_end = offset + removed == bytes.size();
  const EditKind kind = at_end && removed == 0       ? EditKind::append
                        : at_end && inserted.empty() ? EditKind::truncate
                                                     : EditKind::splice;
  log(kind, id, offset, bytes.subspan(offset, removed), inserted);
  splice_bytes(image, offset, removed, inserted);
  return {};
}

void Heap::release(std::uint32_t type, bool packed, base::ByteSpan bytes) {
  std::vector<PointerUse> owned;
  const auto collect = [&](std::uint32_t of, Encoding encoding, base::ByteSpan value) {
    if (owns_[of]) {
      const auto read = reader_.read(of, encoding, value, false);  // valid since load()
      owned.insert(owned.end(), read->pointers.begin(), read->pointers.end());
    }
  };
  collect(type, packed ? Encoding::packed : Encoding::slotted, bytes);
  while (!owned.empty()) {
    const PointerUse next = owned.back();
    owned.pop_back();
    collect(next.type, Encoding::slotted, at(next.target).bytes);
    free(next.target);
  }
}

std::size_t Heap::begin() {
  ++open_scopes_;
  return edits_.size();
}

void Heap::add_record(const Edit& edit) {
  const auto inserted =
      base::ByteSpan(logged_).subspan(edit.logged_at + edit.removed, edit.inserted);
  if (edit.kind == EditKind::free) {
    transaction_.free(edit.id);
  } else if (edit.kind == EditKind::truncate) {
    transaction_.resize(edit.id, edit.offset);
  } else if (edit.kind == EditKind::splice && edit.removed != edit.inserted) {
    transaction_.splice(edit.id, edit.offset, edit.removed, inserted);
  } else {
    transaction_.write(edit.id, edit.offset, inserted);
  }
}

Result<void> Heap::commit() {
  VARVE_TRY(guard_.check());
  if (open_scopes_ == 1 && !edits_.empty()) {
    transaction_.clear();
    for (auto next = edits_.begin(); next != edits_.end();) {
      // Consecutive appends to one allocation become one record; their bytes are adjacent.
      Edit edit = *next++;
      while (edit.kind == EditKind::append && next != edits_.end() &&
             next->kind == EditKind::append && next->id == edit.id) {
        edit.inserted += next++->inserted;
      }
      add_record(edit);
    }
    VARVE_TRY(store_->commit(transaction_));
    edits_.clear();
    logged_.clear();
  }
  --open_scopes_;
  return {};
}

void Heap::undo(const Edit& edit) {
  if (edit.kind == EditKind::create) {
    images_.erase(edit.id);
    spare_ids_.push_back(edit.id);
  } else {
    Image& image = images_[edit.id];
    splice_bytes(image, edit.offset, edit.inserted,
                 base::ByteSpan(logged_).subspan(edit.logged_at, edit.removed));
    image.index.reset();
    if (edit.id != root_) {
      invalidate(image);
    }
  }
  logged_.resize(edit.logged_at);
}

void Heap::roll_back(std::size_t mark) {
  try {
    for (; guard_.usable() && edits_.size() > mark; edits_.pop_back()) {
      undo(edits_.back());
    }
  } catch (const std::bad_alloc&) {
    guard_.abandon();
  }
  --open_scopes_;
}

Scope::Scope(Heap& heap) : heap_(heap), mark_(heap.begin()) {}

Scope::~Scope() {
  if (!committed_) {
    heap_.roll_back(mark_);
  }
}

Result<void> Scope::commit() {
  VARVE_TRY(heap_.commit());
  committed_ = true;
  return {};
}

void HeapDeleter::operator()(Heap* heap) const {
  std::unique_ptr<Heap> owned(heap);
  heap->guard().leak_if_inherited(owned);
}

Result<void> create_heap(io::FileSystem& files, const std::string& path, const TypeTable& table,
                         Encoder initial) {
  VARVE_TRY(encode_type_table(table));  // refuses a type that cannot be stored
  return Heap(table, path, nullptr).write_new_file(files, table, initial);
}

Result<HeapPointer> open_heap(io::FileSystem& files, const std::string& path,
                              const TypeTable& table, const StoreOptions& options) {
  VARVE_TRY(encode_type_table(table));
  const Fingerprint wanted = type_fingerprint(table);
  // Opening for writing folds the journal, so the type is compared first.
  VARVE_ASSIGN(auto file, files.open_file(path, io::OpenMode::read));
  VARVE_ASSIGN(const Slots slots, read_slots(*file));
  if (slots.governing) {
    VARVE_TRY(check_root_type(slots.slot[*slots.governing].header.root_fingerprint, wanted, path));
  }
  file.reset();
  for (unsigned attempt = 1;; ++attempt) {
    VARVE_ASSIGN(auto store, Store::open(files, path, options));
    VARVE_TRY(check_root_type(store->roots().root_fingerprint, wanted, path));
    HeapPointer heap(new Heap(table, path, std::move(store)));
    if (options.read_only) {
      heap->guard().allow_in_child();
    }
    auto loaded = heap->load(options.max_memory_bytes);
    if (loaded) {
      return heap;
    }
    if (loaded.error().code != ErrorCode::locked || attempt == k_snapshot_attempts) {
      return std::unexpected(std::move(loaded).error());
    }
  }
}

Result<Store*> idle_store(Heap& heap) {
  if (Store* store = heap.idle_store()) {
    return store;
  }
  return fail(ErrorCode::invalid_argument, "transaction",
              "sync, flush, compact and close are not allowed inside a transaction", heap.path());
}

}  // namespace varve::kladde::detail
