// SPDX-License-Identifier: MIT OR Apache-2.0
// Which backups of a series may be removed. The plan is a function of facts alone, and a fact that
// nobody has established keeps the backup.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "engine/backup/succession.hpp"

namespace varve::store {

// What is known about a backup that is older than the one just made.
struct BackupFacts {
  bool verified = false;
  bool held = false;  // an earlier run has noted that it may be the last copy of some records

  // Whether it is still just a backup. Only one that is due for removal needs this check.
  enum class Use : std::uint8_t { unknown, unused, has_other_files, written_to, of_another_store };
  Use use = Use::unknown;

  // How the next verified backup follows it; for a held one, how the newest does.
  std::optional<model::Succession> succession = {};
  bool repaired = false;   // between the two, and that repair may have lost records
  bool recreated = false;  // the store's file or directory is another one

  // A part of the store that it is the last to have intact, such as a consumer's place.
  std::string intact_part = {};
  bool part_is_missing = false;  // from the store, which `verify` cannot show
  // That part is a list of gaps, without which a lost record can pass for a compacted one.
  bool part_lists_gaps = false;
  // That part is a consumer's place. Nothing keeps the log from dropping what it has not taken.
  bool part_is_of_consumer = false;
  std::string lost_key = {};  // a key file that the store lacks, and that it is the last to have
  // It is the newest verified backup that has no data of a later release, and later ones have some.
  bool is_last_understood = false;

  std::int64_t day = 0;            // on which it was made, in UTC
  std::int64_t slot = 0;           // the five minutes in which it was made
  bool is_last_of_period = false;  // see mark_periods()
};

enum class BackupFate : std::uint8_t {
  recent,              // one of the newest, and nothing is wrong
  remove,              // due, and later backups have all that was not removed on purpose
  periodic,            // as `remove`, but it is the last of its day or slot
  last_understood,     // as `remove`, but see BackupFacts::is_last_understood
  in_use,              // due, but see BackupFacts::use
  unchecked,           // a check has failed, or was not made
  last_intact,         // see BackupFacts::intact_part
  last_key,            // see BackupFacts::lost_key
  last_copy,           // it has records that the store has lost
  before_replacement,  // it may have such records
};

// Whether later runs must keep the backup, even if they cannot see the loss any more.
constexpr bool is_held(BackupFate fate, const BackupFacts& facts) {
  const bool is_of_lost_store = facts.use == BackupFacts::Use::of_another_store &&
                                facts.succession == model::Succession::lost;
  return is_of_lost_store || fate == BackupFate::last_copy ||
         fate == BackupFate::before_replacement ||
         (fate == BackupFate::last_intact &&
          (facts.part_lists_gaps || facts.part_is_of_consumer)) ||
         (facts.held && (fate == BackupFate::in_use || fate == BackupFate::unchecked));
}

// The index of the first backup that is due for removal. `backups` are newest first, and the new
// one counts towards `keep_last`.
std::size_t first_due(std::span<const BackupFacts> backups, std::optional<std::uint64_t> keep_last);

// Marks the last verified backup of each of the newest `count` days or slots that have one.
// `current` is the period of the new backup, if there is one, which is then the last of it.
void mark_periods(std::span<BackupFacts> backups, std::int64_t BackupFacts::* period,
                  std::uint64_t count, std::optional<std::int64_t> current);

std::vector<BackupFate> plan_pruning(std::span<const BackupFacts> backups,
                                     std::optional<std::uint64_t> keep_last);

// Whether the checks before a removal show that later backups have all that this one is needed for.
bool is_superseded(BackupFacts facts);

// While a store is damaged, each of its backups repeats that damage. `backups` are those before a
// new unverified one, which was made `today`. Returns the indexes of those that add nothing to the
// first, the last of each day, the newest three, and the two around each replacement of the store.
std::vector<std::size_t> surplus_unverified(std::span<const BackupFacts> backups,
                                            std::int64_t today);

}  // namespace varve::store
