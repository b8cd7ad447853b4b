// SPDX-License-Identifier: MIT OR Apache-2.0
// The requests on many jobs. `states`, `queues`, `task`, `job_id`, `error` and `search` select
// jobs, and `held` among the `states` admits only those that a salvage has held.
//
// 1. A pass over the table finds the jobs (job_search.hpp). It takes one step in each round, so
//    other peers are served and jobs start meanwhile. The peer's own later requests wait.
// 2. The reply handles one page, sorted by id or with `newest` by age. A page may be short, or
//    empty, although more follow. A `dry_run` counts during the pass, and has no further page.
// 3. A request whose `after` is the reply's `next` takes the next page from the same pass.
#include <algorithm>
#include <utility>

#include "base/text_coding.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/payload/value_json.hpp"
#include "tay/queue/server/job_protocol.hpp"
#include "tay/read/job_values.hpp"

namespace varve::tay {

namespace {

constexpr std::uint64_t k_max_listed_jobs = 500;
constexpr std::size_t k_max_listed_bytes = std::size_t{2} << 20;
constexpr std::uint64_t k_max_changed_jobs = 2000;
// Of all passes in one round: about a millisecond.
constexpr std::uint64_t k_search_step_work = 100'000;

JobSource source_of(JobEngine& engine) {
  return {engine.jobs(), engine.errors(), engine.holds(),
          [&engine](JobEngine::Index index) { return engine.definition(index); }};
}

std::uint64_t limit_of(MapFields& in) {
  return is_given(in, "limit") ? in.integer("limit") : k_no_limit;
}

bool counts_in_pass(const WireMessage& message, MapFields& in) {
  return message.type != "jobs" && message.type != "release_jobs" && is_set(in, "dry_run");
}

// Most listings end with their first page, so only the second one makes a pass for all the rest.
std::uint64_t wanted_matches(const WireMessage& message, MapFields& in) {
  if (message.type != "jobs" || (is_given(in, "after") && limit_of(in) > k_max_listed_jobs)) {
    return k_no_limit;
  }
  return std::min(limit_of(in), k_max_listed_jobs);
}

// The jobs among the search's next `count` matches that are still selected.
Result<std::vector<JobEngine::Index>> take_page(JobSearch& search, JobEngine& engine,
                                                std::uint64_t count) {
  const JobSource source = source_of(engine);
  std::vector<JobEngine::Index> out;
  for (; count != 0 && !search.is_empty(); --count) {
    VARVE_ASSIGN(const auto index, search.take(source));
    if (index) {
      out.push_back(*index);
    }
  }
  return out;
}

// Whether a predecessor would discard the job again.
bool is_stopped_dependent(const Result<void>& retry_check) {
  return !retry_check && retry_check.error().reason == "invalid_transition";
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

Result<Json> JobProtocol::select_jobs(Request& request) {
  VARVE_ASSIGN(JobQuery query, read_job_query(request.in));
  query.only_held = query.only_held || request.message.type == "release_jobs";
  std::optional<JobSearch> paused;
  if (!counts_in_pass(request.message, request.in)) {
    paused = paused_searches_.take(query);
  }
  if (paused) {
    return answer_page(request, *std::move(paused));
  }
  request.peer.selection = {
      request.message,
      JobSearch(std::move(query), engine_.jobs(), wanted_matches(request.message, request.in)),
      engine_.removed_jobs()};
  return step_selection(request, k_search_step_work);
}

// The result counts only if the peer no longer has its selection.
Result<Json> JobProtocol::step_selection(Request& request, std::uint64_t work) {
  JobPeer::Selection& selection = *request.peer.selection;
  if (std::exchange(selection.removed_jobs, engine_.removed_jobs()) != engine_.removed_jobs()) {
    selection.search = JobSearch(selection.search.query(), engine_.jobs(),
                                 wanted_matches(request.message, request.in));
    selection.counts = {};
  }
  std::function<void(JobEngine::Index)> count;
  Result<void> counted;
  if (counts_in_pass(request.message, request.in)) {
    count = [&](JobEngine::Index index) {
      if (counted) {
        counted = count_change(request.message.type, index, selection.counts);
      }
    };
  }
  const Result<bool> is_complete = selection.search.advance(source_of(engine_), work, count);
  if (counted && is_complete && !*is_complete) {
    return Json();
  }
  JobPeer::Selection ended = *std::exchange(request.peer.selection, std::nullopt);
  VARVE_TRY(is_complete);
  VARVE_TRY(counted);
  if (count) {
    return ended.counts.added_to(ended.search.page_members(0), request.message.type);
  }
  return answer_page(request, std::move(ended.search));
}

bool JobProtocol::continue_selections(std::span<JobPeer* const> peers) {
  paused_searches_.expire(engine_.elapsed_ms());
  const auto waiting = static_cast<std::uint64_t>(
      std::ranges::count_if(peers, [](const JobPeer* peer) { return peer->awaits_reply(); }));
  for (JobPeer* const peer : peers) {
    if (peer->awaits_reply()) {
      const WireMessage message = peer->selection->request;  // which outlasts the selection
      Request request{*peer, message, MapFields(message.value)};
      send_reply(request, step_selection(request, k_search_step_work / waiting + 1));
    }
  }
  return waiting != 0;
}

Result<Json> JobProtocol::answer_page(Request& request, JobSearch search) {
  if (request.message.type == "release_jobs") {
    return release_page(request, search);
  }
  std::uint64_t left = limit_of(request.in);
  Result<Json> reply = request.message.type == "jobs" ? list_page(request, search, left)
                                                      : change_page(request, search, left);
  // A client that has reached its limit may ask for more much later, and expects fresh matches.
  if (reply && left != 0 && search.can_continue()) {
    paused_searches_.put(std::move(search), engine_.elapsed_ms());
  }
  return reply;
}

// With `line`, which is "number" or "string" as in --int64, each job also has its line of the
// state. `searched` distinguishes the reply from that of release 0.9, which ignores `search`.
Result<Json> JobProtocol::list_page(Request& request, JobSearch& search, std::uint64_t& left) {
  const JobSource source = source_of(engine_);
  Json jobs = Json::array();
  std::uint64_t taken = 0;
  for (std::size_t bytes = 0;
       left != 0 && taken < k_max_listed_jobs && bytes < k_max_listed_bytes && !search.is_empty();
       ++taken) {
    VARVE_ASSIGN(const auto index, search.take(source));
    if (!index) {
      continue;
    }
    VARVE_ASSIGN(Json job, job_json(*index, true));
    if (search.query().id && engine_.epoch().result(*index).length != 0) {
      VARVE_ASSIGN(const ByteSpan value, engine_.result(*index));
      job.set("result", Json::raw(value_json(value)));
    }
    if (is_given(request.in, "line")) {
      VARVE_ASSIGN(std::string line,
                   job_state_line(engine_, *index, request.in.text("line") == "string"));
      job.set("line", std::move(line));
    }
    std::string text = job.text();
    bytes += text.size();
    jobs.push(Json::raw(std::move(text)));
    --left;
  }
  Json reply = search.page_members(taken);
  if (!search.query().search.empty()) {
    reply.set("searched", true);
  }
  return std::move(reply.set("jobs", std::move(jobs)));
}

// A job that cannot be changed, or has just expired, is passed over.
Result<void> JobChangeCounts::note(Result<void> change) {
  if (change) {
    ++changed;
  } else if (change.error().reason == k_still_running) {
    ++still_running;
  } else if (change.error().code != ErrorCode::invalid_argument) {
    return change;
  }
  return {};
}

Json JobChangeCounts::added_to(Json reply, std::string_view request_type) const {
  if (request_type == "retry_jobs") {
    reply.set("retried", changed).set(k_still_running, still_running).set("dependents", dependents);
  } else {
    reply.set("cancelled", changed);
  }
  if (request_type == "stop_jobs") {
    reply.set("continuing", continuing);
  }
  return reply;
}

bool JobProtocol::has_nothing_to_stop(JobEngine::Index index) const {
  const Job& job = engine_.job(index);
  return job.state == JobState::cancelled && !runs_.contains(job.id);
}

Result<void> JobProtocol::count_change(std::string_view type, JobEngine::Index index,
                                       JobChangeCounts& counts) const {
  if (type == "retry_jobs") {
    Result<void> allowed = engine_.check_retry(index);
    counts.dependents += is_stopped_dependent(allowed) ? 1 : 0;
    return counts.note(std::move(allowed));
  }
  if (type == "cancel_jobs" || !has_nothing_to_stop(index)) {
    ++counts.changed;
  }
  return {};
}

Result<void> JobProtocol::make_change(std::string_view type, JobEngine::Index index,
                                      JobChangeCounts& counts) {
  if (type == "retry_jobs") {
    return counts.note(engine_.retry_on_request(index));
  }
  if (type == "cancel_jobs") {
    return counts.note(engine_.cancel(index));
  }
  if (has_nothing_to_stop(index)) {
    return {};
  }
  return counts.note(stop_job(index).transform(
      [&](Stop outcome) { counts.continuing += outcome == Stop::continues ? 1 : 0; }));
}

// `retry_jobs`, `cancel_jobs` and `stop_jobs`.
Result<Json> JobProtocol::change_page(Request& request, JobSearch& search, std::uint64_t& left) {
  const std::string& type = request.message.type;
  const bool retries = type == "retry_jobs";
  VARVE_ASSIGN(const auto page, take_page(search, engine_, std::min(left, k_max_changed_jobs)));
  left -= page.size();
  JobChangeCounts counts;
  // Counted first, because the retry of a predecessor resumes them.
  for (const JobEngine::Index index : page) {
    counts.dependents += retries && is_stopped_dependent(engine_.check_retry(index)) ? 1 : 0;
  }
  for (const JobEngine::Index index : page) {
    if (auto done = make_change(type, index, counts); !done) {
      done.error().message += "; the selected jobs before " + base::to_hex(engine_.job(index).id) +
                              " were " + (retries ? "retried" : "cancelled");
      return std::unexpected(std::move(done).error());
    }
  }
  return counts.added_to(search.page_members(page.size()), type);
}

// All in one page, because each release writes the remaining holds. A predecessor that is missing
// may never have run, so its dependent is released only by its id; filters name it as `skipped`.
Result<Json> JobProtocol::release_page(Request& request, JobSearch& search) {
  VARVE_ASSIGN(auto page, take_page(search, engine_, limit_of(request.in)));
  std::vector<JobId> skipped;
  std::erase_if(page, [&](JobEngine::Index index) {
    if (search.query().id || !engine_.has_lost_predecessor(engine_.job(index))) {
      return false;
    }
    skipped.push_back(engine_.job(index).id);
    return true;
  });
  if (!is_set(request.in, "dry_run") && !page.empty()) {
    VARVE_TRY(engine_.release_holds(page));
  }
  return std::move(Json::object()
                       .set("released", std::uint64_t{page.size()})
                       .set("skipped", job_ids_json(skipped)));
}

// For a client that awaits many results. An unknown job counts as ended, so that its waiter asks.
Result<Json> JobProtocol::ended_jobs(Request& request) {
  std::vector<JobId> ended;
  for (const ByteSpan item : request.in.list("job_ids")) {
    const auto id = job_id_of(request.in.text_of(item));
    request.in.require(id.has_value());
    const Job* const job = engine_.jobs().find(id.value_or(JobId{}));
    if (id && (job == nullptr || is_terminal(job->state))) {
      ended.push_back(*id);
    }
  }
  if (!request.in.good()) {
    return bad_call("job_id", "`job_ids` must be a list of job ids");
  }
  return std::move(Json::object().set("job_ids", job_ids_json(ended)));
}

}  // namespace varve::tay
