// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/document/replica.hpp"

#include <algorithm>

#include "kladde/document/heap.hpp"
#include "kladde/read/epoch_pin.hpp"
#include "kladde/state/id_order.hpp"
#include "kladde/write/store_core.hpp"

namespace varve::kladde::detail {

namespace {

// Added to the type of a map's key, which must not change while its slot is in the index.
constexpr std::uint32_t k_key_mark = std::uint32_t{1} << 31;
constexpr std::uint32_t k_untyped = UINT32_MAX;

}  // namespace

Replica::Replica(Heap& heap) : heap_(heap), foreign_(heap.store_->ids()) {
  std::erase_if(foreign_, [&](Id id) { return heap.images_.contains(id); });
  foreign_.shrink_to_fit();
  std::vector<PointerUse> all{{heap.root_, 0}};
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (heap.scanner_.owns(all[i].type & ~k_key_mark)) {
      scan(all[i].type, heap.bytes(all[i].target));
      all.insert(all.end(), found_.begin(), found_.end());
    }
  }
  found_ = std::vector<PointerUse>();
  for (const std::uint32_t i : order_by(std::span<const PointerUse>(all), &PointerUse::target)) {
    types_[all[i].target] = all[i].type;
  }
}

// Validates an allocation, or some of its elements, and sets found_ to the pointers.
bool Replica::scan(std::uint32_t type, base::ByteSpan bytes) {
  found_.clear();
  type &= ~k_key_mark;
  const TypeTable& table = heap_.table_;
  const std::size_t slot_bytes = heap_.scanner_.slot_bytes(type);
  const std::vector<std::size_t> key_pointers =
      slot_bytes != 0
          ? heap_.scanner_.pointer_offsets(table[table[type].references.front()].fields[1].type)
          : std::vector<std::size_t>();
  if (key_pointers.empty()) {
    return heap_.scanner_.scan(type, type == 0 && !heap_.is_fixed(0), bytes, found_);
  }
  for (; bytes.size() >= slot_bytes; bytes = bytes.subspan(slot_bytes)) {
    std::size_t next = found_.size();  // the key's pointers come first
    if (!heap_.scanner_.scan(type, false, bytes.first(slot_bytes), found_)) {
      return false;
    }
    for (const std::size_t offset : key_pointers) {
      if (next < found_.size() && base::u32le(&bytes[1 + offset]) != 0) {
        found_[next++].type |= k_key_mark;
      }
    }
  }
  return bytes.empty();
}

void Replica::count(const PointerUse& pointer, int change) {
  const auto entry =
      batch_.balance.try_emplace(std::uint64_t{pointer.type} << 32 | pointer.target).first;
  entry->second += change;
  if (entry->second == 0) {
    batch_.balance.erase(entry);
  }
  if (change < 0 && (pointer.type & k_key_mark) != 0) {
    batch_.released_keys.insert(pointer.target);
  }
}

void Replica::count_found(int change) {
  for (const PointerUse& pointer : found_) {
    count(pointer, change);
  }
}

Replica::Splice Replica::splice_of(const Record& record, base::ByteSpan bytes, std::size_t size) {
  const bool resizes = record.kind == RecordKind::resize;
  const std::size_t wanted = resizes ? record.length : record.offset;
  const std::size_t offset = std::min(wanted, size);
  if (resizes) {
    return {offset, size - offset, wanted - offset, {}};
  }
  const std::size_t removed = record.kind == RecordKind::splice ? record.old_length : record.length;
  return {offset, std::min(removed, size - offset), wanted - offset,
          bytes.subspan(record.payload_position, record.length)};
}

void Replica::splice_into(base::Bytes& bytes, const Splice& splice) {
  const std::size_t length = splice.padding + splice.inserted.size();
  const auto at = bytes.begin() + static_cast<std::ptrdiff_t>(splice.offset);
  if (length > splice.removed) {
    bytes.insert(at, length - splice.removed, std::byte{0});
  } else {
    bytes.erase(at, at + static_cast<std::ptrdiff_t>(splice.removed - length));
  }
  base::copy_bytes(bytes.data() + splice.offset + splice.padding, splice.inserted.data(),
                   splice.inserted.size());
}

void Replica::unindex(const Record& record) {
  const auto type = types_.find(record.id);
  const std::size_t slot_bytes = type != types_.end() && type->second < k_key_mark
                                     ? heap_.scanner_.slot_bytes(type->second)
                                     : 0;
  Image* const map = slot_bytes != 0 ? heap_.find(record.id) : nullptr;
  if (map == nullptr || !map->index) {
    return;
  }
  if (record.kind != RecordKind::write || record.length == 0) {
    return map->index.reset();
  }
  auto& slots = batch_.unindexed[record.id];
  const std::size_t end = std::size_t{record.offset} + record.length;
  for (auto slot = static_cast<std::uint32_t>(record.offset / slot_bytes); slot * slot_bytes < end;
       ++slot) {
    if (slots.insert(slot).second && slot * slot_bytes < map->bytes.size() &&
        *map->bytes.at(slot * slot_bytes) != std::byte{0}) {
      map->index->erase(slot);
    }
  }
}

void Replica::reindex() {
  for (const auto& [id, slots] : batch_.unindexed) {
    Image* const map = heap_.find(id);
    for (auto slot = slots.begin(); map != nullptr && map->index && slot != slots.end(); ++slot) {
      if (!map->index->fits(*slot)) {
        map->index.reset();
      } else if (*map->bytes.at(*slot * heap_.scanner_.slot_bytes(types_.at(id))) != std::byte{0}) {
        map->index->insert(*slot);
      }
    }
  }
}

void Replica::drop_indexes() noexcept {
  for (const auto& [id, slots] : batch_.unindexed) {
    heap_.find(id)->index.reset();
  }
}

// Returns false, having changed nothing, unless the splice leaves valid elements of the same type.
bool Replica::edit_elements(Id id, std::uint32_t type, Splice splice) {
  if (type >= k_key_mark || heap_.table_[type].kind != TypeKind::sequence) {
    return false;
  }
  const std::size_t element_bytes = heap_.size_of(heap_.table_[type].references.front());
  // An allocation that is overwritten whole may have been given to a value of another type.
  if (splice.removed == heap_.images_.size(id)) {
    return false;
  }
  Image& image = *heap_.find(id);
  const std::size_t from = splice.offset / element_bytes * element_bytes;
  const std::size_t to =
      (splice.offset + splice.removed + element_bytes - 1) / element_bytes * element_bytes;
  const base::ByteSpan old = image.bytes.prepare_splice(from, to - from, 0);
  base::Bytes fresh(old.begin(), old.end());
  splice.offset -= from;
  splice_into(fresh, splice);
  if (!scan(type, fresh)) {
    return false;
  }
  const std::vector<PointerUse> added = found_;
  scan(type, old);
  if (!heap_.splice(id, from, to - from, fresh,
                    heap_.scanner_.slot_bytes(type) != 0 ? Cut::anywhere : Cut::between_elements)) {
    return false;
  }
  heap_.invalidate(image);
  count_found(-1);
  found_ = added;
  count_found(1);
  return true;
}

void Replica::loosen(Id id) {
  const std::uint32_t type = std::exchange(types_.at(id), k_untyped);
  const base::ByteSpan bytes = heap_.bytes(id);
  if (type >= k_key_mark) {
    batch_.changed_keys.push_back(id);
  } else if (heap_.scanner_.owns(type)) {
    scan(type, bytes);
    count_found(-1);
  }
  count({id, type}, 1);
  batch_.loose[id].assign(bytes.data(), bytes.data() + bytes.size());
  heap_.free(id);
}

bool Replica::apply_one(const Record& record, base::ByteSpan bytes) {
  const Id id = record.id;
  // A Document writes neither copies nor moves.
  if (record.has_source() || std::ranges::binary_search(foreign_, id)) {
    return false;
  }
  const bool typed = heap_.images_.contains(id);
  if (record.kind == RecordKind::free) {
    if (typed) {
      loosen(id);
    }
    batch_.loose.erase(id);
    return true;
  }
  const Splice splice =
      splice_of(record, bytes, typed ? heap_.images_.size(id) : batch_.loose[id].size());
  batch_.padding_bytes += splice.padding;
  if (batch_.padding_bytes > heap_.options_.max_memory_bytes) {
    return false;
  }
  if (typed) {
    if (edit_elements(id, types_.at(id), splice)) {
      return true;
    }
    loosen(id);
  }
  splice_into(batch_.loose[id], splice);
  return true;
}

bool Replica::adopt_all() {
  std::vector<PointerUse> waiting;
  for (const auto& [pointer, balance] : batch_.balance) {
    waiting.push_back({static_cast<Id>(pointer), static_cast<std::uint32_t>(pointer >> 32)});
  }
  while (!waiting.empty()) {
    const auto [id, type] = waiting.back();
    waiting.pop_back();
    const auto entry = batch_.balance.find(std::uint64_t{type} << 32 | id);
    if (entry == batch_.balance.end() || entry->second < 0) {
      continue;
    }
    const auto loose = batch_.loose.extract(id);
    if (entry->second > 1 || !loose || loose.mapped().size() > k_max_u32 ||
        !scan(type, loose.mapped())) {
      return false;
    }
    batch_.balance.erase(entry);
    count_found(1);
    waiting.insert(waiting.end(), found_.begin(), found_.end());
    types_[id] = type;
    heap_.log(Heap::EditKind::refill, id, 0, {}, {});
    heap_.add_image(id, loose.mapped());
  }
  return batch_.balance.empty() && batch_.loose.empty();
}

bool Replica::apply(std::span<const Record> records, base::ByteSpan bytes) {
  std::ranges::for_each(records, [&](const Record& record) { unindex(record); });
  if (!std::ranges::all_of(records,
                           [&](const Record& record) { return apply_one(record, bytes); }) ||
      !adopt_all() || !heap_.check_charge() ||
      !std::ranges::all_of(batch_.changed_keys,
                           [&](Id id) { return batch_.released_keys.contains(id); })) {
    return false;
  }
  reindex();
  heap_.find(heap_.root_);  // may allocate, which the caller then cannot
  batch_ = {};
  return true;
}

// Changes nothing unless it returns true.
bool Heap::apply_foreign(std::span<const Record> records, base::ByteSpan bytes) {
  if (!replica_) {
    replica_ = std::make_unique<Replica>(*this);
  }
  // Runs after the scope has ended, however it ends.
  struct Ending {
    Heap& heap;
    std::uint64_t root_generation;
    ~Ending() {
      if (heap.guard_.usable()) {
        heap.find(heap.root_)->generation = root_generation;
        heap.replica_->drop_indexes();
      }
    }
  } const ending{*this, find(root_)->generation};
  const Scope scope(*this);
  const bool applied = replica_->apply(records, bytes);
  if (applied) {
    forget_edits();
  }
  return applied;
}

Result<bool> Heap::refresh() {
  VARVE_TRY(guard_.check());
  if (open_scopes_ > 0 || !walks_.empty()) {
    return fail(ErrorCode::invalid_argument, "transaction",
                "refresh is not allowed inside a transaction or for_each", path_);
  }
  StoreCore& core = StoreCore::of(*store_);
  VARVE_TRY(core.check_alive());
  if (!options_.read_only) {
    return false;
  }
  core.signals.hold(k_refresh_signal);
  std::vector<Record> records;
  base::Bytes bytes;
  const auto take = [&](const JournalTransaction& transaction,
                        std::span<const Record> more) -> Result<bool> {
    if (bytes.size() + transaction.records.size() +
            (records.size() + more.size()) * sizeof(Record) >
        std::min(options_.max_memory_bytes, k_max_u32)) {
      return fail(ErrorCode::limit, word::limit, "the new transactions exceed the memory limit");
    }
    for (const Record& record : more) {
      records.emplace_back(record).payload_position += static_cast<std::uint32_t>(bytes.size());
    }
    bytes.insert(bytes.end(), transaction.records.begin(), transaction.records.end());
    return true;
  };
  // Whatever goes wrong here, loading the file either overcomes it or reports it.
  const bool followed =
      !std::exchange(must_reload_, true) && core.file->is_at_path().value_or(false) &&
      core.tail.advance(*core.file, load_request_for(options_), take).value_or(false) &&
      (records.empty() || (!stands_in_ && apply_foreign(records, bytes)));
  if (!followed) {
    VARVE_TRY(reload());
    StoreCore::of(*store_).signals.hold(k_refresh_signal);
  }
  must_reload_ = false;
  return !followed || !records.empty();
}

Result<bool> refresh_heap(Heap& heap) { return heap.refresh(); }

}  // namespace varve::kladde::detail
