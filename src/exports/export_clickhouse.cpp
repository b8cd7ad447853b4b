// SPDX-License-Identifier: MIT OR Apache-2.0
// The export target `clickhouse`: rows into a table, over HTTP.
#include <algorithm>
#include <utility>

#include "encoders/clickhouse/clickhouse.hpp"
#include "engine/function_sink.hpp"
#include "engine/verdict_sink.hpp"
#include "exports/clickhouse_client.hpp"
#include "exports/clickhouse_history.hpp"
#include "exports/export_target.hpp"
#include "store/continued_scan.hpp"

namespace varve::exports {

namespace {

constexpr std::uint64_t k_rows_per_request = 100'000;
constexpr unsigned k_attempts = 8;

class CountingSink final : public BatchSink {
 public:
  CountingSink(BatchSink& next, ExportObserver& observer) : next_(next), observer_(observer) {}
  Result<bool> consume(Batch batch) override {
    observer_.progress(rows_ += batch.rows);
    return next_.consume(std::move(batch));
  }

 private:
  BatchSink& next_;
  ExportObserver& observer_;
  std::uint64_t rows_ = 0;
};

std::vector<std::size_t> indexes(const Schema& schema, const std::vector<std::string>& names) {
  std::vector<std::size_t> columns;
  for (const std::string& name : names) {
    columns.push_back(static_cast<std::size_t>(schema.find(name)));
  }
  return columns;
}

// What tells rows apart: --key, or the log's sequence number, or the place of a record.
Result<std::vector<std::size_t>> key_columns(const ExportJob& job,
                                             const std::vector<std::size_t>& columns) {
  const Schema& schema = job.view.schema(job.face);
  std::vector<std::size_t> key;
  if (job.options.key.has_value()) {
    VARVE_ASSIGN(key, named_columns("key", job.options.key.value_or(""), schema));
  } else if (job.face == Face::log && job.format.has_seq()) {
    key.push_back(static_cast<std::size_t>(schema.find("seq")));
  } else if (job.face == Face::log) {
    for (std::size_t i = 0; i < schema.fields.size(); ++i) {
      if (schema.fields[i].name.starts_with("at.")) {
        key.push_back(i);
      }
    }
  }
  const bool all_there = std::ranges::all_of(
      key, [&](std::size_t at) { return std::ranges::find(columns, at) != columns.end(); });
  if (key.empty() || !all_there) {
    return usage_error(
        "--key must name the columns that identify a row, and --columns must include them");
  }
  return key;
}

// A load only adds rows, so those of an earlier state would stay although they are no longer live.
Result<void> refuse_earlier_state(const ExportJob& job, const output::ClickHousePost& post) {
  if (job.face != Face::state || job.options.force) {
    return {};
  }
  VARVE_ASSIGN(const bool is_filled, has_rows(post, job.options.table));
  if (is_filled) {
    return usage_error(job.options.table +
                       " already has rows, and a load does not remove those that were deleted or "
                       "hidden since; load an empty table and swap it in with EXCHANGE TABLES, or "
                       "pass --force to add to them");
  }
  return {};
}

// A record's place is its key, so after a restore any row could replace that of another record.
Result<ScanSummary> report_damage_only(const ExportJob& job, const ScanRequest& request) {
  job.observer.warn(
      "damage hides the record at which the last load ended, so no row is sent; repair the store, "
      "or pass --force");
  model::FunctionSink unsent([](const Batch&) -> Result<bool> { return true; });
  VARVE_ASSIGN(ScanSummary summary, job.view.scan(request, unsent, job.observer));
  summary.verdict = worse(summary.verdict, Verdict::damaged);  // a limit may have ended the scan
  return summary;
}

// Every load sends all requested rows, so that it also refills a table. The history only decides
// whether it may.
Result<ScanSummary> send_log(const ExportJob& job, const ScanRequest& request,
                             const output::ClickHousePost& post, output::ClickHouseSink& table) {
  VARVE_ASSIGN(LoadHistory history,
               LoadHistory::read(job, request, post, job.options.create && table.is_described()));
  VARVE_TRY(history.check());
  bool stopped_at_gap = false;
  store::ContinuedScan scan(job.format, {}, [&](const model::Continuity& how) -> Result<void> {
    if (history.has_passed(how.gap)) {
      return {};
    }
    stopped_at_gap = !job.options.allow_gap && !how.is_closed_gap();
    return history.pass(how);
  });
  scan.repeat_up_to(history.last().value_or(job.options.allow_gap ? 0 : UINT64_MAX));
  if (needs_every_row(job, request)) {
    scan.stop_at_damage(job.source);
    scan.ask_about_open_gaps();
  }
  CountingSink counted(table, job.observer);
  ScanRequest sent = request;
  FindingList damage;
  VARVE_ASSIGN(const bool is_hidden, history.is_last_unreadable(damage));
  const bool is_unchecked = is_hidden && !job.options.force;
  if (is_unchecked && !job.format.has_seq()) {
    return report_damage_only(job, request);
  }
  if (is_unchecked) {
    // If the log was restored meanwhile, its earlier rows would replace other records. The scan
    // starts at the unreadable record, so that it reports the damage.
    sent.predicate.seq_first = std::max(sent.predicate.seq_first, history.last());
    job.observer.warn(
        "the record at which the last load ended is damaged, so the earlier rows are not sent "
        "again; repair the store, or pass --force");
  }
  model::VerdictSink met(&job.observer);
  auto summary = scan.run(job.view, sent, counted, met);
  if (is_unchecked && summary && summary->verdict <= Verdict::torn) {
    // A filter has skipped the damage, but this load too must be repeated after the repair.
    summary->verdict = damage.verdict();
    for (const Finding& finding : damage.findings()) {
      if (finding.severity == Severity::error) {
        job.observer.add(finding);
      }
    }
  }
  const bool stopped_at_damage = needs_every_row(job, request) && !summary &&
                                 met.verdict() > Verdict::torn &&
                                 summary.error().code == error_code(met.verdict());
  if (summary || stopped_at_gap || stopped_at_damage) {
    VARVE_TRY(table.finish());
    // The next load has to check the same record, once a repair may have brought it back.
    if (!is_unchecked) {
      VARVE_TRY(history.advance(scan.cursor()));
    }
  }
  return summary;
}

}  // namespace

Result<void> load_clickhouse(const ExportJob& job, ScanRequest request) {
  const ExportOptions& options = job.options;
  if (options.resume) {
    return usage_error(
        "--to clickhouse does not support --resume: repeat the load, which merges duplicate rows, "
        "or skip the loaded rows with --seq");
  }
  if (options.url.empty() || options.table.empty() || !options.output.empty()) {
    return usage_error("--to clickhouse needs --url and --table, and does not take -o");
  }
  if (job.face == Face::log && store::has_several_logs(job.format, job.view)) {
    return usage_error(
        "this directory contains one log per tenant, and their keys repeat; load each tenant's "
        "directory into a table of its own");
  }
  VARVE_ASSIGN(request.columns, typed_columns(job, "clickhouse"));
  output::ClickHouseTable table;
  table.schema = &job.view.schema(job.face);
  table.name = options.table;
  table.columns = indexes(*table.schema, request.columns);
  VARVE_ASSIGN(table.key, key_columns(job, table.columns));
  VARVE_ASSIGN(const output::ClickHousePost post,
               connect_clickhouse(options.url, options.ca_file, k_attempts));
  const bool by_seq = job.face == Face::log && job.format.has_seq() &&
                      std::ranges::count(request.columns, "seq") != 0;
  VARVE_ASSIGN(const auto sink,
               output::ClickHouseSink::create(
                   table, by_seq ? table.schema->find("seq") : -1,
                   std::max<std::uint64_t>(options.batch.value_or(k_rows_per_request), 1), post));
  const output::RowBinaryMapper mapper(*table.schema, table.columns);
  request.mapper = &mapper;
  if (options.create) {
    VARVE_ASSIGN(const std::string sql, output::create_statement(table));
    VARVE_TRY(post(sql, ""));
  }
  VARVE_TRY(sink->check_table());
  VARVE_TRY(refuse_earlier_state(job, post));
  CountingSink counted(*sink, job.observer);
  VARVE_ASSIGN(const ScanSummary summary, job.face == Face::log && !request.reverse
                                              ? send_log(job, request, post, *sink)
                                              : scan_rows(job, request, counted, job.observer));
  VARVE_TRY(sink->finish());
  job.report.rows = sink->rows();
  job.report.requests = sink->requests();
  job.report.verdict = summary.verdict;
  return {};
}

}  // namespace varve::exports
