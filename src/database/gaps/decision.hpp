// SPDX-License-Identifier: MIT OR Apache-2.0
// What a database concludes where its archive has a gap, or does not continue at its cursor.
//
// 1. The caller gathers the facts. Those that cost a read of the archive come from a probe.
// 2. decide() returns the next ledger, the missed times, the warnings, and the limits of a load.
//    It changes nothing.
// 3. DatabaseSession::meet() applies that.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "database/gaps/gaps.hpp"
#include "database/interface/options.hpp"

namespace varve::database {

// The questions of model/cursor.hpp and model/gap_list.hpp, for one snapshot of the archive.
class ArchiveProbe {
 public:
  virtual ~ArchiveProbe() = default;
  virtual Result<std::optional<model::Cursor>> first_row(const Predicate& rows) = 0;
  virtual Result<std::optional<model::Cursor>> last_row_up_to(std::uint64_t seq) = 0;
  virtual Result<model::GapPlace> place(const model::Gap& gap) = 0;
};

struct DatabaseFacts {
  const KnownGaps& ledger;
  std::optional<std::int64_t> read_us = {};  // see MissedTimes for these two
  std::optional<std::int64_t> earlier_read_us = {};
  Trust trust = Trust::neither;
  std::string archive = {};  // its path, for errors
};

// A time in which the database may have missed changes.
struct MissedSpan {
  std::int64_t since_us = 0;
  std::optional<std::int64_t> until_us;  // see MissedTimes::add()
  std::string description;               // from descriptions.hpp

  friend bool operator==(const MissedSpan&, const MissedSpan&) = default;
};

// The archive does not continue at the cursor.
struct CursorBreak {
  model::Continuity how;
};

// While following, the archive lists a gap that the ledger does not have.
struct NewListedGap {
  ArchiveProbe& probe;
  model::LogGap gap;
};

// Tables are about to be filled, checked again or reconciled.
struct PlannedLoad {
  ArchiveProbe& probe;
  std::optional<model::Cursor> cursor = {};  // a new database has none
  model::Continuity how = {};                // whether the archive continues there
  model::LogExtent extent = {};
  std::vector<model::LogGap> gaps = {};
  bool has_new_table = false;
  bool has_old_table = false;
  bool has_new_columns = false;  // or new rules, for an old table
  bool reconciles = false;
  // These come from the keeper.
  bool has_history = false;
  std::optional<std::int64_t> recorded_since_us = {};
  std::vector<MissedSpan> pauses = {};  // of the new tables' collections
};

using GapOccasion = std::variant<MissedSpan, CursorBreak, NewListedGap, PlannedLoad>;

// What a load may take from the archive.
struct LoadLimits {
  model::Cursor cursor = {};                      // where the feed continues
  std::optional<std::uint64_t> last_seq = {};     // the feed brings the later rows
  std::optional<std::uint64_t> guarded_seq = {};  // see DatabaseLoad for this and the next
  bool removes_absent_rows = false;
  // The archive has all later events that the database has read. The keeper may fetch the earlier
  // ones. Only if a table has new columns.
  std::optional<std::int64_t> incomplete_until_us = {};
};

struct GapDecision {
  KnownGaps ledger;
  std::vector<MissedSpan> fetches = {};
  std::vector<std::string> warnings = {};
  // The session must end, because the archive needs a repair or has changed. Only the warnings
  // then count.
  std::optional<Error> refusal = {};
  LoadLimits load = {};  // only for a PlannedLoad
};

// Fails only if a probe does.
Result<GapDecision> decide(const DatabaseFacts& facts, const GapOccasion& occasion);

}  // namespace varve::database
