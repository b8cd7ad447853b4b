// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/admin/repair_impact.hpp"

#include <algorithm>
#include <ranges>
#include <utility>

#include "engine/fill/fill.hpp"
#include "model/beyond_salvage.hpp"
#include "model/consequences.hpp"
#include "model/effect.hpp"
#include "model/make_finding.hpp"
#include "tay/admin/salvage_from_backup.hpp"
#include "tay/payload/v2_records.hpp"
#include "tay/queue/files/error_log.hpp"
#include "tay/queue/files/policy_file.hpp"
#include "tay/queue/files/terms_file.hpp"
#include "tay/read/v2_root.hpp"

namespace varve::tay {

namespace {

using model::Bound;
using model::count_of;

// Names the lost jobs that a backup or an older epoch has, as recovered or as vanishing. Returns
// the number of results that are there, but are not taken.
std::uint64_t tell_backup_jobs(const BackupJobs& backup, bool are_taken, AffectedJobs& affected,
                               SalvageReport& report) {
  Json::Array recovered;
  std::uint64_t results = 0;
  std::size_t older = 0;
  for (const auto& [id, saved] : backup.jobs) {
    older += saved.is_from_older_epoch ? 1 : 0;
    if (!saved.is_lost) {
      ++results;
    } else if (are_taken) {
      recovered.push_back(affected_job(id, saved.job.state, saved.worker_key));
    } else {
      affected.add(JobFate::vanishes, id, saved.job.state, saved.worker_key);
    }
  }
  std::string taken = " will be taken from ";
  taken += older != 0 ? "the queue's older epochs" : "";
  if (older != backup.jobs.size()) {
    taken += (older != 0 ? " and " : "") + backup.from;
  }
  if (const std::uint64_t count = recovered.size(); count != 0) {
    model::add_consequence(
        report, model::consequence_of("jobs_recovered", Bound::exact, count,
                                      count_of(count, "lost job") + taken, std::move(recovered)));
  }
  if (results != 0 && are_taken) {
    model::add_consequence(report, model::consequence_of("results_recovered", Bound::exact, results,
                                                         count_of(results, "lost result") + taken));
  }
  return are_taken ? 0 : results;
}

// An earlier state of a schedule could repeat a due time, or undo a cancellation, so none returns.
void tell_lost_names(const LostNames& lost, SalvageReport& report) {
  if (lost.size() == 0) {
    return;
  }
  std::string names;
  for (const std::string& id : lost.schedules) {
    names += (names.empty() ? "the schedule '" : ", the schedule '") + id + '\'';
  }
  for (const std::string& key : lost.gates) {
    names += (names.empty() ? "the gate '" : ", the gate '") + key + '\'';
  }
  model::add_consequence(
      report, model::consequence_of("records_lost", Bound::exact, lost.size(),
                                    "the queue loses " + names +
                                        (lost.gates.empty() ? "" : "; a lost gate is open")));
  if (!lost.schedules.empty()) {
    model::add_consequence(
        report, model::consequence_of("follow_up", Bound::exact, 1,
                                      "a lost schedule does not run until you declare it again; "
                                      "check `varve job schedules STORE`"));
  }
}

// Names the jobs that can still run and have no entry in the damaged files of terms. A job that
// never had an entry looks the same. The harm is counted in the jobs' holds.
void tell_lost_terms(io::Directory& root, const JobTable& jobs, SalvageReport& report) {
  TermsFile terms(root);
  if (!terms.load() || terms.check()) {
    return;
  }
  Json::Array items;
  for (std::size_t i = 0; i < jobs.size(); ++i) {
    const Job& job = jobs.jobs()[i];
    if (may_still_run(job) && terms.find(job) == nullptr) {
      items.push_back(affected_job(job.id, job.state, jobs.text(job.worker)));
    }
  }
  if (const std::uint64_t count = items.size(); count != 0) {
    model::add_consequence(
        report,
        model::consequence_of(
            "terms_lost", Bound::at_most, count,
            count_of(count, "job") +
                " may have lost a lock, an expiry or a timeout, and would run without it; if "
                "a job needs one, enqueue it again instead of releasing or retrying it",
            std::move(items)));
  }
}

JobState state_after_event(const Event& event) {
  switch (event.type) {
    case EventType::inserted:
      return event.due_at <= event.at ? JobState::available : JobState::scheduled;
    case EventType::started:
      return JobState::executing;
    case EventType::cancelled:
      return JobState::cancelled;
    case EventType::finished: {
      const auto disposition = static_cast<Disposition>(event.disposition);
      return disposition == Disposition::completed   ? JobState::completed
             : disposition == Disposition::retryable ? JobState::retryable
                                                     : JobState::discarded;
    }
    default:
      return JobState::available;
  }
}

// A result counts as a successful finish. The job id of a schedule's or gate's record is all zeros.
std::optional<Event> event_of_record(const RecordHeader& header, ByteSpan payload, bool is_v2,
                                     const EventBudget& budget) {
  V2Mutation found;
  if (is_v2 && header.schema == k_event_schema && header.type == k_type_mutation) {
    return decode_mutation(payload, budget, found) ? std::nullopt : std::optional(found.event);
  }
  if (is_v2) {
    Event facts;
    if (!read_v2_facts(header, payload, budget, facts)) {
      return std::nullopt;
    }
    found.event.job_id = facts.job_id;
    found.event.type = header.schema == k_schema2 ? EventType::finished : EventType::available;
    return found.event;
  }
  const bool decodes = header.type <= k_event_types && header.schema == k_event_schema &&
                       !decode_event(EventType{header.type}, payload, budget, found.event);
  return decodes ? std::optional(found.event) : std::nullopt;
}

}  // namespace

SalvageImpact::SalvageImpact(const Snapshot& snapshot, const Examination& found,
                             const SalvageRequest& request, const EventBudget& budget)
    : snapshot_(snapshot),
      found_(found),
      request_(request),
      holds_jobs_(request.options.contains("hold")),
      budget_(budget) {
  if (snapshot.v2 && snapshot.v2->manifest) {
    first_change_ = snapshot.v2->manifest->tail_first_sequence;
  }
  find_holes();
  is_end_lost_ = is_end_lost_ || model::context_of(request).lost_end_bytes ||
                 (snapshot.v2 && snapshot.v2->is_epoch_doubtful);
}

void SalvageImpact::find_holes() {
  // Stretches of sequences that are there. An empty one shows only that the log got so far.
  std::vector<std::pair<std::uint64_t, std::uint64_t>> present = {{first_change_, first_change_}};
  for (const Segment& segment : found_.segments) {
    if (segment.header && snapshot_.store_id && segment.header->store_id != *snapshot_.store_id) {
      continue;
    }
    if (segment.header) {
      present.emplace_back(segment.header->first_sequence, segment.header->first_sequence);
    }
    if (segment.footer) {
      present.emplace_back(segment.footer->last_sequence + 1, segment.footer->last_sequence + 1);
    }
    for (const LogRun& run : segment.runs) {
      present.emplace_back(run.first_sequence, run.first_sequence + run.count);
    }
  }
  std::ranges::sort(present);
  std::uint64_t next = 1;
  for (const auto& [first, end] : present) {
    if (first > next) {
      lost_records_ += first - next;
      lost_base_records_ += first <= first_change_ ? first - next : 0;
      after_last_hole_ = first > first_change_ ? first : 0;
    }
    next = std::max(next, end);
  }
  is_end_lost_ = found_.lacks_durable_end || lacks_last_segment(snapshot_) ||
                 lacks_segment_before_end(snapshot_, found_);
  is_end_doubtful_ = !found_.segments.empty() && found_.segments.back().footer;
  for (const Segment& segment : std::views::reverse(found_.segments)) {
    const std::uint64_t end = segment.runs.empty() ? k_header_bytes : segment.runs.back().end;
    if (!segment.footer && segment.bytes() != end) {
      (found_.verdict() == Verdict::torn ? is_end_doubtful_ : is_end_lost_) = true;
    }
    // A last segment with nothing but a damaged header does not show where the previous one ended.
    if (segment.shows_sequence()) {
      break;
    }
  }
  // A segment of another store does not have this one's sequences.
  const bool has_foreign_end = !found_.segments.empty() && found_.segments.back().header &&
                               snapshot_.store_id &&
                               found_.segments.back().header->store_id != *snapshot_.store_id;
  is_end_lost_ = is_end_lost_ || has_foreign_end;
}

void SalvageImpact::count_index(const IndexLoss& loss) {
  index_ = &loss;
  lost_records_ -= lost_base_records_;  // the index names them, unless they were dead
  is_end_lost_ = is_end_lost_ || !loss.names_all;
}

void SalvageImpact::see_in_base(const RecordHeader& header) {
  if (header.schema != k_schema2) {
    last_snapshot_ = header.sequence;
  } else if (Schema2Type{header.type} == Schema2Type::result) {
    first_result_ = std::min(first_result_, header.sequence);
  } else {
    ++records_between_;
  }
}

// Apart from those that an index names.
bool SalvageImpact::may_have_lost_schedule() const {
  const bool has_hole_there =
      last_snapshot_ + records_between_ + 1 < std::min(first_result_, first_change_);
  return snapshot_.v2 &&
         (is_end_lost_ || after_last_hole_ != 0 || (index_ == nullptr && has_hole_there));
}

// Of the jobs that stay.
std::uint64_t SalvageImpact::results_lost_from_index() const {
  const auto lacks_result = [this](const Id& id) {
    const auto job = found_.jobs.index_of(id);
    return job && found_.epoch.result(*job).length == 0;
  };
  return index_ == nullptr
             ? 0
             : static_cast<std::uint64_t>(std::ranges::count_if(index_->results, lacks_result));
}

void SalvageImpact::see(const RecordHeader& header, ByteSpan payload, bool kept, bool bridged) {
  if (header.sequence < first_change_) {
    see_in_base(header);
    return;
  }
  if (seen_.has(header.sequence)) {  // a copy of a segment repeats records
    return;
  }
  seen_.add(header.sequence, header.sequence + 1);
  const bool follows_holes = header.sequence >= after_last_hole_;
  if (kept && !bridged && traces_.empty() && (after_last_hole_ == 0 || !follows_holes)) {
    return;
  }
  const auto event = event_of_record(header, payload, snapshot_.v2 != nullptr, budget_);
  if (!event) {  // as good as lost
    ++lost_records_;
    after_last_hole_ = std::max(after_last_hole_, header.sequence + 1);
    for (auto& [id, trace] : traces_) {
      trace.is_current = false;
    }
  } else if (is_zero(event->job_id)) {
    has_left_out_schedules_ = has_left_out_schedules_ || (!kept && is_schedule_record(header));
  } else if (kept) {
    Trace& trace = traces_[event->job_id];
    trace = {.is_current = follows_holes, .is_bridged = bridged || trace.is_bridged};
  } else {
    Trace& trace = traces_[event->job_id];
    trace.is_current = false;
    trace.left_out = state_after_event(*event);
    trace.has_run = trace.has_run || trace.left_out >= JobState::executing;
    if (event->type == EventType::inserted) {
      trace.worker = event->definition.worker_key;
    }
  }
}

bool SalvageImpact::is_from_backup(const Id& id) const {
  return backup_ != nullptr && backup_->jobs.contains(id);
}

JobChangeSince SalvageImpact::change_since(const Id& id, const Trace& trace,
                                           bool doubts_all) const {
  if (trace.left_out) {
    return trace.has_run ? JobChangeSince::run : JobChangeSince::certain;
  }
  const bool may_lack_records = doubts_all || (after_last_hole_ != 0 && !trace.is_current);
  return may_lack_records || trace.is_bridged || is_from_backup(id) ? JobChangeSince::possible
                                                                    : JobChangeSince::none;
}

AffectedJobs SalvageImpact::find_affected(const JobTable& jobs, bool doubts_all,
                                          Holds& holds) const {
  AffectedJobs affected;
  for (std::size_t i = 0; i < jobs.size(); ++i) {
    const Job& job = jobs.jobs()[i];
    const auto found = traces_.find(job.id);
    const Trace trace = found != traces_.end() ? found->second : Trace();
    const bool is_held = is_on_hold(holds, job);
    JobChangeSince change = change_since(job.id, trace, doubts_all);
    // A hold outlasts its job's cancellation or loss, and applies again if the job comes back.
    if (is_held && (is_end_lost_ || is_from_backup(job.id))) {
      change = std::max(change, JobChangeSince::certain);
    }
    const JobFate fate = fate_of_job({.has_ended = is_terminal(job.state),
                                      // No other end can be followed by a record.
                                      .was_retried = job.state == JobState::discarded,
                                      .is_held = is_held,
                                      .change = change});
    affected.add(fate, job.id, trace.left_out.value_or(job.state), jobs.text(job.worker));
    if (holds_jobs_ && (fate == JobFate::runs_again || fate == JobFate::may_run_again)) {
      holds[job.id] = job.inserted_at;
    }
  }
  // With a lost snapshot, a backup may already account for a job's first record.
  const bool counts_insertions =
      (!snapshot_.v2 || snapshot_.v2->manifest) && (backup_ == nullptr || backup_->jobs.empty());
  for (const auto& [id, trace] : traces_) {
    if (trace.left_out && jobs.find(id) == nullptr && !is_from_backup(id)) {
      affected.add(JobFate::vanishes, id, *trace.left_out, trace.worker);
      // Only its first record names the worker.
      if (counts_insertions && trace.worker.empty() &&
          (index_ == nullptr || !index_->jobs.contains(id))) {
        ++affected.lost_insertions;
      }
    }
  }
  if (index_ != nullptr) {
    for (const auto& [id, has_ended] : index_->jobs) {
      if (!traces_.contains(id) && !is_from_backup(id)) {
        affected.add_vanishing(id, has_ended);
      }
    }
  }
  // With an index, `lost_records_` has none of the records that a backup accounts for.
  const std::uint64_t named = backup_ != nullptr && index_ == nullptr ? backup_->lost_records : 0;
  affected.lost_records =
      is_end_lost_ ? std::nullopt : std::optional(lost_records_ - std::min(lost_records_, named));
  affected.may_lose_schedules = may_have_lost_schedule();
  if (is_end_lost_ || after_last_hole_ != 0 || has_left_out_schedules_) {
    affected.schedules = std::max<std::uint64_t>(active_schedules(found_), has_left_out_schedules_);
  }
  return affected;
}

void SalvageImpact::offer_other_ways(bool may_hold, bool is_renumbered,
                                     SalvageReport& report) const {
  const bool may_keep_more = !is_renumbered && report.set_aside.records != 0;
  if (may_keep_more) {
    model::offer_way(report, {{"renumber", "1"}});
  }
  if (!holds_jobs_ && may_hold) {
    model::offer_way(report, {{"hold", "1"}});
  }
  if (!holds_jobs_ && may_keep_more) {
    model::offer_way(report, {{"hold", "1"}, {"renumber", "1"}});
  }
}

Result<Holds> SalvageImpact::finish(const JobTable& jobs, bool is_renumbered,
                                    SalvageReport& report) const {
  const auto stored = read_holds(*snapshot_.root);
  if (!stored && stored.error().code != ErrorCode::damaged) {
    return stored;
  }
  Holds holds = stored.value_or(Holds());
  // Without the list, any job may have been held by an earlier salvage. Likewise, any job may be
  // among those that have lost their lock or expiry.
  const bool doubts_all = is_end_lost_ || !stored || has_lost_terms(*snapshot_.root) ||
                          (is_end_doubtful_ && holds_jobs_);
  if (report.verdict == Verdict::clean && report.missing_bytes() == 0 && !doubts_all) {
    return holds;
  }
  AffectedJobs affected = find_affected(jobs, doubts_all, holds);
  const bool has_backup_jobs = backup_ != nullptr && !backup_->jobs.empty();
  if (has_backup_jobs && holds_jobs_ &&
      !std::ranges::all_of(backup_->jobs | std::views::values, &BackupJob::is_from_older_epoch)) {
    model::state_taken_from(backup_->from, request_, report);
  }
  const std::uint64_t untaken_results =
      has_backup_jobs ? tell_backup_jobs(*backup_, holds_jobs_, affected, report) : 0;
  if (const std::uint64_t results = std::max(untaken_results, results_lost_from_index());
      results != 0) {
    model::add_consequence(report, results_vanish(results));
  }
  LostNames lost = index_ != nullptr ? index_->names : LostNames();
  if (backup_ != nullptr) {
    const LostNames& more = backup_->lost_names;
    lost.schedules.insert(more.schedules.begin(), more.schedules.end());
    lost.gates.insert(more.gates.begin(), more.gates.end());
  }
  if (!lost_schedules_.ids.empty()) {
    model::add_consequence(report, consequence_of_lost(lost_schedules_));
    std::erase_if(lost.schedules,
                  [this](const std::string& id) { return lost_schedules_.ids.contains(id); });
  }
  tell_lost_names(lost, report);
  tell_lost_terms(*snapshot_.root, jobs, report);
  // The server holds a job whose predecessor is lost, with or without the option.
  if (holds_jobs_ || affected.may_lose_jobs()) {
    affected.hold_dependents(jobs, holds);
  }
  const bool may_hold = affected.may_repeat_jobs() || has_backup_jobs;
  for (Consequence& one : std::move(affected).consequences(holds_jobs_)) {
    model::add_consequence(report, std::move(one));
  }
  // Unless held jobs show the doubt, a cut queue would pass for one that has lost nothing.
  const bool hides_cut = !is_end_lost_ && report.missing_bytes() != 0 && !(holds_jobs_ && may_hold);
  if (is_end_doubtful_ && (!doubts_all || hides_cut)) {
    model::add_consequence(
        report,
        model::consequence_of(
            "end_unfinished", Bound::at_least, 0,
            "the log ends as after a crash, which loses no acknowledged change; if something else "
            "shortened it, jobs may be lost"));
  }
  offer_other_ways(may_hold, is_renumbered, report);
  if (is_renumbered) {
    model::add_consequence(
        report, model::consequence_of("renumbered", Bound::at_most, report.kept.records,
                                      "events get new sequence numbers; jobs keep their ids"));
  }
  return holds;
}

Result<bool> report_side_files(const Snapshot& snapshot, FindingSink& findings, bool is_quick) {
  // No job depends on the file of errors, but no backup or salvage can copy it past a bad sector.
  // The same holds for either copy of the terms.
  if (const JobTable none; !is_quick) {
    for (const auto& read :
         {ErrorLog(*snapshot.root).load(&none), read_both_terms_files(*snapshot.root)}) {
      if (!read && model::is_unreadable(read.error())) {
        return std::unexpected(read.error());
      }
    }
  }
  bool any_is_damaged = false;
  const auto report = [&](const auto& read, const char* code, std::string_view name,
                          std::string_view unit) -> Result<void> {
    if (read) {
      return {};
    }
    if (model::is_unreadable(read.error())) {
      return std::unexpected(read.error());
    }
    // A reader without permission for the file learns nothing about it.
    const bool is_damaged = read.error().code == ErrorCode::damaged;
    any_is_damaged = any_is_damaged || is_damaged;
    Finding finding = model::error_finding(code, std::string(name), read.error().message);
    finding.severity = is_damaged ? Severity::error : Severity::warning;
    finding.unit = unit;
    findings.add(std::move(finding));
    return {};
  };
  VARVE_TRY(report(read_policies(*snapshot.root), "damaged_policies", k_policies_name,
                   model::k_required_file_unit));
  VARVE_TRY(report(read_holds(*snapshot.root), "damaged_holds", k_holds_name, "file"));
  TermsFile terms(*snapshot.root);
  Result<void> read = terms.load();
  if (read) {
    read = terms.check();
  }
  VARVE_TRY(report(read, "damaged_terms", k_terms_name, "file"));
  if (read && terms.relies_on_copy()) {
    Finding finding = model::error_finding(
        "terms_in_copy", std::string(k_terms_name),
        "this file is damaged or missing, but its second copy has the jobs' locks and expiries; "
        "the next job server writes both again");
    finding.severity = Severity::warning;
    findings.add(std::move(finding));
  }
  return any_is_damaged;
}

}  // namespace varve::tay
