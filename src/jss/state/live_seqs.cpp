// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/live_seqs.hpp"

#include <algorithm>

namespace varve::jss {

namespace {

constexpr unsigned k_seq_page_bits = 16;
constexpr std::uint64_t k_seq_page_overhead_bytes = 80;

}  // namespace

Result<LiveSeqs> LiveSeqs::of(LiveRecords& records,
                              const std::function<bool(const FoldFields&)>& is_hidden,
                              std::uint64_t max_bytes) {
  LiveSeqs live;
  VARVE_TRY(records.for_each([&](const FoldRow& row) {
    if (live.memory_bytes() <= max_bytes && !is_hidden(row.fields())) {
      const std::uint64_t seq = row.seq();
      ++live.count_;
      live.pages_[seq >> k_seq_page_bits].push_back(static_cast<std::uint16_t>(seq));
      live.first_ = std::min(live.first_, seq);
      live.last_ = std::max(live.last_, seq);
    }
  }));
  if (live.memory_bytes() > max_bytes) {
    return fail(ErrorCode::limit, "max-memory",
                "the table has too many live records for the memory limit; raise --max-memory, "
                "or read it in parts with --partition");
  }
  for (auto& [number, page] : live.pages_) {
    std::ranges::sort(page);
  }
  return live;
}

bool LiveSeqs::contains(std::uint64_t seq) const {
  const auto page = pages_.find(seq >> k_seq_page_bits);
  return page != pages_.end() &&
         std::ranges::binary_search(page->second, static_cast<std::uint16_t>(seq));
}

std::uint64_t LiveSeqs::memory_bytes() const {
  return count_ * sizeof(std::uint16_t) + pages_.size() * k_seq_page_overhead_bytes;
}

}  // namespace varve::jss
