// SPDX-License-Identifier: MIT OR Apache-2.0
// Merges many small writes to one allocation before a flush. As pieces, they would each be sorted,
// planned and copied, although the flush rewrites the pages around them anyway.
//
// 1. Divide the allocation into windows of a page, and find the stretches of windows that are
//    each written to in many places.
// 2. Read the present bytes of these stretches into memory, verified.
// 3. Copy the writes over them, in the journal's order.
#include <bit>

#include "kladde/state/id_order.hpp"
#include "kladde/write/store_core.hpp"

namespace varve::kladde {

namespace {

constexpr std::size_t k_cell_bytes = k_page_bytes / 64;
// Writes to so many cells of a window cost more as statements than copying the window.
constexpr int k_dense_cells = 8;
// A stretch cuts a data page at either end, so shorter ones are left to crumbs.hpp.
constexpr std::ptrdiff_t k_min_stretch_windows = 4;
// More than a document changes between two flushes with the default options.
constexpr std::size_t k_max_merged_bytes = std::size_t{48} << 20;

struct DenseWindow {
  std::uint64_t cells = 0;    // a bit for each cell in which a write begins
  std::size_t at = SIZE_MAX;  // in StoreCore::merged_bytes, if it is merged
};

// Returns false if a page cannot be read, or is not what the table says it is.
bool read_stretch(StoreCore& store, Id id, std::uint32_t from, std::span<std::byte> out) {
  const auto to = static_cast<std::uint32_t>(from + out.size());
  std::ranges::fill(out.subspan(std::clamp(store.state.size(id), from, to) - from), std::byte{0});
  bool valid = true;
  store.state.for_runs(id, from, to, [&](const ByteRun& run) {
    const auto part = out.subspan(run.start - from, run.size);
    const auto page = static_cast<PageNumber>(run.address / k_page_bytes);
    if (run.zero) {
      std::ranges::fill(part, std::byte{0});
    } else if (valid && !run.journaled && page >= k_slot_count) {
      const auto bytes = store.checked.page(page);
      valid = bytes && base::u8((*bytes)[k_kind_offset]) == store.ledger.kind_of(page);
    }
    valid = valid && (run.zero || store.read_bytes(run.address, part));
  });
  return valid;
}

State::Merged merge_run(StoreCore& store, std::span<const State::Change> writes) {
  const Id id = writes.front().id;
  std::uint32_t first = UINT32_MAX;
  std::uint32_t end = 0;
  for (const State::Change& write : writes) {
    first = std::min(first, write.offset);
    end = std::max(end, write.offset + write.length);
  }
  if ((end - first) / k_page_bytes > writes.size()) {
    return {};
  }
  std::vector<DenseWindow> windows((end - first) / k_page_bytes + 1);
  for (const State::Change& write : writes) {
    const std::uint32_t at = write.offset - first;
    windows[at / k_page_bytes].cells |= std::uint64_t{1} << (at % k_page_bytes / k_cell_bytes);
  }
  State::Merged out;
  LargeVector<std::byte>& bytes = store.merged_bytes;
  std::size_t used = bytes.size();
  const auto is_dense = [](const DenseWindow& one) {
    return std::popcount(one.cells) >= k_dense_cells;
  };
  for (auto window = windows.begin(); window != windows.end();) {
    window = std::find_if(window, windows.end(), is_dense);
    const auto last = std::find_if_not(window, windows.end(), is_dense);
    if (last - window >= k_min_stretch_windows) {
      const auto from =
          static_cast<std::uint32_t>(first + (window - windows.begin()) * k_page_bytes);
      const auto size = std::min<std::uint64_t>(end - from, (last - window) * k_page_bytes);
      out.pieces.push_back({from, {PieceKind::merged, 0, static_cast<std::uint32_t>(size), used}});
      for (; window != last; ++window, used += k_page_bytes) {
        window->at = used;
      }
    }
    window = last;
  }
  if (out.pieces.empty() || used > k_max_merged_bytes) {
    return {};
  }
  const std::size_t used_before = bytes.size();
  bytes.resize(used);
  bool valid = true;
  for (const auto& [from, piece] : out.pieces) {
    valid = valid && read_stretch(store, id, from, {&bytes[piece.at], piece.length});
  }
  const auto target_of = [&](std::uint32_t offset) -> std::byte* {
    const std::size_t at = windows[(offset - first) / k_page_bytes].at;
    return at != SIZE_MAX ? &bytes[at + (offset - first) % k_page_bytes] : nullptr;
  };
  for (std::size_t i = 0; i < writes.size() && valid; ++i) {
    __builtin_prefetch(target_of(writes[std::min(i + k_prefetch_items, writes.size() - 1)].offset));
    const State::Change& write = writes[i];
    bool covered = write.length > 0;
    for (std::uint32_t done = 0; done < write.length;) {
      const Place source = Place::of_stream(write.at + done);
      const auto size =
          std::min<std::size_t>({write.length - done, k_stream_bytes - source.offset,
                                 k_page_bytes - (write.offset + done - first) % k_page_bytes});
      std::byte* const target = target_of(write.offset + done);
      covered = covered && target != nullptr;
      valid =
          valid && (target == nullptr || store.read_bytes(source.file_offset(), {target, size}));
      done += static_cast<std::uint32_t>(size);
    }
    if (!covered) {
      out.rest.push_back(write);
    }
  }
  if (!valid) {
    bytes.resize(used_before);
    return {};
  }
  for (const auto& [from, piece] : out.pieces) {
    store.bytes_moved += std::clamp(store.state.size(id), from, from + piece.length) - from;
  }
  return out;
}

}  // namespace

void StoreCore::merge_dense_writes() {
  if (options.consolidate && !recovering) {
    settled([this](auto writes) { return merge_run(*this, writes); });
  }
}

}  // namespace varve::kladde
