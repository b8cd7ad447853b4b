// SPDX-License-Identifier: MIT OR Apache-2.0
#include "model/job_story.hpp"

#include <algorithm>
#include <cctype>
#include <ranges>
#include <utility>

#include "base/format.hpp"
#include "base/words.hpp"

namespace varve::model {

namespace {

using Facts = std::vector<JobStory::Fact>;

constexpr std::size_t k_max_named_predecessors = 10;  // --json has all

void count_real_attempts(const ListedJob& job, JobStory& story) {
  const JobNotes& notes = job.failure.notes;
  story.attempt = job.attempt - std::min(job.attempt, notes.forfeited_attempts);
  story.started_at = job.attempted_at;
  if (notes.forfeited_attempts == 0) {
    return;
  }
  if (story.attempt == 0) {
    story.started_at.reset();
  } else if (!notes.attempts.empty()) {
    story.started_at = notes.attempts.back().started_at;
  }
}

// Such a job is retried together with the one that has failed.
bool is_stopped_by_predecessor(const JobNotes& notes) {
  return !notes.always && notes.runs == 0 && std::ranges::any_of(notes.after, [](const auto& one) {
    return one.second == "discarded" || one.second == "cancelled";
  });
}

void add_time_facts(const ListedJob& job, JobStory& story) {
  const auto add = [&story](const char* name, std::optional<std::uint64_t> ms) {
    if (ms) {
      story.facts.push_back({name, {JobStory::Time{*ms}}});
    }
  };
  add("added", job.inserted_at);
  add("started", story.started_at);
  if (job.completed_at) {
    add("completed", job.completed_at);
  } else {
    add("ended", job.ended_at);
  }
  add("due", job.eligible_at);
  add("expires", job.failure.notes.expires_at);
}

void add_function_fact(const ListedJob& job, const JobAttempt& run, Facts& facts) {
  const std::string place = run.worker.empty() ? "" : " on " + run.worker;
  facts.push_back({"function",
                   {"running" + place + " since ", JobStory::Time{run.started_at},
                    "; " + std::string(continuing_function_text(job.state))}});
}

void add_lock_fact(const ListedJob& job, Facts& facts) {
  const JobNotes& notes = job.failure.notes;
  if (notes.lock_holder.empty()) {
    facts.push_back({"lock", {notes.lock}});
  } else if (notes.lock_holder == job.id) {
    facts.push_back({"lock", {notes.lock + ", held by this job"}});
  } else {
    facts.push_back({"lock", {notes.lock + ", held by ", JobStory::OtherJob{notes.lock_holder}}});
  }
}

void add_predecessor_facts(const JobNotes& notes, Facts& facts) {
  const char* name = "after";
  for (const auto& [id, state] : notes.after | std::views::take(k_max_named_predecessors)) {
    JobStory::Part other = id;
    if (state != "missing") {
      other = JobStory::OtherJob{id};
    }
    facts.push_back(
        {std::exchange(name, ""),
         {std::move(other),
          ", " + (state == "still_running" ? "ended, but its function still runs" : state)}});
  }
  if (notes.after.size() > k_max_named_predecessors) {
    facts.push_back(
        {"", {base::format("and {} more", notes.after.size() - k_max_named_predecessors)}});
  }
  if (notes.always) {
    facts.push_back({"always", {"starts even if a job that it waits for has failed"}});
  }
}

void add_facts(const ListedJob& job, JobStory& story) {
  const JobNotes& notes = job.failure.notes;
  Facts& facts = story.facts;
  add_time_facts(job, story);
  if (story.is_postponed) {
    facts.push_back(
        {"postponed", {"its last run did not fail, so the next one has the same attempt"}});
  }
  if (notes.runs && *notes.runs != story.attempt) {
    facts.push_back({"runs", {std::to_string(*notes.runs)}});
  }
  if (notes.still_running) {
    add_function_fact(job, *notes.still_running, facts);
  }
  if (!notes.lock.empty()) {
    add_lock_fact(job, facts);
  }
  add_predecessor_facts(notes, facts);
  if (!job.availability_key.empty() && job.unavailable_until) {
    facts.push_back({"needs",
                     {job.availability_key + ", unavailable; tried again from ",
                      JobStory::Time{*job.unavailable_until}}});
  } else if (!job.availability_key.empty()) {
    facts.push_back({"needs", {job.availability_key}});
  }
  if (job.failure.held) {
    facts.push_back({"held", {"by a salvage, until `varve job release`"}});
  }
}

std::string outcome_of_run(const JobAttempt& run) {
  if (!run.has_ended) {
    return "running";
  }
  return run.error.empty() ? "completed" : run.error.substr(0, run.error.find('\n'));
}

Json story_part_json(const JobStory::Part& part) {
  if (const auto* time = std::get_if<JobStory::Time>(&part)) {
    return Json::object().set("time", time->ms);
  }
  if (const auto* other = std::get_if<JobStory::OtherJob>(&part)) {
    return Json::object().set("job", other->id);
  }
  return Json::object().set("text", std::get<std::string>(part));
}

bool begins_with_printed(std::string_view json, std::string_view text) {
  constexpr std::string_view k_punctuation = "{}[]:,";
  constexpr std::string_view k_blanks = " \t\n";
  const auto lower = [](char letter) { return std::tolower(static_cast<unsigned char>(letter)); };
  bool follows_punctuation = false;
  for (const char wanted : text) {
    if (!json.empty() && lower(json.front()) == lower(wanted)) {
      follows_punctuation = k_punctuation.contains(wanted);
      json.remove_prefix(1);
    } else if (!k_blanks.contains(wanted) ||
               (!follows_punctuation && !json.empty() && !k_punctuation.contains(json.front()))) {
      return false;
    }
  }
  return true;
}

}  // namespace

JobStory story_of(const ListedJob& job) {
  const JobNotes& notes = job.failure.notes;
  JobStory story;
  count_real_attempts(job, story);
  story.max_attempts = job.retries_forever ? "infinity" : std::to_string(job.max_attempts);
  story.is_postponed = base::lists_word("retryable available", job.state) && notes.postponed_at &&
                       notes.postponed_at == job.attempted_at;
  const bool has_failed = base::lists_word("retryable discarded", job.state) && !story.is_postponed;
  story.is_error_past = !has_failed && job.state != "cancelled";
  story.needs_retry =
      has_failed && !job.failure.held && !notes.still_running && !is_stopped_by_predecessor(notes);
  add_facts(job, story);
  for (const JobAttempt& run : notes.attempts | std::views::reverse) {
    story.runs.push_back(
        {run.attempt, run.worker, run.started_at, outcome_of_run(run), run.traceback});
  }
  return story;
}

Json story_json(const ListedJob& job) {
  const JobStory story = story_of(job);
  Json facts = Json::array();
  for (const JobStory::Fact& fact : story.facts) {
    Json parts = Json::array();
    for (const JobStory::Part& part : fact.parts) {
      parts.push(story_part_json(part));
    }
    facts.push(Json::object().set("name", fact.name).set("parts", std::move(parts)));
  }
  Json runs = Json::array();
  for (const JobStory::Run& run : story.runs) {
    runs.push(Json::object()
                  .set("attempt", run.attempt)
                  .set("worker", run.worker)
                  .set("started_at", run.started_at)
                  .set("outcome", run.outcome)
                  .set("traceback", run.traceback));
  }
  return Json::object()
      .set("attempt", base::format("{} of {}", story.attempt, story.max_attempts))
      .set("postponed", story.is_postponed)
      .set("needs_retry", story.needs_retry)
      .set("args", job.args_json)
      .set("result", job.result_json)
      .set("error", job.failure.message)
      .set("traceback", job.failure.traceback)
      .set("error_is_past", story.is_error_past)
      .set("facts", std::move(facts))
      .set("runs", std::move(runs));
}

Result<void> check_job_id(std::string_view id) {
  constexpr std::size_t k_id_digits = 32;
  if (id.size() != k_id_digits || id.find_first_not_of("0123456789abcdefABCDEF") != id.npos) {
    return fail(ErrorCode::invalid_argument, "job",
                base::format("'{}' is not a job's id, which has {} hex digits", id, k_id_digits));
  }
  return {};
}

std::string_view continuing_function_text(std::string_view state) {
  if (state == "cancelled" || state == "completed") {
    return "it has outlasted its job";
  }
  return "it has outlasted its attempt, and blocks the retry";
}

bool arguments_mention(std::string_view args_json, std::string_view text) {
  if (error_mentions(args_json, text)) {
    return true;
  }
  if (text.find_first_of(" \t\n") == std::string_view::npos) {
    return false;
  }
  for (; !args_json.empty(); args_json.remove_prefix(1)) {
    if (begins_with_printed(args_json, text)) {
      return true;
    }
  }
  return false;
}

}  // namespace varve::model
