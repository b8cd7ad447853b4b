// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/engine/scheduler.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/assert.hpp"
#include "base/reasons.hpp"
#include "base/text_coding.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/payload/value_json.hpp"

namespace varve::tay {

namespace {

// Per schedule and pass, so that catching up does not block other calls for long.
constexpr int k_max_deliveries = 256;
// How often a delivery that waits or was refused is tried again.
constexpr std::uint64_t k_redelivery_ms = 100;
// Bounds the size of a schedule's record and the cost of a delivery.
constexpr std::size_t k_max_schedule_members = 1000;
// A clock that is set back by more than this was wrong before, and schedules follow the new time.
constexpr std::uint64_t k_clock_correction_ms = std::uint64_t{2} * 86'400'000;
// A smaller step back is not reported.
constexpr std::uint64_t k_clock_jitter_ms = 60'000;
// Earlier releases read the clock twice for a delay, and so stored a slightly earlier start.
constexpr std::uint64_t k_delay_tolerance_ms = 100;
// The time between a program's reading of the clock and its declaration varies by at least this.
constexpr std::uint64_t k_declaration_lag_ms = 1500;
constexpr std::uint64_t k_whole_minute_ms = 60'000;
constexpr const char* k_clock_was_ahead =
    "the clock was set back, and due times that were already handled are not repeated";

Json time_json(std::uint64_t time) { return time == k_nil ? Json() : Json(time); }

std::unexpected<Error> never_due() {
  return fail(ErrorCode::invalid_argument, "invalid_schedule", "the schedule has no next due time");
}

bool has_same_rule(const ScheduleDefinition& a, const ScheduleDefinition& b) {
  return std::tie(a.every_ms, a.cron, a.timezone) == std::tie(b.every_ms, b.cron, b.timezone);
}

// The original engine stores a schedule's options as they were sent, and takes any difference at
// the next declaration for an edit. Returns the definition `map` with those options, unless it
// would then mean something else, as when this server has supplied a timeout.
Result<Bytes> with_sent_options(const Bytes& map, ByteSpan sent_options) {
  Json options = Json::object();
  MapFields sent(sent_options);
  for (const std::string_view key :
       {"availability_key", "backoff", "delay", "delay_ms", "durability", "id", "queue", "retries",
        "run_at", "submission_id", "timeout", "timeout_ms"}) {
    if (key == "availability_key" ? sent.has(key) : is_given(sent, key)) {
      options.set(std::string(key), Json::raw(value_json(sent.value(key))));
    }
  }
  Json definition = Json::object().set("options", std::move(options));
  MapFields in(map);
  for (const char* const key :
       {"args", "catch_up", "expression", "kind", "overlap", "task", "timezone"}) {
    definition.set(key, Json::raw(value_json(in.value(key))));
  }
  Schedule stored;
  VARVE_TRY(encode_json(definition.text(), false, stored.definition));
  VARVE_ASSIGN(const Bytes meant,
               encode_schedule_definition(stored_schedule_info({}, stored).definition));
  return meant == map ? stored.definition : map;
}

}  // namespace

Scheduler::Scheduler(JobEngine& engine) : engine_(engine) {
  for (const auto& [id, schedule] : engine.epoch().schedules()) {
    Entry& entry = entries_[id];
    ScheduleInfo found = stored_schedule_info(id, schedule);
    entry.definition = std::move(found.definition);
    entry.problem = std::move(found.problem);
    if (const auto runnable = entry.problem.empty() ? prepare(entry, true) : Result<void>();
        !runnable) {
      entry.problem = runnable.error().message;
    }
  }
  check_at_ = entries_.empty() ? k_nil : 0;
}

Result<void> Scheduler::prepare(Entry& entry, bool is_stored) {
  VARVE_ASSIGN(entry.job, encode_job_definition(entry.definition.job));
  VARVE_ASSIGN(entry.rule, Recurrence::of(entry.definition, is_stored));
  return {};
}

const Schedule& Scheduler::stored(const std::string& id) const {
  const auto found = engine_.epoch().schedules().find(id);
  VARVE_ASSERT(found != engine_.epoch().schedules().end());
  return found->second;
}

ScheduleInfo Scheduler::info(const std::string& id) const {
  ScheduleInfo out = stored_schedule_info(id, stored(id));
  const Entry& entry = entries_.at(id);
  out.definition = entry.definition;
  out.problem = entry.problem;
  return out;
}

Result<ScheduleInfo> Scheduler::find(const std::string& id) const {
  if (!entries_.contains(id)) {
    return fail(ErrorCode::invalid_argument, reasons::k_unknown_schedule,
                "the store has no schedule '" + id + "'");
  }
  return info(id);
}

std::vector<ScheduleInfo> Scheduler::list() const {
  std::vector<ScheduleInfo> out;
  out.reserve(entries_.size());
  for (const auto& [id, entry] : entries_) {
    out.push_back(info(id));
  }
  return out;
}

JobTerms Scheduler::terms_of(const std::string& id) const {
  const JobTerms* const terms = engine_.terms().find(derived_job_id("terms", id), k_of_schedule);
  return terms != nullptr ? *terms : JobTerms();
}

Result<void> Scheduler::record(Schema2Type type, const std::string& id, std::uint64_t at,
                               Json fields) {
  fields.set("at", at)
      .set("expected_revision", entries_.contains(id) ? stored(id).revision : 0)
      .set("schedule_id", id);
  Bytes payload;
  VARVE_TRY(encode_json(fields.text(), false, payload));
  Schema2Record decoded;
  if (decode_schema2(type, payload, engine_.writer().options().budgets.event, decoded)) {
    return fail(ErrorCode::invalid_argument, "invalid_schedule",
                "a schedule's id, cron expression and time zone must be 1 to 128 bytes of UTF-8");
  }
  VARVE_TRY(engine_.with_space([&] { return engine_.take(decoded, payload); }));
  return {};
}

// `start_at` may be later than the real start by up to the tolerance.
bool Scheduler::has_start(const std::string& id, const Entry& entry, std::uint64_t start_at,
                          std::uint64_t tolerance_ms) const {
  const Schedule& schedule = stored(id);
  const Recurrence& rule = *entry.rule;
  const std::uint64_t now = engine_.now_ms();
  const std::uint64_t handled =
      std::max(now, schedule.last_at == k_nil ? 0 : schedule.last_at) + tolerance_ms;
  const auto then = rule.first(now, start_at);
  if (!then) {
    return false;
  }
  // The due time of this start that corresponds to the stored one.
  const std::uint64_t due =
      *then >= schedule.next_at ? *then : rule.after(schedule.next_at - 1, *then).value_or(k_nil);
  return due - schedule.next_at <= tolerance_ms &&
         (due == *then || (*then <= handled && due <= rule.after(handled, *then)));
}

// The format does not store a start, so the last one is in a note.
bool Scheduler::follows_clock(const std::string& id, const Entry& entry,
                              std::uint64_t start_at) const {
  const auto distance = [](std::uint64_t a, std::uint64_t b) { return a > b ? a - b : b - a; };
  const auto means_now = [](std::uint64_t start, std::uint64_t at) {
    return start <= at && at - start <= k_clock_jitter_ms;
  };
  const std::uint64_t now = engine_.now_ms();
  const std::uint64_t registered_at = stored(id).registered_at;
  const auto noted = engine_.errors().find_note<ScheduleStartNote>(derived_job_id("start", id));
  if (!noted || noted->registered_at != registered_at) {
    // As after an upgrade. For a cron expression, nearly any distance from the clock fits the
    // stored due time, so a whole minute is taken to be a time that somebody chose.
    return means_now(start_at, now) ||
           (start_at % k_whole_minute_ms != 0 &&
            has_start(id, entry, registered_at + start_at - now + k_declaration_lag_ms,
                      2 * k_declaration_lag_ms));
  }
  const std::uint64_t old_start = noted->start_at;
  if (old_start == k_nil) {
    return false;  // this is the first start that the schedule is given
  }
  const std::uint64_t old_now = noted->declared_at;
  const std::uint64_t tolerance =
      std::clamp(distance(now, old_now) / 2, k_declaration_lag_ms, k_clock_jitter_ms);
  return start_at == old_start || distance(start_at + old_now, old_start + now) <= tolerance ||
         (means_now(start_at, now) && means_now(old_start, old_now));
}

void Scheduler::note_start(const std::string& id, std::optional<std::uint64_t> start_at) {
  const JobId key = derived_job_id("start", id);
  const std::uint64_t registered_at = stored(id).registered_at;
  const auto noted = engine_.errors().find_note<ScheduleStartNote>(key);
  // A start that is repeated, as by a worker that reconnects, keeps the time of its first use.
  if (start_at &&
      (!noted || noted->registered_at != registered_at || noted->start_at != *start_at)) {
    std::ignore = engine_.errors().put_note(
        key, ScheduleStartNote{registered_at, *start_at, engine_.now_ms()});
  }
}

Result<void> Scheduler::follow_start(const std::string& id, const Entry& entry,
                                     std::optional<std::uint64_t> start_at,
                                     std::optional<std::uint64_t> delay_ms) {
  const Schedule& schedule = stored(id);
  if (delay_ms ? has_start(id, entry, schedule.registered_at + *delay_ms, k_delay_tolerance_ms)
               : has_start(id, entry, *start_at, 0) || follows_clock(id, entry, *start_at)) {
    return {};
  }
  const Recurrence& rule = *entry.rule;
  const std::uint64_t now = engine_.now_ms();
  const std::uint64_t last = schedule.last_at == k_nil ? 0 : schedule.last_at;
  const std::uint64_t handled = std::max(now, last);
  auto next = rule.first(now, delay_ms ? now + *delay_ms : start_at);
  // Moving a schedule does not make up for due times that it never had.
  if (const std::uint64_t past = std::max(now - std::min(now, k_clock_jitter_ms), last);
      next && *next <= past) {
    next = rule.after(handled, *next);
  }
  if (!next) {
    return never_due();
  }
  check_at_ = std::min(check_at_, *next);
  return move_next(id, *next, now);
}

Result<ScheduleInfo> Scheduler::put(const std::string& id, const ScheduleDefinition& definition,
                                    const ScheduleStart& start, const JobTerms& terms,
                                    ByteSpan sent_options) {
  VARVE_TRY(engine_.require_store_v2("schedules"));
  if (definition.job_delay_ms > k_time_max) {
    return fail(ErrorCode::invalid_argument, "invalid_schedule",
                "the delay of a schedule's jobs must be below 2^63 milliseconds");
  }
  const auto old = entries_.find(id);
  Entry entry;
  entry.definition = definition;
  entry.definition.start_at_ms.reset();
  VARVE_TRY(
      prepare(entry, old != entries_.end() && old->second.definition.cron == definition.cron));
  VARVE_TRY(engine_.check_size(engine_.prepare(derived_job_id("schedule", id), entry.job)));
  VARVE_ASSIGN(const Bytes map, encode_schedule_definition(definition));
  VARVE_TRY(engine_.terms().load());
  if (terms != terms_of(id)) {
    VARVE_TRY(engine_.terms().put(derived_job_id("terms", id), k_of_schedule, terms));
    VARVE_TRY(engine_.terms().sync());  // the log may have nothing to commit
  }
  const bool is_active =
      old != entries_.end() && old->second.rule && stored(id).cancelled_at == k_nil;
  if (is_active && encode_schedule_definition(old->second.definition) == map) {
    if (definition.start_at_ms || start.delay_ms) {
      VARVE_TRY(follow_start(id, old->second, definition.start_at_ms, start.delay_ms));
      note_start(id, definition.start_at_ms);
    }
    return info(id);
  }
  const std::uint64_t now = engine_.now_ms();
  auto start_at = start.delay_ms ? now + *start.delay_ms : definition.start_at_ms;
  if (!start_at && !is_active && old != entries_.end() &&
      stored(id).next_at >= start.resumes_from_ms &&
      has_same_rule(old->second.definition, definition)) {
    start_at = stored(id).next_at;
  }
  if (!start_at && definition.every_ms != 0) {
    // A change of the job's options neither restarts the interval nor causes an extra run. Where
    // an interval begins with a run, no other change or brief cancellation causes one either.
    const bool same_period =
        old != entries_.end() && old->second.definition.every_ms == definition.every_ms;
    const bool same_rule = same_period && old->second.definition.overlap == definition.overlap &&
                           old->second.definition.catch_up == definition.catch_up;
    if (start.at_once ? same_period && (is_active || stored(id).next_at > now)
                      : same_rule && is_active) {
      start_at = stored(id).next_at;
    } else if (start.at_once) {
      start_at = now;
    }
  }
  const auto first = entry.rule->first(now, start_at);
  if (!first) {
    return never_due();
  }
  VARVE_ASSIGN(const Bytes stored_map,
               sent_options.empty() ? Result<Bytes>(map) : with_sent_options(map, sent_options));
  // Only this type of record says that the members are complete, without which the original engine
  // refuses to change `overlap` from `allow`.
  Json fields = Json::object();
  fields.set("active_job_id", Json())
      .set("active_job_ids", Json::array())
      .set("cancelled_at", Json())
      .set("definition", Json::raw(value_json(stored_map)))
      .set("last_at", Json())
      .set("membership_complete", true)
      .set("next_at", *first)
      .set("registered_at", now)
      .set("revision", old != entries_.end() ? stored(id).revision + 1 : 1);
  VARVE_TRY(record(Schema2Type::schedule_membership, id, now, std::move(fields)));
  entries_.insert_or_assign(id, std::move(entry));
  note_start(id, definition.start_at_ms.value_or(k_nil));
  has_problems_to_report_ = true;
  check_at_ = std::min(check_at_, *first);
  return info(id);
}

Result<ScheduleInfo> Scheduler::cancel(const std::string& id) {
  VARVE_TRY(find(id));
  if (stored(id).cancelled_at == k_nil) {
    VARVE_TRY(record(Schema2Type::schedule_cancelled, id, engine_.now_ms(), Json::object()));
  }
  return info(id);
}

JobId Scheduler::due_job_id(const std::string& id, const Entry& entry, std::uint64_t now) const {
  const std::uint64_t due = stored(id).next_at;
  const bool each = entry.definition.catch_up == CatchUp::all;
  const std::uint64_t latest = each ? due : entry.rule->latest(now, due);
  // Release 0.9 derived the id in this way, from the latest due time at its delivery.
  const auto own_id = [&id](std::uint64_t time) {
    return derived_job_id("schedule", std::to_string(time) + ':' + id);
  };
  for (const std::uint64_t time : {due, latest}) {
    if (engine_.jobs().find(own_id(time)) != nullptr) {
      return own_id(time);
    }
  }
  const JobId shared = derived_job_id("tay-schedule-occurrence-v1", id + ':' + std::to_string(due));
  // A job that caught up while the clock was ahead stands for a later due time.
  const Job* const earlier = engine_.jobs().find(shared);
  const bool is_of_wrong_clock = !each && earlier != nullptr && earlier->inserted_at > now &&
                                 entry.rule->latest(earlier->inserted_at, due) != due;
  return is_of_wrong_clock ? own_id(latest) : shared;
}

Result<void> Scheduler::insert_job(const std::string& id, const Entry& entry, const JobId& job_id) {
  Bytes delayed;
  if (const auto delay_ms = entry.definition.job_delay_ms) {
    JobDefinition definition = entry.definition.job;
    definition.scheduled_at_ms = std::min(stored(id).next_at + *delay_ms, k_time_max);
    VARVE_ASSIGN(delayed, encode_job_definition(definition));
  }
  NewJob job = engine_.prepare(job_id, delayed.empty() ? entry.job : delayed);
  job.terms = terms_of(id);
  VARVE_TRY(engine_.with_space([&] { return engine_.insert(job); }));
  return {};
}

// A refused write may compact the store, so no reference into the engine is kept across one.
Result<bool> Scheduler::deliver(const std::string& id, Entry& entry, std::uint64_t now) {
  const ScheduleDefinition& definition = entry.definition;
  const std::uint64_t due = stored(id).next_at;
  const bool each = definition.catch_up == CatchUp::all;
  const auto next = entry.rule->after(each ? due : now, due);
  if (!next) {
    return never_due();
  }
  std::size_t live = 0;
  bool was_busy = false;  // at the due time, which differs from now when catching up
  for (const std::string& member : stored(id).active_job_ids) {
    const Job* const job = engine_.jobs().find(job_id_of(member).value_or(JobId{}));
    if (job != nullptr && !is_terminal(job->state)) {
      ++live;
      was_busy = was_busy || !each || job->inserted_at <= due;
    } else if (job != nullptr) {
      entry.lingering.insert(job->id);
    }
  }
  std::erase_if(entry.lingering, [this](const JobId& job) { return engine_.runs().is_free(job); });
  live += entry.lingering.size();
  was_busy = was_busy || !entry.lingering.empty();
  const bool skips = definition.overlap == Overlap::skip && was_busy;
  if (!skips && live != 0 && definition.overlap != Overlap::allow) {
    return false;
  }
  const JobId job_id = due_job_id(id, entry, now);
  if (const Job* const earlier = engine_.jobs().find(job_id)) {
    if (earlier->inserted_at > now) {
      entry.problem = k_clock_was_ahead;
    }
  } else if (!skips) {
    VARVE_TRY(insert_job(id, entry, job_id));
  }
  Json fields = Json::object();
  fields.set("due_at", due).set("next_at", *next);
  const bool lists_job = live < k_max_schedule_members;
  if (lists_job) {
    fields.set("active_job_id", skips ? Json() : Json(base::to_hex(job_id)));
  }
  VARVE_TRY(record(lists_job ? Schema2Type::schedule_delivered : Schema2Type::schedule_advanced, id,
                   now, std::move(fields)));
  return true;
}

// Moves the next due time back if it was computed from a clock that was far ahead.
Result<void> Scheduler::rewind(const std::string& id, const Entry& entry, std::uint64_t now) {
  const Schedule& schedule = stored(id);
  const std::uint64_t horizon = std::min(now + k_clock_correction_ms, k_time_max);
  const bool waits_for_start = schedule.last_at == k_nil && schedule.registered_at <= horizon;
  if (waits_for_start ||
      schedule.next_at <= entry.rule->after(horizon, schedule.next_at).value_or(k_nil)) {
    return {};
  }
  const std::uint64_t next = entry.rule->after(now, schedule.next_at).value_or(schedule.next_at);
  return move_next(id, next, std::min(schedule.registered_at, now));
}

Result<void> Scheduler::move_next(const std::string& id, std::uint64_t next,
                                  std::uint64_t registered_at) {
  const Schedule& schedule = stored(id);
  Json fields = Json::object();
  fields.set("active_job_id", Json())
      .set("cancelled_at", Json())
      .set("definition", Json::raw(value_json(schedule.definition)))
      .set("last_at", time_json(schedule.last_at < next ? schedule.last_at : k_nil))
      .set("next_at", next)
      .set("registered_at", registered_at)
      .set("revision", schedule.revision + 1);
  return record(Schema2Type::schedule_state, id, engine_.now_ms(), std::move(fields));
}

void Scheduler::run_due() {
  if (idle_ms() != 0U) {
    return;
  }
  const std::uint64_t now = engine_.now_ms();
  const bool set_back = now < checked_at_;
  checked_at_ = now;
  check_at_ = k_nil;
  for (auto& [id, entry] : entries_) {
    if (!entry.rule || stored(id).cancelled_at != k_nil) {
      continue;
    }
    if (set_back) {
      std::ignore = rewind(id, entry, now);  // tried again at the next opening
    }
    if (set_back || stored(id).next_at <= now) {
      const std::uint64_t last = stored(id).last_at;
      entry.problem = last != k_nil && last > now + k_clock_jitter_ms ? k_clock_was_ahead : "";
    }
    Result<bool> delivered = true;
    for (int i = 0; i < k_max_deliveries && delivered.value_or(false) && stored(id).next_at <= now;
         ++i) {
      delivered = deliver(id, entry, now);
    }
    if (!delivered) {
      entry.problem = delivered.error().message;
    }
    has_problems_to_report_ = has_problems_to_report_ || entry.problem != entry.reported;
    check_at_ =
        std::min(check_at_, delivered.value_or(false) ? stored(id).next_at : now + k_redelivery_ms);
  }
}

void Scheduler::report_problems(std::vector<std::string>& sentences) {
  if (!std::exchange(has_problems_to_report_, false)) {
    return;
  }
  for (auto& [id, entry] : entries_) {
    if (!std::exchange(entry.warned, true) && !info(id).warning.empty()) {
      sentences.push_back(info(id).warning);
    }
    if (std::exchange(entry.reported, entry.problem) != entry.problem && !entry.problem.empty() &&
        stored(id).cancelled_at == k_nil) {
      sentences.push_back("the schedule '" + id + "' does not run: " + entry.problem);
    }
  }
}

std::optional<std::uint64_t> Scheduler::idle_ms() const {
  if (check_at_ == k_nil) {
    return std::nullopt;
  }
  const std::uint64_t now = engine_.now_ms();
  return now < checked_at_ ? 0 : check_at_ - std::min(check_at_, now);
}

}  // namespace varve::tay
