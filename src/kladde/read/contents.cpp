// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/read/contents.hpp"

namespace varve::kladde {

Result<void> append_contents(CheckedPages& pages, const State& state, Id id, std::uint32_t from,
                             std::uint32_t to, std::string& out) {
  Result<void> outcome;
  const std::size_t base = out.size();
  const std::uint32_t end = std::min(to, state.size(id));
  out.resize(base + (end > from ? end - from : 0));
  state.for_runs(id, from, end, [&](const ByteRun& run) {
    if (!run.zero && outcome) {
      auto* const at = reinterpret_cast<std::byte*>(out.data()) + base + (run.start - from);
      outcome = pages.read(run.address, {at, run.size});
    }
  });
  return outcome;
}

bool holds(const World& world, const ByteRun& run) {
  const std::uint64_t page = run.address / k_page_bytes;
  return run.zero || run.journaled || (page < world.page_count && !world.bad_pages.contains(page));
}

bool is_whole(const World& world, const State& state, Id id) {
  bool whole = true;
  state.for_runs(id, 0, state.size(id),
                 [&](const ByteRun& run) { whole = whole && holds(world, run); });
  return whole;
}

}  // namespace varve::kladde
