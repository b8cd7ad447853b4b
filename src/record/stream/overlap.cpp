// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/stream/overlap.hpp"

#include <algorithm>
#include <utility>

#include "jss/payload/marker_body.hpp"
#include "jss/payload/row_identity.hpp"
#include "jss/state/tombstones.hpp"

namespace varve::serve {

namespace {

constexpr std::uint64_t k_max_held_bytes = std::uint64_t{16} << 20;
// One timestamp may lie, so a conclusion from times needs this many events in a row.
constexpr unsigned k_time_witnesses = 2;
// A step between two times counts for at most this part of a rewind.
constexpr std::int64_t k_min_steps_per_rewind = 4;

}  // namespace

Overlap::Overlap(RecordedArchive& archive, AccountLedger& ledger, Target& target,
                 const RecordOptions& options, RewindPlan plan, End end)
    : archive_(archive),
      ledger_(ledger),
      target_(target),
      options_(options),
      plan_(plan),
      end_(end),
      phase_(plan.needs_proof ? Phase::seeking : Phase::merging) {}

// At the first event, so that a host that is down, or has little to replay, costs few reads.
Result<void> Overlap::load(std::int64_t time_us) {
  VARVE_TRY(ledger_.cover_since(time_us));
  latest_us_ = ledger_.latest().time_us;
  awaited_ = ledger_.latest().content;
  VARVE_ASSIGN(const auto first, archive_.marks({}, 1, false));
  if (first.empty()) {
    awaited_.reset();
    return {};
  }
  first_row_us_ = first.front().time_us;
  if (!end_.is_exact && !end_.is_of_this_host) {
    // Small jumps may have left holes among the last rows, which this host's times misplace.
    proof_us_ = std::max(first_row_us_, end_.time_us - options_.rewind.count() / 2);
  }
  VARVE_ASSIGN(resyncs_, find_last_resyncs(archive_, options_));
  return {};
}

Flow<> Overlap::offer(const jss::Event& event) {
  const RowMark mark = RowMark::of(event);
  const std::optional<RowMark> before = std::exchange(reached_, std::nullopt);
  if (is_resuming_ &&
      (mark.seq != before->seq ||
       (mark.seq != 0 ? !before->is_repeated_by(mark) : mark.time_us > before->time_us))) {
    return turn(Cause::no_overlap);
  }
  if (!std::exchange(is_resuming_, false) || mark.seq == 0) {
    VARVE_TRY(route(event, mark));
  }
  // The host's own last row may have overtaken others, and may just have done so again.
  const bool may_jump = (end_.is_of_this_host && mark.time_us >= end_.time_us) ||
                        (before && mark.time_us > before->time_us + options_.rewind.count() / 2);
  reached_ = mark.seq == 0 && may_jump ? before : mark;
  return {};
}

Flow<> Overlap::route(const jss::Event& event, const RowMark& mark) {
  // A server may start a time cursor at the beginning of its active segment (section 19.2).
  if (since_cursor_ < k_time_witnesses) {
    since_cursor_ = mark.time_us < plan_.cursor_us ? 0 : since_cursor_ + 1;
    if (since_cursor_ == 0) {
      VARVE_TRY(target_.take_judged(event, false));
      return {};
    }
  }
  if (!std::exchange(is_loaded_, true)) {
    VARVE_TRY(load(mark.time_us));
  }
  if (phase_ == Phase::seeking) {
    return seek(event, mark);
  }
  VARVE_TRY(merge(event, mark));
  return {};
}

Result<AccountFacts> Overlap::facts_of(const jss::Event& event, const RowMark& mark) {
  using Search = AccountLedger::Search;
  const Search search = is_past() ? Search::never : is_seeking() ? Search::always : Search::if_old;
  VARVE_ASSIGN(AccountFacts facts, ledger_.facts_of(event, mark, search));
  facts.sync_was_cut = facts.sync_seq != 0 && target_.was_cut(facts.sync_seq);
  facts.precedes_replacement =
      !is_past() && facts.replaced_seq > last_repeat_seq_ && facts.replaced_seq <= end_.seq;
  facts.follows_sync = facts.sync_seq != 0 && has_replayed_sync(event, facts.sync_rev);
  facts.follows_all_rows = !is_catching_up() && mark.time_us >= ledger_.latest().time_us;
  facts.was_undone = was_undone(event, facts);
  // A refetch can run ahead of the stream, so its copy of a record may precede an older change.
  if (jss::is_materialization(event.kind) && !ledger_.is_placed(facts.copy_seq) &&
      facts.copy_seq < facts.replaced_seq && mark.time_us > facts.replaced_us) {
    facts.copy_seq = 0;
  }
  if (facts.deletion_seq == 0) {
    return facts;
  }
  // Likewise, its copy of a return may precede the account's deletion.
  if (is_kind(event.kind, jss::Kind::account) && !ledger_.is_placed(facts.copy_seq) &&
      facts.copy_seq < facts.deletion_seq && !facts.has_returned &&
      mark.time_us > facts.deletion_us) {
    facts.copy_seq = 0;
  }
  // Every host keeps the order of one account's events, except that a live one may overtake.
  if (const auto met = deletions_.find(account_hash(event)); met != deletions_.end()) {
    facts.precedes_deletion = mark.time_us < met->second;
  } else if (facts.copy_seq != 0) {
    facts.precedes_deletion = facts.copy_seq < facts.deletion_seq;
  } else if (is_past()) {
    facts.precedes_deletion = mark.time_us < facts.deletion_us;
  } else {
    // An earlier rewind may have appended the first repeat late, as after a filter has grown.
    const bool is_earlier =
        std::max({first_repeat_us_, mark.time_us, jss::tid_time_us(event.rev)}) < facts.deletion_us;
    const bool began_after = first_repeat_seq_ != 0
                                 ? first_repeat_seq_ > facts.deletion_seq && !is_earlier
                                 : plan_.cursor_us > facts.deletion_us;
    // A gap may hide the account's return. A revision that lies in the future is no evidence.
    const std::int64_t written_us = jss::tid_time_us(event.rev) - options_.rewind.count();
    const bool is_later = written_us > facts.deletion_us && written_us < mark.time_us;
    facts.precedes_deletion =
        !is_later && (!facts.has_returned || (!began_after && awaited_.has_value()));
  }
  return facts;
}

bool Overlap::has_replayed_sync(const jss::Event& event, Revision rev) const {
  const auto found = syncs_.empty() ? syncs_.end() : syncs_.find(account_hash(event));
  return found != syncs_.end() && found->second == rev;
}

// On either side. Streams show such a row as a create, so only its revision marks it.
bool Overlap::is_resync_row(const jss::Event& event, const AccountFacts& facts) {
  if (is_sync(event.kind)) {
    syncs_[account_hash(event)] = facts.rev;
  }
  return has_replayed_sync(event, facts.rev) ||
         (facts.sync_seq != 0 && facts.sync_rev == facts.rev);
}

Flow<> Overlap::seek(const jss::Event& event, const RowMark& mark) {
  VARVE_ASSIGN(const AccountFacts facts, facts_of(event, mark));
  // A feed fetches events from before its first row, and a lost note no longer names their rows.
  const bool may_be_fetched = options_.orders != nullptr && mark.time_us < first_row_us_ &&
                              !ledger_.is_noted(facts.copy_seq);
  // Without a revision, a new update or delete often equals an old one.
  const bool may_be_new =
      lacks_revision(event) && is_replacement(event.kind) && mark.time_us != facts.copy_us;
  const bool is_repeat = !is_resync_row(event, facts) && ledger_.is_placed(facts.copy_seq) &&
                         !may_be_fetched && !may_be_new;
  if (is_repeat && facts.copy_us <= proof_us_) {
    phase_ = Phase::merging;
    first_repeat_seq_ = facts.copy_seq;
    first_repeat_us_ = facts.copy_us;
    syncs_.clear();  // the held events are judged from their start
    const jss::BlockColumns held = held_.columns();
    for (std::uint32_t row = 0; row < held.rows; ++row) {
      const jss::Event earlier = jss::event_at(held, row);
      VARVE_TRY(merge(earlier, RowMark::of(earlier)));
    }
    VARVE_TRY(merge(event, mark));
    return {};
  }
  const bool is_known = facts.copy_seq != 0 || apply_account_rule(facts) != Ruling::store;
  met_known_ = met_known_ || (is_known && (is_repeat || mark.time_us <= end_.time_us));
  const bool is_outdated = !facts.is_unordered && facts.rev < facts.record_rev;
  // The recording began after such an event, or --keep has removed it.
  if (is_outdated || (mark.time_us < first_row_us_ && held_.empty())) {
    VARVE_TRY(target_.take_judged(event, false));
    return {};
  }
  first_unknown_ = first_unknown_.value_or(mark);
  const bool is_late = !is_known && mark.time_us > end_.time_us + options_.rewind.count();
  late_events_ = is_late ? late_events_ + 1 : 0;
  if (is_repeat || late_events_ >= k_time_witnesses || held_.body_bytes() > k_max_held_bytes ||
      held_.append(event)) {
    return turn(Cause::no_overlap);
  }
  return {};
}

Result<void> Overlap::abandon_resyncs() {
  for (const Resync& resync : std::exchange(resyncs_, {})) {
    VARVE_TRY(target_.abandon(resync));
  }
  return {};
}

Result<void> Overlap::merge(const jss::Event& event, const RowMark& mark) {
  if (!end_.is_of_this_host) {
    VARVE_TRY(abandon_resyncs());
  }
  VARVE_ASSIGN(const AccountFacts facts, facts_of(event, mark));
  const bool is_new = apply_account_rule(facts) == Ruling::store;
  // The same host finishes its resyncs, unless a crash has made it forget them.
  if (facts.rev == facts.sync_rev) {
    std::erase_if(resyncs_, [&](const Resync& one) { return one.seq == facts.sync_seq; });
  }
  // Without revisions, an old event may be stored too, so only its time shows that it is new.
  const bool has_moved_on = is_new && (!facts.is_unordered || mark.time_us > end_.time_us);
  if (has_moved_on && !resyncs_.empty()) {
    VARVE_TRY(abandon_resyncs());
    return merge(event, mark);
  }
  if (awaited_ == mark.content) {
    awaited_.reset();
  }
  if (!is_resync_row(event, facts)) {
    last_repeat_seq_ = ledger_.is_placed(facts.copy_seq) ? facts.copy_seq : last_repeat_seq_;
    watch_for_end(mark, is_new);
  }
  if (!is_past() && !is_sync(event.kind) && jss::ends_account(event.kind, event.payload) &&
      (is_new || facts.copy_seq == facts.deletion_seq)) {
    deletions_[account_hash(event)] = mark.time_us;
  }
  note_status(event, facts, is_new);
  VARVE_TRY(target_.take_judged(event, is_new));
  if (is_new && is_sync(event.kind) && !facts.is_unordered) {
    VARVE_ASSIGN(const Revision newest, ledger_.newest_of(event));
    if (newest > facts.rev) {
      return target_.keep_newer_records(event);
    }
  }
  return {};
}

// The times must agree with the replay's order, because a host may repeat an earlier event.
bool Overlap::was_undone(const jss::Event& event, const AccountFacts& facts) const {
  if (!is_kind(event.kind, jss::Kind::account) || facts.copy_seq == 0) {
    return false;
  }
  const auto body = jss::MarkerBody::read(event.payload);
  // Without revisions, a replay stores older records again, so their account's deletion must follow
  // them, and the other statuses must follow that deletion.
  if (facts.is_unordered &&
      (body.is_deleted() ? facts.has_returned : facts.copy_seq < facts.deletion_seq)) {
    return true;
  }
  // Without a time, a new status equals an old one. One that hides its account holds if it may
  // follow the last return. Should it be old after all, the replay stores that return again.
  if (body.time.empty() && facts.active_seq != 0) {
    const bool follows_return = last_repeat_seq_ >= facts.active_seq;
    // An old deletion would end the later records, so a later time is not enough for that.
    if (body.is_deleted()
            ? follows_return
            : body.is_hidden() && (follows_return || event.witnessed_at > facts.active_us)) {
      return true;
    }
  }
  if (is_past() && !body.time.empty() && !facts.is_unordered) {
    return false;
  }
  const auto earlier = statuses_.find(account_hash(event));
  return earlier != statuses_.end() && earlier->second.seq > facts.copy_seq &&
         earlier->second.time_us < facts.copy_us;
}

void Overlap::note_status(const jss::Event& event, const AccountFacts& facts, bool is_new) {
  if ((is_past() && !facts.was_undone) || !is_kind(event.kind, jss::Kind::account)) {
    return;
  }
  StatusRow row{facts.copy_seq, facts.copy_us};
  if (facts.was_undone) {
    row = {UINT64_MAX, INT64_MIN};  // all later ones must follow it, whatever their times
  } else if (is_new) {
    row = {end_.seq + 1, clamped_time(event.witnessed_at)};
  }
  StatusRow& last = statuses_[account_hash(event)];
  last = row.seq > last.seq ? row : last;
}

// A host that reads its relay again mixes new events with repeats, so the new ones must last for a
// rewind. An outage of the host or a false time is no such evidence, hence the limit on a step.
void Overlap::watch_for_end(const RowMark& mark, bool is_new) {
  const std::int64_t rewind_us = options_.rewind.count();
  const std::int64_t max_step_us = rewind_us / k_min_steps_per_rewind;
  const std::int64_t step_us = mark.time_us - std::exchange(previous_us_, mark.time_us);
  only_new_us_ = is_new && mark.time_us > latest_us_
                     ? only_new_us_ + std::clamp(step_us, -max_step_us, max_step_us)
                     : 0;
  // The latest row may have overtaken others, and still lie ahead of this replay.
  if (only_new_us_ > (awaited_ ? 2 : 1) * rewind_us) {
    phase_ = Phase::past;
  }
}

}  // namespace varve::serve
