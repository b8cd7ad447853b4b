// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/admin/salvage_restore.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "kladde/admin/salvage_overlay.hpp"
#include "kladde/codec/record_count.hpp"
#include "model/effect.hpp"

namespace varve::kladde {

namespace {

using UndoneChanges = model::SalvageFacts::UndoneChanges;

struct SavedValue {
  std::vector<ValueDigest> digests = {};
  bool is_newer = false;  // it has a later header than the salvaged state, or continues its journal
  UndoneChanges undone = {};
};

// A purge or a conversion gives out all ids again, and begins a new count of records.
bool has_ids_of(const World& own, const World& saved) {
  const auto first_epoch = [](const World& world) {
    return decode_record_count(world.slots.slot[world.slot], world.slots.bytes[world.slot])
        .since_epoch;
  };
  return first_epoch(own) == first_epoch(saved);
}

// Names nothing that may be unchanged. Values of different types cannot be compared, and an entry
// counts as deleted only if no damage can explain its absence.
Result<UndoneChanges> name_changes(const SalvageSource& source, const DocumentBytes& own,
                                   const ValueDamage& salvaged, const DocumentBytes& saved,
                                   const ValueDamage& saved_value) {
  UndoneChanges out;
  if (own.world.header.root_fingerprint != saved.world.header.root_fingerprint) {
    return out;
  }
  std::optional<BackupOverlay> overlay;
  if (!source.taken.table_whole) {
    if (!has_ids_of(own.world, saved.world)) {
      return out;
    }
    overlay.emplace(own, saved, saved_value);
  }
  const std::uint64_t max_bytes = source.load.max_memory_bytes;
  const auto is_changed = [&saved_value](const ValueDigest& one) {
    return !std::ranges::binary_search(saved_value.digests, one);
  };
  VARVE_ASSIGN(const HoledBytes types, read_with_holes(saved.pages, saved.world, saved.state,
                                                       saved.world.header.schema_table));
  VARVE_ASSIGN(out.paths,
               find_value_paths(own, &types, overlay ? &*overlay : nullptr, max_bytes, is_changed));
  out.is_complete = source.taken.table_whole && salvaged.examined && salvaged.values.empty();
  if (out.is_complete) {
    const auto is_deleted = [&salvaged](const ValueDigest& one) {
      return !std::ranges::binary_search(salvaged.digests, one.place, {}, &ValueDigest::place);
    };
    VARVE_ASSIGN(const auto deleted,
                 find_value_paths(saved, nullptr, nullptr, max_bytes, is_deleted));
    out.paths.insert(out.paths.end(), deleted.begin(), deleted.end());
  }
  return out;
}

// The checksums of the transactions in a world's journal.
Result<std::vector<std::uint32_t>> journal_checksums(const io::File& file, const World& world,
                                                     const LoadRequest& load) {
  std::vector<std::uint32_t> checksums;
  FindingList ignored(0);
  VARVE_TRY(read_journal(file, world, load, Policy::report(ignored),
                         [&](const JournalTransaction& transaction, std::span<const Record>) {
                           checksums.push_back(transaction.crc);
                           return Result<bool>(true);
                         }));
  return checksums;
}

Result<SavedValue> read_saved_value(io::FileSystem& files, const std::string& path,
                                    const SalvageSource& source, const DocumentBytes& own,
                                    std::uint64_t journal_records, const ValueDamage& salvaged) {
  VARVE_ASSIGN(const auto file, files.open_file(path, io::OpenMode::read));
  LoadRequest load;
  load.dialect = source.load.dialect;
  load.max_memory_bytes = source.load.max_memory_bytes;
  load.threads = source.load.threads;
  load.sum_journal_pages = true;
  VARVE_ASSIGN(const auto world, load_world(*file, load, Policy::strict(path)));
  State state(world->allocations, pieces_within(load.max_memory_bytes));
  FindingList ignored(0);
  VARVE_ASSIGN(const Journal journal,
               replay_journal(*file, *world, load, Policy::report(ignored), state));
  CheckedPages pages(*file, *world, journal.sums);
  const Digests digests = source.taken.table_whole ? Digests::yes : Digests::with_parts;
  VARVE_ASSIGN(ValueDamage found,
               find_value_damage(pages, *world, state, load.max_memory_bytes, digests));
  if (!found.examined || !found.values.empty()) {
    return fail(ErrorCode::damaged, word::value, "the backup is not an intact document", path);
  }
  const Slot& header = own.world.slots.slot[world->slot];
  const bool has_header =
      header.valid() && header.stored_crc == world->slots.slot[world->slot].stored_crc;
  SavedValue out{.is_newer = has_header && world->header.epoch > own.world.header.epoch};
  const bool has_longer_journal = has_header && world->header.epoch == own.world.header.epoch &&
                                  journal.records > journal_records;
  // A flush discards its journal, so the state before a lost header can be older than the backup.
  if (has_longer_journal) {
    VARVE_ASSIGN(const auto kept, journal_checksums(*source.file, own.world, source.load));
    VARVE_ASSIGN(const auto saved, journal_checksums(*file, *world, load));
    out.is_newer = std::ranges::mismatch(kept, saved).in1 == kept.end();
  }
  // What differs in a state from before the backup is no change since. A lower epoch may be that
  // of an older copy, or of the state before a lost header.
  if (world->header.epoch <= own.world.header.epoch && !has_longer_journal) {
    // The counts must not depend on whether the names fit in memory.
    if (auto names = name_changes(source, own, salvaged, {pages, *world, state}, found)) {
      out.undone = *std::move(names);
    }
  }
  out.digests = std::move(found.digests);
  return out;
}

// How many of the sorted `these` have no counterpart among `those`.
template <class Projection>
std::uint64_t count_unmatched(const std::vector<ValueDigest>& these,
                              const std::vector<ValueDigest>& those, Projection projection) {
  std::vector<ValueDigest> unmatched;
  std::ranges::set_difference(these, those, std::back_inserter(unmatched), {}, projection,
                              projection);
  return unmatched.size();
}

// How many entries the salvage drops; empty if it resets a field, which may have had any number.
std::optional<std::uint64_t> count_dropped(const ValueDamage& damage) {
  std::uint64_t count = 0;
  for (const DamagedValue& value : damage.values) {
    if (!value.is_entry && value.part != DamagedValue::Part::unknown_keys) {
      return std::nullopt;
    }
    count += value.count;
  }
  return count;
}

}  // namespace

void compare_with_restore(io::FileSystem& files, const model::SalvageContext& context,
                          const SalvageSource& source, const DocumentBytes& own,
                          std::uint64_t journal_records, const ValueDamage& salvaged,
                          SalvageReport& report) {
  const auto saved =
      read_saved_value(files, context.compared_backup, source, own, journal_records, salvaged);
  if (saved) {
    UndoneChanges undone = saved->undone;
    undone.is_complete =
        undone.is_complete && report.verdict == Verdict::clean && !report.absent_unknown;
    report.detail.set("undone_by_restore", Json::Array(undone.paths.begin(), undone.paths.end()))
        .set("is_comparison_complete", undone.is_complete);
    if (context.facts) {
      context.facts->undone_by_restore = std::move(undone);
    }
  }
  if (!saved || !salvaged.examined) {
    return;
  }
  const std::uint64_t differing =
      count_unmatched(salvaged.digests, saved->digests, std::identity());
  const std::uint64_t only_saved =
      count_unmatched(saved->digests, salvaged.digests, &ValueDigest::place);
  // What only the backup has, beyond the damage, was deleted since and would come back.
  const auto dropped = source.taken.table_whole ? count_dropped(salvaged) : std::nullopt;
  const std::uint64_t regained =
      saved->is_newer ? only_saved + differing : std::min(only_saved, dropped.value_or(only_saved));
  const std::uint64_t undone = only_saved + differing - regained;
  using model::count_of;
  model::add_consequence(report,
                         model::consequence_of("restore_undoes", model::Bound::at_least, undone,
                                               "the restore undoes the changes to " +
                                                   count_of(undone, "entry", "entries") +
                                                   ", and to any that are damaged"));
  model::add_consequence(
      report,
      model::consequence_of("entries_regained", model::Bound::at_most, regained,
                            "the restore brings back up to " +
                                count_of(regained, "entry", "entries") + " that a salvage loses"));
}

}  // namespace varve::kladde
