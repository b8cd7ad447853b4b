// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve job list`, `show` and `schedules`.

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/format.hpp"
#include "base/reasons.hpp"
#include "cli/exit_codes.hpp"
#include "model/job_diagnostic.hpp"
#include "terminal/fitted_rows.hpp"
#include "terminal/numbers.hpp"
#include "terminal/table.hpp"
#include "verbs/job/job_actions.hpp"
#include "verbs/read/scan_verb.hpp"

namespace varve::cli {

namespace {

// A longer table is printed in parts, each with its own column widths.
constexpr std::size_t k_table_part_bytes = std::size_t{4} << 20;

// A pipe gets one line per row, however long.
std::size_t listing_width(const Session& session) {
  return session.width() == terminal::k_pipe_width ? std::size_t{1} << 30 : session.width();
}

// How far a listing has come. If its server stops, the rest is read from the store.
class ListedSoFar {
 public:
  explicit ListedSoFar(bool newest_first) : newest_first_(newest_first) {}

  void add(const model::ListedJob& job) {
    last_ = rank_of(job);
    ++count_;
  }
  bool has_passed(const model::ListedJob& job) const {
    return count_ != 0 && rank_of(job) <= last_;
  }
  std::uint64_t count() const { return count_; }

 private:
  using Rank = std::pair<std::uint64_t, std::string>;
  Rank rank_of(const model::ListedJob& job) const {
    return {newest_first_ ? ~job.inserted_at : 0, job.id};
  }

  bool newest_first_;
  Rank last_;
  std::uint64_t count_ = 0;
};

// Turns the rows of the state into what an owner would have listed.
class ListedJobSink final : public BatchSink {
 public:
  ListedJobSink(StoreView& view, const model::JobListing& listing, ListedSoFar before,
                model::FindJobFailure failure)
      : view_(view),
        listing_(listing),
        before_(std::move(before)),
        failure_(std::move(failure)),
        left_(listing.limit - before_.count()) {}

  Result<bool> consume(Batch batch) override {
    const auto column = [&](std::string_view name) -> const Column& {
      return batch.columns[static_cast<std::size_t>(view_.schema(Face::state).find(name))];
    };
    std::string lines;
    if (listing_.lines) {
      RenderOptions options;
      options.int64_as_string = listing_.int64_as_string;
      view_.render(Face::state, batch, options, lines);
    }
    std::string_view rest = lines;
    for (std::size_t row = 0; row < batch.rows && left_ != 0; ++row) {
      const auto time = [&](std::string_view name) {
        const Column& values = column(name);
        return values.is_null(row) ? std::nullopt : std::optional(values.value<std::uint64_t>(row));
      };
      model::ListedJob job;
      job.id = column("job_id").bytes(row);
      job.state = column("state").bytes(row);
      job.queue = column("queue_key").bytes(row);
      job.worker = column("worker_key").bytes(row);
      job.args_json = column("args_json").bytes(row);
      job.attempt = column("attempt").value<std::uint32_t>(row);
      job.max_attempts = column("max_attempts").value<std::uint32_t>(row);
      job.retries_forever = column("retries_forever").value<std::uint8_t>(row) != 0;
      job.availability_key = column("availability_key").bytes(row);
      job.unavailable_until = time("gate_retry_at");
      job.inserted_at = time("inserted_at").value_or(0);
      job.eligible_at = time("eligible_at");
      job.attempted_at = time("attempted_at");
      job.completed_at = time("completed_at");
      if (!listing_.filter.id.empty() && !column("result_json").is_null(row)) {
        job.result_json = column("result_json").bytes(row);
      }
      job.next_attempt = column("next_attempt").value<std::uint32_t>(row);
      job.cycle = column("cycle_token").value<std::uint64_t>(row);
      job.failure = failure_(job);
      if (job.failure.retry_at) {
        job.eligible_at = job.failure.retry_at;
      }
      job.line = rest.substr(0, rest.find('\n') + 1);
      rest.remove_prefix(job.line.size());
      std::string reason = job.failure.message;
      if (const Column& code = column("diagnostic_code"); reason.empty() && !code.is_null(row)) {
        reason = model::diagnostic_text(code.value<std::uint8_t>(row));
      }
      if (!listing_.lines) {  // a line of JSON has the code itself
        job.failure.message = reason;
      }
      if (!before_.has_passed(job) && (job.failure.held || !listing_.filter.held) &&
          model::error_mentions(reason, listing_.filter.error)) {
        --left_;
        listing_.take(std::move(job));
      }
    }
    return left_ != 0;
  }

 private:
  StoreView& view_;
  const model::JobListing& listing_;
  ListedSoFar before_;
  model::FindJobFailure failure_;
  std::uint64_t left_;
};

Result<int> scan_jobs(Session& session, const Target& target, const model::JobQueueFormat& queue,
                      ScanRequest request, const model::JobListing& listing,
                      const ListedSoFar& listed) {
  VARVE_ASSIGN(const auto view, open_view(session, target));
  const bool by_note = !listing.filter.error.empty() || listing.filter.held;
  if (by_note || listed.count() != 0) {
    request.limit = ScanRequest().limit;  // the sink counts the matches
  } else if (listing.lines && listing.filter.id.empty() && !session.has("long")) {
    return print_rows(session, target, *view, request);
  }
  for (const auto& field : view->schema(Face::state).fields) {
    if (field.name != "result_json" || !listing.filter.id.empty()) {
      request.columns.emplace_back(field.name);
    }
  }
  auto failure = queue.job_failures(session.context().files, target.path);
  if (!failure && !by_note) {
    session.warn_once("the jobs' errors are not shown: " + failure.error().text());
    failure = [](const model::ListedJob&) { return model::JobFailure(); };
  }
  VARVE_TRY(failure);
  VARVE_ASSIGN(const std::size_t limit, max_findings(session));
  ListedJobSink sink(*view, listing, listed, *std::move(failure));
  FindingPrinter findings(session, target.path, limit);
  const auto summary = view->scan(request, sink, findings);
  findings.finish();
  VARVE_TRY(summary);
  return exit_code(summary->verdict);
}

// To the second.
std::string job_time(std::optional<std::uint64_t> ms) {
  constexpr std::uint64_t k_year_10000_ms = 253'402'300'800'000;
  if (!ms || *ms >= k_year_10000_ms) {
    return ms ? std::to_string(*ms) : "-";
  }
  return terminal::rfc3339(static_cast<std::int64_t>(*ms) * 1000).substr(0, 19) + 'Z';
}

std::string indented_lines(const std::string& text) {
  std::string out;
  for (const auto line : std::views::split(text, '\n')) {
    if (!line.empty()) {
      out += "    " + terminal::printable(std::string_view(line.begin(), line.end())) + '\n';
    }
  }
  return out;
}

// The newest first. A traceback is printed only if it differs from the one before it.
std::string attempt_lines(const model::JobFailure& failure) {
  std::string out;
  const std::string* shown = &failure.traceback;
  const auto& attempts = failure.notes.attempts;
  for (auto one = attempts.rbegin(); one != attempts.rend(); ++one) {
    const std::string outcome = !one->has_ended      ? "running"
                                : one->error.empty() ? "completed"
                                                     : one->error.substr(0, one->error.find('\n'));
    out += terminal::printable(base::format("  attempt {} at {} on {}: {}", one->attempt,
                                            job_time(one->started_at), one->worker, outcome)) +
           '\n';
    if (!one->traceback.empty() && one->traceback != *shown) {
      shown = &one->traceback;
      out += indented_lines(*shown);
    }
  }
  return out;
}

std::string lock_text(const model::ListedJob& job) {
  const model::JobNotes& notes = job.failure.notes;
  if (notes.lock_holder.empty()) {
    return notes.lock;
  }
  return notes.lock + ", held by " + (notes.lock_holder == job.id ? "this job" : notes.lock_holder);
}

// For people: the format logs the attempts that a job has forfeited as if they had run.
void omit_forfeited_attempts(model::ListedJob& job) {
  const model::JobNotes& notes = job.failure.notes;
  if (notes.forfeited_attempts == 0) {
    return;
  }
  job.attempt -= std::min(job.attempt, notes.forfeited_attempts);
  if (job.attempt == 0) {
    job.attempted_at.reset();
  } else if (!notes.attempts.empty()) {
    job.attempted_at = notes.attempts.back().started_at;
  }
}

std::string max_attempts_text(const model::ListedJob& job) {
  return job.retries_forever ? "infinity" : std::to_string(job.max_attempts);
}

std::string dependency_text(const model::ListedJob& job) {
  return job.unavailable_until ? job.availability_key + ", unavailable; tried again from " +
                                     job_time(job.unavailable_until)
                               : job.availability_key;
}

void add_awaited_rows(const model::JobNotes& notes, terminal::Table& table) {
  constexpr std::size_t k_max_shown_jobs = 10;  // --json has all
  const char* name = "after";
  for (const auto& [id, state] : notes.after | std::views::take(k_max_shown_jobs)) {
    table.add(
        {std::exchange(name, ""),
         id + ", " + (state == "still_running" ? "ended, but its function still runs" : state)});
  }
  if (notes.after.size() > k_max_shown_jobs) {
    table.add({"", base::format("and {} more", notes.after.size() - k_max_shown_jobs)});
  }
  if (notes.always) {
    table.add({"always", "starts even if a job that it waits for has failed"});
  }
}

std::string job_block(const model::ListedJob& job, std::size_t width) {
  terminal::Table table(2);
  table.add({"worker", terminal::printable(job.worker + " in the queue " + job.queue)});
  table.add({"args", terminal::printable(job.args_json)});
  for (const auto& [name, time] :
       {std::pair("added", std::optional(job.inserted_at)), std::pair("started", job.attempted_at),
        std::pair("completed", job.completed_at), std::pair("due", job.eligible_at),
        std::pair("expires", job.failure.notes.expires_at)}) {
    if (time) {
      table.add({name, job_time(time)});
    }
  }
  if (const auto runs = job.failure.notes.runs; runs && *runs != job.attempt) {
    table.add({"runs", std::to_string(*runs)});
  }
  if (!job.failure.notes.lock.empty()) {
    table.add({"lock", terminal::printable(lock_text(job))});
  }
  add_awaited_rows(job.failure.notes, table);
  if (!job.availability_key.empty()) {
    table.add({"needs", terminal::printable(dependency_text(job))});
  }
  if (job.progress) {
    table.add({"progress", terminal::printable(job.progress->text)});
  }
  if (job.failure.held) {
    table.add({"held", "by a salvage, until `varve job release`"});
  }
  if (!job.result_json.empty()) {
    table.add({"result", terminal::printable(job.result_json)});
  }
  if (!job.failure.message.empty()) {
    table.add({"error", terminal::printable(job.failure.message)});
  }
  return base::format("{}  {}, attempt {} of {}\n{}{}{}", job.id, job.state, job.attempt,
                      max_attempts_text(job), table.text(width, 2),
                      indented_lines(job.failure.traceback), attempt_lines(job.failure));
}

// Scripts rely on the first six columns.
std::string job_table(std::vector<model::ListedJob> jobs, bool always_long, bool with_head,
                      const Session& session) {
  std::vector<std::string> head = {"id", "state", "attempt", "queue", "worker", "args"};
  if (always_long || std::ranges::any_of(jobs, [](const model::ListedJob& job) {
        return job.attempted_at || !job.failure.message.empty();
      })) {
    head.insert(head.end(), {"max_attempts", "added", "started", "due", "error"});
  }
  // Such a job has started, so the column always follows those above.
  const bool with_progress = std::ranges::any_of(
      jobs, [](const model::ListedJob& job) { return job.progress.has_value(); });
  if (with_progress) {
    head.emplace_back("progress");
  }
  std::vector<terminal::Cells> rows;
  for (model::ListedJob& listed : jobs) {
    const model::ListedJob job = std::move(listed);
    std::vector<std::string> cells = {job.id,
                                      job.state,
                                      std::to_string(job.attempt),
                                      terminal::printable(job.queue),
                                      terminal::printable(job.worker),
                                      terminal::printable(job.args_json)};
    if (cells.size() < head.size()) {
      cells.insert(cells.end(),
                   {max_attempts_text(job), job_time(job.inserted_at), job_time(job.attempted_at),
                    job_time(job.eligible_at),
                    job.failure.message.empty() ? "-" : terminal::printable(job.failure.message)});
    }
    if (with_progress) {
      cells.push_back(job.progress ? terminal::printable(job.progress->text) : "-");
    }
    rows.push_back(std::move(cells));
  }
  if (session.width() != terminal::k_pipe_width) {
    return (with_head ? "" : "\n") +
           terminal::fitted_rows(head, rows, std::vector(head.size(), false), session.width());
  }
  terminal::Table table(head.size());
  if (with_head) {
    table.add(head);
  }
  for (terminal::Cells& cells : rows) {
    table.add(std::move(cells));
  }
  return table.text(listing_width(session));
}

// The job's line with what the log does not store.
std::string long_line(const model::ListedJob& job) {
  Json error;
  if (!job.failure.message.empty()) {
    error.set("message", job.failure.message).set("traceback", job.failure.traceback);
  }
  return job.line.substr(0, job.line.rfind('}')) + ",\"last_error\":" + error.text() +
         (job.progress ? ",\"progress\":" + job.progress->json : "") + job.failure.notes.json +
         "}\n";
}

}  // namespace

model::JobFilter job_filter(const Arguments& arguments) {
  return {arguments.values("state"), arguments.values("queue"), arguments.value("worker"), {},
          arguments.value("error"),  arguments.has("held")};
}

Result<int> list_jobs(Session& session, Target target, const model::JobQueueFormat& queue,
                      const std::string& id) {
  for (const char* name : {"state", "queue"}) {
    for (const std::string& value : session.arguments().values(name)) {
      target.predicate.terms.push_back({name, value});
    }
  }
  const bool shows = !id.empty();
  if (shows) {
    target.predicate.terms.push_back({"job", id});
  }
  VARVE_ASSIGN(ScanRequest request, scan_request(session, target, Face::state));
  for (const char* name : {"worker", "newest"}) {
    if (session.has(name)) {
      request.predicate.terms.push_back({name, session.arguments().value(name)});
    }
  }
  request.predicate.terms.push_back({"shown", ""});
  const bool is_long = session.has("long");
  const bool as_table =
      !shows && !session.json() && (is_long || session.width() == terminal::k_pipe_width);
  std::vector<model::ListedJob> rows;
  std::size_t row_bytes = 0;
  bool is_first_part = true;
  model::JobListing listing{job_filter(session.arguments()),
                            request.limit,
                            session.json(),
                            session.int64_as_string(),
                            {}};
  listing.filter.id = id;
  listing.newest_first = session.has("newest");
  ListedSoFar listed(listing.newest_first);
  listing.take = [&](model::ListedJob job) {
    listed.add(job);
    if (session.json()) {
      session.out().print(shows || is_long ? long_line(job) : job.line);
      return;
    }
    omit_forfeited_attempts(job);
    if (!shows) {
      std::string().swap(job.failure.traceback);
      job.failure.notes.attempts = std::vector<model::JobAttempt>();
      std::string().swap(job.failure.notes.json);
    }
    if (as_table) {
      decltype(job.failure.notes.after)().swap(job.failure.notes.after);
      row_bytes += sizeof job + job.args_json.size() + job.failure.message.size();
      rows.push_back(std::move(job));
      if (row_bytes > k_table_part_bytes) {  // later jobs may need all columns
        row_bytes = 0;
        session.out().print(
            job_table(std::exchange(rows, {}), true, std::exchange(is_first_part, false), session));
      }
    } else {
      session.print_report(job_block(job, session.width()));
    }
  };
  int code = k_done;
  VARVE_ASSIGN(const bool answered,
               queue.ask_for_jobs(session.context().files, target.path, listing));
  if (!answered) {
    VARVE_ASSIGN(code, scan_jobs(session, target, queue, std::move(request), listing, listed));
  }
  const bool found = listed.count() != 0;
  if (shows && !found) {
    return fail(ErrorCode::invalid_argument, reasons::k_unknown_job, "the store has no job " + id);
  }
  if (as_table) {
    session.out().print(
        job_table(std::move(rows), is_long || !is_first_part, is_first_part, session));
  } else if (!found && !session.json()) {
    session.out().print("no jobs\n");
  }
  return code;
}

Result<int> list_schedules(Session& session, const Target& target,
                           const model::JobQueueFormat& queue) {
  VARVE_ASSIGN(const auto schedules, queue.schedules(session.context().files, target.path,
                                                     write_request(session, target)));
  terminal::Table table(4);
  table.add({"id", "worker", "next", "rule"});
  std::string lines;
  for (const model::ListedSchedule& one : schedules) {
    lines += one.json + '\n';
    table.add({terminal::printable(one.id), terminal::printable(one.worker),
               one.next_at ? job_time(one.next_at) : "cancelled",
               terminal::printable(one.rule + (one.problem.empty() ? "" : "; " + one.problem))});
  }
  session.out().print(session.json() ? lines : table.text(listing_width(session)));
  return k_done;
}

}  // namespace varve::cli
