// SPDX-License-Identifier: MIT OR Apache-2.0
// Readers pause and resume while their store lives its life (life_store.hpp). Each must deliver
// every record once or report exactly what it missed, and report nothing else.
//
// VARVE_LIFE_SEEDS sets the number of lives per kind of store.
#include <map>
#include <semaphore>
#include <thread>

#include "exports/export.hpp"
#include "output/parquet/dataset_directory.hpp"
#include "store/continued_scan.hpp"
#include "store/follow.hpp"
#include "store/view_pool.hpp"
#include "tests/store/life_store.hpp"

namespace varve::test {
namespace {

using BreakKind = model::Continuity::Kind;

// What a reader got and said while it caught up.
struct CaughtUp {
  std::vector<std::string> lines;
  std::vector<model::Continuity> breaks;
};

// Knows which records a reader has passed, and judges what it does next.
class ReaderOracle {
 public:
  ReaderOracle(const LifeStore& store, std::string wanted, std::map<std::string, int>& seen)
      : store_(store), wanted_(std::move(wanted)), seen_(seen) {}

  // Whether the log went back, and then removed or compacted the place where that would show.
  bool lost_its_witness() const {
    const LifeLog& log = store_.log;
    return went_back() && std::ranges::any_of(log.records, [&](const LifeRecord& record) {
             return record.fate != LifeRecord::Fate::present && !passed_.contains(record.id);
           });
  }

  bool continues() const {
    return !numbering_ || (numbering_ == store_.log.numbering && !went_back());
  }

  // `lines` is null for a reader whose rows can only be counted.
  void judge(const std::vector<std::string>* lines, std::size_t count,
             const std::vector<model::Continuity>& breaks) {
    const LifeLog& log = store_.log;
    std::span<const model::Continuity> gaps = breaks;
    const bool is_new = !numbering_;
    if (!is_new && numbering_ != log.numbering) {
      gaps = judge_rewrite(breaks);
    } else if (went_back() && !breaks.empty() && breaks[0].kind != BreakKind::hole &&
               breaks[0].kind != BreakKind::missing) {
      ++seen_["went back"];
      passed_.clear();
      gaps = gaps.subspan(1);
    } else if (went_back() && store_.kind != "feed") {
      // Only a filter that none of the undone records matched leaves nothing to report. Between
      // sparse numbers, an undone record can pass for a compacted one; the rows must still match.
      EXPECT_TRUE(std::ranges::any_of(
                      log.records,
                      [&](const LifeRecord& record) { return record.id == last_delivered_; }) ||
                  last_delivered_ == 0);
    }
    judge_gaps(gaps, is_new || gaps.size() != breaks.size());
    std::vector<std::string> expected;
    for (const LifeRecord& record : log.records) {
      if (passed_.insert(record.id).second && record.fate == LifeRecord::Fate::present &&
          record.line.contains(wanted_)) {
        expected.push_back(record.line);
        last_delivered_ = record.id;
      }
    }
    EXPECT_EQ(count, expected.size());
    if (lines != nullptr) {
      EXPECT_EQ(*lines, expected);
    }
    numbering_ = log.numbering;
    last_ = log.records.empty() ? 0 : log.records.back().id;
    passed_.clear();
    for (const LifeRecord& record : log.records) {
      passed_.insert(record.id);
    }
  }

 private:
  bool went_back() const {
    return numbering_ == store_.log.numbering && last_ != 0 &&
           std::ranges::count(store_.log.records, last_, &LifeRecord::id) == 0;
  }

  // Returns the breaks after the first.
  std::span<const model::Continuity> judge_rewrite(const std::vector<model::Continuity>& breaks) {
    const LifeLog& log = store_.log;
    const auto& before = log.predecessor_records;
    const auto unread = static_cast<std::uint64_t>(std::ranges::count_if(
        before, [&](const LifeRecord& record) { return !passed_.contains(record.id); }));
    const bool is_successor =
        log.predecessor == numbering_ &&
        (last_ == 0 || std::ranges::count(before, last_, &LifeRecord::id) != 0);
    passed_.clear();
    last_delivered_ = 0;
    if (breaks.empty()) {
      EXPECT_EQ(last_, 0U) << "the log was rewritten, and the reader said nothing";
      return {};
    }
    const model::Continuity& how = breaks.front();
    ++seen_["rewritten"];
    // Also where the store cannot count what was missed, it must not claim that nothing was.
    EXPECT_TRUE(how.kind != BreakKind::restarted || store_.kind != "kladde" || unread == 0);
    if (is_successor && unread == 0) {
      ++seen_["restarted"];
      EXPECT_EQ(how.kind, BreakKind::restarted) << how.text();
    } else if (is_successor) {
      ++seen_["compacted unread"];
      EXPECT_EQ(how.kind, BreakKind::missing) << how.text();
      EXPECT_EQ(how.gap.last.value_or(0) + 1 - how.gap.first.value_or(0), unread) << how.text();
    }
    return std::span(breaks).subspan(1);
  }

  // A reader that starts over takes the log as it is, and need not report its losses.
  void judge_gaps(std::span<const model::Continuity> gaps, bool starts_over) {
    std::vector<std::uint64_t> lost;
    std::uint64_t absent = 0;
    for (const LifeRecord& record : store_.log.records) {
      const bool unread = !passed_.contains(record.id);
      absent += unread && record.fate != LifeRecord::Fate::present ? 1 : 0;
      if (unread && record.fate == LifeRecord::Fate::lost && record.line.contains(wanted_)) {
        lost.push_back(record.number);
      }
    }
    std::uint64_t reported = 0;
    for (const model::Continuity& how : gaps) {
      ++seen_["gap"];
      ASSERT_TRUE(how.kind == BreakKind::missing || how.kind == BreakKind::hole) << how.text();
      reported += how.gap.last.value_or(0) + 1 - how.gap.first.value_or(1);
      if (!store_.format.has_seq()) {
        continue;
      }
      std::erase_if(lost, [&](std::uint64_t number) { return how.gap.overlaps(number, number); });
      for (const LifeRecord& record : store_.log.records) {
        EXPECT_FALSE(record.fate == LifeRecord::Fate::present &&
                     how.gap.overlaps(record.number, record.number))
            << how.text();
      }
    }
    // Between sparse numbers, salvage cannot know which ones a lost block had.
    const bool may_overstate =
        store_.kind == "feed" && std::ranges::all_of(gaps, [](const model::Continuity& how) {
          return how.gap.cause.starts_with("salvage");
        });
    EXPECT_TRUE(gaps.empty() || absent != 0 || may_overstate)
        << "false alarm: " << gaps.front().text();
    if (!starts_over && store_.format.has_seq()) {
      EXPECT_THAT(lost, testing::IsEmpty()) << "skipped silently";
    } else if (!starts_over) {
      EXPECT_EQ(reported, lost.size());
    }
  }

  const LifeStore& store_;
  std::string wanted_;  // text in each row that passes the reader's filter
  std::map<std::string, int>& seen_;
  std::optional<std::uint64_t> numbering_;
  std::set<std::uint64_t> passed_;
  std::uint64_t last_ = 0;  // ids
  std::uint64_t last_delivered_ = 0;
};

class LifeReader {
 public:
  LifeReader(LifeStore& store, bool filtered, std::map<std::string, int>& seen)
      : oracle(store, filtered ? "did:plc:a" : "", seen), store_(store) {
    request_.threads = 1;
    if (filtered) {
      request_.predicate.terms = {{"did", "did:plc:a"}};
    }
  }
  virtual ~LifeReader() = default;
  // False if the reader cannot continue.
  virtual bool catch_up() = 0;
  ReaderOracle oracle;

 protected:
  LifeStore& store_;
  ScanRequest request_;
};

// Is killed again and again, and keeps nothing but the text of its cursor.
class KilledReader final : public LifeReader {
 public:
  using LifeReader::LifeReader;
  bool catch_up() override {
    CaughtUp got;
    for (const bool one_batch : {true, true, false}) {
      store::ContinuedScan scan(store_.format, model::Cursor::parse(cursor_).value(),
                                [&](const model::Continuity& how) {
                                  got.breaks.push_back(how);
                                  return Result<void>();
                                });
      const auto view = store_.format.open(store_.files, store_.path, {}).value();
      LineCollector rows(*view);
      rows.one_batch = one_batch;
      FindingList findings;
      EXPECT_EQ(scan.run(*view, request_, rows, findings).value().verdict, Verdict::clean);
      got.lines.insert(got.lines.end(), rows.lines.begin(), rows.lines.end());
      cursor_ = scan.cursor().text();
    }
    oracle.judge(&got.lines, got.lines.size(), got.breaks);
    return true;
  }

 private:
  std::string cursor_ = model::Cursor().text();
};

// `follow --allow-gap`, which polls once each time it is told to.
class PausedFollower final : public LifeReader, private store::FollowOutput {
 public:
  using LifeReader::LifeReader;
  ~PausedFollower() override {
    ended_ = true;
    poll_.release();
  }
  bool catch_up() override {
    got_ = {};
    if (thread_.joinable()) {
      poll_.release();
    } else {
      thread_ = std::jthread([this] { run(); });
    }
    polled_.acquire();
    oracle.judge(&got_.lines, got_.lines.size(), got_.breaks);
    return !ended_;
  }

 private:
  void run() {
    FindingList findings;
    const auto verdict = store::follow(store_.format, store_.files,
                                       {store_.path, {}, request_, {}, {}, true}, *this, findings);
    EXPECT_TRUE(verdict == Verdict::clean) << (verdict ? "damage" : verdict.error().text());
    ended_ = true;
    polled_.release();
  }
  Result<bool> write(std::string_view line) override {
    got_.lines.emplace_back(line.substr(0, line.size() - 1));
    return true;
  }
  bool flush() override { return true; }
  void interrupted(const model::Continuity& how) override { got_.breaks.push_back(how); }
  bool wait(std::chrono::milliseconds) override {
    polled_.release();
    poll_.acquire();
    return !ended_;
  }

  CaughtUp got_;
  std::atomic<bool> ended_ = false;
  std::counting_semaphore<> poll_{0};
  std::counting_semaphore<> polled_{0};
  std::jthread thread_;  // last: it uses the rest
};

// A Parquet dataset, exported first without --allow-gap and then, if that fails, with it.
class GrowingDataset final : public LifeReader, private exports::ExportObserver {
 public:
  using LifeReader::LifeReader;
  ~GrowingDataset() override { fs::remove_all(path_); }
  bool catch_up() override {
    const std::uint64_t before = rows();
    auto done = run(false);
    if (!done && done.error().error.reason == "duckdb_missing") {
      std::puts("skipped: a dataset needs DuckDB's library");
      return true;
    }
    std::vector<model::Continuity> breaks;
    const std::string refusal = done ? "" : done.error().error.message;
    if (refusal.contains("numbers restart")) {
      breaks.push_back({BreakKind::restarted});
    }
    done = done ? done : run(true);
    if (!done) {
      EXPECT_EQ(done.error().error.reason, "store_changed");
      EXPECT_FALSE(oracle.continues()) << refusal;
      return false;
    }
    EXPECT_EQ(refusal.empty(), breaks.empty() && done->gaps.empty()) << refusal;
    const auto recorded = output::read_dataset_summary(store_.files, path_).value().gaps;
    for (const model::Gap& gap : done->gaps) {
      breaks.push_back({BreakKind::missing, gap});
      EXPECT_NE(std::ranges::count(recorded, gap.first, &model::Gap::first), 0);
    }
    oracle.judge(nullptr, rows() - before, breaks);
    return true;
  }

 private:
  std::expected<exports::ExportReport, output::OutputError> run(bool allow_gap) {
    const auto view = store_.format.open(store_.files, store_.path, {}).value();
    const std::map<std::string_view, const char*> keys = {
        {"arena", "seq"}, {"jss", "kind"}, {"kladde", "op"}, {"tay", "schema"}};
    return exports::run_export(
        {store_.format, *view, store_.path}, request_,
        {.output = path_,
         .allow_gap = allow_gap,
         .partition_by = keys.at(store_.format.name()),
         .installation = fs::path(VARVE_TEST_TOOL).parent_path().parent_path()},
        nullptr, *this, store_.files, io::system_environment());
  }
  std::uint64_t rows() const {
    const auto summary = output::read_dataset_summary(store_.files, path_);
    return summary ? summary->state.rows : 0;
  }
  void add(Finding finding) override { EXPECT_NE(finding.severity, Severity::error); }
  void warn(const std::string&) override {}

  std::string path_ = store_.scratch / ("lake-" + std::to_string(store_.random()));
};

// A store that a binding holds open shows the log as it is now.
void expect_current(store::ViewPool& views, const LifeLog& log) {
  const auto view = views.take().value();
  LineCollector rows(*view);
  FindingList findings;
  EXPECT_TRUE(view->scan({}, rows, findings));
  EXPECT_EQ(std::ssize(rows.lines),
            std::ranges::count(log.records, LifeRecord::Fate::present, &LifeRecord::fate));
}

void live(const std::string& kind, std::uint64_t seed, std::map<std::string, int>& seen) {
  constexpr int k_steps = 60;
  LifeStore store(kind, seed);
  store::ViewPool held({&store.format, &store.files, store.path, {}, true});
  std::vector<std::unique_ptr<LifeReader>> readers(store.is_jss() ? 6 : 3);
  const auto make = [&](std::size_t at) -> std::unique_ptr<LifeReader> {
    if (at % 3 == 0) {
      return std::make_unique<KilledReader>(store, at >= 3, seen);
    }
    if (at % 3 == 1) {
      return std::make_unique<PausedFollower>(store, at >= 3, seen);
    }
    return std::make_unique<GrowingDataset>(store, at >= 3, seen);
  };
  std::string story = "seed " + std::to_string(seed) + ":";
  for (int step = 0; step < k_steps && !testing::Test::HasFailure(); ++step) {
    story += " " + store.step();
    for (std::size_t at = 0; at < readers.size() && !testing::Test::HasFailure(); ++at) {
      if (store.below(at % 3 == 2 ? 8 : 4) != 0) {
        continue;
      }
      SCOPED_TRACE(story += " [" + std::to_string(at) + "]");
      if (!readers[at] || readers[at]->oracle.lost_its_witness()) {
        readers[at] = make(at);
      }
      if (!readers[at]->catch_up()) {
        readers[at].reset();
      }
    }
    SCOPED_TRACE(story);
    expect_current(held, store.log);
  }
  EXPECT_FALSE(testing::Test::HasFailure()) << story;
}

class Life : public testing::TestWithParam<std::string> {};

TEST_P(Life, EveryReaderGetsEachRecordOnceOrNamesWhatItMissed) {
  const char* const chosen = std::getenv("VARVE_LIFE_SEEDS");
  const std::uint64_t seeds = chosen != nullptr ? std::stoull(chosen) : small_run() ? 2 : 3;
  std::map<std::string, int> seen;
  for (std::uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    live(GetParam(), seed, seen);
  }
  // The lives must have contained what the test is about.
  const std::map<std::string, std::string> expected = {
      {"arena", "compacted unread"}, {"kladde", "rewritten"}, {"tay", "went back"},
      {"tay2", "compacted unread"},  {"jss", "gap"},          {"feed", "gap"}};
  EXPECT_GT(seen[expected.at(GetParam())], 0);
}

INSTANTIATE_TEST_SUITE_P(EveryFormat, Life,
                         testing::Values("arena", "kladde", "tay", "tay2", "jss", "feed"),
                         [](const auto& one) { return one.param; });

}  // namespace
}  // namespace varve::test
