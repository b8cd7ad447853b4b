// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/admin/salvage_pages.hpp"

#include <algorithm>
#include <utility>

#include "kladde/read/lost_header.hpp"

namespace varve::kladde {

namespace {

// What follows the last whole transaction: stale, or a journal that was hurt there; the format
// cannot tell.
constexpr PageFate k_unproven{"journal page", word::unproven_tail, Fate::rebuilt};

class Pages {
 public:
  Pages(const SalvageSource& source, const SalvagedJournal& taken)
      : source_(source), world_(source.taken.world), taken_(taken) {}

  // What is said later counts: first what nothing of the new store rests on, and of that first what
  // is older, as its pages may have been used again.
  Result<std::vector<SalvagedRange>> run() {
    put({0, world_.page_count}, {"free pages", "", Fate::rebuilt});
    VARVE_TRY(put_unproven_pages(taken_.journal));
    put_slots();
    VARVE_TRY(put_other(Generation::older));
    put_reached();
    VARVE_TRY(put_other(Generation::newer));
    VARVE_TRY(put_hidden());
    put(world_.tree.page_set, {"table pages", "", Fate::rebuilt});
    put(world_.data_pages, {"data pages", "", Fate::kept});
    for (const auto& [offset, value] : source_.corrected) {
      const auto page = static_cast<PageNumber>(offset / k_page_bytes);
      if (world_.uses(page)) {
        put({page, page + 1}, k_corrected_page);
      }
    }
    put(world_.bad_pages, {"data page", word::page_check, Fate::lost});
    put_bad_tables(source_.taken);
    put_journal();
    return ranges();
  }

 private:
  using PageRun = std::pair<std::uint64_t, std::uint64_t>;

  void put(PageRun pages, const PageFate& fate) {
    fates_.assign(pages.first * k_page_bytes,
                  std::min(pages.second, world_.page_count) * k_page_bytes, fate);
  }
  void put(const PageSet& pages, const PageFate& fate) {
    for (const auto& [first, end] : pages.runs()) {
      put({first, end}, fate);
    }
  }
  void put_bad_tables(const LookedAtWorld& of) {
    for (const auto& [page, word] : of.bad_tables) {
      put({page, page + 1}, {"table page", word, Fate::lost});
    }
  }

  void put_slots() {
    for (unsigned slot = 0; slot < k_slot_count; ++slot) {
      if (source_.mended[slot]) {
        put({slot, slot + 1}, k_corrected_header);
        continue;
      }
      const auto& bytes = world_.slots.bytes[slot];
      const bool zero = std::ranges::all_of(bytes, [](std::byte b) { return b == std::byte{0}; });
      const Slot& decoded = world_.slots.slot[slot];
      put({slot, slot + 1},
          {"header", decoded.valid() || zero ? "" : to_text(decoded.status), Fate::rebuilt});
    }
  }

  // The header page has statements too, and its journal may be what was acknowledged last.
  Result<void> put_other(Generation generation) {
    if (!source_.other || source_.load.generation == generation) {
      return {};
    }
    const LookedAtWorld& other = *source_.other;
    const bool newer = generation == Generation::newer;
    const char* const why = newer ? k_of_newer_world : k_of_older_world;
    FindingList findings;
    VARVE_ASSIGN(const Journal journal, read_journal(*source_.file, other.world, source_.load,
                                                     Policy::report(findings), {}));
    VARVE_TRY(put_unproven_pages(journal));
    put({other.world.slot, other.world.slot + 1}, {"header", why, Fate::set_aside});
    put(other.world.tree.page_set, {"table pages", why, Fate::set_aside});
    put(other.world.data_pages, {"data pages", why, Fate::set_aside});
    if (newer) {
      put(other.world.bad_pages, {"data page", word::page_check, Fate::lost});
      put_bad_tables(other);
    } else {
      // Those of an older world may be in use for something else.
      put(other.world.bad_pages, {"data page", word::page_check, Fate::rebuilt});
    }
    const PageFate fate{"journal pages", why, Fate::set_aside};
    if (journal.transactions > 0) {
      for (const PageNumber page : journal.pages) {
        put({page, page + 1}, fate);
      }
      records_.emplace_back(fate, journal.records);
    }
    return {};
  }

  static bool has_tail(const Journal& journal) { return journal.went_on || !journal.tail_is_zero; }
  static const PageFate& tail_of(const Journal& journal) {
    return journal.went_on ? k_torn : k_unproven;
  }

  Result<void> put_unproven_pages(const Journal& journal) {
    if (has_tail(journal)) {
      VARVE_ASSIGN(const PageSet pages,
                   unproven_pages(*source_.file, world_, journal.reached.back()));
      put(pages, k_unproven);
    }
    return {};
  }

  void put_reached() {
    const Journal& journal = taken_.journal;
    for (const PageNumber page : journal.reached) {
      if (has_tail(journal) && !world_.uses(page)) {
        put({page, page + 1}, tail_of(journal));
      }
    }
  }

  void put_journal() {
    const Journal& journal = taken_.journal;
    if (journal.pages.empty()) {
      return;
    }
    const PageFate kept{"journal pages", "", Fate::kept};
    const PageFate malformed{"transaction", word::transaction, Fate::lost};
    const PageFate behind{"journal pages", word::transaction, Fate::set_aside};
    put_from({journal.pages.front(), 0}, kept);
    records_.emplace_back(kept, taken_.records);
    if (taken_.malformed) {
      put_from(*taken_.malformed, malformed);
      records_.emplace_back(malformed, journal.malformed);
    }
    if (taken_.behind) {
      put_from(*taken_.behind, behind);
      records_.emplace_back(behind, journal.records - taken_.records);
    }
    if (has_tail(journal)) {
      put_from(journal.stop_place, tail_of(journal));
    }
  }

  // Of a newer header that cannot be mended: nothing says any more what these pages are of.
  Result<void> put_hidden() {
    VARVE_ASSIGN(const auto hidden, find_hidden_state(*source_.file, world_, taken_.journal));
    if (hidden) {
      put(hidden->flushed, {"pages", k_of_newer_world, Fate::set_aside});
      const PageFate fate{"journal pages", k_of_newer_world, Fate::set_aside};
      put(hidden->journal, fate);
      records_.emplace_back(fate, hidden->records);
    }
    return {};
  }

  // Says it of the journal from that place on.
  void put_from(Place place, const PageFate& fate) {
    const auto& pages = taken_.journal.pages;
    for (auto page = std::ranges::find(pages, place.page); page != pages.end(); ++page) {
      if (!world_.uses(*page)) {
        fates_.assign(place.file_offset(), (std::uint64_t{*page} + 1) * k_page_bytes, fate);
      }
      place = {page + 1 != pages.end() ? page[1] : 0, 0};
    }
  }

  std::vector<SalvagedRange> ranges() {
    std::vector<SalvagedRange> out;
    for (const auto& [first, run] : fates_.runs()) {
      SalvagedRange range{first, run.end - first, run.fate, 0};
      for (auto& [fate, records] : records_) {
        range.records += fate == run.fate ? std::exchange(records, 0) : 0;
      }
      out.push_back(range);
    }
    return out;
  }

  const SalvageSource& source_;
  const World& world_;
  const SalvagedJournal& taken_;
  PageFates fates_;
  std::vector<std::pair<PageFate, std::uint64_t>> records_;
};

}  // namespace

Result<std::vector<SalvagedRange>> salvaged_ranges(const SalvageSource& source,
                                                   const SalvagedJournal& journal) {
  return Pages(source, journal).run();
}

Result<void> report_ranges(std::span<const SalvagedRange> ranges, const io::File& stored,
                           std::uint64_t file_bytes, model::SalvageOutput* output,
                           SalvageReport& report) {
  const auto save = [&](SalvageRange range) -> Result<void> {
    if (range.reason.empty()) {
      report.add(std::move(range));
      return {};
    }
    std::string name = "page-" + std::to_string(range.offset / k_page_bytes);
    if (const std::uint64_t in_page = range.offset % k_page_bytes; in_page != 0) {
      name.append("-byte-").append(std::to_string(in_page));
    }
    return model::save_range(output, report, model::reader_of(stored), name, std::move(range));
  };
  std::uint64_t end = 0;
  for (const SalvagedRange& said : ranges) {
    // A partial last page that was completed for nothing is reported below.
    const bool is_unused = said.fate.fate == Fate::rebuilt && said.fate.reason.empty();
    const std::uint64_t limit = file_bytes - (is_unused ? file_bytes % k_page_bytes : 0);
    if (said.offset >= limit) {
      break;
    }
    end = std::min(said.offset + said.length, limit);
    SalvageRange range = model::make_range({}, said.offset, end - said.offset, said.fate.unit,
                                           said.fate.fate, std::string(said.fate.reason));
    range.records = said.records;
    VARVE_TRY(save(std::move(range)));
  }
  if (file_bytes > end) {
    VARVE_TRY(save(model::make_range({}, end, file_bytes - end, "partial page", Fate::rebuilt,
                                     word::partial_page)));
  }
  return {};
}

}  // namespace varve::kladde
