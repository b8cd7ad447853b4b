// SPDX-License-Identifier: MIT OR Apache-2.0
// The side files of a store: the entries that have a role (model/entries.hpp), and their condition.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "engine/backup/shared_history.hpp"
#include "model/entries.hpp"
#include "model/log_extent.hpp"
#include "varve/store.hpp"

namespace varve::model {

struct FoundSideFile {
  const EntryRule* rule = nullptr;  // never null
  std::uint64_t bytes = 0;

  // Whether a later copy of the store has lost something if it lacks this file.
  bool must_remain() const {
    return rule->lifetime == SideLifetime::permanent && is_worth_keeping(rule->role) &&
           (bytes != 0 || rule->role == SideRole::intent);
  }
  // Unless `verify` reports such a file, it is a list of gaps: see lacks_records_of().
  bool is_empty_evidence() const {
    return bytes == 0 && rule->role == SideRole::evidence &&
           rule->lifetime == SideLifetime::permanent;
  }
};

// The side files that the store at `path` has, by their paths relative to it. Reads no file. Empty
// for a store of one file.
Result<std::map<std::string, FoundSideFile>> list_side_files(const Format& format,
                                                             io::FileSystem& files,
                                                             const std::string& path);

// Whether a finding of `verify` says that a side file which is worth keeping is damaged or missing.
bool shows_damaged_side_file(EntryRules rules, const Finding& finding);

// The paths of all such files, by a quick `verify`.
Result<std::set<std::string>> damaged_side_files(const Format& format, StoreView& view);

// Whether a gap that a copy lists applies to `store` too. It does not once a recorder, a fill or a
// restore has put back the records at both of its ends. Damage there counts as a lack.
Result<bool> lacks_records_of(const Gap& gap, const Format& format, StoreView& store);

// What a store has of a side file that a copy has intact.
enum class SideCondition : std::uint8_t {
  intact,
  reported,        // see shows_damaged_side_file()
  one_wrong_byte,  // likewise, and it is the copy's file but for that byte
  absent,          // and `verify` says nothing
};

struct SideFillFacts {
  SideCondition in_store = SideCondition::intact;
  Kinship kinship = Kinship::unknown;
  bool has_same_id = false;  // the format gives each store an id, and both show the same
};

enum class SideFill : std::uint8_t {
  leave,
  take,
  unproven,  // it may be out of date in a way that does harm, so the operator has to consent
};

// What a fill does with the copy's file. The format may still refuse it (FillRules::fit_side_file).
SideFill fill_of_side_file(const FoundSideFile& copied, const SideFillFacts& facts);

// What follows if a store gets the older `file` of a copy: a clause for the report.
std::string effect_of_older_copy(const EntryRule& rule, const std::string& file);

}  // namespace varve::model
