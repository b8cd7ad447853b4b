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
  bool is_newer = false;  // it has the header of a later state than the one that is salvaged
};

Result<SavedValue> read_saved_value(io::FileSystem& files, const std::string& path,
                                    const SalvageSource& source) {
  VARVE_ASSIGN(const auto file, files.open_file(path, io::OpenMode::read));
  LoadRequest load;
  load.dialect = source.load.dialect;
  load.max_memory_bytes = source.load.max_memory_bytes;
  load.threads = source.load.threads;
  VARVE_ASSIGN(const auto world, load_world(*file, load, Policy::strict(path)));
  VARVE_ASSIGN(ValueDamage found, examine_world_value(*file, *world, load, Digests::yes));
  if (!found.examined || !found.values.empty()) {
    return fail(ErrorCode::damaged, word::value, "the backup is not an intact document", path);
  }
  const World& taken = source.taken.world;
  const Slot& own = taken.slots.slot[world->slot];
  return SavedValue{std::move(found.digests),
                    world->header.epoch > taken.header.epoch && own.valid() &&
                        own.stored_crc == world->slots.slot[world->slot].stored_crc};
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
                          const SalvageSource& source, const ValueDamage& salvaged,
                          SalvageReport& report) {
  const auto saved = read_saved_value(files, backup, source);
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
