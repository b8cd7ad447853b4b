// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/admin/salvage_restore.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "model/repair_plan.hpp"

namespace varve::kladde {

namespace {

struct SavedValue {
  std::vector<ValueDigest> digests;
  bool is_newer = false;    // it has the header of a later state than the one that is salvaged
  Json::Array undone = {};  // the paths of the changes since, as far as they can be read
};

// A lost part of the address table may have had the root or the keys, so the backup stands in for
// missing allocations. An entry counts as deleted only if no damage can explain its absence.
Result<Json::Array> name_changes(const SalvageSource& source, const DocumentBytes& own,
                                 const ValueDamage& salvaged, const DocumentBytes& saved,
                                 const std::vector<ValueDigest>& saved_digests) {
  const std::uint64_t max_bytes = source.load.max_memory_bytes;
  const auto is_changed = [&saved_digests](const ValueDigest& one) {
    return !std::ranges::binary_search(saved_digests, one);
  };
  VARVE_ASSIGN(const auto changed, find_value_paths(own, &saved, max_bytes, is_changed));
  Json::Array names(changed.begin(), changed.end());
  if (source.taken.table_whole && salvaged.examined && salvaged.values.empty()) {
    const auto is_deleted = [&salvaged](const ValueDigest& one) {
      return !std::ranges::binary_search(salvaged.digests, one.place, {}, &ValueDigest::place);
    };
    VARVE_ASSIGN(const auto deleted, find_value_paths(saved, nullptr, max_bytes, is_deleted));
    names.insert(names.end(), deleted.begin(), deleted.end());
  }
  return names;
}

Result<SavedValue> read_saved_value(io::FileSystem& files, const std::string& path,
                                    const SalvageSource& source, const DocumentBytes& own,
                                    const ValueDamage& salvaged) {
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
  VARVE_ASSIGN(ValueDamage found,
               find_value_damage(pages, *world, state, load.max_memory_bytes, Digests::yes));
  if (!found.examined || !found.values.empty()) {
    return fail(ErrorCode::damaged, word::value, "the backup is not an intact document", path);
  }
  const Slot& header = own.world.slots.slot[world->slot];
  SavedValue out{std::move(found.digests),
                 world->header.epoch > own.world.header.epoch && header.valid() &&
                     header.stored_crc == world->slots.slot[world->slot].stored_crc};
  if (world->header.epoch <= own.world.header.epoch) {
    // The counts must not depend on whether the names fit in memory.
    if (auto names = name_changes(source, own, salvaged, {pages, *world, state}, out.digests)) {
      out.undone = *std::move(names);
    }
  }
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

void compare_with_restore(io::FileSystem& files, const std::string& backup,
                          const SalvageSource& source, const DocumentBytes& own,
                          const ValueDamage& salvaged, SalvageReport& report) {
  const auto saved = read_saved_value(files, backup, source, own, salvaged);
  if (saved) {
    report.detail.set("undone_by_restore", saved->undone);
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
  model::add_consequence(
      report, {model::k_restore_undoes, model::Harm::lost, model::Bound::at_least, undone,
               "the restore undoes the changes to " + count_of(undone, "entry", "entries") +
                   ", and to any that are damaged"});
  model::add_consequence(
      report, {model::k_restore_regains, model::Harm::none, model::Bound::at_most, regained,
               "the restore brings back up to " + count_of(regained, "entry", "entries") +
                   " that a salvage loses"});
}

}  // namespace varve::kladde
