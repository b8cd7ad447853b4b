// SPDX-License-Identifier: MIT OR Apache-2.0
// What a database knows about its archive's gaps. decision.hpp draws the conclusions.
//
// A gap of which the database has read nothing leaves it as ignorant as the archive. In any other
// gap, the database may have read edits and deletions that the archive has lost, so nothing that
// the archive says before that gap may override it.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "database/schema/layout.hpp"
#include "model/gap_list.hpp"

namespace varve::database {

enum class GapState : std::uint8_t {
  unknown,
  unread,  // the database has read none of its events, and none of their corrections
  missed,  // it may lack some of them, and may have others
  kept,    // it may have all of them, even those that no refetch brings back
};

// A plain value, which also knows what it has gained since it was stored.
class KnownGaps {
 public:
  GapState state_of(const model::LogGap& gap) const;
  void note(const model::LogGap& gap, GapState state);
  // A fetch has corrected the rows from this time on. A restore can take that from the archive.
  void note_corrections_since(std::int64_t time_us);
  // After a repair or a restore, the cursor can move back while the database keeps later changes,
  // or rows of an abandoned history. This is the time up to which it has read those.
  std::optional<std::int64_t> ahead_until_us() const;
  // Each such time, for the archive may have regained the events of only some.
  std::vector<std::int64_t> times_ahead() const;
  void note_ahead_until(std::int64_t time_us);
  // False if the description awaits GapLedger::write() already.
  bool list(const std::string& description) { return descriptions_.insert(description).second; }

  bool has_news() const { return !descriptions_.empty() || !changed_.empty(); }

 protected:
  struct Entry {
    model::Gap bounds;
    GapState state = GapState::unknown;
  };

  std::map<std::string, Entry> entries_;  // by their stored bounds
  std::set<std::string> changed_;
  std::set<std::string> descriptions_;
};

// The tables varve_gaps, for people, and varve_gap_bounds, for decisions. All calls run in the
// caller's transaction. Both arguments outlive the object.
class GapLedger : public KnownGaps {
 public:
  GapLedger(Database& database, const DatabaseLayout& layout)
      : database_(database), layout_(layout) {}

  Result<void> read();
  // Returns the number of descriptions that varve_gaps did not have.
  Result<std::int64_t> write();

 private:
  Database& database_;
  const DatabaseLayout& layout_;
};

}  // namespace varve::database
