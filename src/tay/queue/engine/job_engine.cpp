// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/engine/job_engine.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "base/assert.hpp"
#include "base/ensure.hpp"
#include "base/reasons.hpp"
#include "base/text_coding.hpp"
#include "tay/payload/v2_records.hpp"

namespace varve::tay {

namespace {

// Waiting bytes after which a long run of events is written before it goes on.
constexpr std::size_t k_settle_bytes = std::size_t{8} << 20;
// A gap between two readings of the clock that is an absence, and the part of it that still counts,
// so that a dead worker's lease also ends on a server whose every round takes that long.
constexpr std::uint64_t k_min_absence_ms = 2000;
constexpr std::uint64_t k_counted_absence_ms = 500;

std::unexpected<Error> illegal(const Event& event, const Job* job) {
  const auto type = static_cast<std::uint8_t>(event.type);
  return bad_call("invalid_transition",
                  std::string(event_name(type)) + " is not allowed: the job " +
                      (job == nullptr ? std::string("does not exist")
                                      : "is " + std::string(to_text(job->state)) +
                                            ", or the event does not name its current revision, "
                                            "attempt, run or time"));
}

std::uint8_t diagnostic_of(Outcome outcome, Failure failure) {
  switch (outcome) {
    case Outcome::success:
      return 0;
    case Outcome::worker_failure:
      return static_cast<std::uint8_t>(failure);
    case Outcome::timeout:
      return k_code_timeout;
    case Outcome::dependency_unavailable:
      return k_code_unavailable;
    default:
      return k_code_interrupted;
  }
}

}  // namespace

std::unexpected<Error> expired_job(const Id& id) {
  return bad_call(reasons::k_unknown_job, "the job " + base::to_hex(id) + " has expired");
}

JobEngine::JobEngine(JobTable jobs, LogWriter writer, const InsertionLimits& limits,
                     EpochState epoch, std::vector<std::string> value_files)
    : jobs_(std::move(jobs)),
      epoch_(std::move(epoch)),
      writer_(std::move(writer)),
      limits_(limits),
      values_(writer_.owner().root(), std::move(value_files)),
      errors_(writer_.owner().root()),
      terms_(std::make_unique<TermsFile>(writer_.owner().root())),
      waiting_(make_index(ReadyIndex::Kind::waiting)),
      opened_compacted_(writer_.manifest() && writer_.manifest()->source_epoch_id) {
  writer_.owner().side_file_sync() = [terms = terms_.get()] { return terms->sync(); };
  for (Index i = 0; i < jobs_.size(); ++i) {
    first_end_ms_ = std::min(first_end_ms_, job(i).terminal_at);
    update_waits(job(i).id, &job(i));
    if (job(i).has_availability_key) {
      dependencies_.add(jobs_.availability_key(job(i)), job(i));
    }
  }
  apply_gates();
}

// A Store v2 numbers the runs of each job alike, and an id is free again once its job has expired.
// The time of insertion, which then is at least a minute later, distinguishes the two jobs.
std::uint64_t JobEngine::run_name(const Job& job) const {
  const bool is_first_use = !opened_compacted_ && !job.may_reuse_id;
  return job.execution == 0 || is_first_use ? job.execution
                                            : job.inserted_at * 1000 + job.execution;
}

Result<void> JobEngine::before_change(Index index) {
  if (frozen_ == nullptr) {
    return {};
  }
  if (std::ranges::binary_search(frozen_->past_retention, index)) {
    return expired_job(job(index).id);
  }
  if (index < frozen_->jobs) {
    frozen_->changed.try_emplace(index, job(index));
  }
  return {};
}

void JobEngine::after_change(const Job& job) {
  runs_.unwatch(job.id);
  if (const auto gate = gates_.find(jobs_.text(job.queue)); gate != gates_.end()) {
    if (job.state == JobState::executing && !giving_up_) {
      gate->second.start(job.id, elapsed_ms());
    } else if (!runs_.is_in_use(job.id)) {
      gate->second.end(job.id, elapsed_ms());
    }
  }
  if (job.state == JobState::executing && !giving_up_) {
    acquire_lock(job);
  } else {
    release_if_ended(job.id);
  }
  update_waits(job.id, &job);
  first_end_ms_ = std::min(first_end_ms_, job.terminal_at);
  if (frozen_ != nullptr) {
    frozen_->first_end_ms = std::min(frozen_->first_end_ms, job.terminal_at);
  }
}

void JobEngine::remove(Index index) {
  const auto last = static_cast<Index>(jobs_.size() - 1);
  ++removed_jobs_;
  cached_id_ = {};
  const Id id = job(index).id;
  errors_.forget(id);
  long_lists_.erase(id);
  if (job(index).is_dependent) {
    forget_dependent(job(index));
  }
  unlist(last);
  epoch_.remove_job(index, last);
  jobs_.remove(index);
  if (index != last) {
    list(index);
  }
  update_waits(id, nullptr);
}

bool JobEngine::is_current_run(Index index, std::uint64_t execution) const {
  const Job& one = job(index);
  return one.state == JobState::executing && execution == run_name(one);
}

Result<void> JobEngine::check_run(Index index, std::uint64_t execution) const {
  if (is_current_run(index, execution)) {
    return {};
  }
  const JobState state = job(index).state;
  return bad_call("invalid_transition",
                  "this run has ended or never began: the job is " + std::string(to_text(state)) +
                      (state == JobState::executing ? " in another run" : ""));
}

Id JobEngine::new_id() const {
  Id id{};
  while (is_zero(id)) {
    writer_.options().environment->random(id);
  }
  return id;
}

std::uint64_t JobEngine::now_ms() const { return wall_clock_ms(*writer_.options().environment); }

std::uint64_t JobEngine::elapsed_ms() {
  const auto now =
      static_cast<std::uint64_t>(writer_.options().environment->monotonic_ns()) / 1'000'000;
  const std::uint64_t step = now - std::min(now, last_clock_ms_);
  if (notices_absences_ && step >= k_min_absence_ms) {
    absent_ms_ += step - k_counted_absence_ms;
  }
  elapsed_ms_ += step;
  last_clock_ms_ = now;
  return elapsed_ms_;
}

std::uint64_t JobEngine::attended_ms() {
  const std::uint64_t elapsed = elapsed_ms();  // which may add to `absent_ms_`
  return elapsed - absent_ms_;
}

// An unbiased integer in [0, most].
std::uint64_t JobEngine::draw(std::uint64_t most) const {
  const std::uint64_t span = most + 1;
  const std::uint64_t usable = k_u64_max - k_u64_max % span;
  for (;;) {
    std::uint64_t value = 0;
    writer_.options().environment->random(std::as_writable_bytes(std::span(&value, 1)));
    if (value < usable) {
      return value % span;
    }
  }
}

Result<std::optional<JobEngine::Index>> JobEngine::find(const Id& id) const {
  if (writer_.poison()) {
    return fail(ErrorCode::poisoned, "poisoned",
                "an earlier write failed; reopen the store and check the job");
  }
  return jobs_.index_of(id);
}

Result<JobEngine::Index> JobEngine::require(const Id& id) const {
  VARVE_ASSIGN(const auto index, find(id));
  if (!index) {
    return bad_call(reasons::k_unknown_job, "the store has no job " + base::to_hex(id));
  }
  return *index;
}

std::optional<std::uint64_t> JobEngine::scheduled_at_ms(const Id& id) const {
  const auto index = jobs_.index_of(id);
  if (!index) {
    return std::nullopt;
  }
  const auto found = copy(*index);  // the insertion that follows reports a failure
  return found ? job_info(*found).definition.scheduled_at_ms : std::nullopt;
}

Result<void> JobEngine::require_store_v2(std::string_view what) const {
  if (writer_.manifest()) {
    return {};
  }
  return fail(ErrorCode::unsupported, reasons::k_not_offered,
              "a Store v1 cannot store " + std::string(what) +
                  "; `varve convert` copies it into a Store v2",
              writer_.owner().path());
}

std::uint64_t JobEngine::order_for(const Event& event) const {
  return makes_available(event) ? epoch_.last_order() + 1 : 0;
}

Result<RecordPlace> JobEngine::take(const Event& event, ByteSpan payload, const JobTerms& terms) {
  const bool is_v2 = writer_.manifest().has_value();
  if (event.definition.version != 1) {
    VARVE_TRY(require_store_v2("infinite retries or an availability key"));
  }
  EventPlace place;
  if (is_v2) {
    place.revision = event.expected_revision + 1;
    place.order = order_for(event);
    if (place.order == 0 && makes_available(event)) {
      return fail(ErrorCode::limit, "sequence_exhausted", "the order numbers are used up");
    }
    payload_.clear();
    encode_mutation({event, place.revision, place.order, 0}, payload_);
    payload = payload_;
  }
  VARVE_ASSIGN(const RecordPlace planned, writer_.plan(payload.size()));
  if (!is_v2) {
    place.revision = place.order = planned.sequence;
  }
  const std::optional<Index> before = jobs_.index_of(event.job_id);
  if (event.type == EventType::inserted && !before) {
    Job added;
    added.definition_length = static_cast<std::uint32_t>(event.definition.bytes.size());
    added.definition_nodes = static_cast<std::uint32_t>(event.definition.nodes);
    VARVE_TRY(check_retained(added));
  } else if (event.type == EventType::retried && before &&
             job(*before).state == JobState::discarded && !resuming_.contains(event.job_id)) {
    // A full backlog does not keep a dependent from resuming, since no job could start until then.
    VARVE_TRY(check_retained(job(*before)));
  }
  VARVE_TRY(claim_space(planned, !before));
  if (before) {
    VARVE_TRY(before_change(*before));
    unlist(*before);
    leave_dependency(job(*before));
  } else if (event.type == EventType::inserted) {
    // The second condition replaces the terms of an insertion that a crash has cut off.
    if (!terms.empty() || terms_->find(event.job_id, event.at) != nullptr) {
      VARVE_TRY(store_terms(event, terms));
    }
    if (event.definition.nodes > k_max_sdk_items && has_long_collection(event.definition.bytes)) {
      long_lists_.insert(event.job_id);
    }
    const std::size_t at = base::as_text(payload).find(base::as_text(event.definition.bytes));
    VARVE_ENSURE(at != std::string_view::npos);
    place.segment = place_of(planned).segment;
    place.definition_offset =
        static_cast<std::uint32_t>(planned.offset + k_record_header_bytes + at);
  }
  const bool applied = jobs_.apply(event, place);
  const Index index = before.value_or(static_cast<Index>(jobs_.size() - (applied ? 1 : 0)));
  if (applied || before) {
    list(index);
    enter_dependency(job(index));
  }
  if (!applied) {
    return illegal(event, before ? &job(index) : nullptr);
  }
  if (!before && removed_jobs_ != 0) {
    jobs_.mark_id_as_reusable(index);
  }
  after_change(job(index));
  epoch_.set_last_order(std::max(epoch_.last_order(), place.order));
  auto added = writer_.add(is_v2 ? k_type_mutation : static_cast<std::uint8_t>(event.type),
                           k_event_schema, payload);
  VARVE_ASSERT(added && added->sequence == planned.sequence);
  return added;
}

Result<RecordPlace> JobEngine::take(const Schema2Record& record, ByteSpan payload) {
  VARVE_ASSERT(writer_.manifest());
  VARVE_ASSIGN(const RecordPlace planned, writer_.plan(payload.size()));
  if (!has_valid_members(record.schedule)) {
    return bad_call("invalid_event",
                    "a schedule's job ids must be 32 lowercase hex digits, not all zero; the "
                    "original engine would refuse the store");
  }
  VARVE_TRY(claim_space(planned, false));
  const std::optional<Index> index = jobs_.index_of(record.job_id);
  if (index) {
    VARVE_TRY(before_change(*index));
    leave_dependency(job(*index));
  }
  // Such a record never changes a waiting or available job, so the ready index stays as it is.
  const bool applied = epoch_.apply(record, planned.sequence, place_of(planned), payload, jobs_);
  if (index) {
    enter_dependency(job(*index));
  } else if (record.type == Schema2Type::gate) {
    apply_gate(std::string(record.availability_key));
  }
  if (!applied) {
    return bad_call("invalid_transition",
                    "the state or revision of its job or schedule does not allow the record");
  }
  if (index) {
    after_change(job(*index));
  }
  return writer_.add(static_cast<std::uint8_t>(record.type), k_schema2, payload);
}

// Fills in what all events but the first have alike.
Result<void> JobEngine::emit(Event& event, const Job& job) {
  event.job_id = job.id;
  event.expected_revision = job.revision;
  return emit(event);
}

Result<void> JobEngine::emit(const Event& event, const JobTerms& terms) {
  payload_.clear();
  if (!writer_.manifest()) {
    encode_event(event, payload_);
  }
  VARVE_TRY(take(event, payload_, terms));
  return {};
}

Result<JobEngine::Insertion> JobEngine::insert(const NewJob& wanted) {
  VARVE_ASSIGN(const auto existing, find(wanted.event.job_id));
  if (existing) {
    VARVE_ASSIGN(const ByteSpan stored, definition(*existing));
    if (!std::ranges::equal(stored, wanted.definition)) {
      return bad_call("conflict", "the id belongs to a job with a different definition");
    }
    if (!wanted.terms.lock.empty()) {
      VARVE_TRY(terms_->load());
      if (const std::string* const lock = lock_of(job(*existing));
          lock == nullptr || *lock != wanted.terms.lock) {
        return bad_call("conflict", "the id belongs to a job without this lock");
      }
    }
    return Insertion{*existing, true};
  }
  VARVE_TRY(check_size(wanted));
  VARVE_TRY(check_predecessors(wanted));
  VARVE_TRY(check_history(wanted.payload_bytes()));
  Event event = wanted.event;
  if (const auto newest = newest_with_key(event.job_id)) {  // this time orders the jobs of a key
    event.at = std::clamp(job(*newest).inserted_at + 1, event.at, k_time_max);
    event.due_at = event.definition.due_at(event.at);
  }
  VARVE_TRY(emit(event, wanted.terms));
  return Insertion{static_cast<Index>(jobs_.size() - 1), false};
}

Result<std::uint64_t> JobEngine::make_due_available(std::uint64_t max_jobs) {
  VARVE_ASSIGN(std::uint64_t count, tend_gates(max_jobs));
  const std::uint64_t now = now_ms();
  for (auto first = first_waiting(); first && first->first <= now && count < max_jobs;
       first = first_waiting()) {
    const Index index = first->second;
    Event event;
    event.type = EventType::available;
    event.at = now;
    event.due_at = job(index).eligible_at;
    // A backoff may be shorter than the format's.
    VARVE_TRY(event.due_at <= now ? emit(event, job(index)) : retry(index));
    ++count;
  }
  return count;
}

std::optional<std::uint64_t> JobEngine::idle_ms() {
  const auto until = [](std::uint64_t time, std::uint64_t now) {
    return time - std::min(time, now);
  };
  if (!resuming_.empty() || !stopping_.empty()) {
    return 0;
  }
  std::optional<std::uint64_t> idle;
  if (const auto first = first_waiting()) {
    idle = until(first->first, now_ms());
  }
  if (const std::uint64_t at = dependencies_.next_ms(); at != k_nil) {
    idle = sooner(idle, until(at, now_ms()));
  }
  if (!start_deadlines_.empty()) {
    idle = sooner(idle, until(start_deadlines_.begin()->first, now_ms()));
  }
  if (runs_.has_inheritance()) {
    idle = sooner(idle, until(check_owners_at_ms_, attended_ms()));
  }
  const auto deadline = runs_.first_deadline();
  return deadline ? sooner(idle, until(deadline->at_ms, elapsed_ms())) : idle;
}

Result<void> JobEngine::expire_overdue() {
  VARVE_TRY(end_abandoned_runs());
  for (auto first = runs_.first_deadline(); first && first->at_ms <= elapsed_ms();
       first = runs_.first_deadline()) {
    // An executing job never expires, so it is still in the table.
    const Index index = jobs_.index_of(first->job).value();
    VARVE_TRY(finish(index, run_name(job(index)), Outcome::timeout, Failure::died));
  }
  return {};
}

void JobEngine::time_run(const Id& id, std::uint64_t timeout_ms) {
  runs_.unwatch(id);
  if (timeout_ms != k_nil) {
    runs_.set_deadline(id, elapsed_ms() + timeout_ms);
  }
}

Result<void> JobEngine::start(Index index) {
  if (is_on_hold(holds_, job(index))) {
    return bad_call("invalid_transition",
                    "a salvage has held the job; `varve job release` lets it start");
  }
  if (!giving_up_) {
    VARVE_TRY(resume_dependents());  // see job_graph.hpp
    VARVE_TRY(check_turn(index));
  }
  VARVE_ASSIGN(const ByteSpan stored, load(index));
  Event event;
  event.type = EventType::started;
  event.at = now_ms();
  if (job(index).state == JobState::available) {
    // The clock may have been set back, and the log allows no start before the job was eligible.
    event.at = std::max(event.at, job(index).eligible_at);
  }
  event.attempt = std::max(job(index).next_attempt, 1U);
  event.token = job(index).cycle;
  VARVE_TRY(emit(event, job(index)));
  if (!enforce_timeouts_) {
    return {};
  }
  if (const auto view = decode_definition(stored)) {
    time_run(job(index).id, view->timeout_ms);
  }
  return {};
}

Result<void> JobEngine::finish(Index index, std::uint64_t execution, Outcome outcome,
                               Failure failure) {
  VARVE_TRY(check_run(index, execution));
  const Job& now = job(index);
  Event event;
  event.type = EventType::finished;
  event.at = now_ms();
  event.token = now.execution;
  event.outcome = static_cast<std::uint8_t>(outcome);
  event.diagnostic = diagnostic_of(outcome, failure);
  event.attempt = attempt_after(now, outcome);
  if (outcome == Outcome::success) {
    event.disposition = static_cast<std::uint8_t>(Disposition::completed);
  } else if (event.attempt == 0) {
    event.disposition = static_cast<std::uint8_t>(Disposition::discarded);
  } else {
    event.disposition = static_cast<std::uint8_t>(Disposition::retryable);
    const RetryInterval interval = retry_interval(now.attempt, event.at);
    event.due_at = interval.low + draw(interval.high - interval.low);
  }
  if (!is_legal_finish(event)) {
    return bad_call("outcome", "unknown outcome or failure");
  }
  if (outcome == Outcome::dependency_unavailable && !now.has_availability_key) {
    return bad_call("outcome", "only a job with an availability key can have this outcome");
  }
  if (failure == Failure::died && !giving_up_ &&
      (outcome == Outcome::interrupted || outcome == Outcome::worker_failure)) {
    note_crash(now);
  }
  return emit(event, now);
}

Result<void> JobEngine::cancel(Index index) {
  if (job(index).state == JobState::discarded && has_failed_predecessor(job(index))) {
    VARVE_TRY(retry(index));  // the format cancels only a job that has not ended
  }
  if (const JobState state = job(index).state; is_terminal(state)) {
    return bad_call("invalid_transition", "the job is " + std::string(to_text(state)) +
                                              "; a job that has ended cannot be cancelled");
  }
  keep_function(job(index));
  Event event;
  event.type = EventType::cancelled;
  event.at = now_ms();
  event.token = job(index).execution;
  return emit(event, job(index));
}

Result<void> JobEngine::retry(Index index) {
  if (const JobState state = jobs_.shown_state(job(index));
      state != JobState::retryable && state != JobState::discarded) {
    return bad_call("invalid_transition", "the job is " + std::string(to_text(state)) +
                                              "; only a retryable or discarded job can be retried");
  }
  Event event;
  event.type = EventType::retried;
  event.at = now_ms();
  event.due_at = event.at;
  event.mode = job(index).state == JobState::discarded ? 1 : 0;
  return emit(event, job(index));
}

Result<void> JobEngine::settle(bool as_failure) {
  crash_outcome_ = as_failure ? Outcome::worker_failure : Outcome::interrupted;
  for (Index i = 0; i < jobs_.size(); ++i) {
    if (job(i).state == JobState::executing && !inherit(job(i))) {
      VARVE_TRY(finish(i, run_name(job(i)), crash_outcome_, Failure::died));
      if (writer_.waiting_bytes() > k_settle_bytes) {
        VARVE_TRY(writer_.commit());
      }
    }
  }
  return writer_.commit();
}

}  // namespace varve::tay
