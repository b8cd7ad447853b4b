// SPDX-License-Identifier: MIT OR Apache-2.0
// After a rewind over commits without revisions, the archive has the stream's state.
#include <gtest/gtest.h>

#include <format>
#include <map>
#include <random>
#include <set>

#include "jss/payload/marker_body.hpp"
#include "jss/state/tombstones.hpp"
#include "record/stream/feed_position.hpp"
#include "tests/record/recorded_story.hpp"

namespace varve::serve::test {
namespace {

using StoryRows = std::vector<jss::test::Row>;

// The events of parse_story(), one per hour. The number of a commit or a sync is its content, which
// may recur, and `rev` is its revision. A word that ends in "!" has its hour as the revision, or as
// the time of a status.
StoryRows unordered_story(const std::string& story, const std::string& rev) {
  StoryRows rows = parse_story(story);
  std::istringstream words(story);
  for (jss::test::Row& row : rows) {
    std::string word;
    words >> word;
    row.witnessed_at = static_cast<std::int64_t>(row.seq) * k_diff_hour_us;
    if (!row.rev.empty()) {
      row.rev = word.ends_with('!') ? std::to_string(row.seq) : rev;
    } else if (word.ends_with('!')) {
      const auto status = jss::MarkerBody::read(row.event().payload).status;
      const std::string json = std::format(R"({{"active":{},"status":"{}","time":"{}"}})",
                                           status.empty(), status, row.seq);
      base::Bytes body;
      EXPECT_EQ(jss::encode_dag_cbor(json, body), nullptr);
      row.payload = base::as_text(body);
    }
  }
  return rows;
}

// The live records and the statuses. Those without a time have their own rule (overlap_test.cpp).
struct StoryState {
  void apply(const jss::Event& event) {
    const std::string did(event.did);
    const std::string path = did + "/" + std::string(event.rkey);
    const auto body = jss::MarkerBody::read(event.payload);
    if (jss::ends_account(event.kind, event.payload)) {
      std::erase_if(values, [&](const auto& one) { return one.first.starts_with(did + "/"); });
    }
    if (jss::is_materialization(event.kind)) {
      values[path] = base::as_text(event.payload);
    } else if (jss::is_commit(event.kind)) {
      values.erase(path);
    } else if (!body.time.empty()) {
      values[did] = body.status;
    }
  }

  std::map<std::string, std::string> values;
};

class RewoundRecording {
 public:
  RewoundRecording() {
    EXPECT_TRUE(filter_.load());
    restart();
  }

  void record(std::span<const jss::test::Row> rows) {
    for (const jss::test::Row& row : rows) {
      EXPECT_TRUE(position_->offer(row.event()));
    }
    EXPECT_TRUE(position_->commit());
  }

  // A new run replays these rows, at times that are later by `lag_hours`.
  void rewind(std::span<const jss::test::Row> rows, std::int64_t lag_hours = 0) {
    restart();
    position_->begin_overlap({.cursor_us = 0, .needs_proof = false});
    StoryRows replayed(rows.begin(), rows.end());
    for (jss::test::Row& row : replayed) {
      row.witnessed_at += lag_hours * k_diff_hour_us;
    }
    record(replayed);
  }

  std::uint64_t rows() const { return story_.counters.recorded; }

  void expect_state_of(const StoryRows& stream) {
    StoryState expected;
    for (const jss::test::Row& row : stream) {
      expected.apply(row.event());
    }
    StoryState recorded;
    EXPECT_TRUE(story_.archive->scan({}, UINT64_MAX, false,
                                     [&](const jss::Event& row) { recorded.apply(row); }));
    EXPECT_EQ(recorded.values, expected.values);
  }

 private:
  void restart() {
    position_.emplace(*story_.archive, filter_, story_.options, story_.counters,
                      [] { return false; });
    EXPECT_TRUE(position_->load("host"));
    position_->begin_attempt("host");
  }

  RecordedStory story_{""};
  FeedFilter filter_{story_.world, story_.options};
  std::optional<FeedPosition> position_;
};

// `story` has a "|" where the recording ends. The archive lacks the events in `absent`, by their
// hours, as after a compaction or a server's miss.
void expect_state_after_rewind(const std::string& story,
                               const std::set<std::uint64_t>& absent = {}) {
  const std::size_t end = story.find('|');
  for (const char* const rev : {"", "r"}) {
    SCOPED_TRACE(std::format("{} with the revision '{}'", story, rev));
    StoryRows recorded = unordered_story(story.substr(0, end), rev);
    std::erase_if(recorded, [&](const jss::test::Row& row) { return absent.contains(row.seq); });
    const StoryRows stream = unordered_story(std::string(story).erase(end, 1), rev);
    RewoundRecording recording;
    recording.record(recorded);
    recording.rewind(stream);
    recording.expect_state_of(stream);
  }
}

TEST(RecordUnordered, AChangeThatEqualsAnEarlierOneIsKept) {
  expect_state_after_rewind("ca1 ua2 ua3 | ua2");
  expect_state_after_rewind("ca1 da0 | ca1");
  expect_state_after_rewind("ca1 da0 ca2 | da0");
  expect_state_after_rewind("ca1 s-0 cb1 | s-0");
  expect_state_after_rewind("ca1 e-0 a-0 | ca1");
}

TEST(RecordUnordered, AReplayRevivesNoRecord) {
  expect_state_after_rewind("ca1 cb1 da0 |", {1});
  expect_state_after_rewind("ca1 s-0 cb1 |");
  expect_state_after_rewind("ca1 e-0 |");
  expect_state_after_rewind("ca1 e-0 a-0 cb1 |", {1});
  expect_state_after_rewind("ca1 e-0! a-0! cb1 t-0! |");
}

TEST(RecordUnordered, AMissedEventUndoesNoLaterOne) {
  expect_state_after_rewind("ca1 da0 ca2 |", {2});
  expect_state_after_rewind("cb1 ca1 ca2 |", {2});
}

TEST(RecordUnordered, SomeEventsOfAnAccountMayHaveRevisions) {
  expect_state_after_rewind("ca1! | da0");
  expect_state_after_rewind("s-0! | ca1");
  expect_state_after_rewind("ca1 ua2! da0! |");
  expect_state_after_rewind("ca1 s-0! |");
  expect_state_after_rewind("ca1! | s-0");
}

TEST(RecordUnordered, AnEventThatChangesNothingIsNotRepeated) {
  // The second account has revisions.
  const StoryRows stream = unordered_story("ca1 cA1! ub1 uA2! dc0 dA0! t-0 a-0", "");
  RewoundRecording recording;
  recording.record(stream);
  recording.rewind(stream);
  EXPECT_EQ(recording.rows(), stream.size());
}

std::string random_unordered_story(std::mt19937& random, std::size_t events) {
  constexpr std::string_view k_letters = "cccuuuddseta";
  const bool has_some_revisions = random() % 3 == 0;
  const bool has_times = random() % 2 == 0;
  std::string story;
  for (std::size_t made = 0; made < events; ++made) {
    const char letter = k_letters[random() % k_letters.size()];
    const char key = "abA"[random() % 3];
    const auto content = random() % 2;
    const bool is_dated = std::string_view("eta").contains(letter)
                              ? has_times
                              : has_some_revisions && random() % 2 == 0;
    story += std::format("{}{}{}{} ", letter, key, content, is_dated ? "!" : "");
  }
  return story;
}

TEST(RecordUnordered, InterruptedAndLaggingReplaysEndInTheStreamsState) {
  constexpr std::size_t k_events = 16;
  for (unsigned seed = 0; seed < 500 && !HasFailure(); ++seed) {
    std::mt19937 random(seed);
    // Each account has an event without a revision.
    const std::string story = "cz0 cZ0 " + random_unordered_story(random, k_events);
    SCOPED_TRACE(std::format("seed {}: {}", seed, story));
    const StoryRows stream = unordered_story(story, seed % 2 == 0 ? "" : "r");
    const std::span<const jss::test::Row> all(stream);
    std::size_t reached = 2 + random() % k_events;
    RewoundRecording recording;
    recording.record(all.first(reached));
    for (auto replays = 1 + random() % 3; replays-- > 0;) {
      const std::size_t start = random() % reached;
      reached = replays == 0 ? all.size() : start + 1 + random() % (all.size() - start);
      recording.rewind(all.subspan(start, reached - start),
                       static_cast<std::int64_t>(random() % 3));
    }
    recording.expect_state_of(stream);
  }
}

}  // namespace
}  // namespace varve::serve::test
