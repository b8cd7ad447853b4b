// SPDX-License-Identifier: MIT OR Apache-2.0
// The readers of a life that keep their place themselves.
#pragma once

#include <semaphore>
#include <thread>

#include "store/continued_scan.hpp"
#include "store/follow.hpp"
#include "tests/life/readers/oracle.hpp"
#include "varve/arena_reader.hpp"

namespace varve::test {

// Is killed again and again, and keeps nothing but the text of its cursor.
class KilledReader final : public LifeReader {
 public:
  using LifeReader::LifeReader;
  bool catch_up() override {
    CaughtUp got;
    bool told = false;
    for (const bool one_batch : {true, true, false}) {
      store::ContinuedScan scan(store_.format, model::Cursor::parse(cursor_).value(),
                                [&](const model::Continuity& how) {
                                  got.breaks.push_back(how);
                                  return Result<void>();
                                });
      const auto view = store_.format.open(store_.files, store_.path, {});
      if (!view && store_.is_damaged()) {
        return oracle.wait_for_repair(got, true);
      }
      VARVE_RULE(model, view, view.error().text());
      LineCollector rows(**view);
      rows.one_batch = one_batch;
      FindingList findings;
      const auto summary = scan.run(**view, request_, rows, findings);
      const bool is_clean = summary && summary->verdict == Verdict::clean;
      VARVE_RULE(model, is_clean || store_.is_damaged(),
                 summary ? "the cursor meets damage" : summary.error().text());
      told = told || !is_clean;
      for (const Finding& finding : findings.findings()) {
        VARVE_RULE(model, finding.code != "cursor-unchecked" || store_.is_damaged(),
                   finding.message);
        told = warns_of_restore(finding) || told;
      }
      got.lines.insert(got.lines.end(), rows.lines.begin(), rows.lines.end());
      cursor_ = scan.cursor().text();
    }
    if (has_met_damage(told || !got.breaks.empty())) {
      return oracle.wait_for_repair(got, true);
    }
    oracle.judge(std::move(got));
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
    if (thread_.joinable()) {
      poll_.release();
    } else {
      thread_ = std::jthread([this] { run(); });
    }
    polled_.acquire();
    bool told = std::exchange(errors_, findings_.errors()) != findings_.errors() || ended_;
    for (const Finding& finding : std::exchange(findings_.findings(), {})) {
      told = warns_of_restore(finding) || told;
    }
    if (has_met_damage(told || !got_.breaks.empty())) {
      return oracle.wait_for_repair(std::exchange(got_, {}), true) && !ended_;
    }
    VARVE_RULE(model, !told, "follow fails or meets damage in an intact store: " + failure_);
    oracle.judge(std::exchange(got_, {}));
    return true;
  }

 private:
  void run() {
    const auto verdict = store::follow(store_.format, store_.files,
                                       {store_.path, {}, request_, {}, {}, true}, *this, findings_);
    failure_ = verdict ? "" : verdict.error().text();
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

  // The semaphores let only one thread at a time use these four.
  CaughtUp got_;
  FindingList findings_;
  std::uint64_t errors_ = 0;  // among them, at the last poll
  std::string failure_;
  std::atomic<bool> ended_ = false;
  std::counting_semaphore<> poll_{0};
  std::counting_semaphore<> polled_{0};
  std::jthread thread_;  // last: it uses the rest
};

// Saves the position of an arena's last record. It must name that record later, or be stale.
class PositionKeeper final : public LifeReader {
 public:
  using LifeReader::LifeReader;
  bool catch_up() override {
    if (store_.is_damaged()) {
      return check_despite_damage();
    }
    const auto reader = must(arena::LogReader::open(store_.files, store_.path, {}));
    // A position has no fingerprint, so it cannot show that a restore has reused it.
    if (!payload_.empty() && restores_ == store_.done("restore")) {
      const auto record = reader->read(position_);
      const bool moved = moves_ != store_.done("compact retain salvage");
      if (record) {
        check_meaning(record->payload);
      } else {
        VARVE_RULE(model, moved && record.error().reason == "stale-position",
                   record.error().text());
      }
      oracle.note(record ? "continued" : "stale");
    }
    payload_.clear();
    for (std::uint64_t number = reader->first_number().value();
         const auto record = reader->read_number(number, {}).value(); ++number) {
      position_ = record->position;
      payload_ = base::as_text(record->payload);
    }
    restores_ = store_.done("restore");
    moves_ = store_.done("compact retain salvage");
    return true;
  }

 private:
  void check_meaning(base::ByteSpan payload) const {
    VARVE_RULE(one_meaning, base::as_text(payload) == payload_, "a position names another record");
  }
  bool check_despite_damage() const {
    const auto reader = arena::LogReader::open(store_.files, store_.path, {});
    if (reader && !payload_.empty() && restores_ == store_.done("restore")) {
      if (const auto record = (*reader)->read(position_)) {
        check_meaning(record->payload);
      }
    }
    return true;
  }

  arena::Position position_;
  std::string payload_;
  int restores_ = 0;
  int moves_ = 0;
};

}  // namespace varve::test
