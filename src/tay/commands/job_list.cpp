// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/commands/job_list.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "base/format.hpp"
#include "base/reasons.hpp"
#include "tay/admin/write_steps.hpp"
#include "tay/commands/listed_job.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/payload/value_json.hpp"
#include "tay/queue/files/policy_file.hpp"
#include "tay/queue/server/job_client.hpp"
#include "tay/queue/server/job_protocol.hpp"
#include "tay/queue/server/job_reports.hpp"
#include "tay/queue/server/job_search.hpp"
#include "tay/read/job_values.hpp"
#include "tay/state/recurrence.hpp"

namespace varve::tay {

namespace {

// An owner that hangs must not keep an operator from reading the store.
constexpr std::chrono::seconds k_listing_timeout(5);
// For an owner that has answered the greeting, and may have to read the texts of all its jobs.
constexpr std::chrono::seconds k_search_timeout(60);

model::JobNotes stored_notes(const Job& job, const ErrorLog& errors, const TermsFile& terms) {
  Json members = Json::object();
  add_job_notes(members, job, errors, terms);
  Bytes encoded;
  if (!encode_json(members.text(), false, encoded)) {
    return {};
  }
  MapFields in(encoded);
  return listed_notes(in);
}

// What an owner would reply to `schedules`.
Json stored_schedules(const Examination& found) {
  Json all = Json::array();
  for (const auto& [id, schedule] : found.epoch.schedules()) {
    ScheduleInfo info = stored_schedule_info(id, schedule);
    if (const auto rule = Recurrence::of(info.definition, true); !rule && info.problem.empty()) {
      info.problem = rule.error().message;
    }
    all.push(schedule_json(info));
  }
  return Json::object().set("schedules", std::move(all));
}

Result<Bytes> replayed_schedules(io::FileSystem& files, const std::string& path,
                                 const WriteRequest& request) {
  VARVE_ASSIGN(const LogWriterOptions options, requested_options(request));
  VARVE_ASSIGN(const Snapshot snapshot,
               take_snapshot(files, path, options.budgets.directory_entries));
  VARVE_ASSIGN(const Examination found,
               examine(snapshot, {.threads = options.threads, .budgets = options.budgets}));
  if (found.first) {
    return std::unexpected(to_error(*found.first));
  }
  Bytes out;
  VARVE_TRY(encode_json(stored_schedules(found).text(), false, out));
  return out;
}

Result<Bytes> ask_for_page(io::FileSystem& files, const std::string& path, Json fields,
                           const model::JobFilter& filter) {
  return ask_owner(files, path, "jobs", std::move(fields), k_listing_timeout,
                   filter.error.empty() ? std::chrono::seconds(0) : k_search_timeout);
}

Result<Json> browse_served(io::FileSystem& files, const std::string& path, const Json& page,
                           const model::JobBrowsing& browsing) {
  VARVE_ASSIGN(const Bytes jobs, ask_for_page(files, path, page, browsing.filter));
  if (!browsing.filter.error.empty() && !MapFields(jobs).has("searched")) {
    return fail(ErrorCode::unsupported, reasons::k_not_offered,
                "a server of release 0.9 does not search arguments", path);
  }
  Json out = Json::object().set("served", true);
  out.set("jobs", Json::raw(value_json(jobs))).set("stories", job_stories(jobs));
  if (browsing.with_summary) {
    for (const std::string type : {"summary", "schedules"}) {
      VARVE_ASSIGN(const Bytes reply,
                   ask_owner(files, path, type, Json::object(), k_listing_timeout));
      out.set(type, Json::raw(value_json(reply)));
    }
  }
  return out;
}

// What a reader without the lock knows about a store's jobs.
struct ReplayedJobs {
  const JobTable& table;
  const ErrorLog& errors;
  const TermsFile& terms;
  const QueuePolicies& policies;
  const Holds& holds;

  // The members that the store's owner gives the job, as far as the files have them.
  Json describe(std::uint32_t index, const JobValues& values, bool with_result) const {
    const Job& stored = table.jobs()[index];
    const ByteSpan definition = values.definition.bytes;
    JobCopy copy{stored, stored.is_dependent ? plain_definition(values.definition)
                                             : Bytes(definition.begin(), definition.end())};
    copy.job.state = table.shown_state(stored);
    if (copy.job.state == JobState::retryable) {
      const auto policy = policies.find(std::string(table.text(copy.job.queue)));
      copy.job.eligible_at =
          retry_due_ms(copy.job, policy != policies.end() ? &policy->second : nullptr, errors);
    }
    Json job = job_members(copy, errors.find(stored.id, stored.inserted_at), true);
    add_job_notes(job, stored, errors, terms);
    add_awaited_jobs(job, stored, table, RunTable(), std::nullopt);
    if (values.unavailable_until != k_nil) {
      job.set("gate_retry_at", values.unavailable_until);
    }
    if (is_on_hold(holds, stored)) {
      job.set("held", true);
    }
    if (with_result && !values.result.empty()) {
      job.set("result", Json::raw(value_json(values.result)));
    }
    return job;
  }
};

// For `job show` without an owner, since the rows of a scan cannot say what a job waits for. Unset
// if the store has a fault or lacks the job; the scan then reports that, as it does an error.
Result<std::optional<model::ListedJob>> replayed_job(io::FileSystem& files, const std::string& path,
                                                     const model::JobListing& listing) {
  VARVE_ASSIGN(const Snapshot snapshot, take_pinned_snapshot(files, path, k_no_limit));
  VARVE_ASSIGN(const Examination found, examine(snapshot, {.threads = 0}));
  const auto index = found.jobs.index_of(job_id_of(listing.filter.id).value_or(JobId{}));
  if (!index || found.verdict() != Verdict::clean) {
    return std::nullopt;
  }
  ErrorLog errors(*snapshot.root);
  TermsFile terms(*snapshot.root);
  VARVE_TRY(errors.load(&found.jobs));
  VARVE_TRY(terms.load());
  VARVE_ASSIGN(const QueuePolicies policies, read_policies(*snapshot.root));
  VARVE_ASSIGN(const Holds holds, read_holds(*snapshot.root));
  Json job;
  const auto take = [&](std::uint32_t, const JobValues& values) -> Result<bool> {
    job = ReplayedJobs{found.jobs, errors, terms, policies, holds}.describe(*index, values, true);
    if (listing.lines) {
      job.set("line", shown_job_line(found.jobs, *index, values, listing.int64_as_string));
    }
    return true;
  };
  VARVE_TRY(for_each_job(snapshot, found, std::array{*index}, take));
  Bytes encoded;
  VARVE_TRY(encode_json(job.text(), false, encoded));
  return listed_job(MapFields(encoded));
}

// What an owner would reply to `jobs`. A search reads the jobs in their order, many at a time,
// until a page of them has matched.
Result<Json> replayed_page(const Snapshot& snapshot, const Examination& found,
                           const ReplayedJobs& replayed, const Json& fields, std::uint64_t limit) {
  Bytes encoded;
  VARVE_TRY(encode_json(fields.text(), false, encoded));
  MapFields in(encoded);
  VARVE_ASSIGN(JobQuery query, read_job_query(in));
  const std::string text = std::exchange(query.search, {});
  const std::uint64_t wanted = text.empty() ? limit : k_no_limit;
  const JobSource source{found.jobs, replayed.errors, replayed.holds};
  JobSearch search(query, found.jobs, wanted);
  VARVE_TRY(search.advance(source, k_no_limit));
  std::vector<std::uint32_t> order;
  for (JobSearch ahead = search; !ahead.is_empty() && order.size() < wanted;) {
    VARVE_ASSIGN(const auto index, ahead.take(source));
    order.push_back(index.value());  // nothing changes this table
  }
  Json::Array jobs;
  std::uint64_t taken = 0;
  const auto take = [&](std::uint32_t index, const JobValues& values) -> Result<bool> {
    VARVE_TRY(search.take(source));
    ++taken;
    if (text.empty() ||
        job_mentions(text, found.jobs.jobs()[index], values.definition.args, replayed.errors)) {
      jobs.push_back(replayed.describe(index, values, query.id.has_value()));
    }
    return jobs.size() < limit;
  };
  VARVE_TRY(for_each_job(snapshot, found, order, take));
  return std::move(search.page_members(taken).set("jobs", std::move(jobs)));
}

Result<Json> browse_replayed(io::FileSystem& files, const std::string& path, const Json& fields,
                             const model::JobBrowsing& browsing) {
  WriteRequest request;
  request.options = browsing.open.options;
  VARVE_ASSIGN(const LogWriterOptions options, requested_options(request));
  VARVE_ASSIGN(const Snapshot snapshot,
               take_pinned_snapshot(files, path, options.budgets.directory_entries));
  VARVE_ASSIGN(const Examination found,
               examine(snapshot, {.threads = browsing.open.threads, .budgets = options.budgets}));
  Json out = Json::object().set("served", false);
  ErrorLog errors(*snapshot.root);
  TermsFile terms(*snapshot.root);
  auto loaded = errors.load(&found.jobs);
  if (loaded) {
    loaded = terms.load();
  }
  Holds holds;
  if (loaded) {
    loaded = read_holds(*snapshot.root).transform([&](Holds read) { holds = std::move(read); });
  }
  if (!found.has_all_jobs()) {
    out.set("problem", to_error(found.newer ? *found.newer : *found.first).text());
  } else if (!loaded) {
    out.set("problem", loaded.error().text());
  }
  const QueuePolicies policies = read_policies(*snapshot.root).value_or(QueuePolicies());

  VARVE_ASSIGN(Json page,
               replayed_page(snapshot, found, {found.jobs, errors, terms, policies, holds}, fields,
                             browsing.limit));
  Bytes encoded;
  VARVE_TRY(encode_json(page.text(), false, encoded));
  out.set("jobs", std::move(page)).set("stories", job_stories(encoded));
  if (browsing.with_summary) {
    out.set("summary", summarize_jobs(found.jobs, errors, policies))
        .set("schedules", stored_schedules(found));
  }
  return out;
}

}  // namespace

Result<Json> browse_jobs(io::FileSystem& files, const std::string& path,
                         const model::JobBrowsing& browsing) {
  model::JobFilter filter = browsing.filter;
  const std::string text = std::exchange(filter.error, {});
  Json page = page_request(filter, browsing.after);
  page.set("search", text).set("newest", true).set("limit", browsing.limit);
  if (auto served = browse_served(files, path, page, browsing);
      served || served.error().reason == "filter") {
    return served;
  }
  return browse_replayed(files, path, page, browsing);
}

Json page_request(const model::JobFilter& filter, std::string_view after) {
  const auto unless_empty = [](std::string_view text) {
    return text.empty() ? Json() : Json(text);
  };
  Json::Array states(filter.states.begin(), filter.states.end());
  if (filter.held) {
    states.emplace_back("held");
  }
  Json out = Json::object();
  out.set("states", std::move(states))
      .set("queues", Json::Array(filter.queues.begin(), filter.queues.end()))
      .set("task", unless_empty(filter.worker))
      .set("job_id", unless_empty(filter.id))
      .set("error", unless_empty(filter.error))
      .set("after", unless_empty(after));
  return out;
}

Result<bool> ask_for_jobs(io::FileSystem& files, const std::string& path,
                          const model::JobListing& listing) {
  std::string after;
  std::uint64_t left = listing.limit;
  do {
    // A server of 0.9 counts jobs before it looks at their errors, so its pages would be tiny.
    const std::uint64_t asked = listing.filter.error.empty() || after.empty() ? left : k_no_limit;
    Json fields =
        page_request(listing.filter, after).set("limit", asked).set("newest", listing.newest_first);
    if (listing.lines) {
      fields.set("line", listing.int64_as_string ? "string" : "number");
    }
    const auto reply = ask_for_page(files, path, std::move(fields), listing.filter);
    if (!reply && !listing.filter.id.empty()) {
      if (auto job = replayed_job(files, path, listing); job && *job) {
        listing.take(**std::move(job));
        return true;
      }
    }
    if (!reply) {
      return false;
    }
    MapFields in(*reply);
    for (const ByteSpan job : in.list("jobs")) {
      if (left != 0) {
        listing.take(listed_job(MapFields(job)));
        --left;
      }
    }
    after = is_given(in, "next") ? in.text("next") : "";
  } while (!after.empty() && left != 0);
  return true;
}

Result<model::FindJobFailure> job_failures(io::FileSystem& files, const std::string& path) {
  VARVE_ASSIGN(const std::shared_ptr<io::Directory> root, files.open_directory(path));
  const auto notes = std::make_shared<ErrorLog>(*root);
  VARVE_TRY(notes->load(nullptr));
  // Errors are worth showing even if the policies are damaged.
  const QueuePolicies policies = read_policies(*root).value_or(QueuePolicies());
  VARVE_ASSIGN(const Holds holds, read_holds(*root));
  const auto terms = std::make_shared<TermsFile>(*root);
  VARVE_TRY(terms->load());
  return [root, notes, terms, policies, holds](const model::ListedJob& listed) {
    model::JobFailure out;
    Job job;
    job.id = job_id_of(listed.id).value_or(JobId{});
    if (auto error = notes->find(job.id, listed.inserted_at)) {
      out = {std::move(error->message), std::move(error->traceback)};
    }
    job.inserted_at = listed.inserted_at;
    job.state = job_state_of(listed.state).value_or(JobState::completed);
    out.held = is_on_hold(holds, job);
    job.cycle = listed.cycle;
    job.attempt = static_cast<std::uint32_t>(listed.attempt);
    job.attempted_at = listed.attempted_at.value_or(k_nil);
    out.notes = stored_notes(job, *notes, *terms);
    if (listed.state == to_text(JobState::retryable)) {
      job.eligible_at = listed.eligible_at.value_or(0);
      job.next_attempt = listed.next_attempt;
      const auto policy = policies.find(listed.queue);
      out.retry_at =
          retry_due_ms(job, policy != policies.end() ? &policy->second : nullptr, *notes);
    }
    return out;
  };
}

Result<std::vector<Json>> list_policies(io::FileSystem& files, const std::string& path) {
  VARVE_ASSIGN(const auto root, files.open_directory(path));
  VARVE_ASSIGN(const QueuePolicies policies, read_policies(*root));
  std::vector<Json> out;
  for (const auto& [queue, policy] : policies) {
    out.push_back(policy_json(policy).set("queue", queue));
  }
  return out;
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
                   ? base::format("{} ({})", in.text("cron"), in.text("timezone"))
                   : base::format("every {} s", static_cast<double>(in.integer("every_ms")) / 1000);
    if (!in.boolean("cancelled")) {
      one.next_at = in.time("next_at");
    }
    one.problem = is_given(in, "problem") ? in.text("problem") : "";
    one.json = value_json(item);
  }
  return out;
}

}  // namespace varve::tay
