// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/load_plan.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/json_writer.hpp"
#include "database/gaps/descriptions.hpp"

namespace varve::database {

namespace {

class LoadPlanner {
 public:
  LoadPlanner(DatabaseLoad& load, const std::optional<model::Cursor>& place,
              std::span<const TableNeed> needs, LoadPlan& plan)
      : load_(load), place_(place), needs_(needs), plan_(plan) {}

  Result<void> run() {
    VARVE_ASSIGN(const auto log, run_.feed.view(load_.snapshot));
    VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(*log));
    VARVE_ASSIGN(const model::Continuity how,
                 model::check_cursor(reached_, extent, run_.format, *log));
    const bool is_restored = how.kind == Answer::went_back || how.kind == Answer::another_store;
    read_seq_ = place_ && !is_restored ? place_->last.value_or(0) : UINT64_MAX;
    VARVE_ASSIGN(const bool may_be_restored, hole_hides_restore(extent, *log));
    if ((is_restored || may_be_restored) && reached_.time_us < INT64_MAX && reached_.time_us) {
      Predicate later;
      later.since_us = *reached_.time_us + 1;
      VARVE_ASSIGN(const auto unread, model::cursor_of_first(later, run_.format, *log));
      read_seq_ = unread.value_or(model::Cursor()).last.value_or(UINT64_MAX) - 1;
    }
    if (extent.first > 1 && std::ranges::count(needs_, Need::first_load) != 0) {
      warn_of_lost_start(*log);
      VARVE_TRY(miss_expired_history(extent, *log));
    }
    miss_pauses();
    const bool takes_all = !place_ || run_.must_reconcile;
    if (takes_all) {
      VARVE_ASSIGN(const auto end, model::cursor_up_to(UINT64_MAX, extent, run_.format, *log));
      reached_ = end.value_or(model::cursor_before(0, extent));
    } else {
      load_.rows.seq_last = reached_.last.value_or(0);  // the feed brings the later rows
    }
    std::optional<std::int64_t> end_us = reached_.time_us;
    VARVE_ASSIGN(const auto gaps, model::list_gaps(*log));
    std::vector<std::pair<model::LogGap, GapState>> passed;
    for (const model::LogGap& gap : gaps) {
      if (gap.state != model::Gap::State::open) {
        plan_.settled_gaps.insert(model::recorded_gap_finding(gap, "").message);
      }
      VARVE_ASSIGN(const model::GapPlace at, model::place_gap(gap, run_.format, *log));
      VARVE_ASSIGN(GapState state, judge(gap, at, how.kind, *log));
      if (state == GapState::missed && !session_.missed) {
        VARVE_ASSIGN(const bool is_recorded, has_events_of(gap, run_.format, *log));
        state = is_recorded ? GapState::kept : state;
      }
      // A gap stays listed when the rows before it are cut off, and does not account for those.
      const bool follows_place = place_ && gap.since_us && gap.since_us >= place_->time_us;
      if (!follows_place && at.until_us > end_us.value_or(INT64_MIN)) {
        end_us = at.until_us.value_or(0) - 1;  // the event after the gap is still to come
      }
      if (gap.origin == model::GapOrigin::source ? !model::awaits_recorder(gap, at)
                                                 : takes_all || at.after < reached_.last) {
        passed.emplace_back(gap, state);
      }
      if (takes_all && gap.origin == model::GapOrigin::own_loss && gap.last > reached_.last) {
        reached_ = model::cursor_before(gap.last.value_or(0) + 1, extent);
      }
    }
    const bool undoes = run_.must_reconcile && is_restored && place_ && end_us < place_->time_us;
    if (undoes) {
      VARVE_TRY(meet_earlier_end(how, place_->time_us.value_or(0)));
    }
    const auto ahead_us = guard_later_changes(is_restored, undoes);
    if (!takes_all && !session_.missed && options_.trust != Trust::archive &&
        std::ranges::count(needs_, Need::new_columns) != 0) {
      VARVE_TRY(guard_remembered_gaps(*log));
    }
    if (session_.missed && std::ranges::count(needs_, Need::new_columns) != 0) {
      VARVE_ASSIGN(plan_.incomplete_until_us, incomplete_until_us(gaps, *log));
    }
    VARVE_TRY(note_gaps(passed, *log));
    if (ahead_us) {
      session_.gaps.note_ahead_until(*ahead_us);
    }
    if (how.kind != Answer::continues && takes_all) {
      const bool has_recorder = place_ && options_.keeper == nullptr;
      const std::string advice =
          refetch_advice(how, has_recorder ? place_->time_us.value_or(0) : 0);
      session_.warn_of_gap(describe_break(how),
                           advice.empty() ? "" : advice + ", unless you have done so");
    } else if (how.kind != Answer::continues) {
      return session_.pass(how);
    }
    return {};
  }

 private:
  using Need = TableNeed;
  using Answer = model::Continuity::Kind;

  // Whether the cursor's row lies in a hole, and the row before that hole is of a later time.
  Result<bool> hole_hides_restore(const model::LogExtent& extent, StoreView& log) const {
    const std::uint64_t last = reached_.last.value_or(0);
    const auto has_it = [last](const model::Gap& hole) { return hole.overlaps(last, last); };
    if (!run_.must_reconcile || !reached_.fingerprint ||
        std::ranges::none_of(extent.holes, has_it)) {
      return false;
    }
    VARVE_ASSIGN(const auto before, model::cursor_up_to(last, extent, run_.format, log));
    return before && before->time_us > reached_.time_us;
  }

  // A refetched gap counts too, because its corrections may follow the rows that the load reads.
  Result<std::int64_t> incomplete_until_us(std::span<const model::LogGap> gaps,
                                           StoreView& log) const {
    const std::int64_t read_us = session_.missed->read_us().value_or(INT64_MAX);
    VARVE_ASSIGN(const auto first, model::cursor_of_first({}, run_.format, log));
    std::int64_t until_us = first.value_or(model::Cursor()).time_us.value_or(INT64_MAX);
    for (const model::LogGap& gap : gaps) {
      VARVE_ASSIGN(const model::GapPlace at, model::place_gap(gap, run_.format, log));
      if (at.since_us <= read_us) {
        until_us = std::max(until_us, at.until_us.value_or(INT64_MAX));
      }
    }
    return std::min(until_us, read_us);
  }

  // A gap that has left the archive's list is closed only if its rows are back.
  Result<void> guard_remembered_gaps(StoreView& log) {
    for (const model::Gap& gap : session_.gaps.possibly_read()) {
      // The numbers of a gap with times are those of its source.
      const model::Gap bounds = gap.since_us ? model::Gap{.since_us = gap.since_us} : gap;
      if (bounds.first && bounds.last) {
        VARVE_ASSIGN(const auto row, model::cursor_of_first({bounds.first, bounds.last, {}, {}, {}},
                                                            run_.format, log));
        if (row) {
          continue;
        }
      }
      VARVE_ASSIGN(const model::GapPlace at, model::place_gap(bounds, run_.format, log));
      load_.guarded_seq = std::max(load_.guarded_seq.value_or(0), std::min(at.after, read_seq_));
    }
    return {};
  }

  Result<void> miss_expired_history(const model::LogExtent& extent, StoreView& log) {
    if (options_.notes_deliveries && extent.first_segment.value_or(0) != 0) {
      VARVE_ASSIGN(const auto first, model::cursor_of_first({}, run_.format, log));
      session_.miss(INT64_MIN, first.value_or(model::Cursor()).time_us, k_expired_history);
    }
    return {};
  }

  // A new table gets the records from before a pause, including those that were deleted in it.
  void miss_pauses() {
    for (std::size_t at = 0; at < needs_.size(); ++at) {
      if (options_.keeper == nullptr || needs_[at] != Need::first_load) {
        continue;
      }
      const std::string& collection = layout_.tables[at].collection;
      if (const auto pause = options_.keeper->pause_of(collection)) {
        session_.miss(pause->since_us, pause->until_us,
                      describe_collection_pause(collection, *pause));
      }
    }
  }

  // A scan cannot distinguish that loss from retention. The load reports any other fault.
  void warn_of_lost_start(StoreView& log) {
    if (options_.keeper != nullptr) {
      return;  // it fetches those rows, or reports an open gap
    }
    VerifyRequest quick;
    quick.quick = true;
    FindingList findings;
    if (log.verify(quick, findings) &&
        std::ranges::count(findings.findings(), "missing-start", &Finding::code) != 0) {
      run_.observer.warn(
          "the archive has lost its first segments, so new tables lack their rows; run `varve "
          "repair`");
    }
  }

  // Protects what an earlier reconcile has kept. Returns the next GapLedger::ahead_until_us().
  std::optional<std::int64_t> guard_later_changes(bool is_restored, bool undoes) {
    const auto ahead_us = session_.gaps.ahead_until_us();
    if (options_.trust == Trust::archive || (undoes && !load_.guarded_seq)) {
      return run_.must_reconcile ? std::nullopt : ahead_us;
    }
    if (!undoes && reached_.time_us < ahead_us) {
      load_.guarded_seq = std::max<std::optional<std::uint64_t>>(
          load_.guarded_seq, std::min(reached_.last.value_or(0), read_seq_));
    }
    if (ahead_us && !load_.has_other_filters) {
      load_.removes_absent_rows = false;
    }
    const bool keeps = load_.guarded_seq || !load_.removes_absent_rows;
    return run_.must_reconcile && is_restored && place_ && keeps
               ? std::max(ahead_us, place_->time_us)
               : ahead_us;
  }

  // Applies the gap's rule to the load, and returns the gap's state after it.
  Result<GapState> judge(const model::LogGap& gap, const model::GapPlace& at, Answer cursor,
                         StoreView& log) {
    // A database without a cursor may have read anything. After a restore, numbers can be reused.
    bool is_behind = std::ranges::count(needs_, Need::first_load) != std::ssize(needs_);
    const bool has_bounds = gap.first || gap.since_us || gap.until_us;
    if (place_ && has_bounds) {
      is_behind = cursor != Answer::continues && at.since_us && place_->time_us
                      ? at.since_us < place_->time_us ||
                            (at.since_us == place_->time_us && at.after < place_->last)
                      : at.after < place_->last;
    }
    const GapState known = session_.gaps.state_of(gap);
    // A reconcile may have moved the cursor back.
    is_behind = is_behind || known == GapState::kept ||
                (at.since_us && at.since_us < session_.gaps.ahead_until_us());
    // Nobody is there to choose for a keeper, and a fetch never needs the archive to be trusted.
    const Trust trust =
        session_.missed && options_.trust == Trust::neither ? Trust::database : options_.trust;
    const GapRule rule = judge_gap({gap.origin, known, is_behind, cursor, trust});
    if (rule == GapRule::refuse) {
      Error error = model::Continuity{Answer::missing, gap}.error(options_.source.path);
      error.message +=
          "; the database has read them, so loading from this archive could undo edits and "
          "deletions. Restore the archive, or pass --trust-database to keep the rows from before "
          "the gap as they are; `varve record --refetch gaps` repairs the archive. The exporter's "
          "earlier command needs neither";
      return std::unexpected(std::move(error));
    }
    if (rule == GapRule::guard) {
      // A fill may have brought back only the first rows of the gap.
      VARVE_ASSIGN(const bool has_rows, has_events_of(gap, run_.format, log));
      const std::uint64_t last = has_rows ? std::max(at.after, gap.last.value_or(0)) : at.after;
      load_.guarded_seq = std::max(load_.guarded_seq.value_or(0), std::min(last, read_seq_));
    }
    // A compaction may have dropped a row because of a later version, which the gap then took.
    if (gap.origin == model::GapOrigin::own_loss && !load_.has_other_filters &&
        options_.trust != Trust::archive) {
      load_.removes_absent_rows = false;
    }
    const bool stays_ahead = is_behind && known != GapState::missed &&
                             options_.trust == Trust::archive && !run_.must_reconcile;
    return rule == GapRule::guard || stays_ahead ? GapState::kept : GapState::missed;
  }

  using PassedGaps = std::vector<std::pair<model::LogGap, GapState>>;

  // Until a segment has expired, a gap before the first row has cost the recording events too.
  Result<std::int64_t> archive_start_us(StoreView& log) const {
    VARVE_ASSIGN(const auto first, model::cursor_of_first({}, run_.format, log));
    VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(log));
    const std::int64_t first_us = first.value_or(model::Cursor()).time_us.value_or(INT64_MIN);
    return extent.first_segment.value_or(0) != 0
               ? first_us
               : std::min(first_us, options_.keeper->recorded_since_us().value_or(INT64_MIN));
  }

  // A load that moves the cursor passes gaps in place of the feed.
  Result<void> miss_gaps(const PassedGaps& passed, StoreView& log,
                         std::optional<std::int64_t> read_us) {
    if (place_ && !run_.must_reconcile) {
      return {};
    }
    VARVE_ASSIGN(const std::int64_t since_us,
                 read_us ? Result<std::int64_t>(*read_us) : archive_start_us(log));
    for (const auto& [gap, state] : passed) {
      VARVE_ASSIGN(const model::GapPlace at, model::place_gap(gap, run_.format, log));
      const GapState now = session_.miss(gap, at, since_us);
      session_.gaps.note(gap, now == GapState::missed ? now : state);
    }
    return {};
  }

  Result<void> note_gaps(const PassedGaps& passed, StoreView& log) {
    if (session_.missed) {
      return miss_gaps(passed, log, session_.missed->read_us());
    }
    GapLedger& ledger = session_.gaps;
    for (const auto& [gap, state] : passed) {
      // A refetch cannot end the rows that only the database still has.
      const bool may_leave_rows =
          gap.state == model::Gap::State::open || (place_ && state == GapState::missed);
      if (gap.recorded && may_leave_rows && ledger.state_of(gap) == GapState::unknown) {
        ledger.list(describe_listed_gap(gap));
      }
    }
    ledger.forget_states();
    for (const auto& [gap, state] : passed) {
      ledger.note(gap, state);
    }
    return {};
  }

  // A restored archive may only be waiting for its recorder.
  Result<void> meet_earlier_end(const model::Continuity& how, std::int64_t place_us) {
    std::string text = "the archive ends before the database's last event, which is from ";
    base::append_rfc3339(text, place_us);
    if (options_.trust == Trust::database) {
      Error error = how.error(options_.source.path);
      error.message =
          text + "; nothing was changed. Let the recorder catch up, and repeat this command";
      return std::unexpected(std::move(error));
    }
    run_.observer.warn(text +
                       ", so --reconcile undoes the later changes; --trust-database would wait "
                       "for a recorder to catch up");
    return {};
  }

  DatabaseLoad& load_;
  const std::optional<model::Cursor>& place_;
  const std::span<const Need> needs_;
  LoadPlan& plan_;
  model::Cursor& reached_ = plan_.cursor;
  DatabaseSession& session_ = load_.session;
  DatabaseRun& run_ = session_.run;
  const DatabaseOptions& options_ = run_.options;
  const DatabaseLayout& layout_ = run_.layout;
  std::uint64_t read_seq_ = 0;  // the database has not read the archive's later rows
};

}  // namespace

Result<LoadPlan> plan_load(DatabaseLoad& load, const std::optional<model::Cursor>& place,
                           std::span<const TableNeed> needs) {
  LoadPlan plan;
  plan.cursor = place.value_or(model::Cursor());
  VARVE_TRY(LoadPlanner(load, place, needs, plan).run());
  return plan;
}

}  // namespace varve::database
