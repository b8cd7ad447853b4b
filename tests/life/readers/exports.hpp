// SPDX-License-Identifier: MIT OR Apache-2.0
// The exports of a life. Each runs first without --allow-gap and then, if that fails, with it.
// While the store is damaged, the operator waits for the repair instead.
#pragma once

#include <mutex>

#include "exports/dataset/directory.hpp"
#include "exports/export.hpp"
#include "tests/life/life_plan.hpp"
#include "tests/life/readers/oracle.hpp"
#include "tests/life/readers/server.hpp"

namespace varve::test {

class ExportingReader : public LifeReader, protected exports::ExportObserver {
 public:
  using LifeReader::LifeReader;

 protected:
  using Outcome = std::expected<exports::ExportReport, output::OutputError>;

  // Adds what the export said to `got`. Returns nullopt if it has met damage.
  std::optional<Outcome> run(exports::ExportOptions options, CaughtUp& got) {
    errors_ = 0;
    has_warned_ = false;
    Outcome done = run_once(options);
    if (has_met_damage(!done || done->verdict != Verdict::clean || has_warned_)) {
      has_finished_ = done.has_value();
      return std::nullopt;
    }
    const std::string refusal = done ? "" : done.error().error.message;
    if (refusal.contains("numbers restart")) {
      got.breaks.push_back({BreakKind::restarted});
    }
    options.allow_gap = true;
    done = done ? done : run_once(options);
    if (done) {
      for (const model::Gap& gap : done->gaps) {
        if (!gap.cause.starts_with("an earlier run")) {
          got.breaks.push_back({BreakKind::missing, gap});
        }
      }
      // An interrupted run may not have reached the gap again.
      VARVE_RULE(loss_is_told,
                 refusal.empty() == got.breaks.empty() || (!done->complete && got.breaks.empty()),
                 "the gaps of an export are not what stopped it: " + refusal);
      VARVE_RULE(model, done->verdict == Verdict::clean, "an export calls the store damaged");
    }
    VARVE_RULE(model, errors_ == 0, "an export finds an error in an intact store");
    return done;
  }
  // Returns false, for catch_up().
  bool expect_refusal(const Outcome& done, bool is_justified) {
    oracle.note("refused");
    VARVE_RULE(model, done.error().error.reason == "store_changed" && is_justified,
               done.error().error.text());
    return false;
  }
  bool has_reported_damage() const { return errors_ != 0; }

  bool has_finished_ = false;  // the run that met damage did not end in an error

 private:
  Outcome run_once(const exports::ExportOptions& options) {
    const auto view = store_.format.open(store_.files, store_.path, {});
    if (!view) {
      return std::unexpected(output::OutputError{view.error()});
    }
    return exports::run_export({store_.format, **view, store_.path}, request_, options, nullptr,
                               *this, store_.files, store_.life.environment);
  }
  void add(Finding finding) override {
    errors_ += finding.severity == Severity::error ? 1 : 0;
    has_warned_ = warns_of_restore(finding) || has_warned_;
  }
  void warn(const std::string&) override {}

  int errors_ = 0;           // among the findings of this run
  bool has_warned_ = false;  // of a restore, in this run
};

class GrowingDataset final : public ExportingReader {
 public:
  using ExportingReader::ExportingReader;
  bool catch_up() override {
    const std::map<std::string_view, const char*> keys = {
        {"arena", "raw_len"}, {"jss", "kind"}, {"kladde", "op"}, {"tay", "schema"}};
    CaughtUp got;
    const auto outcome =
        run({.output = path_,
             .partition_by = keys.at(store_.format.name()),
             .installation = fs::path(VARVE_TEST_TOOL).parent_path().parent_path()},
            got);
    if (!outcome) {
      return oracle.wait_for_repair(got, false);
    }
    const Outcome& done = *outcome;
    if (!done && done.error().error.reason == "duckdb_missing") {
      VARVE_RULE(model, !has_duckdb(), done.error().error.text());
      static std::once_flag told;
      std::call_once(told, [] { std::puts("skipped: a dataset needs DuckDB's library"); });
      return true;
    }
    if (!done) {
      return expect_refusal(done, !oracle.continues());
    }
    const output::DatasetSummary dataset =
        output::read_dataset_summary(store_.files, path_).value();
    for (const model::Gap& gap : done->gaps) {
      VARVE_RULE(copy_is_honest,
                 std::ranges::count(dataset.gaps, gap.first, &model::Gap::first) != 0,
                 "the dataset does not list " + gap.text());
    }
    got.count = dataset.state.rows - std::exchange(rows_, dataset.state.rows);
    oracle.judge(std::move(got));
    return true;
  }

 private:
  std::uint64_t rows_ = 0;
};

// `export --resume`, which is interrupted in its first run and finishes in its second.
class InterruptedExport final : public ExportingReader {
 public:
  using ExportingReader::ExportingReader;
  bool catch_up() override {
    batches_left_ = written_.empty() ? 1 + store_.life.below(6) : UINT64_MAX;
    CaughtUp got;
    const auto outcome = run({.to = "jsonl", .output = path_, .resume = true}, got);
    if (!outcome) {
      oracle.wait_for_repair(got, true);
      return false;  // its file is marked as damaged for good
    }
    const Outcome& done = *outcome;
    if (!done) {
      // It promises the file of an uninterrupted run, which a rewrite of its rows makes impossible.
      return expect_refusal(done, !oracle.continues() || !is_unchanged());
    }
    const std::vector<std::string> lines = lines_of(std::string(base::as_text(
        must(store_.files.get(done->complete ? path_ : "/data/." + name_ + ".partial")))));
    const auto [earlier, added] = std::ranges::mismatch(written_, lines);
    VARVE_RULE(one_meaning, earlier == written_.end(), "a resumed export has changed its rows");
    if (lines.empty()) {
      return false;
    }
    VARVE_RULE(copy_is_honest,
               store_.files.identity_of(path_ + ".gaps.json").has_value() ==
                   (done->complete && !done->gaps.empty()),
               "the list of gaps of a resumed export is not what it reported");
    if (!oracle.continues() && got.breaks.empty()) {
      // The rewrite kept the rows that were written, so this is the file of an uninterrupted run.
      VARVE_RULE(one_meaning, !written_.empty() && lines == wanted_lines(),
                 "a resumed export differs from an uninterrupted one");
      return false;
    }
    // The list of gaps covers the whole file, including what the store lacked at the first run.
    std::erase_if(got.breaks, [&](const auto& how) { return lies_in_written_part(how.gap); });
    got.lines.assign(added, lines.end());
    const std::vector<LifeRecord>& records = store_.log.records;
    for (std::size_t at = 0; at < records.size() && !done->complete; ++at) {
      got.end = records[at].line == lines.back() ? at + 1 : got.end;
    }
    oracle.judge(std::move(got));
    written_ = lines;
    rewrites_ = store_.done("compact restore salvage");
    return !done->complete;
  }

 private:
  bool wants_stop() override { return --batches_left_ == 0; }
  std::vector<std::string> wanted_lines() const {
    std::vector<std::string> lines = store_.present_lines();
    std::erase_if(lines, [&](const std::string& line) { return !oracle.wants({.line = line}); });
    return lines;
  }
  // Whether the gap names records, all of which are lost and were passed without being written.
  bool lies_in_written_part(const model::Gap& gap) const {
    std::vector<LifeRecord> named = store_.log.records;
    std::erase_if(named, [&](const auto& one) { return !gap.overlaps(one.number, one.number); });
    const auto was_lacking = [&](const LifeRecord& record) {
      return record.fate != LifeRecord::Fate::present && oracle.has_passed(record) &&
             std::ranges::count(written_, record.line) == 0;
    };
    return gap.recorded && !named.empty() && std::ranges::all_of(named, was_lacking);
  }
  bool is_unchanged() const {
    std::vector<std::string> lines;
    for (const LifeRecord& record : store_.log.records) {
      if (record.fate == LifeRecord::Fate::present && lines.size() < written_.size()) {
        lines.push_back(record.line);
      }
    }
    return lines == written_ || rewrites_ == store_.done("compact restore salvage");
  }

  std::uint64_t batches_left_ = 0;
  std::vector<std::string> written_;
  int rewrites_ = 0;
};

class ClickHouseLoad final : public ExportingReader {
 public:
  using ExportingReader::ExportingReader;
  bool catch_up() override {
    CaughtUp got;
    const auto outcome =
        run({.to = "clickhouse", .url = server_.url(), .table = name_, .create = true}, got);
    const FakeTable table = server_.table(name_);
    VARVE_RULE(one_meaning, table.overwritten == 0, "a load has replaced another record's row");
    VARVE_RULE(model, table.needless_query.empty(),
               "a load that has a cursor asks " + table.needless_query);
    if (!outcome) {
      return oracle.wait_for_repair(got, has_finished_ || has_read_past_damage(table));
    }
    const Outcome& done = *outcome;
    if (!done) {
      // Without sequence numbers the key is a record's place, which a later record can take.
      return expect_refusal(done, !oracle.continues() || removed() != removed_);
    }
    gaps_ += std::ssize(done->gaps);
    const auto has_gap = [](const auto& row) { return !row.at(4).empty(); };
    VARVE_RULE(copy_is_honest, std::ranges::count_if(table.loads, has_gap) == gaps_,
               "the table of loads does not list the gaps that were reported");
    // Each load sends all rows, and so also adds the old ones that a restore has brought back.
    std::size_t revived = 0;
    for (const LifeRecord& record : store_.log.records) {
      if (record.fate == LifeRecord::Fate::present && oracle.wants(record) &&
          loaded_.insert(record.id).second && oracle.has_passed(record)) {
        ++revived;
      }
    }
    got.count = table.rows.size() - std::exchange(rows_, table.rows.size()) - revived;
    oracle.judge(std::move(got));
    removed_ = removed();
    return rows_ != 0;  // an empty table is a new one
  }

 private:
  // A load reports the damage and continues, also if a later gap then stops it.
  bool has_read_past_damage(const FakeTable& table) const {
    if (!has_reported_damage() || table.loads.empty()) {
      return false;
    }
    const auto cursor = model::Cursor::parse(table.loads.back().at(2));
    return cursor && std::ranges::none_of(store_.log.records, [&](const LifeRecord& record) {
             return store_.hurt().contains(record.id) && record.number >= cursor->last;
           });
  }
  std::ptrdiff_t removed() const {
    return store_.format.has_seq()
               ? 0
               : std::ranges::count(store_.log.records, LifeRecord::Fate::lost, &LifeRecord::fate);
  }

  std::size_t rows_ = 0;
  std::set<std::uint64_t> loaded_;  // ids
  std::ptrdiff_t gaps_ = 0;
  std::ptrdiff_t removed_ = 0;
};

}  // namespace varve::test
