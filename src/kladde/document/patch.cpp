// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/document/patch.hpp"

#include <algorithm>
#include <bit>
#include <cstring>

#include "base/assert.hpp"
#include "base/endian.hpp"

namespace varve::kladde::detail {

namespace {

constexpr std::size_t k_word_bytes = sizeof(std::uint64_t);
// Fewer equal bytes than this between two changes are written too.
constexpr std::size_t k_min_gap_bytes = 32;
// A record takes the commit and the flush as long as so many bytes do.
constexpr std::size_t k_record_cost_bytes = 128;

// The length of the changed run that both begin with. It ends with a byte that differs.
std::size_t count_changed_bytes(const std::byte* one, const std::byte* other, std::size_t most) {
  std::size_t end = 0;
  // A word that differs within each gap's length shows that the run continues.
  while (end + k_min_gap_bytes <= most &&
         base::u64le(one + end + k_min_gap_bytes - k_word_bytes) !=
             base::u64le(other + end + k_min_gap_bytes - k_word_bytes)) {
    end += k_min_gap_bytes;
  }
  end -= std::min(end, k_word_bytes);  // its exact end is within the last such word, or after it
  std::size_t at = end;
  for (; at + k_word_bytes <= most && at < end + k_min_gap_bytes; at += k_word_bytes) {
    if (const std::uint64_t bits = base::u64le(one + at) ^ base::u64le(other + at); bits != 0) {
      end = at + k_word_bytes - static_cast<std::size_t>(std::countl_zero(bits)) / 8;
    }
  }
  for (; at < most && at < end + k_min_gap_bytes; ++at) {
    end = one[at] != other[at] ? at + 1 : end;
  }
  return end;
}

}  // namespace

std::size_t count_equal_bytes(const std::byte* one, const std::byte* other, std::size_t most) {
  constexpr std::size_t k_block_bytes = 1024;
  std::size_t at = 0;
  while (at + k_word_bytes <= most) {
    if (const std::uint64_t bits = base::u64le(one + at) ^ base::u64le(other + at); bits != 0) {
      return at + static_cast<std::size_t>(std::countr_zero(bits)) / 8;
    }
    at += k_word_bytes;
    // Only a long run repays the call.
    while (at % k_block_bytes == 0 && at + k_block_bytes <= most &&
           std::memcmp(one + at, other + at, k_block_bytes) == 0) {
      at += k_block_bytes;
    }
  }
  while (at < most && one[at] == other[at]) {
    ++at;
  }
  return at;
}

void Patch::replace(std::size_t offset, std::size_t removed, std::size_t source_offset,
                    std::size_t inserted) {
  VARVE_ASSERT(offset + removed <= old_.size());
  if (removed == 0 && inserted == 0) {
    return;
  }
  new_bytes_ = new_bytes_ + inserted - removed;
  if (!changes_.empty()) {
    Change& last = changes_.back();
    VARVE_ASSERT(last.offset + last.removed <= offset);
    if (last.offset + last.removed == offset &&
        last.source_offset + last.inserted == source_offset &&
        last.resizes() == (removed != inserted)) {
      last.removed += removed;
      last.inserted += inserted;
      return;
    }
  }
  changes_.push_back({offset, removed, source_offset, inserted});
}

base::ByteSpan Patch::applied(base::ByteSpan source, base::Bytes& buffer) const {
  if (has_complete_source) {
    return source;
  }
  if (changes_.size() == 1 && changes_.front().removed == old_.size()) {
    return source.subspan(changes_.front().source_offset, changes_.front().inserted);
  }
  buffer.reserve(new_bytes_);
  base::ByteWriter out(buffer);
  std::size_t done = 0;
  for (const Change& change : changes_) {
    out.bytes(old_.subspan(done, change.offset - done));
    out.bytes(source.subspan(change.source_offset, change.inserted));
    done = change.offset + change.removed;
  }
  out.bytes(old_.subspan(done));
  return buffer;
}

bool Patch::narrow(base::ByteSpan source) {
  std::vector<Change> narrowed;
  std::size_t inserted_bytes = 0;
  const auto add = [&](const Change& change) {
    narrowed.push_back(change);
    inserted_bytes += change.inserted;
    return 2 * inserted_bytes <= new_bytes_ &&
           inserted_bytes + narrowed.size() * k_record_cost_bytes <= new_bytes_;
  };
  for (const Change& change : changes_) {
    if (change.resizes()) {
      if (!add(change)) {
        return false;
      }
      continue;
    }
    const std::byte* const before = old_.data() + change.offset;
    const std::byte* const after = source.data() + change.source_offset;
    const std::size_t size = change.removed;
    for (std::size_t at = count_equal_bytes(before, after, size); at < size;
         at += count_equal_bytes(before + at, after + at, size - at)) {
      const std::size_t run = count_changed_bytes(before + at, after + at, size - at);
      if (!add({change.offset + at, run, change.source_offset + at, run})) {
        return false;
      }
      at += run;
    }
  }
  changes_ = std::move(narrowed);
  return true;
}

Result<void> Patch::store_content(Output& out, Layout layout, Id id, base::ByteSpan source) {
  const bool is_small = layout == Layout::small;
  if (id == 0 || new_bytes_ <= (is_small ? k_max_inline_bytes : 0)) {
    base::Bytes buffer;
    VARVE_TRY(put_content(out, layout, applied(source, buffer)));
    if (id != 0) {
      out.heap.free(id);
    }
    return {};
  }
  if (is_small) {
    out.bytes.push_back(k_spilled);
  }
  put_number(out, id, sizeof id);
  // The elements of a packed vector may get other lengths although their sum stays.
  moves_elements = moves_elements || layout != Layout::slotted;
  return store_allocation(out.heap, id, source);
}

Result<void> Patch::store_allocation(Heap& heap, Id id, base::ByteSpan source) {
  if (changes_.empty()) {
    return {};
  }
  // An edit in place would move a short allocation out of its block, and fragment it in the file.
  if (std::min(old_.size(), new_bytes_) <= Images::k_max_short_bytes || !narrow(source)) {
    base::Bytes buffer;
    const base::ByteSpan content = applied(source, buffer);
    if (base::as_text(content) == base::as_text(old_)) {
      return {};
    }
    return heap.refill(id, content);
  }
  if (changes_.empty()) {
    return {};
  }
  // The gap lets several splices share one pass. It is closed before anything reads the bytes, so
  // it may split an element meanwhile.
  const bool has_gap = std::ranges::count_if(changes_, &Change::resizes) > 1;
  Image& image = heap.begin_patch(id);
  if (moves_elements) {
    image.forget_positions();
  }
  std::size_t growth = 0;  // negative in two's complement
  for (const Change& change : changes_) {
    VARVE_TRY(heap.splice(id, change.offset + growth, change.removed,
                          source.subspan(change.source_offset, change.inserted),
                          has_gap ? Cut::between_elements : Cut::anywhere));
    growth += change.inserted - change.removed;
  }
  if (has_gap) {
    image.bytes.close_gap();
  }
  return {};
}

Result<void> patch_value(Heap& heap, const ValuePlace& place, base::ByteSpan old,
                         base::ByteSpan now) {
  const std::size_t shorter = std::min(old.size(), now.size());
  const std::size_t head = count_equal_bytes(old.data(), now.data(), shorter);
  if (head == old.size() && head == now.size()) {
    return {};
  }
  const Spot spot = place.spot;
  if (old.size() != now.size()) {
    std::size_t tail = 0;
    while (head + tail < shorter && old[old.size() - 1 - tail] == now[now.size() - 1 - tail]) {
      ++tail;
    }
    return splice_within(heap, {spot.id, spot.offset + head}, old.size() - head - tail,
                         now.subspan(head, now.size() - head - tail), place.smalls);
  }
  Patch patch(old);
  patch.replace(0, old.size(), 0, now.size());
  if (old.size() > Images::k_max_short_bytes) {
    patch.narrow(now);
  }
  for (const Patch::Change& change : patch.changes_) {
    VARVE_TRY(heap.splice(spot.id, spot.offset + change.offset, change.removed,
                          now.subspan(change.source_offset, change.inserted)));
  }
  return {};
}

}  // namespace varve::kladde::detail
