// SPDX-License-Identifier: MIT OR Apache-2.0
// The exports of a life. Each runs first without --allow-gap and then, if that fails, with it.
#pragma once

#include "exports/dataset/directory.hpp"
#include "exports/export.hpp"
#include "tests/life/readers/oracle.hpp"
#include "tests/life/readers/server.hpp"

namespace varve::test {

class ExportingReader : public LifeReader, protected exports::ExportObserver {
 public:
  using LifeReader::LifeReader;

 protected:
  using Outcome = std::expected<exports::ExportReport, output::OutputError>;

  // Adds what the export said to `got`.
  Outcome run(exports::ExportOptions options, CaughtUp& got) {
    Outcome done = run_once(options);
    const std::string refusal = done ? "" : done.error().error.message;
    if (refusal.contains("numbers restart")) {
      got.breaks.push_back({BreakKind::restarted});
    }
    options.allow_gap = true;
    done = done ? done : run_once(options);
    if (done) {
      for (const model::Gap& gap : done->gaps) {
        got.breaks.push_back({BreakKind::missing, gap});
      }
      EXPECT_EQ(refusal.empty(), got.breaks.empty()) << refusal;
      EXPECT_EQ(done->verdict, Verdict::clean);
    }
    return done;
  }
  // Returns false, for catch_up().
  bool expect_refusal(const Outcome& done, bool is_justified) {
    oracle.note("refused");
    EXPECT_EQ(done.error().error.reason, "store_changed");
    EXPECT_TRUE(is_justified) << done.error().error.text();
    return false;
  }

 private:
  Outcome run_once(const exports::ExportOptions& options) {
    const auto view = store_.format.open(store_.files, store_.path, {}).value();
    return exports::run_export({store_.format, *view, store_.path}, request_, options, nullptr,
                               *this, store_.files, io::system_environment());
  }
  void add(Finding finding) override { EXPECT_NE(finding.severity, Severity::error); }
  void warn(const std::string&) override {}
};

class GrowingDataset final : public ExportingReader {
 public:
  static inline bool lacks_duckdb = false;  // known after the first run

  using ExportingReader::ExportingReader;
  bool catch_up() override {
    const std::map<std::string_view, const char*> keys = {
        {"arena", "raw_len"}, {"jss", "kind"}, {"kladde", "op"}, {"tay", "schema"}};
    CaughtUp got;
    const Outcome done =
        run({.output = path_,
             .partition_by = keys.at(store_.format.name()),
             .installation = fs::path(VARVE_TEST_TOOL).parent_path().parent_path()},
            got);
    if (!done && done.error().error.reason == "duckdb_missing") {
      if (!std::exchange(lacks_duckdb, true)) {
        std::puts("skipped: a dataset needs DuckDB's library");
      }
      return true;
    }
    if (!done) {
      return expect_refusal(done, !oracle.continues());
    }
    const output::DatasetSummary dataset =
        output::read_dataset_summary(store_.files, path_).value();
    for (const model::Gap& gap : done->gaps) {
      EXPECT_NE(std::ranges::count(dataset.gaps, gap.first, &model::Gap::first), 0);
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
    batches_left_ = written_.empty() ? 1 + store_.below(6) : UINT64_MAX;
    CaughtUp got;
    const Outcome done = run({.to = "jsonl", .output = path_, .resume = true}, got);
    if (!done) {
      // It promises the file of an uninterrupted run, which a rewrite of its rows makes impossible.
      return expect_refusal(done, !oracle.continues() || !is_unchanged());
    }
    const std::vector<std::string> lines = lines_of(
        read_file(done->complete ? fs::path(path_) : store_.scratch / ('.' + name_ + ".partial")));
    if (lines.empty()) {
      EXPECT_TRUE(written_.empty());
      return false;
    }
    const auto [earlier, added] = std::ranges::mismatch(written_, lines);
    EXPECT_EQ(earlier, written_.end());
    EXPECT_EQ(fs::exists(path_ + ".gaps.json"), !done->gaps.empty());
    if (!oracle.continues() && got.breaks.empty()) {
      // The rewrite kept the rows that were written, so this is the file of an uninterrupted run.
      EXPECT_FALSE(written_.empty());
      EXPECT_EQ(lines, wanted_lines());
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
    std::vector<std::string> lines = store_.read(store_.path);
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
    const Outcome done =
        run({.to = "clickhouse", .url = server_.url(), .table = name_, .create = true}, got);
    const FakeTable table = server_.table(name_);
    EXPECT_EQ(table.overwritten, 0);
    if (!done) {
      // Without sequence numbers the key is a record's place, which a later record can take.
      return expect_refusal(done, !oracle.continues() || removed() != removed_);
    }
    gaps_ += std::ssize(done->gaps);
    EXPECT_EQ(
        std::ranges::count_if(table.loads, [](const auto& row) { return !row.at(4).empty(); }),
        gaps_);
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
