// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/state/allocation.hpp"

namespace varve::kladde {

std::optional<Allocations::Entry> Allocations::pack(const Allocation& allocation) {
  if (!allocation.exists || allocation.present != 1 || allocation.older != 0 ||
      allocation.anchor_table != k_no_table || allocation.anchor_bound != 0 ||
      allocation.size > k_page_bytes || allocation.fragments.count() != 1) {
    return std::nullopt;
  }
  const Fragment* const only = allocation.fragments.at(0);
  const bool witnessed = allocation.witness_table != k_no_table;
  if (only == nullptr || !only->has_bytes() || only->size != allocation.size ||
      only->address / k_page_bytes > k_max_u32 ||
      (witnessed && allocation.witness_table != only->table)) {
    return std::nullopt;
  }
  Entry entry{};
  entry.table = only->table;
  entry.page = static_cast<PageNumber>(only->address / k_page_bytes);
  entry.offset = static_cast<std::uint16_t>(only->address % k_page_bytes);
  entry.size = allocation.size & 0x3FFFU;
  entry.in_line = only->kind == FragmentKind::in_line ? 1 : 0;
  entry.witnessed = witnessed ? 1 : 0;
  return entry;
}

Allocation Allocations::unpack(const Entry& entry) const {
  if (entry.size == 0) {
    return general_[entry.table];
  }
  Allocation out;
  out.size = entry.size;
  out.exists = true;
  out.present = 1;
  out.witness_table = entry.witnessed != 0 ? entry.table : k_no_table;
  out.fragments = FragmentList({0, out.size, entry.table,
                                entry.in_line != 0 ? FragmentKind::in_line : FragmentKind::ref,
                                std::uint64_t{entry.page} * k_page_bytes + entry.offset});
  return out;
}

void Allocations::release(const Entry& entry) {
  if (entry.size == 0) {
    unused_.push_back(entry.table);
    general_[entry.table] = {};
  }
}

void Allocations::put(Id id, Allocation allocation) {
  std::optional<Entry> packed = pack(allocation);
  if (!packed) {
    if (unused_.empty()) {
      general_.emplace_back();
      unused_.push_back(static_cast<std::uint32_t>(general_.size() - 1));
    }
    packed.emplace().table = unused_.back();
    unused_.pop_back();
    general_[packed->table] = std::move(allocation);
  }
  const auto [entry, fresh] = entries_.try_emplace(id);
  if (!fresh) {
    release(*entry);
  }
  *entry = *packed;
}

void Allocations::erase(Id id) {
  if (const auto found = entries_.find(id); found != entries_.end()) {
    release(found->second);
    entries_.erase(id);
  }
}

}  // namespace varve::kladde
