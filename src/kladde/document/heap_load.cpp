// SPDX-License-Identifier: MIT OR Apache-2.0
// Loads a document's value: first the containers, level by level, and then all that has no
// pointers, which is most of it. Each of these steps reads its pages once, in the order of the
// file.
#include <algorithm>

#include "kladde/document/heap.hpp"
#include "kladde/state/id_order.hpp"
#include "kladde/write/store_core.hpp"
#include "model/repair_advice.hpp"

namespace varve::kladde::detail {

namespace {

// Copies stored bytes to memory. In an aged file, neighbouring values are in different pages, so
// their copies wait and are sorted.
class PageOrderCopier {
 public:
  PageOrderCopier(CheckedPages& pages, std::size_t expected) : pages_(pages) {
    waiting_.reserve(expected);
  }

  void add(const ByteRun& run, std::byte* target) {
    if (run.zero) {
      std::fill_n(target, run.size, std::byte{0});
      return;
    }
    const Copy copy{target, static_cast<PageNumber>(run.address / k_page_bytes),
                    static_cast<std::uint16_t>(run.address % k_page_bytes),
                    static_cast<std::uint16_t>(run.size)};
    streak_ = std::exchange(last_added_, copy.page) == copy.page ? streak_ + 1 : 1;
    if (copy.page == current_) {
      return make(copy);
    }
    waiting_.push_back(copy);
    if (streak_ == k_streak_copies) {
      std::ranges::for_each(std::span(waiting_).last(streak_), [&](const Copy& one) { make(one); });
      waiting_.resize(waiting_.size() - streak_);
    }
  }

  // Fails as CheckedPages::page() does.
  Result<void> finish() {
    const auto order = order_by(std::span<const Copy>(waiting_), &Copy::page);
    const auto at = [&](std::size_t i) { return &waiting_[order[std::min(i, order.size() - 1)]]; };
    for (std::size_t i = 0; i < order.size(); ++i) {
      __builtin_prefetch(at(i + 2 * k_prefetch_items));
      __builtin_prefetch(at(i + k_prefetch_items)->target);
      make(*at(i));
    }
    VARVE_TRY(bytes_);
    return {};
  }

 private:
  static constexpr std::size_t k_streak_copies = 8;  // in a row from one page: it is read at once
  struct Copy {
    std::byte* target;
    PageNumber page;
    std::uint16_t offset;
    std::uint16_t size;
  };

  void make(const Copy& copy) {
    if (std::exchange(current_, copy.page) != copy.page && bytes_) {
      bytes_ = pages_.page(copy.page);
    }
    if (bytes_) {
      base::copy_bytes(copy.target, bytes_->data() + copy.offset, copy.size);
    }
  }

  CheckedPages& pages_;
  LargeVector<Copy> waiting_;
  PageNumber last_added_ = k_no_table;
  std::size_t streak_ = 0;
  PageNumber current_ = k_no_table;
  Result<base::ByteSpan> bytes_;  // of that page, or the first error
};

}  // namespace

Result<void> Heap::load_all(std::span<const PointerUse> uses, std::vector<PointerUse>& found) {
  const auto invalid = [&](Id id, const char* reason, const char* what) {
    // A salvage finds the intact values by the root and the stored types.
    const bool is_walkable =
        store_->exists(root_) && !stored_schema().value_or(TypeTable()).empty();
    return fail(ErrorCode::damaged, reason,
                "allocation " + std::to_string(id) + " " + what +
                    (is_walkable ? "; `varve get --root` shows what can be read, and `" +
                                       model::repair_command(path_) + "` keeps it"
                                 : "; the root or the types are lost too, so run `" +
                                       model::repair_command(path_) + "` with --backups DIR"),
                path_);
  };
  StoreCore& core = StoreCore::of(*store_);
  const bool has_journal = !core.state.touched().empty();
  PageOrderCopier copier(core.checked, uses.size());
  for (const PointerUse& use : uses) {
    const bool journaled = has_journal && core.state.touched().contains(use.target);
    const auto whole = journaled ? Allocations::Whole() : core.committed.whole_at(use.target);
    const std::uint32_t size = whole.size != 0 ? whole.size : core.state.size(use.target);
    if (size == 0 && !core.state.exists(use.target)) {
      return invalid(use.target, word::dangling, "is pointed to but does not exist");
    }
    if (images_.contains(use.target) || use.target == core.roots.schema_table) {
      return invalid(use.target, word::cycle, "has two owners or is part of a cycle");
    }
    charge_bytes_ += size + k_allocation_charge_bytes;
    if (charge_bytes_ > options_.max_memory_bytes) {
      return fail(ErrorCode::limit, word::limit,
                  "the value exceeds the memory limit; raise StoreOptions::max_memory_bytes",
                  path_);
    }
    std::byte* const value = images_.add(use.target, size).data();
    if (whole.size != 0) {
      copier.add({0, size, false, whole.address}, value);
    } else {
      core.state.for_runs(use.target, 0, size,
                          [&](const ByteRun& run) { copier.add(run, value + run.start); });
    }
  }
  VARVE_TRY(copier.finish());
  for (const PointerUse& use : uses) {
    if (!scanner_.scan(use.type, use.target == root_ && !is_fixed(0), bytes(use.target), found)) {
      return invalid(use.target, word::value, "does not match its type");
    }
  }
  return {};
}

// Another process may have changed or replaced the file since it was written.
Result<bool> Heap::take_written(WrittenValue& written) {
  const StoreCore& core = StoreCore::of(*store_);
  if (!written.heap || core.header.epoch != written.epoch || core.roots != written.roots ||
      !core.state.touched().empty()) {
    return false;
  }
  VARVE_ASSIGN(const io::FileIdentity opened, core.file->identity());
  if (!opened.same_object(written.file)) {
    return false;
  }
  Images& images = written.heap->images_;
  charge_bytes_ = written.heap->charge_bytes_ - k_allocation_charge_bytes -
                  images.size(written.roots.schema_table);
  images.remove(written.roots.schema_table);
  images_.replace_by(images);
  return true;
}

Result<void> Heap::load(WrittenValue written) {
  StoreCore& core = StoreCore::of(*store_);
  const std::size_t count = core.committed.size() + core.settled().touched().size();
  root_ = core.roots.root_allocation;
  VARVE_ASSIGN(const bool is_taken, take_written(written));
  if (is_taken) {
    core.unpin();
    return {};
  }
  written.heap.reset();
  images_.expect(count);
  std::vector<PointerUse> leaves;
  leaves.reserve(count);
  std::vector<PointerUse> level{{root_, 0}};
  while (!level.empty()) {
    const auto known = std::ssize(leaves);
    VARVE_TRY(load_all(level, leaves));
    const auto owns = [&](const PointerUse& use) { return scanner_.owns(use.type); };
    level.clear();
    std::copy_if(leaves.begin() + known, leaves.end(), std::back_inserter(level), owns);
    leaves.erase(std::remove_if(leaves.begin() + known, leaves.end(), owns), leaves.end());
  }
  VARVE_TRY(load_all(leaves, level));
  core.unpin();
  return {};
}

}  // namespace varve::kladde::detail
