// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/commands/listed_job.hpp"

#include <utility>

#include "base/format.hpp"
#include "model/job_diagnostic.hpp"
#include "model/job_story.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/payload/value_json.hpp"
#include "tay/queue/engine/job_engine.hpp"

namespace varve::tay {

namespace {

model::JobProgress listed_progress(ByteSpan report) {
  MapFields in(report);
  std::string text = value_json(in.value("done"));
  if (is_given(in, "total")) {
    text += " of " + value_json(in.value("total"));
  }
  if (const std::string_view message = in.text("message"); !message.empty()) {
    text += ": " + std::string(message);
  }
  return {std::move(text), value_json(report)};
}

}  // namespace

model::JobNotes listed_notes(MapFields& in) {
  model::JobNotes out;
  for (const ByteSpan item : given_list(in, "attempts")) {
    MapFields one(item);
    out.attempts.push_back({one.integer("attempt"), std::string(one.text("worker")),
                            one.time("started_at"), is_given(one, "ended_at"),
                            std::string(one.text("error")), std::string(one.text("traceback"))});
  }
  out.lock = in.has("lock") ? in.text("lock") : "";
  out.lock_holder = in.has("lock_holder") ? in.text("lock_holder") : "";
  if (in.has("expires_at")) {
    out.expires_at = in.time("expires_at");
  }
  if (in.has("runs")) {
    out.runs = in.integer("runs");
  }
  out.forfeited_attempts = in.has("forfeited_attempts") ? in.integer("forfeited_attempts") : 0;
  if (in.has("postponed_at")) {
    out.postponed_at = in.time("postponed_at");
  }
  if (in.has(k_still_running)) {
    MapFields run(in.map(k_still_running));
    out.still_running.emplace();
    out.still_running->worker = run.text("worker");
    out.still_running->started_at = run.time("started_at");
  }
  out.always = is_set(in, "always");
  if (in.has("after")) {
    MapFields after(in.map("after"));
    for (const char* const state : {"missing", "discarded", "cancelled", k_still_running,
                                    "retryable", "executing", "available", "scheduled"}) {
      for (const ByteSpan id : given_list(after, state)) {
        out.after.emplace_back(after.text_of(id), state);
      }
    }
  }
  for (const char* const key :
       {"attempts", "lock", "lock_holder", "expires_at", "runs", "forfeited_attempts",
        "postponed_at", k_still_running, "after", "always"}) {
    if (in.has(key)) {
      out.json += base::format(",\"{}\":{}", key, value_json(in.value(key)));
    }
  }
  return out;
}

model::ListedJob listed_job(MapFields in) {
  const auto time = [&in](const char* key) {
    return is_given(in, key) ? std::optional(in.time(key)) : std::nullopt;
  };
  model::ListedJob out;
  out.id = in.text("id");
  out.state = in.text("state");
  out.queue = in.text("queue");
  out.worker = in.text("task");
  out.args_json = in.has("args") ? value_json(in.value("args")) : "";
  out.attempt = in.integer("attempt");
  out.max_attempts = in.integer("max_attempts");
  out.retries_forever = is_set(in, "retries_forever");
  out.availability_key = in.has("availability_key") ? in.text("availability_key") : "";
  out.unavailable_until = time("gate_retry_at");
  out.inserted_at = in.time("inserted_at");
  out.eligible_at = time("eligible_at");
  out.attempted_at = time("attempted_at");
  out.completed_at = time("completed_at");
  out.ended_at = time("ended_at");
  out.line = in.has("line") ? in.text("line") : "";
  out.result_json = in.has("result") ? value_json(in.value("result")) : "";
  if (in.has("last_error")) {
    MapFields error(in.map("last_error"));
    out.failure = {std::string(error.text("message")), std::string(error.text("traceback"))};
  }
  // A line of JSON has the code itself.
  if (out.failure.message.empty() && out.line.empty() && is_given(in, "diagnostic")) {
    out.failure.message = model::diagnostic_text(in.integer("diagnostic"));
  }
  out.failure.held = in.has("held");
  out.failure.notes = listed_notes(in);
  if (in.has("progress")) {
    out.progress = listed_progress(in.map("progress"));
  }
  return out;
}

Json job_stories(ByteSpan reply) {
  Json stories = Json::array();
  for (const ByteSpan job : MapFields(reply).list("jobs")) {
    stories.push(model::story_json(listed_job(MapFields(job))));
  }
  return stories;
}

}  // namespace varve::tay
