// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/write/consolidation.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/endian.hpp"
#include "kladde/state/id_order.hpp"
#include "kladde/write/crumbs.hpp"
#include "kladde/write/store_core.hpp"

namespace varve::kladde {

namespace {

constexpr std::uint64_t k_page_content = k_max_page_content;

// While that much of all pages' content is live, pages that are less than 45 % live are rewritten:
// each costs less than a page written for a page won. Below it ever fuller ones are.
constexpr double k_good_share = 0.68;
constexpr double k_poor_share = 0.60;
constexpr double k_low_coverage = 0.45;
constexpr double k_high_coverage = 0.85;
constexpr std::uint64_t k_few_pages = 16;  // too few for shares to say much
// Restating costs far more per byte than copying, so fuller table pages are never worth it.
constexpr std::uint64_t k_sparse_table_bytes = k_page_content * 45 / 100;

// Reading a page and writing its live part take about as long as so many statements.
constexpr std::uint64_t k_page_work = 16;
// With these, consolidation keeps up while the pages that it rewrites are up to about 40 % live.
constexpr std::uint64_t k_work_per_record = 2;
constexpr std::uint64_t k_work_per_journal_page = 3 * k_page_work;
// However small the journal is, a flush may work on a share of the journal's budget, within these.
constexpr std::uint64_t k_least_budget_pages = 32;
constexpr std::uint64_t k_max_idle_budget_pages = 384;
// Fewer pages might not fit into one page less, so this many are considered whatever they cost.
constexpr std::size_t k_min_chosen_pages = 8;
constexpr std::uint64_t k_crumb_pages_per_journal_page = 2;
constexpr std::uint64_t k_full_budget_pages = 1024;  // of one step of a full consolidation

// Packing leaves that much of the pages empty at worst, in percent.
constexpr std::uint64_t k_data_waste = 5;
constexpr std::uint64_t k_table_waste = 10;

// A leaf that small is taken into the header while that is not fuller than this.
constexpr std::uint32_t k_small_leaf_bytes = 1500;
constexpr std::uint32_t k_roomy_header_bytes = 2000;

constexpr std::uint64_t k_most_looked_at = 4096;  // pages at the end of the file

// Closing spends two more flushes on cutting the file only if they gain so many pages, and this
// fraction of the file.
constexpr std::uint64_t k_min_cut_pages = 32;
constexpr std::uint64_t k_min_cut_fraction = 16;
// For so many free pages, it moves one that an earlier flush of the run has written.
constexpr std::uint64_t k_free_pages_per_older_page = 8;

std::uint64_t pages_for(std::uint64_t bytes, std::uint64_t waste_percent) {
  return (bytes * (100 + waste_percent) / 100 + k_page_content - 1) / k_page_content;
}

class Chooser {
 public:
  Chooser(StoreCore& store, bool full, std::uint64_t max_work)
      : store_(store),
        full_(full),
        max_work_(max_work),
        max_bytes_(full ? k_full_budget_pages * k_page_content : UINT64_MAX) {}

  Result<Consolidation> run(EndPages end_pages) {
    // Neither kind of page may starve the other.
    VARVE_TRY(sparse_data(max_work_ - std::min(sparsest_tables().work, max_work_ / 3 * 2)));
    VARVE_TRY(sparse_tables());
    VARVE_TRY(end_of_file(end_pages));
    const std::uint64_t crumb_pages =
        full_ ? std::min(k_full_budget_pages, work_left() / k_page_work)
              : std::max(k_least_budget_pages,
                         k_crumb_pages_per_journal_page * store_.journal.pages().size());
    const std::uint64_t crumb_bytes = std::min(left(), crumb_pages * k_page_content);
    for (const CrumbRun& run :
         full_ ? next_crumbs(store_, crumb_bytes) : crumbs_beside_news(store_, crumb_bytes)) {
      VARVE_TRY(join(run));
    }
    tidy(out_.rewrites);
    return std::move(out_);
  }

  Result<Consolidation> run_at_close() {
    const PageSet& ready = store_.space.ready();
    const std::uint64_t pages = store_.space.page_count();
    const std::uint64_t min_gain = std::max(k_min_cut_pages, pages / k_min_cut_fraction);
    if (ready.count() < min_gain) {
      return Consolidation();
    }
    std::vector<PageNumber> moved;
    std::uint64_t holes = ready.count();  // before `end`
    std::uint64_t older_left = holes / k_free_pages_per_older_page;
    std::uint64_t end = pages;
    for (; end > k_first_free_page; --end) {
      const auto page = static_cast<PageNumber>(end - 1);
      // Beside the moved pages and their statements, the two flushes need their journals' pages.
      const std::uint64_t needed = pages_for((moved.size() + 1) * k_page_content, k_data_waste) +
                                   2 * store_.shape.interior.size() + 4;
      if (holes <= needed) {
        break;
      }
      if (ready.contains(page) || page == store_.header.journal_pointer) {
        holes -= ready.contains(page) ? 1 : 0;
        continue;
      }
      VARVE_ASSIGN(const std::uint64_t epoch, epoch_of(page));
      if (epoch <= store_.opened_epoch || (epoch < store_.header.epoch && older_left-- == 0)) {
        break;
      }
      moved.push_back(page);
    }
    if (pages - end < min_gain) {
      return Consolidation();
    }
    for (const PageNumber page : moved) {
      VARVE_TRY(move(page));
    }
    tidy(out_.rewrites);
    return std::move(out_);
  }

 private:
  bool is_used(PageNumber page) const {
    return store_.ledger.data_page(page) != nullptr || store_.ledger.table(page).used;
  }
  // Of a page that is not free; 0 if it is corrupt, or kept only for a reader.
  Result<std::uint64_t> epoch_of(PageNumber page) {
    if (store_.ledger.data_page(page) == nullptr) {
      return store_.ledger.table(page).used ? store_.ledger.epoch_of(page) : 0;
    }
    VARVE_ASSIGN(const bool is_intact, holds(page));
    if (!is_intact) {
      return 0;
    }
    VARVE_ASSIGN(const base::ByteSpan bytes, store_.checked.page(page));
    return base::u64le(bytes.data() + k_epoch_offset);
  }

  std::uint64_t left() const { return max_bytes_ - std::min(max_bytes_, out_.bytes); }
  std::uint64_t work_left() const { return max_work_ - std::min(max_work_, out_.work); }

  // How full a page may be to be rewritten, where `live` bytes are left in `pages`.
  std::uint64_t limit(std::uint64_t live, std::uint64_t pages) const {
    if (full_) {
      return k_page_content;
    }
    const double share = static_cast<double>(live) /
                         static_cast<double>(std::max<std::uint64_t>(pages, 1) * k_page_content);
    double part = k_low_coverage;
    if (share < k_good_share && pages >= k_few_pages) {
      const double depth = std::min(1.0, (k_good_share - share) / (k_good_share - k_poor_share));
      part += depth * (k_high_coverage - k_low_coverage);
    }
    return static_cast<std::uint64_t>(part * static_cast<double>(k_page_content));
  }

  struct Candidate {
    std::uint64_t live = 0;
    std::uint64_t staying = 0;  // of the live bytes, those that the journal leaves in place
    std::uint64_t statements = 0;
  };
  struct Choice {
    std::vector<PageNumber> pages;
    std::uint64_t work = 0;
  };

  // The sparsest pages up to `limit` and so much work, if fewer pages hold what stays of them.
  template <class Describe>
  Choice sparsest(const SparseList& list, std::uint64_t limit, std::uint64_t max_work,
                  std::uint64_t waste, Describe describe) const {
    Choice out;
    std::size_t worthwhile = 0;
    std::uint64_t bytes = 0;
    std::uint64_t work = 0;
    const auto take = [&](PageNumber page) {
      const Candidate candidate = describe(page);
      if (bytes + candidate.live > left() ||
          (work >= max_work && out.pages.size() >= k_min_chosen_pages)) {
        return false;
      }
      if (candidate.staying > 0) {
        bytes += candidate.staying;
        work += k_page_work + candidate.statements;
        out.pages.push_back(page);
        if (pages_for(bytes, waste) < out.pages.size()) {
          worthwhile = out.pages.size();
          out.work = work;
        }
      }
      return true;
    };
    for (const auto& grade : std::span(list).first(limit / k_grade_bytes)) {
      if (!std::ranges::all_of(grade, take)) {
        break;
      }
    }
    out.pages.resize(worthwhile);
    return out;
  }

  // How many bytes of a data page the journal leaves in place.
  std::uint64_t untouched_bytes(PageNumber page) const {
    const State& state = store_.state;
    std::uint64_t bytes = 0;
    for (const PageUse& use : store_.ledger.data_page(page)->uses) {
      const auto touched = state.touched().find(use.id);
      if (touched == state.touched().end()) {
        bytes += use.size;
      } else if (touched->second.exists) {
        const std::uint32_t end = use.start + use.size;
        state.pool().for_range(
            touched->second.rope, use.start, end, [&](std::uint32_t at, const Piece& piece) {
              const bool in_place =
                  piece.kind == PieceKind::stored && piece.source == use.id && piece.at == at;
              bytes += in_place ? piece.length : 0;
            });
      }
    }
    return bytes;
  }

  Result<void> sparse_data(std::uint64_t max_work) {
    const Ledger& ledger = store_.ledger;
    const auto describe = [&](PageNumber page) {
      const DataPageUse& use = *ledger.data_page(page);
      return Candidate{use.live, untouched_bytes(page), use.uses.size()};
    };
    const Choice choice =
        sparsest(ledger.sparse_data(), limit(ledger.live_bytes(), ledger.data_pages()), max_work,
                 k_data_waste, describe);
    for (const PageNumber page : choice.pages) {
      VARVE_TRY(evacuate(page));
    }
    return {};
  }

  Choice sparsest_tables() const {
    const Ledger& ledger = store_.ledger;
    const auto describe = [&](PageNumber page) {
      const TableUse& use = ledger.table(page);
      return Candidate{use.coverage(), use.coverage(), use.statements};
    };
    return sparsest(ledger.sparse_tables(), full_ ? k_page_content : k_sparse_table_bytes,
                    work_left(), k_table_waste, describe);
  }

  Result<void> sparse_tables() {
    const Ledger& ledger = store_.ledger;
    std::vector<PageNumber> pages = sparsest_tables().pages;
    const auto slot = static_cast<PageNumber>(store_.header.epoch % 2);
    if (ledger.table(slot).content_bytes <= k_roomy_header_bytes) {
      for (const auto& grade :
           std::span(ledger.sparse_tables()).first(k_small_leaf_bytes / k_grade_bytes)) {
        if (pages.empty() && !grade.empty()) {
          pages.push_back(grade.front());
        }
      }
    }
    for (const PageNumber page : pages) {
      VARVE_TRY(restate(page));
    }
    return {};
  }

  // Moves the last pages of the file to holes before them, where there are more of these than the
  // flush needs.
  Result<void> end_of_file(EndPages end_pages) {
    const PageSet& ready = store_.space.ready();
    const std::uint64_t pages = store_.space.page_count();
    std::uint64_t spare = 0;  // holes that the flush needs, or that are not worth the trouble
    if (!full_) {
      spare = 2 * store_.journal.pages().size() + store_.shape.interior.size() + 4 +
              pages_for(out_.bytes, k_data_waste);
      if (ready.count() <=
          spare + std::max<std::uint64_t>(4, pages / 12) + store_.space.slack_pages()) {
        return {};
      }
    }
    std::uint64_t below = ready.count();
    std::uint64_t looked_at = 0;
    auto hole = ready.runs().rbegin();
    for (std::uint64_t page = pages; page-- > k_first_free_page;) {
      if (hole != ready.runs().rend() && page < hole->second) {
        below -= hole->second - hole->first;
        page = hole->first;
        ++hole;
        continue;
      }
      if (below <= spare || left() < k_page_content || work_left() == 0 ||
          ++looked_at > k_most_looked_at) {
        break;
      }
      if (end_pages == EndPages::of_this_run && is_used(static_cast<PageNumber>(page))) {
        VARVE_ASSIGN(const std::uint64_t epoch, epoch_of(static_cast<PageNumber>(page)));
        if (epoch <= store_.opened_epoch) {
          break;
        }
      }
      VARVE_ASSIGN(const bool moved, move(static_cast<PageNumber>(page)));
      spare += moved ? 1 : 0;
    }
    return {};
  }

  Result<bool> move(PageNumber page) {
    const Ledger& ledger = store_.ledger;
    if (const DataPageUse* use = ledger.data_page(page)) {
      if (use->fixed || evacuated_.contains(page)) {
        return false;
      }
      VARVE_TRY(evacuate(page));
      return true;
    }
    const TableUse& table = ledger.table(page);
    if (!table.used || out_.tables.contains(page)) {
      return false;
    }
    if (table.interior) {
      out_.rebuild_interior = true;
      return true;
    }
    VARVE_TRY(restate(page));
    return true;
  }

  // Checks a page that is to be copied from, once. A corrupt one must not get a fresh checksum, and
  // is fixed where it is.
  Result<bool> holds(PageNumber page) {
    Ledger& ledger = store_.ledger;
    const DataPageUse* const data = ledger.data_page(page);
    const bool fixed = data != nullptr ? data->fixed : ledger.table(page).fixed;
    if (fixed || sound_.at(page)) {
      return !fixed;
    }
    const auto bytes = store_.checked.page(page);
    if (!bytes && bytes.error().code != ErrorCode::damaged) {
      return std::unexpected(bytes.error());
    }
    const bool whole = bytes && base::u8((*bytes)[k_kind_offset]) == ledger.kind_of(page);
    if (whole) {
      sound_[page] = true;
    } else {
      data != nullptr ? ledger.fix(page) : ledger.fix_table(page);
      ++store_.damaged_pages;
    }
    return whole;
  }

  Result<void> evacuate(PageNumber page) {
    VARVE_TRY(store_.checked.hold(page));
    VARVE_ASSIGN(const bool whole, holds(page));
    if (!whole) {
      return {};
    }
    evacuated_.insert(page);
    out_.work += k_page_work + store_.ledger.data_page(page)->uses.size();
    for (const PageUse& use : store_.ledger.data_page(page)->uses) {
      add(use.id, use.start, use.start + use.size);
    }
    return {};
  }

  Result<void> restate(PageNumber page) {
    VARVE_TRY(store_.checked.hold(page));
    VARVE_ASSIGN(const bool whole, holds(page));
    if (!whole) {
      return {};
    }
    out_.tables.insert(page);
    out_.work += k_page_work + store_.ledger.table(page).statements;
    out_.bytes += store_.ledger.table(page).coverage();
    return {};
  }

  void add(Id id, std::uint64_t from, std::uint64_t to) {
    out_.rewrites.push_back({id, static_cast<std::uint32_t>(from), static_cast<std::uint32_t>(to)});
    out_.bytes += to - from;
  }

  // Crumbs become one, unless one of them lies in a page that does not hold.
  Result<void> join(const CrumbRun& run) {
    std::set<PageNumber> pages;
    store_.committed.at(run.id).fragments.for_range(
        run.from, run.to, [&](const Fragment& fragment) {
          const auto page = static_cast<PageNumber>(fragment.address / k_page_bytes);
          // The header is stated again by every flush.
          if (page >= k_slot_count && !sound_.at(page)) {
            pages.insert(page);
          }
        });
    for (const PageNumber page : pages) {
      if (!full_) {
        VARVE_TRY(store_.checked.hold(page));  // the copy alternates between these pages
      }
      VARVE_ASSIGN(const bool whole, holds(page));
      if (!whole) {
        return {};
      }
    }
    add(run.id, run.from, run.to);
    out_.work += k_page_work + run.count;
    return {};
  }

  // Sorts ranges and joins those that overlap or touch.
  static void tidy(std::vector<Rewrite>& ranges) {
    sort_by_id(ranges);
    for (auto first = ranges.begin(); first != ranges.end();) {
      const auto end = std::find_if(first, ranges.end(),
                                    [&](const Rewrite& range) { return range.id != first->id; });
      std::ranges::sort(std::exchange(first, end), end, {}, &Rewrite::from);
    }
    std::size_t kept = 0;
    for (const Rewrite& range : ranges) {
      if (kept > 0 && range.id == ranges[kept - 1].id && range.from <= ranges[kept - 1].to) {
        ranges[kept - 1].to = std::max(ranges[kept - 1].to, range.to);
      } else {
        ranges[kept++] = range;
      }
    }
    ranges.resize(kept);
  }

  StoreCore& store_;
  bool full_;
  std::uint64_t max_work_;
  std::uint64_t max_bytes_;
  std::set<PageNumber> evacuated_;
  PageMap<bool> sound_;  // checked before
  Consolidation out_;
};

}  // namespace

std::uint64_t work_per_flush(const StoreCore& store) {
  const std::uint64_t idle_pages = std::clamp<std::uint64_t>(
      store.options.journal_budget_pages / 2, k_least_budget_pages, k_max_idle_budget_pages);
  return std::max(idle_pages * k_page_work,
                  k_work_per_record * store.journal_records +
                      k_work_per_journal_page * store.journal.pages().size());
}

Result<Consolidation> choose_consolidation(StoreCore& store, Effort effort, std::uint64_t max_work,
                                           EndPages end_pages) {
  return Chooser(store, effort == Effort::full, max_work).run(end_pages);
}

Result<Consolidation> choose_new_end_pages(StoreCore& store) {
  return Chooser(store, true, UINT64_MAX).run_at_close();
}

}  // namespace varve::kladde
