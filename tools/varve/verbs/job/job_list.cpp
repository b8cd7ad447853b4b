// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve job list`, `show` and `schedules`.

#include <algorithm>
#include <array>
#include <ranges>
#include <utility>

#include "base/format.hpp"
#include "base/reasons.hpp"
#include "cli/exit_codes.hpp"
#include "model/job_diagnostic.hpp"
#include "model/job_story.hpp"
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

// A traceback is printed only if it differs from the one before it.
std::string run_lines(const model::JobStory& story, const std::string& last_traceback) {
  std::string out;
  const std::string* shown = &last_traceback;
  for (const model::JobStory::Run& run : story.runs) {
    out += terminal::printable(base::format("  attempt {} at {} on {}: {}", run.attempt,
                                            job_time(run.started_at), run.worker, run.outcome)) +
           '\n';
    if (!run.traceback.empty() && run.traceback != *shown) {
      shown = &run.traceback;
      out += indented_lines(*shown);
    }
  }
  return out;
}

std::string fact_text(const model::JobStory::Fact& fact) {
  std::string out;
  for (const model::JobStory::Part& part : fact.parts) {
    if (const auto* time = std::get_if<model::JobStory::Time>(&part)) {
      out += job_time(time->ms);
    } else if (const auto* other = std::get_if<model::JobStory::OtherJob>(&part)) {
      out += other->id;
    } else {
      out += std::get<std::string>(part);
    }
  }
  return terminal::printable(out);
}

std::string job_block(const model::ListedJob& job, bool with_runs, std::size_t width) {
  const model::JobStory story = model::story_of(job);
  terminal::Table table(2);
  table.add({"worker", terminal::printable(job.worker + " in the queue " + job.queue)});
  table.add({"args", terminal::printable(job.args_json)});
  for (const model::JobStory::Fact& fact : story.facts) {
    table.add({fact.name, fact_text(fact)});
  }
  if (job.progress) {
    table.add({"progress", terminal::printable(job.progress->text)});
  }
  if (!job.result_json.empty()) {
    table.add({"result", terminal::printable(job.result_json)});
  }
  if (!job.failure.message.empty()) {
    table.add({"error", terminal::printable(job.failure.message)});
  }
  std::string out = base::format("{}  {}, attempt {} of {}\n{}", job.id, job.state, story.attempt,
                                 story.max_attempts, table.text(width, 2));
  if (with_runs) {
    out += indented_lines(job.failure.traceback) + run_lines(story, job.failure.traceback);
  }
  return out;
}

// A job's cells in the table, which waits for many jobs before it is printed.
struct JobRow {
  terminal::Cells cells;  // those of k_job_columns
  bool has_run = false;
  bool has_progress = false;
};

// Scripts rely on the first six columns.
constexpr std::array k_job_columns = {"id",      "state", "attempt",      "queue",
                                      "worker",  "args",  "max_attempts", "added",
                                      "started", "due",   "error",        "progress"};
constexpr std::size_t k_short_job_columns = 6;

JobRow job_row(const model::ListedJob& job) {
  const model::JobStory story = model::story_of(job);
  return {{job.id, job.state, std::to_string(story.attempt), terminal::printable(job.queue),
           terminal::printable(job.worker), terminal::printable(job.args_json), story.max_attempts,
           job_time(job.inserted_at), job_time(story.started_at), job_time(job.eligible_at),
           job.failure.message.empty() ? "-" : terminal::printable(job.failure.message),
           job.progress ? terminal::printable(job.progress->text) : "-"},
          story.started_at || !job.failure.message.empty(),
          job.progress.has_value()};
}

std::string job_table(std::vector<JobRow> jobs, bool always_long, bool with_head,
                      const Session& session) {
  std::vector<std::string> head(k_job_columns.begin(), k_job_columns.end());
  if (!std::ranges::any_of(jobs, &JobRow::has_progress)) {
    const bool is_long = always_long || std::ranges::any_of(jobs, &JobRow::has_run);
    head.resize(is_long ? head.size() - 1 : k_short_job_columns);
  }
  std::vector<terminal::Cells> rows;
  for (JobRow& job : jobs) {
    job.cells.resize(head.size());
    rows.push_back(std::move(job.cells));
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
    VARVE_TRY(model::check_job_id(id));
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
  std::vector<JobRow> rows;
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
  listing.take = [&](const model::ListedJob& job) {
    listed.add(job);
    if (session.json()) {
      session.out().print(shows || is_long ? long_line(job) : job.line);
      return;
    }
    if (as_table) {
      row_bytes += sizeof job + job.args_json.size() + job.failure.message.size();
      rows.push_back(job_row(job));
      if (row_bytes > k_table_part_bytes) {  // later jobs may need all columns
        row_bytes = 0;
        session.out().print(
            job_table(std::exchange(rows, {}), true, std::exchange(is_first_part, false), session));
      }
    } else {
      session.print_report(job_block(job, shows, session.width()));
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
