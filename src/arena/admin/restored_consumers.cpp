// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/admin/restored_consumers.hpp"

#include <algorithm>

#include "arena/codec/layout.hpp"
#include "arena/log/consumer_file.hpp"
#include "arena/log/consumer_place.hpp"
#include "io/access.hpp"

namespace varve::arena {

namespace {

using model::IntentChange;

// A removal leaves the directory. If that was deleted, the next consumer to start has created it
// again, so it is newer than the backup's. A copy of the log has a newer manifest too.
bool was_directory_deleted(const io::Directory& backup, const io::Directory& store) {
  if (!store.identity_of(k_consumers_directory)) {
    return true;
  }
  const auto saved = io::birth_of(backup, std::string(k_consumers_directory));
  const auto directory = io::birth_of(store, std::string(k_consumers_directory));
  const auto manifest = io::birth_of(store, std::string(k_manifest_name));
  if (!saved || !directory || !manifest) {
    return false;  // the consumer is still named in a warning
  }
  return *manifest != 0 && *manifest <= *saved && *saved < *directory;
}

std::vector<IntentChange> compare_consumers(const io::Directory& backup,
                                            const io::Directory& store) {
  std::vector<IntentChange> changes;
  if (backup.identity_of(k_arena_directory)) {
    return changes;  // only a bare log has consumers
  }
  const auto saved = read_places(backup);
  const auto now = read_places(store);
  if (!saved || !now) {
    return {{IntentChange::Kind::consumers_unknown}};
  }
  const auto add_only_in = [&](const std::vector<PlaceFile>& one,
                               const std::vector<PlaceFile>& other, IntentChange::Kind kind) {
    for (const PlaceFile& place : one) {
      if (std::ranges::count(other, place.name, &PlaceFile::name) == 0) {
        changes.push_back({kind, place.name});
      }
    }
  };
  add_only_in(*now, *saved, IntentChange::Kind::consumer_kept);
  add_only_in(*saved, *now, IntentChange::Kind::consumer_returns);
  if (!changes.empty() && was_directory_deleted(backup, store)) {
    for (IntentChange& change : changes) {
      change.is_lost = change.kind == IntentChange::Kind::consumer_returns;
    }
  }
  for (const PlaceFile& place : *now) {
    const auto older = std::ranges::find(*saved, place.name, &PlaceFile::name);
    if (older != saved->end() && (!place.is_intact || older->saved != place.saved)) {
      changes.push_back({IntentChange::Kind::consumer_repeats, place.name});
      const auto then = registration_time_ns(backup, place.name);
      // Even without a drop, one that has started at the end has skipped records.
      changes.back().is_registered_again = place.saved && older->saved &&
                                           place.saved->number > older->saved->number && then &&
                                           registration_time_ns(store, place.name) > then;
    }
  }
  std::ranges::sort(changes, {}, &IntentChange::name);
  return changes;
}

// Their places are of records that the restored log may lack, so each gets a new one.
Result<void> register_newer_consumers(io::Directory& restored,
                                      std::span<const IntentChange> changes) {
  for (const IntentChange& change : changes) {
    if (change.kind == IntentChange::Kind::consumer_kept) {
      VARVE_TRY(lock_place(restored, change.name, PlaceUse::resume));
    }
  }
  return {};
}

Result<std::vector<std::string>> list_consumers(const io::Directory& store) {
  std::vector<std::string> names;
  if (!store.identity_of(k_arena_directory)) {
    VARVE_ASSIGN(const auto places, read_places(store));
    std::ranges::transform(places, std::back_inserter(names), &PlaceFile::name);
  }
  return names;
}

std::vector<model::LostPlace> find_lost_places(const io::Directory& store) {
  std::vector<model::LostPlace> lost;
  if (store.identity_of(k_arena_directory)) {
    return lost;
  }
  for (const PlaceFile& place : read_places(store).value_or(std::vector<PlaceFile>())) {
    // A file that cannot be read may be intact.
    if (place.is_registered && !place.failure && !place.is_valid()) {
      lost.push_back({place.name, place.path(), "rewind-consumer"});
    }
  }
  return lost;
}

}  // namespace

const model::IntentRules& intent_rules() {
  static const model::IntentRules rules{.compare = compare_consumers,
                                        .keep = register_newer_consumers,
                                        .consumers = list_consumers,
                                        .lost_places = find_lost_places,
                                        .place_from = place_from_backup};
  return rules;
}

}  // namespace varve::arena
