// SPDX-License-Identifier: MIT OR Apache-2.0
// What a load may take from an archive that has gaps, or that was restored:
//
// 1. Choose the rows that the load reads. resume() has put the cursor into this archive.
// 2. Judge each gap, and guard the rows that the database may know better.
// 3. List the gaps that the load passes, and the times that a new table misses.
#include <algorithm>
#include <vector>

#include "database/gaps/decision_steps.hpp"
#include "database/gaps/descriptions.hpp"

namespace varve::database {

namespace {

class LoadDecider {
 public:
  LoadDecider(GapDecider& decider, const PlannedLoad& load) : decider_(decider), load_(load) {}

  Result<void> run() {
    const Answer answer = load_.how.kind;
    if (answer == Answer::went_back || answer == Answer::another_store) {
      decider_.pass(load_.how);
      return {};
    }
    VARVE_TRY(miss_earlier_records());
    VARVE_TRY(choose_rows());
    VARVE_TRY(find_read_seq());
    limits_.removes_absent_rows = facts_.trust != Trust::database;
    for (const model::LogGap& gap : load_.gaps) {
      VARVE_TRY(meet_gap(gap));
    }
    VARVE_TRY(guard_later_changes());
    VARVE_TRY(limit_new_columns());
    VARVE_TRY(note_passed_gaps());
    VARVE_TRY(miss_gaps_of_new_table());
    if (answer != Answer::continues && takes_all_) {
      decider_.report(describe_break(load_.how));
    } else if (answer != Answer::continues) {
      decider_.pass(load_.how);
    }
    return {};
  }

 private:
  using Answer = model::Continuity::Kind;
  struct PassedGap {
    const model::LogGap& gap;
    model::GapPlace at;
    GapState state;
  };

  Result<std::optional<std::int64_t>> first_row_us() const {
    VARVE_ASSIGN(const auto first, probe_.first_row({}));
    return first.value_or(model::Cursor()).time_us;
  }

  // What a new table lacks although the archive lists no gap.
  Result<void> miss_earlier_records() {
    if (load_.has_new_table && load_.has_history && load_.extent.first > 1 &&
        load_.extent.first_segment.value_or(0) != 0) {
      VARVE_ASSIGN(const auto first_us, first_row_us());
      decider_.miss({INT64_MIN, first_us, k_expired_history});
    }
    // It gets the records from before a pause, including those that were deleted in it.
    for (const MissedSpan& pause : load_.pauses) {
      decider_.miss(pause);
    }
    return {};
  }

  Result<void> choose_rows() {
    if (takes_all_) {
      VARVE_ASSIGN(const auto end, probe_.last_row_up_to(UINT64_MAX));
      reached_ = end.value_or(model::cursor_before(0, load_.extent));
    } else {
      reached_ = cursor_.value_or(model::Cursor());
      limits_.last_seq = reached_.last.value_or(0);
    }
    return {};
  }

  // The seq before the first row that is later; UINT64_MAX if there is no such row.
  Result<std::uint64_t> seq_at(std::int64_t time_us) const {
    Predicate later;
    later.since_us = std::min(time_us, INT64_MAX - 1) + 1;
    VARVE_ASSIGN(const auto row, probe_.first_row(later));
    return row && row->last ? std::max<std::uint64_t>(*row->last, 1) - 1 : UINT64_MAX;
  }

  // After its cursor has moved back, the database has also read the rows that have since returned.
  Result<void> find_read_seq() {
    read_seq_ = cursor_ ? cursor_->last.value_or(0) : UINT64_MAX;
    const auto ahead_us = ledger_.ahead_until_us();
    if (takes_all_ && cursor_ && ahead_us && cursor_->time_us < ahead_us) {
      VARVE_ASSIGN(const std::uint64_t seq, seq_at(*ahead_us));
      read_seq_ = std::max(read_seq_, std::min(seq, reached_.last.value_or(0)));
    }
    return {};
  }

  Result<void> meet_gap(const model::LogGap& gap) {
    VARVE_ASSIGN(const model::GapPlace at, probe_.place(gap));
    VARVE_ASSIGN(const GapState state, judge(gap, at));
    if (gap.origin != model::GapOrigin::source || !model::awaits_recorder(gap, at)) {
      passed_.push_back({gap, at, state});
    }
    if (takes_all_ && gap.origin == model::GapOrigin::own_loss && gap.last > reached_.last) {
      reached_ = model::cursor_before(gap.last.value_or(0) + 1, load_.extent);
    }
    // A refetched gap counts too, because its corrections may follow the rows that the load reads.
    if (at.since_us <= facts_.read_us.value_or(INT64_MAX)) {
      read_gaps_end_us_ = std::max(read_gaps_end_us_, at.until_us.value_or(INT64_MAX));
    }
    return {};
  }

  // Whether the database may know more about the gap's time than the archive does.
  bool may_know_more(const model::LogGap& gap, const model::GapPlace& at) const {
    if (at.since_us && at.since_us <= ledger_.ahead_until_us()) {
      return true;
    }
    switch (ledger_.state_of(gap)) {
      case GapState::unread:
        return false;
      case GapState::missed:
        return gap.state != model::Gap::State::refetched;
      case GapState::kept:
        return true;
      case GapState::unknown:
        break;
    }
    const bool has_bounds = gap.first || gap.since_us || gap.until_us;
    return cursor_ && has_bounds ? at.after < cursor_->last : load_.has_old_table;
  }

  // The load must leave the rows up to this seq as they are, as far as the database has read them.
  void guard_up_to(std::uint64_t seq) {
    limits_.guarded_seq = std::max(limits_.guarded_seq.value_or(0), std::min(seq, read_seq_));
  }

  // Whether the log has events from within a source's gap, which stays listed when a recorder or a
  // fill gets some of them.
  Result<bool> has_events_of(const model::LogGap& gap) const {
    if (gap.source.empty() || !gap.since_us || !gap.until_us || *gap.since_us >= *gap.until_us) {
      return false;
    }
    // Times need not ascend, so the numbers must fit too.
    VARVE_ASSIGN(const auto row,
                 probe_.first_row({gap.first, gap.last, *gap.since_us + 1, gap.until_us, {}}));
    return row.has_value();
  }

  // Limits the load for this gap, and returns the gap's state after a load that passes it.
  Result<GapState> judge(const model::LogGap& gap, const model::GapPlace& at) {
    if (facts_.trust == Trust::archive) {
      return state_of_unread(gap);
    }
    // A compaction may have dropped a row because of a later version, which the gap then took.
    if (gap.origin == model::GapOrigin::own_loss) {
      limits_.removes_absent_rows = false;
    }
    if (!may_know_more(gap, at)) {
      return state_of_unread(gap);
    }
    VARVE_ASSIGN(const bool has_rows, has_events_of(gap));
    guard_up_to(has_rows ? std::max(at.after, gap.last.value_or(0)) : at.after);
    return ledger_.state_of(gap) == GapState::missed ? GapState::missed : GapState::kept;
  }

  // Protects what the database had read before its cursor moved back. An archive without the last
  // of those events may lack any of them, although it lists no gap.
  Result<void> guard_later_changes() {
    if (facts_.trust == Trust::archive) {
      return {};
    }
    for (const std::int64_t ahead_us : ledger_.times_ahead()) {
      limits_.removes_absent_rows = false;
      Predicate rows;
      rows.until_us = std::min(ahead_us, INT64_MAX - 1) + 1;
      VARVE_ASSIGN(const auto any_read, probe_.first_row(rows));
      rows.since_us = ahead_us;
      VARVE_ASSIGN(const auto last_read, probe_.first_row(rows));
      if (any_read && !last_read) {
        VARVE_ASSIGN(const std::uint64_t seq, seq_at(ahead_us));
        guard_up_to(std::min(seq, reached_.last.value_or(0)));
      }
    }
    return {};
  }

  Result<void> limit_new_columns() {
    if (load_.has_new_columns) {
      VARVE_ASSIGN(const auto first_us, first_row_us());
      limits_.incomplete_until_us =
          std::min(std::max(first_us.value_or(INT64_MAX), read_gaps_end_us_),
                   facts_.read_us.value_or(INT64_MAX));
    }
    return {};
  }

  // The time from which the database misses the gaps that a load passes.
  Result<std::int64_t> missing_since_us() const {
    if (facts_.read_us) {
      return *facts_.read_us;
    }
    VARVE_ASSIGN(const auto first, first_row_us());
    const std::int64_t first_us = first.value_or(INT64_MIN);
    // Until a segment has expired, a gap before the first row has cost the recording events too.
    return load_.extent.first_segment.value_or(0) != 0
               ? first_us
               : std::min(first_us, load_.recorded_since_us.value_or(INT64_MIN));
  }

  // A load that moves the cursor passes the gaps in place of the feed.
  Result<void> note_passed_gaps() {
    if (!takes_all_) {
      return {};
    }
    VARVE_ASSIGN(const std::int64_t since_us, missing_since_us());
    for (const auto& [gap, at, state] : passed_) {
      decider_.miss_after(since_us, gap, at);
      ledger_.note(gap, state);
    }
    return {};
  }

  // The other tables may have read a gap's events before the archive lost them.
  Result<void> miss_gaps_of_new_table() {
    if (takes_all_ || !load_.has_new_table) {
      return {};
    }
    VARVE_ASSIGN(const auto first_us, first_row_us());
    for (const auto& [gap, at, state] : passed_) {
      if (state == GapState::kept && gap.recorded && gap.state == model::Gap::State::open &&
          !model::awaits_recorder(gap, at)) {
        decider_.miss_after(first_us.value_or(INT64_MIN), gap, at);
      }
    }
    return {};
  }

  GapDecider& decider_;
  const PlannedLoad& load_;
  const DatabaseFacts& facts_ = decider_.facts;
  ArchiveProbe& probe_ = load_.probe;
  const std::optional<model::Cursor>& cursor_ = load_.cursor;
  const bool takes_all_ = !cursor_ || load_.reconciles;  // of the archive, to its end

  KnownGaps& ledger_ = decider_.decision.ledger;
  LoadLimits& limits_ = decider_.decision.load;
  model::Cursor& reached_ = limits_.cursor;
  std::uint64_t read_seq_ = 0;                 // the database has not read the archive's later rows
  std::int64_t read_gaps_end_us_ = INT64_MIN;  // of the gaps that begin within what it has read
  std::vector<PassedGap> passed_;
};

}  // namespace

Result<void> decide_load(GapDecider& decider, const PlannedLoad& load) {
  return LoadDecider(decider, load).run();
}

}  // namespace varve::database
