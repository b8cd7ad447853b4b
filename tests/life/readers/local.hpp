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
    oracle.judge(std::exchange(got_, {}));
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

// Saves the position of an arena's last record. It must name that record later, or be stale.
class PositionKeeper final : public LifeReader {
 public:
  using LifeReader::LifeReader;
  bool catch_up() override {
    const auto reader = arena::LogReader::open(store_.files, store_.path, {}).value();
    // A position has no fingerprint, so it cannot show that a restore has reused it.
    if (!payload_.empty() && restores_ == store_.done("restore")) {
      const auto record = reader->read(position_);
      const bool moved = moves_ != store_.done("compact retain salvage");
      if (record) {
        EXPECT_EQ(base::as_text(record->payload), payload_);
      } else {
        EXPECT_TRUE(moved && record.error().reason == "stale-position") << record.error().text();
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
  arena::Position position_;
  std::string payload_;
  int restores_ = 0;
  int moves_ = 0;
};

}  // namespace varve::test
