// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/truncation_history.hpp"

#include <algorithm>
#include <array>
#include <optional>

#include "arena/codec/generation_name.hpp"
#include "base/checksum.hpp"
#include "base/endian.hpp"
#include "io/take_after.hpp"

namespace varve::arena {

namespace {

using Truncation = model::Truncations::One;

constexpr std::size_t k_truncation_slot_bytes = 12;
// No log gets this far, but a generation's name can state any ordinal.
constexpr std::uint64_t k_max_truncation_slots = std::uint64_t{1} << 32;

std::uint64_t slot_offset(std::uint64_t ordinal) { return (ordinal - 1) * k_truncation_slot_bytes; }

std::uint32_t checksum_of(const Truncation& cut) {
  std::array<std::byte, 2 * sizeof(std::uint64_t)> words{};
  base::store_le<std::uint64_t>(words.data(), cut.ordinal);
  base::store_le<std::uint64_t>(words.data() + sizeof(std::uint64_t), cut.from);
  return base::crc32(words);
}

// Reads the slots from the newest to the oldest, a few pages at a time.
class TruncationSlots {
 public:
  explicit TruncationSlots(const io::File& file) : file_(file) {}

  // Unset if the slot is missing, unreadable or invalid. Ordinals must descend.
  std::optional<Truncation> read(std::uint64_t ordinal) {
    constexpr std::uint64_t k_slots_per_read = 1024;
    if (ordinal < first_held_) {
      const std::uint64_t count = std::min(ordinal, k_slots_per_read);
      first_held_ = ordinal - count + 1;
      held_.resize(count * k_truncation_slot_bytes);
      if (file_.read_at(held_, slot_offset(first_held_)) != held_.size()) {
        return std::nullopt;
      }
    }
    const std::byte* const slot = held_.data() + (ordinal - first_held_) * k_truncation_slot_bytes;
    const Truncation cut{ordinal, base::u64le(slot)};
    if (checksum_of(cut) != base::u32le(slot + sizeof(std::uint64_t))) {
      return std::nullopt;
    }
    return cut;
  }

 private:
  const io::File& file_;
  base::Bytes held_;
  std::uint64_t first_held_ = UINT64_MAX;
};

}  // namespace

void record_truncations(io::Directory& arena, std::string_view generation) {
  const model::Truncations named = truncations_of(generation);
  if (named.latest.empty()) {
    return;
  }
  const auto file = arena.open_file(k_truncations_name, io::OpenMode::create);
  if (!file || !io::take_after(**file, arena, k_lock_name, io::MadeFor::writing)) {
    return;
  }
  // Only the last is new, unless another writer or a power failure has left slots out.
  for (const Truncation& cut : named.latest) {
    if (cut.ordinal != 0 && cut.ordinal <= k_max_truncation_slots) {
      base::Bytes slot;
      base::ByteWriter writer(slot);
      writer.u64le(cut.from);
      writer.u32le(checksum_of(cut));
      std::ignore = (*file)->write_at(slot, slot_offset(cut.ordinal));
    }
  }
}

model::Truncations truncation_history(const StoreMap& map) {
  model::Truncations history = truncations_of(map.live_name);
  if (!map.store_is_arena || history.known_after == 0 ||
      history.known_after > k_max_truncation_slots) {
    return history;
  }
  const auto file = map.arena->open_file(k_truncations_name, io::OpenMode::read);
  if (!file) {
    return history;
  }
  const std::uint64_t first = first_record_number(map.live_name);
  TruncationSlots slots(**file);
  std::ranges::reverse(history.latest);
  for (; history.known_after != 0 && history.latest.back().from > first; --history.known_after) {
    const auto cut = slots.read(history.known_after);
    if (!cut) {
      break;
    }
    if (cut->from < history.latest.back().from) {
      history.latest.push_back(*cut);
    }
  }
  std::ranges::reverse(history.latest);
  return history;
}

}  // namespace varve::arena
