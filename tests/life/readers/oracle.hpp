// SPDX-License-Identifier: MIT OR Apache-2.0
// Knows which records of a life a reader has passed, and judges what it does next.
//
// A reader that meets damage must say so. What it has got by then is judged together with its first
// run after the repair.
#pragma once

#include <format>

#include "base/format.hpp"
#include "model/cursor.hpp"
#include "model/descriptor.hpp"
#include "tests/life/readers/store.hpp"

namespace varve::test {

using BreakKind = model::Continuity::Kind;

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
  ReaderOracle(const LifeStore& store, std::string reader, std::string wanted)
      : store_(store), reader_(std::move(reader)), wanted_(std::move(wanted)) {}

  // Whether the log went back, and then removed, compacted or sealed the place where that would
  // show.
  bool lost_its_witness() const {
    const std::vector<LifeRecord>& records = store_.log.records;
    const auto is_gone = [&](const LifeRecord& record) {
      return record.fate != Fate::present && !has_passed(record) &&
             (record.number <= last_number_ || store_.is_sparse());
    };
    const auto is_unused = [&](std::uint64_t number) {
      return std::ranges::count(records, number, &LifeRecord::number) == 0;
    };
    // A running follower with a filter compares the last row that it has printed.
    const bool lacks_number =
        is_unused(last_number_) || (reader_ == "follow" && !wanted_.empty() &&
                                    last_delivered_ != 0 && is_unused(last_delivered_number_));
    const bool is_enclosed = store_.is_sparse() && store_.sealed_end() != 0 &&
                             records[store_.sealed_end() - 1].number > last_delivered_number_ &&
                             lacks_number && !is_overgrown();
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
  void note(const std::string& what) { store_.life.note(reader_ + ": " + what); }

  // The reader has told of damage. `skips`: it goes on after the hurt records, and so need neither
  // deliver nor name them later. Returns false if the model cannot follow it any further.
  bool wait_for_repair(const CaughtUp& got, bool skips) {
    VARVE_RULE(model, store_.is_damaged(), reader_ + " calls an intact store damaged");
    note("met damage");
    for (const std::string& line : got.lines) {
      const auto is_it = [&](const LifeRecord& one) {
        return content_of(one.line) == content_of(line);
      };
      VARVE_RULE(one_meaning, std::ranges::any_of(store_.log.records, is_it),
                 reader_ + " invents " + line);
    }
    waiting_ = waiting_.value_or(CaughtUp());
    add(*waiting_, got);
    if (skips) {
      excused_.insert(store_.hurt().begin(), store_.hurt().end());
    }
    // Only an archive's records keep their numbers through a repair.
    return store_.is_jss() && continues();
  }
  bool is_waiting() const { return waiting_.has_value(); }

  void judge(CaughtUp got) {
    if (auto earlier = std::exchange(waiting_, std::nullopt)) {
      note("continued after a repair");
      add(*earlier, got);
      got.lines = std::move(earlier->lines);
      got.breaks = std::move(earlier->breaks);
      got.by_payload = true;  // a repair may have moved the rows
    }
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
      VARVE_RULE(loss_is_told,
                 last_delivered_ == 0 ||
                     std::ranges::count(log.records, last_delivered_, &LifeRecord::id) != 0,
                 "the log went back, and " + reader_ + " said nothing");
    }
    const auto reached = std::span(log.records).first(std::min(got.end, log.records.size()));
    judge_gaps(reached, gaps, is_new || gaps.size() != got.breaks.size());
    if (judge_rows(reached, std::move(got.lines), got) && !is_new) {
      note("continued");
    }
    move_past(gaps);
    excused_.clear();
  }

  // What distinguishes a jss row in every form.
  static std::string payload_of(const std::string& line) {
    const std::size_t at = line.find("{\"id\":");
    return line.substr(at, line.find('}', at) - at);
  }

 private:
  using Fate = LifeRecord::Fate;

  static void add(CaughtUp& all, const CaughtUp& more) {
    all.lines.insert(all.lines.end(), more.lines.begin(), more.lines.end());
    all.breaks.insert(all.breaks.end(), more.breaks.begin(), more.breaks.end());
  }
  // Without the place, which a reader may not know after damage.
  static std::string_view content_of(std::string_view line) {
    return line.substr(0, line.rfind("\"at\":"));
  }

  // Returns whether any row was due.
  bool judge_rows(std::span<const LifeRecord> reached, std::vector<std::string> lines,
                  const CaughtUp& how) {
    if (how.by_payload) {
      std::ranges::transform(lines, lines.begin(), payload_of);
    }
    std::vector<std::string> expected;
    for (const LifeRecord& record : reached) {
      if (!passed_.insert(record.id).second || record.fate != Fate::present || !wants(record)) {
        continue;
      }
      std::string line = how.by_payload ? payload_of(record.line) : record.line;
      if (how.count || !excused_.contains(record.id) || std::ranges::count(lines, line) != 0) {
        expected.push_back(std::move(line));
        last_delivered_ = record.id;
        last_delivered_number_ = record.number;
      }
    }
    VARVE_RULE(one_meaning, how.count ? how.count == expected.size() : lines == expected,
               std::format("{} got {} rows:\n{}\ninstead of these {}:\n{}", reader_,
                           how.count.value_or(lines.size()), base::join(lines, "\n"),
                           expected.size(), base::join(expected, "\n")));
    return !expected.empty();
  }
  std::string said(const model::Continuity& how) const { return reader_ + " said: " + how.text(); }

  // A restore has undone the reader's last record, or the loss of that record.
  bool went_back() const {
    if (numbering_ != store_.log.numbering || last_ == 0) {
      return false;
    }
    const auto last = std::ranges::find(store_.log.records, last_, &LifeRecord::id);
    return last == store_.log.records.end() ||
           (restores_at_lost_end_ && restores_at_lost_end_ != store_.done("restore") &&
            last->fate == Fate::present);
  }

  static std::string segment_of(const LifeRecord& record) {
    return record.line.substr(record.line.rfind("seg_"), 18);
  }
  // Whether an earlier segment than that of the reader's last record now reaches past its number. A
  // cursor names its segment, so it shows that restore.
  bool is_overgrown() const {
    const std::vector<LifeRecord>& records = store_.log.records;
    const auto next = std::ranges::upper_bound(records, last_number_, {}, &LifeRecord::number);
    return (reader_ == "follow" || reader_ == "cursor") && wanted_.empty() &&
           next != records.end() && segment_of(*next) < last_segment_;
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
        last_segment_ =
            store_.is_sparse() && record.fate == Fate::present ? segment_of(record) : "";
      }
    }
    restores_at_lost_end_.reset();
    if (!store_.is_sparse() && store_.present_lines().empty()) {
      restores_at_lost_end_ = store_.done("restore");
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
      VARVE_RULE(loss_is_told, last_ == 0,
                 "the log was rewritten, and " + reader_ + " said nothing");
      return {};
    }
    const model::Continuity& how = breaks.front();
    note("rewritten");
    if (is_successor && unread == 0) {
      note("restarted");
      VARVE_RULE(model, how.kind == BreakKind::restarted, said(how));
    } else if (is_successor) {
      note("compacted unread");
      VARVE_RULE(loss_is_told,
                 how.kind == BreakKind::missing &&
                     how.gap.last.value_or(0) + 1 - how.gap.first.value_or(0) == unread,
                 said(how));
    }
    return breaks.subspan(1);
  }

  // A reader that starts over takes the log as it is, and need not report its losses.
  void judge_gaps(std::span<const LifeRecord> reached, std::span<const model::Continuity> gaps,
                  bool starts_over) {
    std::vector<std::uint64_t> lost;
    for (const LifeRecord& record : reached) {
      if (!has_passed(record) && record.fate == Fate::lost && wants(record) &&
          !excused_.contains(record.id)) {
        lost.push_back(record.number);
      }
    }
    std::uint64_t reported = 0;
    for (const model::Continuity& how : gaps) {
      note("gap");
      VARVE_RULE(model, how.kind == BreakKind::missing || how.kind == BreakKind::hole, said(how));
      reported += how.gap.last.value_or(0) + 1 - how.gap.first.value_or(0);
      if (store_.format.has_seq()) {
        std::erase_if(lost, [&](std::uint64_t number) { return how.gap.overlaps(number, number); });
        note_place_of(how.gap);
        judge_range(how.gap);
      }
    }
    if (!starts_over && store_.format.has_seq()) {
      VARVE_RULE(loss_is_told, lost.empty(), std::format("{} skips {} silently", reader_, lost));
    } else if (!starts_over) {
      VARVE_RULE(loss_is_told, reported == lost.size() && gaps.empty() == lost.empty(),
                 std::format("{} reports {} of {} lost records", reader_, reported, lost.size()));
    }
  }

  // A range must name records that the reader lacks, and none that it has or can get.
  void judge_range(const model::Gap& gap) const {
    bool names_one = false;
    for (const LifeRecord& record : store_.log.records) {
      if (gap.overlaps(record.number, record.number)) {
        VARVE_RULE(loss_is_told, record.fate != Fate::present || excused_.contains(record.id),
                   reader_ + " names a record that is there: " + gap.text());
        VARVE_RULE(loss_is_told, !has_passed(record) || record.id > last_delivered_,
                   reader_ + " names a record that it has had: " + gap.text());
        names_one = names_one || !has_passed(record);
      } else if (record.lost_unindexed && record.number < gap.first) {
        // Between sparse numbers, only an index shows where the lost block ended.
        names_one = names_one || (store_.is_sparse() && is_last_before(record, gap));
      }
    }
    VARVE_RULE(loss_is_told, names_one, reader_ + " raises a false alarm: " + gap.text());
  }
  bool is_last_before(const LifeRecord& record, const model::Gap& gap) const {
    return &record == &store_.log.records.back() || std::next(&record)->number > gap.first;
  }

  const LifeStore& store_;
  std::string reader_;
  std::string wanted_;
  std::optional<CaughtUp> waiting_;  // what it has got since it met damage
  std::set<std::uint64_t> excused_;  // ids
  std::optional<std::uint64_t> numbering_;
  std::set<std::uint64_t> passed_;  // ids, as are the next two
  std::uint64_t last_ = 0;
  std::uint64_t last_delivered_ = 0;
  std::uint64_t last_number_ = 0;
  std::uint64_t last_delivered_number_ = 0;
  std::string last_segment_;                   // of record `last_`, in a sparse archive
  std::optional<int> restores_at_sealed_end_;  // so far, if it stopped at the end of a segment
  std::optional<int> restores_at_lost_end_;    // so far, if the log then had no record left
};

class LifeServer;

// What each reader of a life is made from. The references outlive it.
struct ReaderSetting {
  LifeStore& store;
  LifeServer& server;
  std::string name;
  bool filtered = false;
};

class LifeReader {
 public:
  explicit LifeReader(const ReaderSetting& setting)
      : oracle(setting.store, setting.name, setting.filtered ? "did:plc:a" : ""),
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
  // Whether the run is to be judged after the repair.
  bool has_met_damage(bool told) const {
    return store_.is_damaged() && (told || oracle.is_waiting());
  }
  // Whether the finding warns of a restore that has happened. No reader can be sure of it while
  // damage hides the record that it would compare.
  bool warns_of_restore(const Finding& finding) {
    if (finding.code != "cursor-unchecked" || oracle.continues()) {
      return false;
    }
    oracle.note("warned of a hidden restore");
    return true;
  }

  LifeStore& store_;
  LifeServer& server_;
  ScanRequest request_;
  const std::string name_ = "to_" + std::to_string(store_.life.random());  // of its destination
  const std::string path_ = "/data/" + name_;
};

}  // namespace varve::test
