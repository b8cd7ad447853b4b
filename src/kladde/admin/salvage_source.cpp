// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/admin/salvage_source.hpp"

#include <algorithm>
#include <utility>

#include "engine/salvage_context.hpp"
#include "kladde/admin/corrected_file.hpp"
#include "kladde/codec/record_count.hpp"
#include "kladde/codec/roots.hpp"
#include "kladde/read/contents.hpp"
#include "kladde/read/data_pages.hpp"
#include "kladde/read/lost_header.hpp"
#include "kladde/read/reach.hpp"

namespace varve::kladde {

namespace {

// nullopt if the header does not hold. A world that needs more memory than allowed is an error:
// without it, nobody could tell what is lost.
Result<std::optional<LookedAtWorld>> look_at_world(const io::File& file,
                                                   const LoadRequest& request) {
  LoadRequest tables_only = request;
  tables_only.check_data = false;
  FindingList findings;
  std::string limit;
  model::FindingTap limits = watch_limits(findings, limit);
  VARVE_ASSIGN(const io::FileIdentity identity, file.identity());
  const auto is_of_absent_data = [&identity](const Finding& finding) {
    return finding.code == word::reference &&
           finding.actual.value >=
               std::max<std::uint64_t>(identity.size_bytes / k_page_bytes, k_first_free_page);
  };
  LookedAtWorld out;
  std::uint64_t absent_references = 0;
  model::FindingTap absences(&limits, [&](const Finding& finding) {
    if (is_of_absent_data(finding)) {
      out.absent_pages.insert(finding.actual.value);
      ++absent_references;
    }
  });
  VARVE_ASSIGN(auto world, load_world(file, tables_only, Policy::report(absences)));
  if (!limit.empty()) {
    return fail(ErrorCode::limit, word::limit, limit, file.path());
  }
  if (!world) {
    return std::nullopt;
  }
  out.table_whole = findings.errors() == absent_references;
  out.reaches_past_end = absent_references != 0;
  for (const Finding& finding : findings.findings()) {
    const std::uint64_t page = finding.offset / k_page_bytes;
    if (page >= k_first_free_page && !is_of_absent_data(finding)) {
      out.bad_tables.try_emplace(page, finding.code);
    }
    if (finding.code == word::not_a_tree && finding.actual.value >= world->page_count) {
      out.reaches_past_end = true;
    }
  }
  FindingList of_data;
  VARVE_TRY(check_data_pages(file, request, Policy::report(of_data), *world));
  out.world = *std::move(world);
  return out;
}

// How many allocations there are, the journal replayed, whose bytes all stand in pages that hold.
Result<std::uint64_t> whole_allocations(const io::File& file, const LoadRequest& request,
                                        const World& world) {
  State state(world.allocations, pieces_within(request.max_memory_bytes));
  FindingList findings;
  VARVE_TRY(replay_journal(file, world, request, Policy::report(findings), state));
  const std::vector<Id> ids = state.ids();
  return static_cast<std::uint64_t>(
      std::ranges::count_if(ids, [&](Id id) { return is_whole(world, state, id); }));
}

bool all_holds(const LookedAtWorld& of) { return of.table_whole && of.lost_data_pages() == 0; }

// Whether the file as it stands shows all that was acknowledged, whatever a mended header says: a
// writer may have gone on from the world before.
Result<bool> shows_the_newest(const SalvageSource& source) {
  VARVE_ASSIGN(const auto as_it_stands, look_at_world(*source.file, source.load));
  if (!as_it_stands || !all_holds(*as_it_stands)) {
    return false;
  }
  FindingList findings;
  VARVE_ASSIGN(const Journal journal, read_journal(*source.file, as_it_stands->world, source.load,
                                                   Policy::report(findings), {}));
  VARVE_ASSIGN(const bool hides, may_hide_newer_state(*source.file, as_it_stands->world, journal));
  return !hides;
}

// Mends what can be mended. True if another header governs now.
Result<bool> mend(SalvageSource& source) {
  VARVE_ASSIGN(Slots slots, read_slots(*source.file));
  const std::optional<unsigned> before = slots.governing;
  const auto mended = mend_slots(slots);
  const bool came_back = slots.governing != before;
  if (came_back) {
    VARVE_ASSIGN(const bool needless, shows_the_newest(source));
    if (needless) {
      return false;
    }
  }
  source.mended = mended;
  source.load.mend_slots = true;
  return came_back;
}

// Whether the older world is intact and its journal has every record that was committed since.
// Sets `undone_records`.
Result<bool> leads_to(SalvageSource& source, const LookedAtWorld& older, const World& newer) {
  FindingList findings;
  const Policy policy = Policy::report(findings);
  VARVE_ASSIGN(const Journal folded,
               read_journal(*source.file, older.world, source.load, policy, {}));
  VARVE_ASSIGN(const Journal latest, read_journal(*source.file, newer, source.load, policy, {}));
  const auto count_of = [](const World& world) {
    return decode_record_count(world.slots.slot[world.slot], world.slots.bytes[world.slot]);
  };
  const std::uint64_t then = count_of(older.world).records + folded.records;
  const std::uint64_t now = count_of(newer).records + latest.records;
  if (count_of(older.world).since_epoch == count_of(newer).since_epoch && then < now) {
    source.undone_records = now - then;
  }
  return all_holds(older) && findings.errors() == 0 && latest.transactions == 0 &&
         !latest.went_on && roots_of(older.world.header) == roots_of(newer.header) &&
         count_of(older.world).since_epoch == count_of(newer).since_epoch && then == now;
}

// A journal that leads past the end of the file is ordinarily empty or finished. That no longer
// follows once the file is known to have been longer, and no writer leaves a partial page.
Result<void> examine_cut(SalvageSource& source, const LookedAtWorld& newest) {
  if (!newest.reaches_past_end && source.stored_bytes % k_page_bytes == 0) {
    return {};
  }
  FindingList ignored(0);
  VARVE_ASSIGN(const Journal journal,
               read_journal(*source.file, newest.world, source.load, Policy::report(ignored), {}));
  const auto is_cut = [&source](PageNumber page) {
    return page >= source.stored_bytes / k_page_bytes;
  };
  source.is_journal_cut_off =
      source.is_journal_cut_off || journal.stop == StopReason::pointer_past_end ||
      journal.stop == StopReason::next_past_end || std::ranges::any_of(journal.reached, is_cut);
  return {};
}

// What is left of the last page may be all that it had, or some transactions of the journal.
Result<void> complete_last_page(io::FileSystem& files, const std::string& path,
                                SalvageSource& source) {
  VARVE_ASSIGN(const io::FileIdentity identity, source.stored->identity());
  source.stored_bytes = identity.size_bytes;
  // A part of the first header leads to nothing that could be kept.
  if (identity.size_bytes > k_page_bytes && identity.size_bytes % k_page_bytes != 0) {
    VARVE_ASSIGN(auto file, CorrectedFile::reopen(files, path, *source.stored));
    file->completes_page = true;
    source.file = file.get();
    source.corrected_file = std::move(file);
  }
  return {};
}

// Corrects the pages of a typed file that have one flipped bit. Each round can reveal the pages
// below a table page. A writer that has met the lost header may have reused its pages, but has
// saved them first.
Result<void> correct_bits(io::FileSystem& files, const std::string& path, const LoadRequest& load,
                          bool came_back, SalvageSource& source) {
  constexpr unsigned k_max_rounds = 4;
  VARVE_ASSIGN(Slots slots, read_slots(*source.file));
  std::unique_ptr<io::File> saved;
  if (came_back && slots.governing) {
    World shown;
    shown.slots = slots;
    shown.slot = *slots.governing;
    saved =
        files.open_file(path + hidden_state_suffix(shown), io::OpenMode::read).value_or(nullptr);
  }
  mend_slots(slots);
  const bool is_typed = slots.governing && slots.slot[*slots.governing].header.schema_table != 0;
  if (!is_typed && !saved) {
    return {};
  }
  VARVE_ASSIGN(auto file, CorrectedFile::reopen(files, path, *source.stored));
  file->completes_page = true;
  file->saved = std::move(saved);
  for (unsigned round = 0; is_typed && round < k_max_rounds; ++round) {
    VARVE_ASSIGN(const auto seen, look_at_world(*file, load));
    if (!seen) {
      break;
    }
    for (const auto& [page, code] : seen->bad_tables) {
      VARVE_TRY(file->correct(page));
    }
    for (const DataUse& use : seen->world.data_uses) {
      if (seen->world.bad_pages.contains(use.page)) {
        VARVE_TRY(file->correct(use.page));
      }
    }
    if (std::exchange(source.corrected, file->bytes).size() == file->bytes.size()) {
      break;
    }
  }
  source.file = file.get();
  source.corrected_file = std::move(file);
  return {};
}

}  // namespace

Result<SalvageSource> open_salvage_source(io::FileSystem& files, const std::string& path,
                                          const SalvageRequest& request, View& view) {
  SalvageSource source;
  VARVE_ASSIGN(source.load.dialect, dialect_option(request.options));
  VARVE_ASSIGN(const Generation first, generation_option(request.options));
  source.stored = source.file = &view.file();
  source.load.max_memory_bytes = request.max_memory_bytes;
  source.load.threads = request.threads;
  VARVE_TRY(complete_last_page(files, path, source));
  // A fill has made the file longer again.
  source.is_journal_cut_off = model::context_of(request).lost_end_bytes.has_value();
  VARVE_ASSIGN(source.governing, governing_epoch(*source.file));
  VARVE_ASSIGN(const bool came_back, mend(source));
  LoadRequest load = source.load;
  auto verified = view.take_world();
  if (source.corrected_file) {
    verified.reset();  // it lacks the last page
  }
  if (!verified || came_back || !verified->bad_pages.empty()) {
    VARVE_TRY(correct_bits(files, path, load, came_back, source));
  }
  // Before a typed file loses values, the older world may show that it still has all of them.
  const auto may_drop_values = [&](const World& world) {
    return is_typed(world.header) && !request.options.contains("world");
  };
  if (verified && (verified->bad_pages.empty() || !may_drop_values(*verified)) && !came_back &&
      source.corrected.empty() && first == Generation::newer &&
      source.governing == verified->header.epoch) {
    source.taken = {*std::move(verified), true, {}};
    if (!source.taken.world.bad_pages.empty()) {
      load.generation = Generation::older;
      VARVE_ASSIGN(source.other, look_at_world(*source.file, load));
    }
    return source;
  }
  VARVE_ASSIGN(auto newer, look_at_world(*source.file, load));
  if (newer) {
    VARVE_TRY(examine_cut(source, *newer));
  }
  load.generation = Generation::older;
  std::optional<LookedAtWorld> older;
  if (first == Generation::older || came_back || !newer || !all_holds(*newer)) {
    VARVE_ASSIGN(older, look_at_world(*source.file, load));
  }
  bool take_older = first == Generation::older;
  if (!request.options.contains("world") && newer && older && !newer->table_whole) {
    VARVE_ASSIGN(const auto of_newer, whole_allocations(*source.file, load, newer->world));
    VARVE_ASSIGN(const auto of_older, whole_allocations(*source.file, load, older->world));
    take_older = of_older > of_newer || (of_older == of_newer && older->table_whole);
  }
  if (newer && older && (take_older || (may_drop_values(newer->world) && !all_holds(*newer)))) {
    VARVE_ASSIGN(source.older_is_complete, leads_to(source, *older, newer->world));
    take_older = take_older || source.older_is_complete;
  }
  auto& taken = take_older ? older : newer;
  auto& left = take_older ? newer : older;
  if (!taken) {
    return fail(
        ErrorCode::damaged, "no-valid-header",
        "neither header is valid, so the owners of the pages are unknown; only a backup helps",
        path);
  }
  source.load.generation = take_older ? Generation::older : Generation::newer;
  source.taken = *std::move(taken);
  if (take_older || came_back || !all_holds(source.taken)) {
    source.other = std::move(left);
  }
  return source;
}

}  // namespace varve::kladde
