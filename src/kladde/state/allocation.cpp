// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/state/allocation.hpp"

namespace varve::kladde {

namespace {
constexpr std::uint32_t k_max_packed_count = 7;  // of statements, in an entry
}

inline bool Allocations::pack(const Allocation& allocation, Entry& entry) {
  constexpr std::uint32_t k_max_in_page = k_page_bytes - 1;
  const Fragment* const only = allocation.whole();
  const bool witnessed = allocation.witness_table != k_no_table;
  if (only == nullptr || allocation.present > k_max_packed_count ||
      allocation.size > k_max_in_page || only->address / k_page_bytes > k_max_u32 ||
      (witnessed && allocation.witness_table != only->table)) {
    return false;
  }
  entry = {.table = only->table,
           .page = static_cast<PageNumber>(only->address / k_page_bytes),
           .anchor_table = allocation.anchor_table,
           .offset = static_cast<std::uint32_t>(only->address) & k_max_in_page,
           .size = allocation.size & k_max_in_page,
           .in_line = only->kind == FragmentKind::in_line,
           .witnessed = witnessed,
           .present = allocation.present & k_max_packed_count,
           .older = allocation.older & k_max_packed_count};
  return true;
}

void Allocations::release(const Entry& entry) {
  if (entry.size == 0) {
    unused_.push_back(entry.table);
    general_[entry.table] = {};
  }
}

void Allocations::put(Id id, const Allocation& allocation) {
  const auto [entry, fresh] = entries_.try_emplace(id);
  if (!fresh) {
    release(*entry);
  }
  if (pack(allocation, *entry)) {
    return;
  }
  if (unused_.empty()) {
    general_.emplace_back();
    unused_.push_back(static_cast<std::uint32_t>(general_.size() - 1));
  }
  *entry = {};
  entry->table = unused_.back();
  unused_.pop_back();
  general_[entry->table] = allocation;
}

void Allocations::add_inline(Id id, std::uint64_t address, std::uint32_t size, bool is_witnessed) {
  constexpr std::uint32_t k_max_in_page = k_page_bytes - 1;
  const auto [entry, fresh] = entries_.try_emplace(id);
  VARVE_ASSERT(fresh && size > 0 && size <= k_max_in_page);
  const auto page = static_cast<PageNumber>(address / k_page_bytes);
  *entry = {.table = page,
            .page = page,
            .anchor_table = k_no_table,
            .offset = static_cast<std::uint32_t>(address) & k_max_in_page,
            .size = size & k_max_in_page,
            .in_line = 1,
            .witnessed = is_witnessed,
            .present = 1,
            .older = 0};
}

bool Allocations::lower_counts(Id id, std::uint32_t present, std::uint32_t older) {
  Entry& entry = entries_.at(id);
  if (entry.size == 0 || (older == 0 && entry.anchor_table != k_no_table)) {
    return false;
  }
  entry.present = present & k_max_packed_count;
  entry.older = older & k_max_packed_count;
  return true;
}

void Allocations::erase(Id id) {
  if (const auto found = entries_.find(id); found != entries_.end()) {
    release(found->second);
    entries_.erase(id);
  }
}

}  // namespace varve::kladde
