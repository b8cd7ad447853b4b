// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/document/heap.hpp"

#include <algorithm>
#include <cstring>

#include "base/assert.hpp"
#include "kladde/codec/layout.hpp"
#include "kladde/document/types/type_shape.hpp"
#include "kladde/write/consolidation.hpp"
#include "kladde/write/store_core.hpp"

namespace varve::kladde::detail {

namespace {

// A compaction takes several syncs, so a smaller value that fills and drains is left alone.
constexpr std::uint64_t k_min_drained_bytes = std::uint64_t{1} << 20;
constexpr std::uint64_t k_min_drained_bytes_on_close = std::uint64_t{64} << 10;

// Grows geometrically, as an insertion would.
template <class Vector>
void reserve_for(Vector& vector, std::size_t size) {
  if (size > vector.capacity()) {
    vector.reserve(std::max(size, 2 * vector.size()));
  }
}

// GapBuffer::prepare_splice() comes first.
void splice_bytes(Image& image, std::size_t offset, std::size_t removed, base::ByteSpan inserted,
                  Cut cut) {
  image.bytes.splice(offset, removed, inserted, cut);
  if (removed == inserted.size()) {
    return;
  }
  while (!image.ends.empty() && image.ends.back() >= offset) {
    image.ends.pop_back();
  }
}

std::unexpected<Error> allocation_too_large(const std::string& path) {
  return fail(ErrorCode::limit, word::limit, "a container would exceed 2^32-1 bytes", path);
}

}  // namespace

Heap::Heap(io::FileSystem& files, std::string path, TypeTable table, const StoreOptions& options,
           std::unique_ptr<Store> store)
    : files_(files.anchored()),
      path_(std::move(path)),
      options_(options),
      declared_(table),
      table_(with_variant_structs(std::move(table))),
      scanner_(table_),
      guard_(path_),
      store_(std::move(store)) {
  for (std::uint32_t type = 0; type < table_.size(); ++type) {
    const auto size = scanner_.reader().fixed_size(type);
    sizes_.push_back(static_cast<std::uint32_t>(size.value_or(0)));
    fixed_.push_back(size ? 1 : 0);
  }
  for (const Type& type : table_) {
    SlotLayout& layout = slots_.emplace_back();
    if (type.kind == TypeKind::pointer && scanner_.slot_bytes(type.references.front()) != 0) {
      const std::uint32_t slot = table_[type.references.front()].references.front();
      const std::vector<TypeField>& fields = table_[slot].fields;
      const bool points = table_[fields[1].type].kind == TypeKind::pointer;
      layout = {sizes_[slot], sizes_[fields[1].type], points, slot, fields[2].type};
      if (!points) {
        layout.key_strings = scanner_.pointer_offsets(fields[1].type);
      }
    }
  }
  if (options.read_only) {
    guard_.allow_in_child();
  }
}

std::size_t Heap::packed_length(std::uint32_t type, base::ByteSpan bytes) const {
  base::ByteCursor cursor(bytes);
  scanner_.reader().take(type, Encoding::packed, cursor, false);
  return cursor.position();
}

Result<Store*> Heap::idle_store() const {
  if (open_scopes_ > 0) {
    return fail(ErrorCode::invalid_argument, "transaction",
                "sync, flush, compact, purge and close are not allowed inside a transaction",
                path_);
  }
  return store_.get();
}

// After this, logging an edit with so many bytes cannot throw.
void Heap::prepare_log(std::size_t bytes) {
  reserve_for(logged_, logged_.size() + bytes);
  reserve_for(edits_, edits_.size() + 1);
}

void Heap::log(EditKind kind, Id id, std::size_t offset, base::ByteSpan removed,
               base::ByteSpan inserted) {
  VARVE_ASSERT(open_scopes_ > 0 || !store_);
  prepare_log(removed.size() + inserted.size());
  edits_.emplace_back() = {kind,
                           Cut::anywhere,
                           id,
                           static_cast<std::uint32_t>(offset),
                           static_cast<std::uint32_t>(removed.size()),
                           static_cast<std::uint32_t>(inserted.size()),
                           0,
                           logged_.size(),
                           charge_bytes_};
  if (!removed.empty()) {
    logged_.insert(logged_.end(), removed.begin(), removed.end());
  }
  logged_.insert(logged_.end(), inserted.begin(), inserted.end());
}

Result<Id> Heap::create(base::ByteSpan bytes) {
  if (bytes.size() > k_max_u32) {
    return allocation_too_large(path_);
  }
  const bool lent = store_ && bytes.size() >= k_min_lent_bytes;
  const base::ByteSpan logged = lent ? base::ByteSpan() : bytes;
  Id id = 0;
  if (!store_) {
    do {
      id = ++last_id_;
    } while (std::ranges::binary_search(reserved_ids_, id));
  } else if (vacant_end_ > vacant_begin_) {
    id = edits_[--vacant_end_].id;
    log(EditKind::refill, id, edits_[vacant_end_].offset, {}, logged);
    edits_[vacant_end_].kind = EditKind::vacate;
  } else if (edits_.size() >= k_max_edits_before_runs) {
    VARVE_ASSIGN(id, create_in_run());
    add_image(id, bytes);
    return id;
  } else {
    if (spare_ids_.empty()) {
      VARVE_ASSIGN(id, store_->fresh_id());
    } else {
      id = spare_ids_.back();
      spare_ids_.pop_back();
    }
    log(EditKind::create, id, 0, {}, logged);  // undone whether or not the image exists
  }
  add_image(id, bytes);
  if (lent) {
    loans_.push_back({edits_.size() - 1, find(id), {}});
    find(id)->loan = static_cast<std::uint32_t>(loans_.size());
  }
  return id;
}

Result<void> Heap::fill(Id id, base::ByteSpan bytes) {
  VARVE_ASSERT(!store_ && images_.size(id) == 0);
  if (bytes.size() > k_max_u32) {
    return allocation_too_large(path_);
  }
  images_.remove(id);
  charge_bytes_ -= k_allocation_charge_bytes;
  add_image(id, bytes);
  return check_charge();
}

void Heap::add_image(Id id, base::ByteSpan bytes) {
  base::copy_bytes(images_.add(id, bytes.size()).data(), bytes.data(), bytes.size());
  charge_bytes_ += bytes.size() + k_allocation_charge_bytes;
}

void Heap::free(Id id) {
  const std::size_t size = images_.size(id);
  prepare_log(0);
  images_.detach(id);
  log(EditKind::free, id, size, {}, {});
  charge_bytes_ -= size + k_allocation_charge_bytes;
}

Result<void> Heap::refill(Id id, base::ByteSpan bytes) {
  vacant_begin_ = edits_.size();
  free(id);
  vacant_end_ = edits_.size();
  VARVE_TRY(create(bytes));
  vacant_end_ = 0;
  return {};
}

Image& Heap::begin_patch(Id id) {
  Image& image = *find(id);
  log(EditKind::reindex, id, 0, {}, {});
  return image;
}

void Heap::note_set(Id id, std::size_t offset, std::size_t length, std::uint32_t type,
                    bool packed) {
  log(EditKind::set, id, offset, {}, {});
  edits_.back().removed = static_cast<std::uint32_t>(length);
  edits_.back().inserted = type;
  edits_.back().indexed = packed ? 1 : 0;
}

Result<void> Heap::splice(Id id, std::size_t offset, std::size_t removed, base::ByteSpan inserted,
                          Cut cut) {
  Image& image = *find(id);
  const std::size_t new_size = image.bytes.size() - removed + inserted.size();
  if (new_size > k_max_u32) {
    return allocation_too_large(path_);
  }
  if (image.loan != 0) {
    loans_[image.loan - 1].original.assign(image.bytes.at(0), image.bytes.at(image.bytes.size()));
    image.loan = 0;
  }
  const base::ByteSpan old = image.bytes.prepare_splice(offset, removed, inserted.size());
  const bool at_end = offset + removed == image.bytes.size();
  const EditKind kind = at_end && removed == 0       ? EditKind::append
                        : at_end && inserted.empty() ? EditKind::truncate
                                                     : EditKind::splice;
  log(kind, id, offset, old, inserted);
  edits_.back().cut = cut;
  splice_bytes(image, offset, removed, inserted, cut);
  charge_bytes_ = charge_bytes_ + inserted.size() - removed;
  return {};
}

template <class Visit>
void Heap::for_each_owned(std::uint32_t type, bool packed, base::ByteSpan value, Visit visit) {
  if (!scanner_.owns(type)) {
    return;
  }
  owned_.clear();
  scanner_.scan(type, packed, value, owned_);  // valid since load()
  while (!owned_.empty()) {
    const PointerUse next = owned_.back();
    owned_.pop_back();
    if (scanner_.owns(next.type)) {
      scanner_.scan(next.type, false, bytes(next.target), owned_);
    }
    visit(next.target);
  }
}

void Heap::release(std::uint32_t type, bool packed, base::ByteSpan value) {
  for_each_owned(type, packed, value, [this](Id id) { free(id); });
}

Result<bool> Heap::encode_over(std::uint32_t type, base::ByteSpan old, Encoder value, Output& out) {
  vacant_begin_ = edits_.size();
  release(type, out.packed, old);
  vacant_end_ = edits_.size();
  const bool owned = vacant_end_ > vacant_begin_;
  VARVE_TRY(value.encode(out, value.value));  // after a failure, roll_back() ends the range
  vacant_end_ = 0;
  return owned;
}

Result<void> Heap::pack_slots(Id map, std::size_t slot_bytes) {
  const base::ByteSpan content = bytes(map);
  base::Bytes& live = scratch();
  for (std::size_t at = 0; at < content.size(); at += slot_bytes) {
    if (content[at] != std::byte{0}) {
      live.insert(live.end(), content.data() + at, content.data() + at + slot_bytes);
    }
  }
  if (live.size() == content.size()) {
    return {};
  }
  Image& image = *find(map);
  log(EditKind::reindex, map, 0, {}, {});
  image.index.reset();
  invalidate(image);
  return splice(map, 0, content.size(), live);
}

void Heap::index_slot(Image& map, std::uint32_t slot) noexcept {
  edits_.back().indexed = slot + 1;
  if (map.index->fits(slot)) {
    map.index->insert(slot);
  } else {
    map.index.reset();
  }
}

void Heap::unindex_slot(Id map, std::uint32_t slot) {
  prepare_log(0);
  find(map)->index->erase(slot);
  log(EditKind::unindex, map, slot, {}, {});
}

void Heap::enter(Walk& walk) {
  walks_.push_back(&walk);
  walk.serial = ++walk_serial_;
  images_.pin();
}

void Heap::leave(Walk& walk) noexcept {
  std::erase(walks_, &walk);
  images_.unpin();
}

void Heap::move_walk(Walk& walk, std::size_t next) {
  log(EditKind::walk, walk.serial, walk.next, {}, {});
  walk.next = next;
}

std::size_t Heap::begin() {
  ++open_scopes_;
  return last_mark_ = edits_.size();
}

// Appends to one allocation become one record, also across the edits of others. So do removals
// from its front, which follow the appends.
void Heap::make_transaction(std::span<const IdRun> runs) {
  transaction_.clear();
  base::Bytes& appended = scratch();
  Id queue = 0;
  std::uint32_t old_end = 0;
  std::uint32_t dropped = 0;
  const auto end_appends = [&] {
    if (!appended.empty()) {
      transaction_.write(queue, old_end, appended);
    }
    if (dropped != 0) {
      transaction_.splice(queue, 0, dropped, {});
    }
    appended.clear();
    queue = dropped = 0;
  };
  auto loan = loans_.begin();
  for (const Edit& edit : edits_) {
    if (edit.kind >= EditKind::run) {
      continue;
    }
    if (!runs.empty() && is_in(runs, edit.id)) {
      loan += loan != loans_.end() && &edits_[loan->edit] == &edit ? 1 : 0;
      continue;
    }
    const bool drops = edit.kind == EditKind::splice && edit.offset == 0 && edit.inserted == 0;
    if ((queue == edit.id) != (drops || edit.kind == EditKind::append) ||
        std::uint64_t{dropped} + edit.offset + edit.inserted > k_max_u32) {
      end_appends();
    }
    const auto inserted =
        base::ByteSpan(logged_).subspan(edit.logged_at + edit.removed, edit.inserted);
    if (loan != loans_.end() && &edits_[loan->edit] == &edit) {
      const base::ByteSpan lent =
          loan->original.empty() ? loan->image->bytes.from(0) : loan->original;
      if (lent.size() < edit.offset) {
        transaction_.resize(edit.id, static_cast<std::uint32_t>(lent.size()));
      }
      StoreCore::of(transaction_)
          .add({.kind = RecordKind::write, .id = edit.id}, lent,
               TransactionBody::Payload::borrowed);
      ++loan;
    } else if (edit.kind == EditKind::append) {
      queue = edit.id;
      old_end = appended.empty() ? edit.offset + dropped : old_end;
      appended.insert(appended.end(), inserted.begin(), inserted.end());
    } else if (drops) {
      queue = edit.id;
      dropped += edit.removed;
    } else if (edit.kind == EditKind::refill) {
      if (edit.inserted < edit.offset) {
        transaction_.resize(edit.id, edit.inserted);
      }
      transaction_.write(edit.id, 0, inserted);
    } else if (edit.kind == EditKind::free) {
      transaction_.free(edit.id);
    } else if (edit.kind == EditKind::truncate) {
      transaction_.resize(edit.id, edit.offset);
    } else if (edit.kind == EditKind::splice && edit.removed != edit.inserted) {
      transaction_.splice(edit.id, edit.offset, edit.removed, inserted);
    } else {
      transaction_.write(edit.id, edit.offset, inserted);
    }
  }
  end_appends();
}

Result<void> Heap::check_charge(std::uint64_t more_bytes) const {
  if (charge_bytes_ + more_bytes <= options_.max_memory_bytes) {
    return {};
  }
  return fail(ErrorCode::limit, word::limit,
              "the value would exceed the memory limit of " +
                  std::to_string(options_.max_memory_bytes) +
                  " bytes, and the file would not open; erase values or raise "
                  "StoreOptions::max_memory_bytes",
              path_);
}

void Heap::forget_edits() noexcept {
  for (const Loan& loan : loans_) {
    loan.image->loan = 0;
  }
  loans_.clear();
  edits_.clear();
  logged_.clear();
  images_.drop_detached();
}

void Heap::shrink_file(std::uint64_t min_peak_bytes, std::uint64_t max_work) {
  StoreCore& core = StoreCore::of(*store_);
  if (options_.consolidate && peak_bytes_ >= min_peak_bytes &&
      charge_bytes_ < peak_bytes_ / k_drained_ratio) {
    peak_bytes_ = 0;
    core.begin_compaction();
  }
  if (core.compaction) {
    // The change is committed. A full disk leaves the store usable, and a failed write poisons it,
    // which the next call reports.
    (void)core.change([&] { return core.continue_compaction(max_work); });
  }
}

Result<void> Heap::close() {
  VARVE_ASSIGN(Store * store, idle_store());
  shrink_file(k_min_drained_bytes_on_close, UINT64_MAX);
  return StoreCore::of(*store).close(StoreCore::DeadJournal::cut);
}

Result<void> Heap::commit() {
  VARVE_TRY(guard_.check());
  if (open_scopes_ == 1 && !edits_.empty()) {
    VARVE_TRY(check_charge());
    const std::vector<IdRun> runs = logged_runs();
    make_transaction(runs);
    VARVE_TRY(runs.empty() ? store_->commit(transaction_) : commit_with(runs));
    const std::uint64_t before = edits_.front().charge_before;
    forget_edits();
    if (const StoreCore& core = StoreCore::of(*store_); charge_bytes_ < before || core.compaction) {
      peak_bytes_ = std::max(peak_bytes_, before);
      guard_.after_commit([&] { shrink_file(k_min_drained_bytes, work_per_flush(core)); });
    }
  }
  --open_scopes_;
  return {};
}

void Heap::undo(const Edit& edit) {
  switch (edit.kind) {
    case EditKind::create:
      images_.remove(edit.id);
      spare_ids_.push_back(edit.id);
      break;
    case EditKind::run:
      for (std::uint32_t i = edit.offset; i-- > 0;) {
        images_.remove(edit.id + i);
        spare_ids_.push_back(edit.id + i);
      }
      break;
    case EditKind::refill:
      images_.remove(edit.id);
      break;
    case EditKind::reindex:
      find(edit.id)->forget_positions();
      find(edit.id)->bytes.close_gap();
      break;
    case EditKind::set:
      for_each_owned(edit.inserted, edit.indexed != 0,
                     images_.bytes_from(edit.id, edit.offset).first(edit.removed),
                     [this](Id id) { invalidated_bytes(id); });
      break;
    case EditKind::vacate:
    case EditKind::free:
      images_.reattach(edit.id);
      break;
    case EditKind::unindex:
      if (const auto& index = find(edit.id)->index) {
        index->insert(edit.offset);
      }
      break;
    case EditKind::walk:
      for (Walk* walk : walks_) {
        walk->next = walk->serial == edit.id ? edit.offset : walk->next;
      }
      break;
    default: {
      Image& image = *find(edit.id);
      if (edit.indexed != 0 && image.index) {
        image.index->erase(edit.indexed - 1);
      }
      image.bytes.prepare_splice(edit.offset, edit.inserted, edit.removed);
      splice_bytes(image, edit.offset, edit.inserted,
                   base::ByteSpan(logged_).subspan(edit.logged_at, edit.removed), edit.cut);
      if (edit.id != root_) {
        invalidate(image);
      }
    }
  }
  logged_.resize(edit.logged_at);
  charge_bytes_ = edit.charge_before;
}

void Heap::roll_back(std::size_t mark) {
  vacant_end_ = 0;
  try {
    for (; guard_.usable() && edits_.size() > mark; edits_.pop_back()) {
      if (!loans_.empty() && loans_.back().edit + 1 == edits_.size()) {
        loans_.pop_back();
      }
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

Result<void> close_heap(Heap& heap) { return heap.close(); }

Result<Store*> idle_store(Heap& heap) { return heap.idle_store(); }

}  // namespace varve::kladde::detail
