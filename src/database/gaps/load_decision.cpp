// SPDX-License-Identifier: MIT OR Apache-2.0
// What a load may take from an archive that has gaps, or that was restored:
//
// 1. Compare the database's cursor with the archive, and choose the rows that the load reads.
// 2. Judge each gap, and guard the rows that the database may know better.
// 3. List the gaps that the load passes, and the times that a new table misses.
#include <algorithm>
#include <utility>
#include <vector>

#include "base/json_writer.hpp"
#include "database/gaps/decision_steps.hpp"
#include "database/gaps/descriptions.hpp"

namespace varve::database {

namespace {

class LoadDecider {
 public:
  LoadDecider(GapDecider& decider, const PlannedLoad& load) : decider_(decider), load_(load) {}

  Result<void> run() {
    reached_ = cursor_.value_or(model::Cursor());
    limits_.removes_absent_rows = facts_.trust != Trust::database;
    VARVE_TRY(find_read_seq());
    VARVE_TRY(miss_earlier_records());
    VARVE_TRY(choose_rows());
    for (auto gap = load_.gaps.begin(); gap != load_.gaps.end() && !refusal_; ++gap) {
      VARVE_TRY(meet_gap(*gap));
    }
    const bool undoes = load_.reconciles && is_restored_ && cursor_ && end_us_ < cursor_->time_us;
    if (undoes && !refusal_) {
      meet_earlier_end(cursor_->time_us.value_or(0));
    }
    if (refusal_) {
      return {};
    }
    const auto ahead_us = guard_later_changes(undoes);
    VARVE_TRY(limit_new_columns());
    VARVE_TRY(note_passed_gaps());
    if (ahead_us) {
      ledger_.note_ahead_until(*ahead_us);
    }
    pass_break();
    return {};
  }

 private:
  using Answer = model::Continuity::Kind;
  enum class Rule : std::uint8_t {
    pass,
    guard,  // the load must leave the rows from before the gap as they are
    refuse,
  };
  struct PassedGap {
    const model::LogGap& gap;
    model::GapPlace at;
    GapState state;
  };

  Result<std::optional<std::int64_t>> first_row_us() const {
    VARVE_ASSIGN(const auto first, probe_.first_row({}));
    return first.value_or(model::Cursor()).time_us;
  }

  // Whether the cursor's row lies in a hole, and the row before that hole is of a later time.
  Result<bool> hole_hides_restore() const {
    const std::uint64_t last = reached_.last.value_or(0);
    const auto has_it = [last](const model::Gap& hole) { return hole.overlaps(last, last); };
    if (!load_.reconciles || !reached_.fingerprint ||
        std::ranges::none_of(load_.extent.holes, has_it)) {
      return false;
    }
    VARVE_ASSIGN(const auto before, probe_.last_row_up_to(last));
    return before && before->time_us > reached_.time_us;
  }

  // After a restore, numbers can be reused, so only the times show what the database has read.
  Result<void> find_read_seq() {
    read_seq_ = cursor_ && !is_restored_ ? cursor_->last.value_or(0) : UINT64_MAX;
    VARVE_ASSIGN(const bool may_be_restored, hole_hides_restore());
    if ((is_restored_ || may_be_restored) && reached_.time_us < INT64_MAX && reached_.time_us) {
      Predicate later;
      later.since_us = *reached_.time_us + 1;
      VARVE_ASSIGN(const auto unread, probe_.first_row(later));
      read_seq_ = unread.value_or(model::Cursor()).last.value_or(UINT64_MAX) - 1;
    }
    return {};
  }

  // What a new table lacks although the archive lists no gap.
  Result<void> miss_earlier_records() {
    if (load_.extent.first > 1 && load_.has_new_table) {
      // A keeper fetches those rows, or reports an open gap.
      if (!facts_.can_fetch && probe_.has_lost_start()) {
        decider_.decision.warnings.emplace_back(
            "the archive has lost its first segments, so new tables lack their rows; run `varve "
            "repair`");
      }
      if (load_.has_history && load_.extent.first_segment.value_or(0) != 0) {
        VARVE_ASSIGN(const auto first_us, first_row_us());
        decider_.miss({INT64_MIN, first_us, k_expired_history});
      }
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
      limits_.last_seq = reached_.last.value_or(0);
    }
    end_us_ = reached_.time_us;
    return {};
  }

  Result<void> meet_gap(const model::LogGap& gap) {
    VARVE_ASSIGN(const model::GapPlace at, probe_.place(gap));
    VARVE_ASSIGN(GapState state, judge(gap, at));
    if (state == GapState::missed && !facts_.can_fetch) {
      VARVE_ASSIGN(const bool is_recorded, has_events_of(gap, probe_));
      state = is_recorded ? GapState::kept : state;
    }
    // A gap stays listed when the rows before it are cut off, and does not account for those.
    const bool follows_cursor = cursor_ && gap.since_us && gap.since_us >= cursor_->time_us;
    if (!follows_cursor && at.until_us > end_us_.value_or(INT64_MIN)) {
      end_us_ = at.until_us.value_or(0) - 1;  // the event after the gap is still to come
    }
    if (gap.origin == model::GapOrigin::source ? !model::awaits_recorder(gap, at)
                                               : takes_all_ || at.after < reached_.last) {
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

  // Whether the gap starts before what the database has read.
  bool is_behind_database(const model::LogGap& gap, const model::GapPlace& at) const {
    // A reconcile may have moved the cursor back.
    if (ledger_.state_of(gap) == GapState::kept ||
        (at.since_us && at.since_us <= ledger_.ahead_until_us())) {
      return true;
    }
    const bool has_bounds = gap.first || gap.since_us || gap.until_us;
    if (!cursor_ || !has_bounds) {
      return load_.has_old_table;  // which may have read anything
    }
    // After a restore, numbers can be reused.
    if (load_.how.kind != Answer::continues && at.since_us && cursor_->time_us) {
      return at.since_us < cursor_->time_us ||
             (at.since_us == cursor_->time_us && at.after < cursor_->last);
    }
    return at.after < cursor_->last;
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

  Rule rule_of(const model::LogGap& gap, GapState known, bool is_behind) const {
    // A restore may also have undone a refetch of a gap that was missed.
    if (!is_behind || facts_.trust == Trust::archive ||
        (known == GapState::missed && !is_restored_)) {
      return Rule::pass;
    }
    const bool needs_a_choice = gap.origin == model::GapOrigin::own_loss &&
                                known == GapState::unknown &&
                                load_.how.kind != Answer::another_store;
    // Nobody is there to choose for a keeper, and a fetch never needs the archive to be trusted.
    const bool has_chosen = facts_.trust != Trust::neither || facts_.can_fetch;
    return needs_a_choice && !has_chosen ? Rule::refuse : Rule::guard;
  }

  void guard_up_to(std::uint64_t seq) {
    limits_.guarded_seq = std::max(limits_.guarded_seq.value_or(0), std::min(seq, read_seq_));
  }

  // Applies the gap's rule to the load, and returns the gap's state after it.
  Result<GapState> judge(const model::LogGap& gap, const model::GapPlace& at) {
    const GapState known = ledger_.state_of(gap);
    const bool is_behind = is_behind_database(gap, at);
    Rule rule = rule_of(gap, known, is_behind);
    if (facts_.can_fetch) {
      rule = facts_.trust != Trust::archive && may_know_more(gap, at) ? Rule::guard : Rule::pass;
    }
    if (rule == Rule::refuse) {
      refusal_ = model::Continuity{Answer::missing, gap}.error(facts_.archive);
      refusal_->message +=
          "; the database has read them, so loading from this archive could undo edits and "
          "deletions. Restore the archive, or pass --trust-database to keep the rows from before "
          "the gap as they are; `varve record --refetch gaps` repairs the archive. The exporter's "
          "earlier command needs neither";
      return known;
    }
    if (rule == Rule::guard) {
      // A fill may have brought back only the first rows of the gap.
      VARVE_ASSIGN(const bool has_rows, has_events_of(gap, probe_));
      guard_up_to(has_rows ? std::max(at.after, gap.last.value_or(0)) : at.after);
    }
    // A compaction may have dropped a row because of a later version, which the gap then took.
    if (gap.origin == model::GapOrigin::own_loss && facts_.trust != Trust::archive) {
      limits_.removes_absent_rows = false;
    }
    if (facts_.can_fetch) {
      return rule == Rule::pass          ? state_of_unread(gap)
             : known == GapState::missed ? known
                                         : GapState::kept;
    }
    const bool stays_ahead = is_behind && known != GapState::missed &&
                             facts_.trust == Trust::archive && !load_.reconciles;
    return rule == Rule::guard || stays_ahead ? GapState::kept : GapState::missed;
  }

  // A restored archive may only be waiting for its recorder.
  void meet_earlier_end(std::int64_t cursor_us) {
    std::string text = "the archive ends before the database's last event, which is from ";
    base::append_rfc3339(text, cursor_us);
    if (facts_.trust == Trust::database) {
      refusal_ = load_.how.error(facts_.archive);
      refusal_->message =
          text + "; nothing was changed. Let the recorder catch up, and repeat this command";
      return;
    }
    decider_.decision.warnings.push_back(
        text +
        ", so --reconcile undoes the later changes; --trust-database would wait "
        "for a recorder to catch up");
  }

  // Protects what an earlier reconcile has kept. Returns the next KnownGaps::ahead_until_us().
  std::optional<std::int64_t> guard_later_changes(bool undoes) {
    const auto ahead_us = ledger_.ahead_until_us();
    if (facts_.trust == Trust::archive || (undoes && !limits_.guarded_seq)) {
      return load_.reconciles ? std::nullopt : ahead_us;
    }
    if (!undoes && reached_.time_us < ahead_us) {
      guard_up_to(reached_.last.value_or(0));
    }
    if (ahead_us) {
      limits_.removes_absent_rows = false;
    }
    const bool keeps = limits_.guarded_seq || !limits_.removes_absent_rows;
    return load_.reconciles && is_restored_ && cursor_ && keeps
               ? std::max(ahead_us, cursor_->time_us)
               : ahead_us;
  }

  Result<void> limit_new_columns() {
    if (!load_.has_new_columns) {
      return {};
    }
    if (facts_.can_fetch) {
      VARVE_ASSIGN(const auto first_us, first_row_us());
      limits_.incomplete_until_us =
          std::min(std::max(first_us.value_or(INT64_MAX), read_gaps_end_us_),
                   facts_.read_us.value_or(INT64_MAX));
    } else if (!takes_all_ && facts_.trust != Trust::archive) {
      VARVE_TRY(guard_remembered_gaps());
    }
    return {};
  }

  // A gap that has left the archive's list is closed only if its rows are back.
  Result<void> guard_remembered_gaps() {
    for (const model::Gap& gap : ledger_.possibly_read()) {
      // The numbers of a gap with times are those of its source.
      const model::Gap bounds = gap.since_us ? model::Gap{.since_us = gap.since_us} : gap;
      if (bounds.first && bounds.last) {
        VARVE_ASSIGN(const auto row, probe_.first_row({bounds.first, bounds.last, {}, {}, {}}));
        if (row) {
          continue;
        }
      }
      VARVE_ASSIGN(const model::GapPlace at, probe_.place(bounds));
      guard_up_to(at.after);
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

  Result<void> note_passed_gaps() {
    if (!facts_.can_fetch) {
      renew_ledger();
    } else if (takes_all_) {  // it moves the cursor, and so passes the gaps in place of the feed
      VARVE_ASSIGN(const std::int64_t since_us, missing_since_us());
      for (const auto& [gap, at, state] : passed_) {
        decider_.miss_after(since_us, gap, at);
        ledger_.note(gap, state);
      }
    }
    return {};
  }

  void renew_ledger() {
    for (const auto& [gap, at, state] : passed_) {
      // A refetch cannot end the rows that only the database still has.
      const bool is_partly_read = cursor_ && gap.is_own_loss() && cursor_->last < gap.last;
      const bool may_leave_rows = gap.state == model::Gap::State::open || is_partly_read ||
                                  (cursor_ && state == GapState::missed);
      if (gap.recorded && may_leave_rows && ledger_.state_of(gap) == GapState::unknown) {
        ledger_.list(describe_listed_gap(gap));
      }
    }
    ledger_.forget_states();
    for (const auto& [gap, at, state] : passed_) {
      ledger_.note(gap, state);
    }
  }

  void pass_break() {
    if (load_.how.kind == Answer::continues) {
      return;
    }
    if (!takes_all_) {
      decider_.pass(load_.how);
      return;
    }
    const bool has_recorder = cursor_ && !facts_.can_fetch;
    const std::string advice =
        refetch_advice(load_.how, has_recorder ? cursor_->time_us.value_or(0) : 0);
    decider_.report(describe_break(load_.how),
                    advice.empty() ? "" : advice + ", unless you have done so");
  }

  GapDecider& decider_;
  const PlannedLoad& load_;
  const DatabaseFacts& facts_ = decider_.facts;
  ArchiveProbe& probe_ = load_.probe;
  const std::optional<model::Cursor>& cursor_ = load_.cursor;
  const bool is_restored_ =
      load_.how.kind == Answer::went_back || load_.how.kind == Answer::another_store;
  const bool takes_all_ = !cursor_ || load_.reconciles;  // of the archive, to its end

  KnownGaps& ledger_ = decider_.decision.ledger;
  std::optional<Error>& refusal_ = decider_.decision.refusal;
  LoadLimits& limits_ = decider_.decision.load;
  model::Cursor& reached_ = limits_.cursor;
  std::uint64_t read_seq_ = 0;          // the database has not read the archive's later rows
  std::optional<std::int64_t> end_us_;  // up to which the rows and the gaps account for all events
  std::int64_t read_gaps_end_us_ = INT64_MIN;  // of the gaps that begin within what it has read
  std::vector<PassedGap> passed_;
};

}  // namespace

Result<void> decide_load(GapDecider& decider, const PlannedLoad& load) {
  return LoadDecider(decider, load).run();
}

}  // namespace varve::database
