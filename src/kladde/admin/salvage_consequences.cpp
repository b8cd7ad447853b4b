// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/admin/salvage_consequences.hpp"

#include "engine/salvage_context.hpp"
#include "model/consequences.hpp"
#include "model/effect.hpp"

namespace varve::kladde {

namespace {

using model::Bound;
using model::count_of;

std::string entries_text(std::uint64_t count) { return count_of(count, "entry", "entries"); }

// The entries that the world which was not taken shows, damaged ones included; 0 if it shows none.
std::uint64_t entries_of_other(const SalvageSource& source) {
  if (!source.other) {
    return 0;
  }
  const auto damage =
      examine_world_value(*source.file, source.other->world, source.load, Digests::no);
  return damage ? damage->entries : 0;
}

void state_lost_entries(const SalvageSource& source, const ValueDamage& damage,
                        const SalvageRequest& request, SalvageReport& report) {
  Json::Array named;
  Json::Array reset;
  Json::Array invented;
  std::uint64_t nameless = 0;
  for (const DamagedValue& value : damage.values) {
    if (value.part == DamagedValue::Part::unknown_keys) {
      nameless += value.count;
    } else {
      (value.is_entry ? named : reset).emplace_back(value.path);
    }
    if (value.is_invented) {
      invented.emplace_back(value.path);
    }
  }
  const std::uint64_t kept = damage.entries - named.size() - nameless;
  const bool is_uncounted =
      !damage.examined || !reset.empty() || !source.taken.table_whole ||
      (source.load.generation == Generation::older && !source.older_is_complete);
  const std::uint64_t other = is_uncounted ? entries_of_other(source) : 0;
  const auto add = [&](model::Effect effect, Bound bound, std::uint64_t count, std::string message,
                       Json::Array items = {}) {
    if (count != 0) {
      model::add_consequence(report, model::consequence_of(effect, bound, count, std::move(message),
                                                           std::move(items)));
    }
  };
  if (damage.needs_backup != nullptr) {
    add("document_unusable", Bound::at_least, 1,
        std::string("the copy may not open, because ") + damage.needs_backup +
            "; restore a backup if no other way helps");
  } else {
    add("values_reset", Bound::exact, invented.size(),
        "the copy has wrong values in " + count_of(invented.size(), "field") +
            ", which cannot be dropped and so become zero or empty",
        invented);
  }
  std::string lost = "the document loses " + entries_text(named.size());
  if (damage.has_doubtful_indexes) {
    lost +=
        "; if a vector's elements have moved since the backup, the lost ones may have other "
        "indexes, so compare that vector with the backup's";
  }
  add("entries_lost", Bound::exact, named.size(), std::move(lost), named);
  const std::vector<std::string>& missing = damage.only_in_backup;
  std::string unnamed =
      "the document loses up to " + entries_text(nameless) + " whose keys are lost too";
  if (!missing.empty()) {
    unnamed += "; it will lack " + entries_text(missing.size()) +
               " of the backup, either lost or deleted since";
  }
  add("unnamed_entries_lost", Bound::at_most, nameless, std::move(unnamed),
      Json::Array(missing.begin(), missing.end()));
  add("fields_lost", Bound::at_least, reset.size(),
      "the document loses the contents of " + count_of(reset.size(), "field") +
          ", with an unknown number of entries",
      reset);
  add("entries_from_backup", Bound::at_most, damage.from_backup.size(),
      entries_text(damage.from_backup.size()) + " will be taken from " + damage.backup +
          ", which undoes any later change to them; a deleted one may return in place of a newer "
          "one",
      Json::Array(damage.from_backup.begin(), damage.from_backup.end()));
  if (!damage.from_backup.empty() || damage.has_types_from_backup) {
    model::state_taken_from(damage.backup, request, report);
  }
  const std::uint64_t more = other - std::min(other, damage.entries);
  add("entries_of_other_state", Bound::at_most, more,
      "the document lacks " + entries_text(more) + " that the file's other state shows");
  if (damage.examined) {
    model::add_consequence(report,
                           model::consequence_of("entries_kept", Bound::exact, kept,
                                                 "the document keeps " + entries_text(kept)));
  }
}

void offer_other_world(const SalvageSource& source, const SalvageRequest& request, bool typed,
                       SalvageReport& report) {
  // Without types, only the pages show whether the other world is worth a look.
  const auto may_be_better = [&](const LookedAtWorld& other) {
    return typed || (other.table_whole && other.lost_data_pages() < source.taken.lost_data_pages());
  };
  if (source.other && may_be_better(*source.other) && !request.options.contains("world")) {
    const bool is_older = source.load.generation == Generation::older;
    model::offer_way(report, {{"world", is_older ? "newer" : "older"}});
  }
}

}  // namespace

void state_consequences(const SalvageSource& source, const SalvageRequest& request,
                        const SalvageFindings& found, SalvageReport& report) {
  const auto add_unknown = [&](model::Effect effect, const char* message) {
    model::add_consequence(report, model::consequence_of(effect, Bound::at_least, 0, message));
  };
  if (found.damage != nullptr) {
    state_lost_entries(source, *found.damage, request, report);
  } else if (const std::uint64_t count = found.zeroed_allocations; count != 0) {
    model::add_consequence(
        report, model::consequence_of("allocations_zeroed", Bound::exact, count,
                                      "the copy has zeros in " + count_of(count, "allocation")));
  }
  if (!source.taken.table_whole) {
    add_unknown("values_outdated",
                "a part of the address table is lost, so any value may be missing or out of date");
    // The statements that the lost ones had overridden count again, and ids are reused. Nothing
    // shows which those are, so parts of several states can meet in one entry.
    if (source.taken.world.header.schema_table != 0) {
      model::add_consequence(
          report,
          model::consequence_of(
              "values_may_be_wrong", Bound::at_least, 0,
              "the copy may have wrong values, even those of another key, and nothing shows "
              "which; restore a backup if you have one"));
    }
  }
  if (source.load.generation == Generation::older && !source.older_is_complete) {
    if (const std::uint64_t count = source.undone_records; count != 0) {
      model::add_consequence(
          report, model::consequence_of("changes_undone", Bound::at_most, count,
                                        "the older state lacks the latest changes, up to " +
                                            count_of(count, "write")));
    } else {
      add_unknown("changes_undone", "the older state may lack the latest changes");
    }
  } else if (found.may_lack_latest) {
    add_unknown("changes_undone", "an unknown number of the latest changes may be lost");
  }
  if (!report.consequences.empty()) {
    if (found.is_empty && (found.damage == nullptr || !found.damage->examined)) {
      model::add_consequence(
          report, model::consequence_of("entries_kept", Bound::exact, 0, "the copy is empty"));
    }
    offer_other_world(source, request, found.damage != nullptr, report);
  }
}

}  // namespace varve::kladde
