// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/commands/job_list.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "tay/commands/write_steps.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/payload/value_json.hpp"
#include "tay/queue/job_client.hpp"
#include "tay/queue/job_protocol.hpp"
#include "tay/read/examine.hpp"
#include "tay/state/recurrence.hpp"

namespace varve::tay {

namespace {

// An owner that hangs must not keep an operator from reading the store.
constexpr std::chrono::seconds k_listing_timeout(5);
// Each page costs the owner a pass over its index.
constexpr std::uint64_t k_max_asked_jobs = 20'000;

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
  out.inserted_at = in.time("inserted_at");
  out.eligible_at = time("eligible_at");
  out.attempted_at = time("attempted_at");
  out.completed_at = time("completed_at");
  out.line = in.has("line") ? in.text("line") : "";
  if (in.has("last_error")) {
    MapFields error(in.map("last_error"));
    out.failure = {std::string(error.text("message")), std::string(error.text("traceback"))};
  }
  return out;
}

// What an owner would reply to `schedules`.
Result<Bytes> replayed_schedules(io::FileSystem& files, const std::string& path,
                                 const WriteRequest& request) {
  VARVE_ASSIGN(const LogWriterOptions options, requested_options(request));
  VARVE_ASSIGN(const Snapshot snapshot,
               take_snapshot(files, path, options.budgets.directory_entries));
  ExamineRequest reading;
  reading.threads = options.threads;
  reading.budgets = options.budgets;
  VARVE_ASSIGN(const Examination found, examine(snapshot, reading));
  if (found.first) {
    return std::unexpected(to_error(*found.first));
  }
  Json all = Json::array();
  for (const auto& [id, schedule] : found.epoch.schedules()) {
    ScheduleInfo info = stored_schedule_info(id, schedule);
    if (const auto rule = Recurrence::of(info.definition); !rule && info.problem.empty()) {
      info.problem = rule.error().message;
    }
    all.push(schedule_json(info));
  }
  Bytes out;
  VARVE_TRY(encode_json(Json::object().set("schedules", std::move(all)).text(), false, out));
  return out;
}

}  // namespace

Json page_request(const model::JobFilter& filter, std::string_view after) {
  const auto unless_empty = [](std::string_view text) {
    return text.empty() ? Json() : Json(text);
  };
  Json out = Json::object();
  out.set("states", Json::Array(filter.states.begin(), filter.states.end()))
      .set("queues", Json::Array(filter.queues.begin(), filter.queues.end()))
      .set("task", unless_empty(filter.worker))
      .set("job_id", unless_empty(filter.id))
      .set("after", unless_empty(after));
  return out;
}

Result<bool> ask_for_jobs(io::FileSystem& files, const std::string& path,
                          const model::JobListing& listing) {
  std::string after;
  std::uint64_t left = listing.limit;
  do {
    Json fields = page_request(listing.filter, after).set("limit", left);
    if (listing.lines) {
      fields.set("line", listing.int64_as_string ? "string" : "number");
    }
    const auto reply = ask_owner(files, path, "jobs", std::move(fields), k_listing_timeout);
    if (after.empty() &&
        (!reply || std::min(left, MapFields(*reply).integer("matches")) > k_max_asked_jobs)) {
      return false;
    }
    VARVE_TRY(reply);
    MapFields in(*reply);
    for (const ByteSpan job : in.list("jobs")) {
      listing.take(listed_job(MapFields(job)));
      --left;
    }
    after = is_given(in, "next") ? in.text("next") : "";
  } while (!after.empty() && left != 0);
  return true;
}

Result<model::FindJobFailure> job_failures(io::FileSystem& files, const std::string& path) {
  VARVE_ASSIGN(const std::shared_ptr<io::Directory> root, files.open_directory(path));
  const auto errors = std::make_shared<ErrorLog>(*root);
  VARVE_TRY(errors->load(nullptr));
  return [root, errors](std::string_view id, std::uint64_t inserted_at) {
    JobError error =
        errors->find(job_id_of(id).value_or(JobId{}), inserted_at).value_or(JobError());
    return model::JobFailure{std::move(error.message), std::move(error.traceback)};
  };
}

Result<std::vector<model::ListedSchedule>> list_schedules(io::FileSystem& files,
                                                          const std::string& path,
                                                          const WriteRequest& request) {
  auto reply = ask_owner(files, path, "schedules", Json::object(), k_listing_timeout);
  if (!reply) {
    reply = replayed_schedules(files, path, request);
  }
  VARVE_TRY(reply);
  std::vector<model::ListedSchedule> out;
  for (const ByteSpan item : MapFields(*reply).list("schedules")) {
    MapFields in(item);
    model::ListedSchedule& one = out.emplace_back();
    one.id = in.text("id");
    one.worker = in.text("task");
    one.rule = is_given(in, "cron")
                   ? fmt::format("{} ({})", in.text("cron"), in.text("timezone"))
                   : fmt::format("every {} s", static_cast<double>(in.integer("every_ms")) / 1000);
    if (!in.boolean("cancelled")) {
      one.next_at = in.time("next_at");
    }
    one.problem = is_given(in, "problem") ? in.text("problem") : "";
    one.json = value_json(item);
  }
  return out;
}

}  // namespace varve::tay
