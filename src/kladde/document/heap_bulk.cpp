// SPDX-License-Identifier: MIT OR Apache-2.0
// Transactions that create very many allocations, such as the first set() of a large value.
//
// Once a transaction has many edits, its new allocations are logged only as runs of ids, without
// their bytes. The commit then stores what each of them has by that time, and leaves out all other
// edits of them.
#include <algorithm>

#include "kladde/document/heap.hpp"
#include "kladde/write/bulk_commit.hpp"

namespace varve::kladde::detail {

// The run is undone whether or not the image exists.
Result<Id> Heap::create_in_run() {
  constexpr std::uint64_t k_ids_per_batch = 1024;
  if (spare_ids_.empty()) {
    spare_ids_.reserve(k_ids_per_batch + 1);
    VARVE_ASSIGN(const Id lowest, store_->fresh_id());
    if (PageSet& unused = StoreCore::of(*store_).unused_ids; !unused.empty()) {
      for (auto [first, end] = unused.take_run(unused.runs().begin(), k_ids_per_batch);
           end > first;) {
        spare_ids_.push_back(static_cast<Id>(--end));
      }
    }
    spare_ids_.push_back(lowest);
  }
  const Id id = spare_ids_.back();
  if (Edit& last = edits_.back();
      last.kind == EditKind::run && last.id + last.offset == id && edits_.size() > last_mark_) {
    ++last.offset;
  } else {
    log(EditKind::run, id, 1, {}, {});
  }
  spare_ids_.pop_back();
  return id;
}

std::vector<Heap::IdRun> Heap::logged_runs() const {
  std::vector<IdRun> runs;
  for (std::size_t i = k_max_edits_before_runs; i < edits_.size(); ++i) {
    if (edits_[i].kind == EditKind::run) {
      runs.push_back({edits_[i].id, edits_[i].offset});
    }
  }
  std::ranges::sort(runs, {}, &IdRun::first);
  return runs;
}

bool Heap::is_in(std::span<const IdRun> runs, Id id) {
  const auto after = std::ranges::upper_bound(runs, id, {}, &IdRun::first);
  return after != runs.begin() && id - after[-1].first < after[-1].count;
}

Result<void> Heap::commit_with(std::span<const IdRun> runs) {
  std::size_t count = 0;
  for (const IdRun& run : runs) {
    count += run.count;
  }
  LargeVector<FreshAllocation> allocations;
  allocations.reserve(count);
  std::vector<Id> freed;  // the store has never seen them
  for (const IdRun& run : runs) {
    for (Id id = run.first; id - run.first < run.count; ++id) {
      if (const base::ByteSpan content = images_.bytes(id);
          !content.empty() || images_.contains(id)) {
        allocations.push_back({content.data(), static_cast<std::uint32_t>(content.size()), id});
      } else {
        freed.push_back(id);
      }
    }
  }
  spare_ids_.reserve(spare_ids_.size() + freed.size());
  StoreCore& core = StoreCore::of(*store_);
  VARVE_TRY(core.change(
      [&] { return commit_in_bulk(core, StoreCore::of(transaction_), std::move(allocations)); }));
  spare_ids_.insert(spare_ids_.end(), freed.rbegin(), freed.rend());
  return {};
}

}  // namespace varve::kladde::detail
