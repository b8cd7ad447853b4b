// SPDX-License-Identifier: MIT OR Apache-2.0
// The requests on many jobs. Each handles one page, sorted by id or with `newest` by age, so that
// other requests do not wait long. `states`, `queues`, `task`, `job_id` and `error` select jobs;
// `after` is the last reply's `next`. `error` is applied within the page, which may thus be empty
// although more follow. `held` among the `states` admits only the jobs that a salvage has held.
#include <algorithm>
#include <array>
#include <utility>

#include "base/cursor.hpp"
#include "base/text_coding.hpp"
#include "model/job_diagnostic.hpp"
#include "model/job_queue_format.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/payload/value_json.hpp"
#include "tay/queue/server/job_protocol.hpp"
#include "tay/queue/server/job_reports.hpp"
#include "tay/read/job_values.hpp"

namespace varve::tay {

namespace {

constexpr std::uint64_t k_max_listed_jobs = 500;
constexpr std::size_t k_max_listed_bytes = std::size_t{2} << 20;
constexpr std::uint64_t k_max_changed_jobs = 2000;

// Ascending in the order of the pages.
using JobRank = std::array<std::uint64_t, 3>;

JobRank job_rank(const JobId& id, std::uint64_t inserted_at, bool newest) {
  return {newest ? ~inserted_at : 0, base::u64be(id.data()), base::u64be(id.data() + 8)};
}

// `after` is the hex digits of an id, and with `newest` of its time of insertion too.
JobRank rank_after(MapFields& in, bool newest) {
  if (!is_given(in, "after")) {
    return {};
  }
  const auto bytes = base::from_hex(in.text("after"));
  if (!bytes || bytes->size() != k_id_bytes + (newest ? sizeof(std::uint64_t) : 0)) {
    in.require(false);
    return {};
  }
  return job_rank(load_id(bytes->data()), newest ? base::u64be(bytes->data() + k_id_bytes) : 0,
                  newest);
}

}  // namespace

Result<JobPage> select_page(const JobTable& table, MapFields& in, std::uint64_t max_jobs,
                            const Holds& holds) {
  unsigned states = 0;
  bool only_held = false;
  for (const ByteSpan item : given_list(in, "states")) {
    if (in.text_of(item) == "held") {
      only_held = true;
      continue;
    }
    const auto state = job_state_of(in.text_of(item));
    in.require(state.has_value());
    states |= 1U << static_cast<unsigned>(state.value_or(JobState()));
  }
  std::vector<std::optional<std::uint32_t>> queues;
  for (const ByteSpan item : given_list(in, "queues")) {
    queues.push_back(table.text_index(in.text_of(item)));
  }
  const bool any_task = !is_given(in, "task");
  const auto task = table.text_index(any_task ? "" : in.text("task"));
  JobPage out;
  out.newest = is_set(in, "newest");
  out.error = is_given(in, "error") ? in.text("error") : "";
  const JobRank after = rank_after(in, out.newest);
  const std::uint64_t limit =
      is_given(in, "limit") ? std::min(in.integer("limit", 1), max_jobs) : max_jobs;
  JobEngine::Index first = 0;
  auto end = static_cast<JobEngine::Index>(table.size());
  if (is_given(in, "job_id")) {
    const auto only = job_id_of(in.text("job_id"));
    in.require(only.has_value());
    first = table.index_of(only.value_or(JobId{})).value_or(end);
    end = std::min(end, first + 1);
  }
  if (!in.good()) {
    return fail(ErrorCode::invalid_argument, "filter",
                "`states` and `queues` must be lists of names, `job_id` and `after` job ids, and "
                "`limit` a positive integer");
  }
  std::vector<std::pair<JobRank, JobEngine::Index>> lowest;  // a heap
  // From the end, where the newest jobs are, so that few of the others enter the heap.
  for (JobEngine::Index index = end; index-- > first;) {
    const Job& job = table.jobs()[index];
    const JobRank rank = job_rank(job.id, job.inserted_at, out.newest);
    if ((states != 0 && (states >> static_cast<unsigned>(table.shown_state(job)) & 1U) == 0) ||
        rank <= after || (!any_task && task != job.worker) ||
        (only_held && !is_on_hold(holds, job)) ||
        (!queues.empty() && std::ranges::count(queues, std::optional(job.queue)) == 0)) {
      continue;
    }
    ++out.matches;
    if (lowest.size() == limit && rank < lowest.front().first) {
      std::ranges::pop_heap(lowest);
      lowest.pop_back();
    }
    if (lowest.size() < limit) {
      lowest.emplace_back(rank, index);
      std::ranges::push_heap(lowest);
    }
  }
  std::ranges::sort_heap(lowest);
  for (const auto& one : lowest) {
    out.jobs.push_back(one.second);
  }
  return out;
}

Json page_reply(const JobTable& table, const JobPage& page, std::size_t handled) {
  Bytes next;
  if (handled < page.matches) {
    const Job& last = table.jobs()[page.jobs[handled - 1]];
    base::ByteWriter cursor(next);
    cursor.bytes(last.id);
    if (page.newest) {
      cursor.u64be(last.inserted_at);
    }
  }
  Json out = Json::object();
  out.set("matches", page.matches)
      .set("newest", page.newest)
      .set("next", next.empty() ? Json() : Json(base::to_hex(next)));
  return out;
}

namespace {

bool has_wanted_error(const JobEngine& engine, const JobPage& page, JobEngine::Index index) {
  if (page.error.empty()) {
    return true;
  }
  const std::string message = engine.last_error(index).value_or(JobError()).message;
  return model::error_mentions(message.empty()
                                   ? model::diagnostic_text(engine.job(index).diagnostic)
                                   : std::string_view(message),
                               page.error);
}

Result<std::string> job_state_line(const JobEngine& engine, JobEngine::Index index,
                                   bool int64_as_string) {
  VARVE_ASSIGN(const ByteSpan definition, engine.definition(index));
  JobValues values{decode_definition(definition).value(),
                   {},
                   engine.jobs().unavailable_until(engine.job(index))};
  if (engine.epoch().result(index).length != 0) {
    VARVE_ASSIGN(values.result, engine.result(index));
  }
  return shown_job_line(engine.jobs(), index, values, int64_as_string);
}

}  // namespace

// With `line`, which is "number" or "string" as in --int64, each job also has its line of the
// state.
Result<Json> JobProtocol::list_jobs(Request& request) {
  VARVE_ASSIGN(const JobPage page,
               select_page(engine_.jobs(), request.in, k_max_listed_jobs, engine_.holds()));
  Json jobs = Json::array();
  std::size_t count = 0;
  for (std::size_t bytes = 0; count < page.jobs.size() && bytes < k_max_listed_bytes; ++count) {
    if (!has_wanted_error(engine_, page, page.jobs[count])) {
      continue;
    }
    VARVE_ASSIGN(Json job, job_json(page.jobs[count], true));
    if (is_given(request.in, "job_id") && engine_.epoch().result(page.jobs[count]).length != 0) {
      VARVE_ASSIGN(const ByteSpan value, engine_.result(page.jobs[count]));
      job.set("result", Json::raw(value_json(value)));
    }
    if (is_given(request.in, "line")) {
      VARVE_ASSIGN(std::string line,
                   job_state_line(engine_, page.jobs[count], request.in.text("line") == "string"));
      job.set("line", std::move(line));
    }
    std::string text = job.text();
    bytes += text.size();
    jobs.push(Json::raw(std::move(text)));
  }
  return std::move(page_reply(engine_.jobs(), page, count).set("jobs", std::move(jobs)));
}

// `retry_jobs`, `cancel_jobs` and `stop_jobs`. With `dry_run`, the jobs are only counted.
Result<Json> JobProtocol::change_jobs(Request& request) {
  const bool stops = request.message.type == "stop_jobs";
  const bool cancels = stops || request.message.type == "cancel_jobs";
  const char* const change = cancels ? "cancelled" : "retried";
  const bool only_count = is_set(request.in, "dry_run");
  VARVE_ASSIGN(const JobPage page,
               select_page(engine_.jobs(), request.in, k_max_changed_jobs, engine_.holds()));
  std::uint64_t changed = 0;
  std::uint64_t continuing = 0;
  std::uint64_t still_running = 0;
  // Counted first, because the retry of a predecessor resumes them.
  const auto stopped = std::ranges::count_if(page.jobs, [&](JobEngine::Index index) {
    const Result<void> allowed = cancels ? Result<void>() : engine_.check_retry(index);
    return !allowed && allowed.error().reason == "invalid_transition" &&
           has_wanted_error(engine_, page, index);
  });
  const auto change_one = [&](JobEngine::Index index) -> Result<void> {
    if (only_count && cancels) {
      return {};
    }
    if (only_count) {
      return engine_.check_retry(index);
    }
    if (!stops) {
      return cancels ? engine_.cancel(index) : engine_.retry_on_request(index);
    }
    VARVE_ASSIGN(const Stop outcome, stop_job(index));
    continuing += outcome == Stop::continues ? 1 : 0;
    return {};
  };
  for (const JobEngine::Index index : page.jobs) {
    const Job& job = engine_.job(index);
    if (!has_wanted_error(engine_, page, index) ||
        (stops && job.state == JobState::cancelled && !runs_.contains(job.id))) {
      continue;
    }
    // A job that cannot be changed, or has just expired, is passed over.
    if (auto done = change_one(index)) {
      ++changed;
    } else if (done.error().reason == k_still_running) {
      ++still_running;
    } else if (done.error().code != ErrorCode::invalid_argument) {
      done.error().message +=
          "; the selected jobs before " + base::to_hex(engine_.job(index).id) + " were " + change;
      return std::unexpected(std::move(done).error());
    }
  }
  Json reply = page_reply(engine_.jobs(), page, page.jobs.size()).set(change, changed);
  if (stops) {
    reply.set("continuing", continuing);
  } else if (!cancels) {
    reply.set(k_still_running, still_running)
        .set("dependents", static_cast<std::uint64_t>(stopped));
  }
  return reply;
}

// All in one page, because each release writes the remaining holds. A predecessor that is missing
// may never have run, so its dependent is released only by its id; filters name it as `skipped`.
Result<Json> JobProtocol::release_jobs(Request& request) {
  const bool only_count = is_set(request.in, "dry_run");
  VARVE_ASSIGN(JobPage page, select_page(engine_.jobs(), request.in, k_no_limit, engine_.holds()));
  std::erase_if(page.jobs, [&](JobEngine::Index index) {
    return !is_on_hold(engine_.holds(), engine_.job(index)) ||
           !has_wanted_error(engine_, page, index);
  });
  std::vector<JobId> skipped;
  std::erase_if(page.jobs, [&](JobEngine::Index index) {
    if (is_given(request.in, "job_id") || !engine_.has_lost_predecessor(engine_.job(index))) {
      return false;
    }
    skipped.push_back(engine_.job(index).id);
    return true;
  });
  if (!only_count && !page.jobs.empty()) {
    VARVE_TRY(engine_.release_holds(page.jobs));
  }
  return std::move(Json::object()
                       .set("released", std::uint64_t{page.jobs.size()})
                       .set("skipped", job_ids_json(skipped)));
}

}  // namespace varve::tay
