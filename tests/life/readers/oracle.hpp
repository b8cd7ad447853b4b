// SPDX-License-Identifier: MIT OR Apache-2.0
// Knows which records of a life a reader has passed, and judges what it does next.
#pragma once

#include "model/cursor.hpp"
#include "model/descriptor.hpp"
#include "tests/life/readers/store.hpp"

namespace varve::test {

using BreakKind = model::Continuity::Kind;
// How often each thing happened, as "READER: WHAT".
using LifeTally = std::map<std::string, int>;

// What a reader got and said while it caught up.
struct CaughtUp {
  std::vector<std::string> lines = {};
  std::vector<model::Continuity> breaks = {};
  std::optional<std::size_t> count = {};  // instead of `lines`
  bool by_payload = false;                // the lines are not those of `cat`
  std::size_t end = SIZE_MAX;             // the reader is to stop before this record of the log
};

class ReaderOracle {
 public:
  // `wanted`: text in each row that passes the reader's filter.
  ReaderOracle(const LifeStore& store, std::string reader, std::string wanted, LifeTally& tally)
      : store_(store), reader_(std::move(reader)), wanted_(std::move(wanted)), tally_(tally) {}

  // Whether the log went back, and then removed, compacted or sealed the place where that would
  // show. docs/safety/gaps.md states these limits.
  bool lost_its_witness() const {
    const std::vector<LifeRecord>& records = store_.log.records;
    const auto is_gone = [&](const LifeRecord& record) {
      return record.fate != Fate::present && !has_passed(record) &&
             (record.number <= last_number_ || store_.is_sparse());
    };
    const bool is_enclosed = store_.is_sparse() && store_.sealed_end() != 0 &&
                             records[store_.sealed_end() - 1].number > last_delivered_number_ &&
                             std::ranges::count(records, last_number_, &LifeRecord::number) == 0;
    // A restore can also reopen the segment that the reader had finished, which then grows.
    const auto next = std::ranges::upper_bound(records, last_number_, {}, &LifeRecord::number);
    const bool may_have_grown =
        restores_at_sealed_end_ && restores_at_sealed_end_ != store_.done("restore") &&
        next != records.end() && next->fate == Fate::lost &&
        std::ranges::count(records.begin(), next, Fate::present, &LifeRecord::fate) == 0;
    return may_have_grown ||
           (went_back() && (std::ranges::any_of(records, is_gone) || is_enclosed));
  }

  bool continues() const {
    return !numbering_ || (numbering_ == store_.log.numbering && !went_back());
  }
  bool has_passed(const LifeRecord& record) const { return passed_.contains(record.id); }
  bool wants(const LifeRecord& record) const { return record.line.contains(wanted_); }
  void note(const std::string& what) { ++tally_[reader_ + ": " + what]; }

  void judge(CaughtUp got) {
    const LifeLog& log = store_.log;
    std::span<const model::Continuity> gaps = got.breaks;
    const bool is_new = !numbering_;
    if (!is_new && numbering_ != log.numbering) {
      gaps = judge_rewrite(gaps);
    } else if (went_back() && !gaps.empty() && gaps[0].kind != BreakKind::hole &&
               gaps[0].kind != BreakKind::missing) {
      note("went back");
      if (!log.records.empty() && log.records.back().number > last_number_) {
        note("went back and grew");
      }
      passed_.clear();
      last_delivered_ = 0;
      gaps = gaps.subspan(1);
    } else if (went_back()) {
      // Only a filter that none of the undone records matched leaves nothing to report.
      EXPECT_TRUE(last_delivered_ == 0 ||
                  std::ranges::count(log.records, last_delivered_, &LifeRecord::id) != 0)
          << "the log went back, and the reader said nothing";
    }
    const auto reached = std::span(log.records).first(std::min(got.end, log.records.size()));
    judge_gaps(reached, gaps, is_new || gaps.size() != got.breaks.size());
    std::vector<std::string> expected;
    for (const LifeRecord& record : reached) {
      if (passed_.insert(record.id).second && record.fate == Fate::present &&
          record.line.contains(wanted_)) {
        expected.push_back(got.by_payload ? payload_of(record.line) : record.line);
        last_delivered_ = record.id;
        last_delivered_number_ = record.number;
      }
    }
    if (got.by_payload) {
      std::ranges::transform(got.lines, got.lines.begin(), payload_of);
    }
    if (got.count) {
      EXPECT_EQ(got.count, expected.size());
    } else {
      EXPECT_EQ(got.lines, expected);
    }
    if (!is_new && !expected.empty()) {
      note("continued");
    }
    move_past(gaps);
  }

  // What distinguishes a jss row in every form.
  static std::string payload_of(const std::string& line) {
    const std::size_t at = line.find("{\"id\":");
    return line.substr(at, line.find('}', at) - at);
  }

 private:
  using Fate = LifeRecord::Fate;

  bool went_back() const {
    return numbering_ == store_.log.numbering && last_ != 0 &&
           std::ranges::count(store_.log.records, last_, &LifeRecord::id) == 0;
  }

  void note_place_of(const model::Gap& gap) {
    const std::vector<LifeRecord>& records = store_.log.records;
    const auto first = std::ranges::find(records, Fate::present, &LifeRecord::fate);
    if (first != records.end() && gap.first < first->number) {
      note("gap before the first row");
    }
    if (store_.done("salvage") > 1 && last_delivered_ != 0) {
      note("gap after a second salvage");
    }
  }

  void move_past(std::span<const model::Continuity> gaps) {
    const std::set<std::uint64_t> before = std::exchange(passed_, {});
    numbering_ = store_.log.numbering;
    last_ = last_number_ = 0;
    for (const LifeRecord& record : store_.log.records) {
      const auto names_it = [&](const model::Continuity& how) {
        return store_.format.has_seq() && how.gap.last &&
               how.gap.overlaps(record.number, record.number);
      };
      if (before.contains(record.id) || std::ranges::any_of(gaps, names_it)) {
        passed_.insert(record.id);
        last_ = record.id;
        last_number_ = record.number;
      }
    }
    restores_at_sealed_end_.reset();
    if (const std::size_t end = store_.format.descriptor().log.sparse ? store_.sealed_end() : 0;
        end != 0 && store_.log.records[end - 1].number == last_number_) {
      restores_at_sealed_end_ = store_.done("restore");
    }
  }

  // Returns the breaks after the first.
  std::span<const model::Continuity> judge_rewrite(std::span<const model::Continuity> breaks) {
    const LifeLog& log = store_.log;
    const auto& before = log.predecessor_records;
    const auto unread = static_cast<std::uint64_t>(std::ranges::count_if(
        before, [&](const LifeRecord& record) { return !has_passed(record); }));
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
    note("rewritten");
    if (is_successor && unread == 0) {
      note("restarted");
      EXPECT_EQ(how.kind, BreakKind::restarted) << how.text();
    } else if (is_successor) {
      note("compacted unread");
      EXPECT_EQ(how.kind, BreakKind::missing) << how.text();
      EXPECT_EQ(how.gap.last.value_or(0) + 1 - how.gap.first.value_or(0), unread) << how.text();
    }
    return breaks.subspan(1);
  }

  // A reader that starts over takes the log as it is, and need not report its losses.
  void judge_gaps(std::span<const LifeRecord> reached, std::span<const model::Continuity> gaps,
                  bool starts_over) {
    std::vector<std::uint64_t> lost;
    for (const LifeRecord& record : reached) {
      if (!has_passed(record) && record.fate == Fate::lost && record.line.contains(wanted_)) {
        lost.push_back(record.number);
      }
    }
    std::uint64_t reported = 0;
    for (const model::Continuity& how : gaps) {
      note("gap");
      ASSERT_TRUE(how.kind == BreakKind::missing || how.kind == BreakKind::hole) << how.text();
      reported += how.gap.last.value_or(0) + 1 - how.gap.first.value_or(0);
      if (store_.format.has_seq()) {
        std::erase_if(lost, [&](std::uint64_t number) { return how.gap.overlaps(number, number); });
        note_place_of(how.gap);
        judge_range(how.gap);
      }
    }
    if (!starts_over && store_.format.has_seq()) {
      EXPECT_THAT(lost, testing::IsEmpty()) << "skipped silently";
    } else if (!starts_over) {
      EXPECT_EQ(reported, lost.size());
      EXPECT_EQ(gaps.empty(), lost.empty());
    }
  }

  // A range must name records that the reader lacks, and none that it has or can get.
  void judge_range(const model::Gap& gap) const {
    bool names_one = false;
    for (const LifeRecord& record : store_.log.records) {
      if (gap.overlaps(record.number, record.number)) {
        EXPECT_NE(record.fate, Fate::present) << gap.text();
        EXPECT_FALSE(has_passed(record) && record.id <= last_delivered_) << gap.text();
        names_one = names_one || !has_passed(record);
      } else if (record.lost_unindexed && record.number < gap.first) {
        // Between sparse numbers, only an index shows where the lost block ended.
        names_one = names_one || (store_.is_sparse() && is_last_before(record, gap));
      }
    }
    EXPECT_TRUE(names_one) << "false alarm: " << gap.text();
  }
  bool is_last_before(const LifeRecord& record, const model::Gap& gap) const {
    return &record == &store_.log.records.back() || std::next(&record)->number > gap.first;
  }

  const LifeStore& store_;
  std::string reader_;
  std::string wanted_;
  LifeTally& tally_;
  std::optional<std::uint64_t> numbering_;
  std::set<std::uint64_t> passed_;  // ids, as are the next two
  std::uint64_t last_ = 0;
  std::uint64_t last_delivered_ = 0;
  std::uint64_t last_number_ = 0;
  std::uint64_t last_delivered_number_ = 0;
  std::optional<int> restores_at_sealed_end_;  // so far, if it stopped at the end of a segment
};

class LifeServer;

// What each reader of a life is made from. The references outlive it.
struct ReaderSetting {
  LifeStore& store;
  LifeServer& server;
  LifeTally& tally;
  std::string name;
  bool filtered = false;
};

class LifeReader {
 public:
  explicit LifeReader(const ReaderSetting& setting)
      : oracle(setting.store, setting.name, setting.filtered ? "did:plc:a" : "", setting.tally),
        store_(setting.store),
        server_(setting.server) {
    request_.threads = 1;
    if (setting.filtered) {
      request_.predicate.terms = {{"did", "did:plc:a"}};
    }
  }
  virtual ~LifeReader() = default;
  // False if the reader cannot continue, or is finished.
  virtual bool catch_up() = 0;
  ReaderOracle oracle;

 protected:
  LifeStore& store_;
  LifeServer& server_;
  ScanRequest request_;
  const std::string name_ = "to_" + std::to_string(store_.random());  // of its destination
  const std::string path_ = store_.scratch / name_;
};

}  // namespace varve::test
