// SPDX-License-Identifier: MIT OR Apache-2.0
// Encodes a program's map or set, alone or over a stored one (merge.cpp). Either way the result has
// no dead slot, and the slots of an ordered container are in its order.
//
// 1. Find each entry's old slot by its key, and merge the values that differ.
// 2. Free what the other old slots own.
// 3. Choose the new order. An entry of a hash map keeps its place unless the map ends before it.
// 4. Keep the long runs of old slots that are in that order, and write the slots between them.
#include <algorithm>
#include <array>
#include <unordered_set>

#include "base/assert.hpp"
#include "base/text_coding.hpp"
#include "kladde/document/new_stack.hpp"
#include "kladde/document/patch.hpp"

namespace varve::kladde::detail {

namespace {

constexpr std::uint32_t k_no_slot = UINT32_MAX;

void sort_entries(Entries& entries) {
  if (entries.less != nullptr) {
    std::ranges::sort(entries.all, entries.less, &Entries::Entry::key);
  }
}

Result<void> check_collisions(const Heap& heap, const Entries& entries) {
  if (!entries.may_collide) {
    return {};
  }
  std::unordered_set<std::string> seen(entries.all.size());
  std::string buffer;
  for (const Entries::Entry& entry : entries.all) {
    const base::ByteSpan key = entries.key_bytes(entry.key, buffer);
    if (const std::string_view text = base::as_text(key); !seen.emplace(text).second) {
      const bool is_readable = base::is_utf8(text) && !text.contains('\0');
      return fail(
          ErrorCode::invalid_argument, "key",
          "two keys of a map or set are both stored as " +
              (is_readable ? '"' + std::string(text) + '"' : "the bytes " + base::to_hex(key)) +
              ", so one entry would be lost; StoredAs must store different keys differently",
          heap.path());
    }
  }
  return {};
}

Result<void> put_slot(Output& out, const Entries& entries, const Entries::Entry& entry) {
  out.bytes.push_back(std::byte{1});
  VARVE_TRY(entries.key.encode(out, entry.key));
  return entries.value.encode(out, entry.value);
}

class EntryMerger {
 public:
  EntryMerger(const Output& outer, const FormerContent& old, const SlotLayout& layout,
              const Entries& entries)
      : heap_(outer.heap),
        old_(old),
        layout_(layout),
        entries_(entries),
        old_count_(static_cast<std::uint32_t>(old.bytes.size() / layout.slot_bytes)),
        out_{heap_, encoded_, false, outer.depth + 1},
        is_kept_(old_count_) {}

  Result<void> run(Output& outer) {
    placed_.reserve(entries_.all.size());
    for (std::span<const Entries::Entry> rest = entries_.all; !rest.empty();) {
      const auto batch = rest.first(std::min(rest.size(), k_keys_per_batch));
      const std::size_t first = placed_.size();
      find_slots(batch);
      for (std::size_t i = 0; i < batch.size(); ++i) {
        VARVE_TRY(merge_entry(batch[i], placed_[first + i]));
      }
      rest = rest.subspan(batch.size());
    }
    Patch patch(old_.bytes);
    patch.moves_elements = kept_count_ != old_count_ || kept_count_ != placed_.size();
    for (std::uint32_t slot = 0; kept_count_ != old_count_ && slot < old_count_; ++slot) {
      if (!is_kept_[slot] && is_live(slot)) {
        heap_.release(layout_.slot_type, false, old_slot(slot));
      }
    }
    if (!entries_.is_ordered) {
      order_by_slot();
    }
    base::Bytes source;
    write_slots(patch, source);
    return patch.store_content(outer, Layout::slotted, old_.id, source);
  }

 private:
  // An index would take more memory than so few slots do.
  static constexpr std::uint32_t k_max_scanned_slots = 16;

  // One entry of the new map.
  struct Placed {
    std::uint32_t slot = k_no_slot;     // the old one with its key
    std::uint32_t encoded = k_no_slot;  // in encoded_, if it is new or changed
  };

  base::ByteSpan old_slot(std::uint32_t slot) const {
    return old_.bytes.subspan(slot * layout_.slot_bytes, layout_.slot_bytes);
  }
  bool is_live(std::uint32_t slot) const { return old_slot(slot).front() != std::byte{0}; }
  bool has_key(std::uint32_t slot, const void* key) const {
    Former stored = former_of(heap_, old_slot(slot).subspan(1), false);
    return is_live(slot) && entries_.key.same(stored, key);
  }
  // A multimap repeats keys, but a slot has only one successor.
  void place(std::uint32_t slot) {
    const bool is_free = slot != k_no_slot && !is_kept_[slot];
    placed_.push_back({is_free ? slot : k_no_slot});
    if (is_free) {
      is_kept_[slot] = true;
      ++kept_count_;
      next_slot_ = slot + 1;
    }
  }

  // Adds the batch to placed_.
  void find_slots(std::span<const Entries::Entry> batch) {
    if (!merges_at(out_.depth - 1)) {
      placed_.resize(placed_.size() + batch.size());
      return;
    }
    for (; !batch.empty() && next_slot_ < old_count_ && has_key(next_slot_, batch.front().key);
         batch = batch.subspan(1)) {
      place(next_slot_);
    }
    if (old_count_ > k_max_scanned_slots) {
      return look_up(batch);
    }
    for (const Entries::Entry& entry : batch) {
      std::uint32_t slot = 0;
      while (slot < old_count_ && !has_key(slot, entry.key)) {
        ++slot;
      }
      place(slot < old_count_ ? slot : k_no_slot);
    }
  }

  [[gnu::noinline]] void look_up(std::span<const Entries::Entry> batch) {
    if (batch.empty()) {
      return;
    }
    std::array<std::string, k_keys_per_batch> buffers;
    std::array<base::ByteSpan, k_keys_per_batch> keys;
    std::array<const std::byte*, k_keys_per_batch> values{};
    for (std::size_t i = 0; i < batch.size(); ++i) {
      keys[i] = entries_.key_bytes(batch[i].key, buffers[i]);
    }
    // This moves a short allocation out of its block.
    Image& image = *heap_.find(old_.id);
    old_.bytes = image.bytes.all();
    heap_.index_of(image, layout_).find_all({keys.data(), batch.size()}, values.data());
    for (const std::byte* const value : std::span(values).first(batch.size())) {
      place(value == nullptr ? k_no_slot
                             : static_cast<std::uint32_t>(
                                   static_cast<std::size_t>(value - 1 - old_.bytes.data()) /
                                   layout_.slot_bytes));
    }
  }

  Result<void> merge_entry(const Entries::Entry& entry, Placed& placed) {
    const auto position = [&] {
      return static_cast<std::uint32_t>(encoded_.size() / layout_.slot_bytes);
    };
    if (placed.slot == k_no_slot) {
      placed.encoded = position();
      return put_slot(out_, entries_, entry);
    }
    const base::ByteSpan slot = old_slot(placed.slot);
    Former stored = former_of(heap_, slot.subspan(1 + layout_.key_bytes), false, out_.depth);
    if (Former compared = stored; entries_.value.same(compared, entry.value)) {
      return {};
    }
    placed.encoded = position();
    put_bytes(out_, slot.data(), 1 + layout_.key_bytes);
    return entries_.value.merge(out_, stored, layout_.value_type, entry.value);
  }

  void order_by_slot() {
    std::vector<Placed> ordered(placed_.size());
    for (const Placed& entry : placed_) {
      if (entry.slot < ordered.size()) {
        ordered[entry.slot] = entry;
      }
    }
    auto hole = ordered.begin();
    for (const Placed& entry : placed_) {
      if (entry.slot >= ordered.size()) {
        hole = std::find_if(hole, ordered.end(),
                            [](const Placed& other) { return other.slot == k_no_slot; });
        VARVE_ASSERT(hole != ordered.end());
        *hole++ = entry;
      }
    }
    placed_ = std::move(ordered);
  }

  void write_slots(Patch& patch, base::Bytes& source) const {
    const std::size_t size = layout_.slot_bytes;
    const auto append = [&](const Placed& entry) {
      base::ByteWriter(source).bytes(
          entry.encoded != k_no_slot ? base::ByteSpan(encoded_).subspan(entry.encoded * size, size)
                                     : old_slot(entry.slot));
    };
    std::uint32_t passed = 0;  // the old slots before it are kept or replaced
    std::size_t written = 0;   // of `source`, the bytes that the patch has
    const auto replace_up_to = [&](std::uint32_t slot) {
      patch.replace(passed * size, (slot - passed) * size, written, source.size() - written);
      passed = slot;
      written = source.size();
    };
    const std::vector<std::uint32_t> kept_before = count_kept_before();
    for (std::span<const Placed> rest = placed_; !rest.empty();) {
      const std::uint32_t first = rest.front().slot;
      std::size_t length = 1;
      while (first != k_no_slot && length < rest.size() && rest[length].slot == first + length) {
        ++length;
      }
      const auto run = std::exchange(rest, rest.subspan(length)).first(length);
      // Keeping a run means to write the slots that it overtakes again.
      if (first == k_no_slot || first < passed ||
          kept_before[first] - kept_before[passed] > length) {
        std::ranges::for_each(run, append);
        patch.moves_elements = true;
        continue;
      }
      replace_up_to(first);
      for (const Placed& entry : run) {
        if (entry.encoded != k_no_slot) {
          passed = entry.slot;
          append(entry);
          replace_up_to(entry.slot + 1);
        }
      }
      passed = first + static_cast<std::uint32_t>(length);
    }
    replace_up_to(old_count_);
  }

  // By old slot, and for the end.
  std::vector<std::uint32_t> count_kept_before() const {
    std::vector<std::uint32_t> counts(old_count_ + 1);
    for (std::uint32_t slot = 0; slot < old_count_; ++slot) {
      counts[slot + 1] = counts[slot] + is_kept_[slot];
    }
    return counts;
  }

  Heap& heap_;
  FormerContent old_;
  const SlotLayout& layout_;
  const Entries& entries_;
  std::uint32_t old_count_;
  base::Bytes encoded_;  // complete slots
  Output out_;
  std::vector<Placed> placed_;
  std::vector<std::uint8_t> is_kept_;  // by old slot: whether an entry has its key
  std::uint32_t kept_count_ = 0;
  std::uint32_t next_slot_ = 0;  // where the next key is if the order has stayed
};

}  // namespace

Result<void> put_entries(Output& out, Entries& entries) {
  if (needs_new_stack(out.depth)) {
    Result<void> done;
    VARVE_TRY(run_on_new_stack([&] { done = put_entries(out, entries); }));
    return done;
  }
  VARVE_TRY(check_collisions(out.heap, entries));
  sort_entries(entries);
  base::Bytes content;
  Output inner{out.heap, content, false, out.depth + 1};
  for (const Entries::Entry& entry : entries.all) {
    VARVE_TRY(put_slot(inner, entries, entry));
  }
  return put_content(out, Layout::slotted, content);
}

Result<void> merge_entries(Output& out, Former& old, std::uint32_t type, Entries& entries) {
  VARVE_TRY(check_collisions(out.heap, entries));
  if (entries.is_ordered) {
    sort_entries(entries);
  }
  const FormerContent stored = take_former_content(old, Layout::slotted);
  return EntryMerger(out, stored, out.heap.slots_of(type), entries).run(out);
}

void append_bools(std::string& buffer, std::span<const std::byte> bools) {
  for (const std::byte value : bools) {
    buffer.push_back(value != std::byte{0} ? 1 : 0);
  }
}

Bytes path_key(std::string_view path) {
  Bytes key;
  key.reserve(path.size());
  for (const std::byte letter : base::as_bytes(path)) {
    if (letter != std::byte{'/'} || key.empty() || key.back() != letter) {
      key.push_back(letter);
    }
  }
  return key;
}

bool are_distinct(std::span<const void*> addresses) {
  std::ranges::sort(addresses);
  return std::ranges::adjacent_find(addresses) == addresses.end();
}

}  // namespace varve::kladde::detail
