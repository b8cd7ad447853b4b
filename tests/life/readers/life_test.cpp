// SPDX-License-Identifier: MIT OR Apache-2.0
// Readers pause and resume while their store lives its life (store.hpp). Each must deliver
// every record once or report exactly what it missed, and report nothing else.
//
// VARVE_LIFE_SEEDS sets the number of lives per kind of store, and VARVE_LIFE_FIRST the first seed.
#include "store/view_pool.hpp"
#include "tests/life/readers/exports.hpp"
#include "tests/life/readers/local.hpp"
#include "tests/life/readers/served.hpp"

namespace varve::test {
namespace {

struct ReaderSlot {
  std::string name;
  std::unique_ptr<LifeReader> (*make)(const ReaderSetting&);
  std::uint64_t mean_pause = 4;  // in steps
  bool filtered = false;
  std::unique_ptr<LifeReader> reader = {};
};

template <class Reader>
std::unique_ptr<LifeReader> make_reader(const ReaderSetting& setting) {
  return std::make_unique<Reader>(setting);
}

std::vector<ReaderSlot> readers_of(const LifeStore& store) {
  std::vector<ReaderSlot> slots;
  for (const bool filtered : {false, true}) {
    if (!filtered || store.is_jss()) {
      slots.push_back({"cursor", make_reader<KilledReader>, 4, filtered});
      slots.push_back({"follow", make_reader<PausedFollower>, 4, filtered});
      slots.push_back({"dataset", make_reader<GrowingDataset>, 9, filtered});
      slots.push_back({"resume", make_reader<InterruptedExport>, 6, filtered});
      slots.push_back({"clickhouse", make_reader<ClickHouseLoad>, 9, filtered});
    }
  }
  if (store.is_jss()) {
    slots.push_back({"stream", make_reader<PausedSubscriber>, 9});
    slots.push_back({"mirror", make_reader<PausedMirror>, 9});
    slots.push_back({"record", make_reader<PausedRecorder>, 12});
  } else if (store.kind == "arena") {
    slots.push_back({"position", make_reader<PositionKeeper>});
  }
  return slots;
}

// A store that a binding holds open shows the log as it is now.
void expect_current(store::ViewPool& views, const LifeLog& log) {
  const auto view = views.take().value();
  LineCollector rows(*view);
  FindingList findings;
  EXPECT_TRUE(view->scan({}, rows, findings));
  EXPECT_EQ(std::ssize(rows.lines),
            std::ranges::count(log.records, LifeRecord::Fate::present, &LifeRecord::fate));
}

// The reader named `idle` never reads, which gives the seed another life.
void live(const std::string& kind, std::uint64_t seed, LifeTally& tally,
          std::string_view idle = {}) {
  constexpr int k_steps = 60;
  LifeStore store(kind, seed);
  LifeServer server(store);
  store::ViewPool held({&store.format, &store.files, store.path, {}, true});
  std::vector<ReaderSlot> slots = readers_of(store);
  std::string story = "seed " + std::to_string(seed) + ":";
  for (int step = 0; step < k_steps && !testing::Test::HasFailure(); ++step) {
    story += " " + store.step();
    server.poll();
    expect_current(held, store.log);
    for (ReaderSlot& slot : slots) {
      if (store.below(slot.mean_pause) != 0 || testing::Test::HasFailure()) {
        continue;
      }
      story += " [" + slot.name + (slot.filtered ? " with filter]" : "]");
      if (!slot.reader || slot.reader->oracle.lost_its_witness()) {
        slot.reader = slot.make({store, server, tally, slot.name, slot.filtered});
      }
      if (slot.name != idle && !slot.reader->catch_up()) {
        slot.reader.reset();
      }
    }
  }
  EXPECT_FALSE(testing::Test::HasFailure()) << story << '\n' << store.text();
}

// A change to the simulation gives each seed another life, which may lack what it was kept for.
void live_through(const std::string& situation, const std::string& kind, std::uint64_t seed,
                  std::string_view idle = {}) {
  if (testing::Test::HasFailure()) {
    return;
  }
  LifeTally tally;
  live(kind, seed, tally, idle);
  if (!GrowingDataset::lacks_duckdb) {  // otherwise this was another life
    EXPECT_THAT(tally, testing::Contains(testing::Key(situation))) << "seed " << seed;
  }
}

TEST(RareLife, ARecorderRewindsAfterARestore) {
  live_through("record: went back", "feed", 51);
  live_through("record: went back", "feed", 60);
}

TEST(RareLife, ARecorderNamesALossBeforeTheFirstRowOfItsSource) {
  live_through("record: gap before the first row", "feed", 70);
}

TEST(RareLife, ASecondSalvageDoesNotNameRowsThatAMirrorHas) {
  live_through("mirror: gap after a second salvage", "jss", 131);
  live_through("mirror: gap after a second salvage", "feed", 51, "dataset");
}

TEST(RareLife, AMirrorReportsARestoreBeforeTheGapsAroundIt) {
  live_through("mirror: went back among gaps", "jss", 403);
  live_through("mirror: went back among gaps", "feed", 749);
}

TEST(RareLife, AFollowerNoticesThatAnEarlierSegmentGrewPastItsRecord) {
  live_through("follow: went back and grew", "feed", 193, "dataset");
}

class Life : public testing::TestWithParam<std::string> {};

TEST_P(Life, EveryReaderGetsEachRecordOnceOrNamesWhatItMissed) {
  const auto setting = [](const char* name, std::uint64_t otherwise) -> std::uint64_t {
    const char* const text = std::getenv(name);
    return text != nullptr ? std::stoull(text) : otherwise;
  };
  const std::uint64_t first = setting("VARVE_LIFE_FIRST", 1);
  const std::uint64_t end = first + setting("VARVE_LIFE_SEEDS", 4);
  LifeTally tally;
  for (std::uint64_t seed = first; seed < end && !HasFailure(); ++seed) {
    live(GetParam(), seed, tally);
  }
  for (const auto& [what, count] : tally) {
    std::printf("%s %d; ", what.c_str(), count);
  }
  std::puts("");
  // The lives must have contained what the test is about.
  const std::map<std::string, std::vector<std::string>> expected = {
      {"arena", {"cursor: compacted unread", "position: stale", "clickhouse: refused"}},
      {"kladde", {"follow: gap", "follow: continued"}},
      {"tay", {"follow: went back", "resume: continued"}},
      {"tay2", {"follow: compacted unread", "clickhouse: refused"}},
      {"jss", {"follow: gap", "stream: gap", "mirror: gap", "record: gap"}},
      {"feed", {"follow: gap", "stream: continued", "mirror: continued", "record: continued"}}};
  for (const std::string& what : expected.at(GetParam())) {
    EXPECT_TRUE(first != 1 || tally.contains(what)) << what;
  }
}

INSTANTIATE_TEST_SUITE_P(EveryFormat, Life,
                         testing::Values("arena", "kladde", "tay", "tay2", "jss", "feed"),
                         [](const auto& one) { return one.param; });

}  // namespace
}  // namespace varve::test
