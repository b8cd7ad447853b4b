// SPDX-License-Identifier: MIT OR Apache-2.0
// Readers pause and resume while a store of any format lives its life (store.hpp). Each must
// deliver every record once or report exactly what it missed, and report nothing else.
#include <gtest/gtest.h>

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

class ReadersLife final : public ProductLife {
 public:
  // In a story, a reader runs only in the step of its name, and after the repair that it waits for.
  ReadersLife(std::uint64_t seed, const std::string& kind, bool is_story)
      : ProductLife(seed), store_(*this, kind), is_story_(is_story) {}

  std::vector<Step> steps() override {
    std::vector<Step> all = store_.steps();
    for (ReaderSlot& slot : slots_) {
      all.push_back({slot.name + (slot.filtered ? " with filter" : ""), 0, [&] { run(slot); }});
    }
    return all;
  }

  void check() override {
    server_.poll();
    check_held_view();
    const bool is_restored =
        std::exchange(restores_, store_.done("restore")) != store_.done("restore");
    for (ReaderSlot& slot : slots_) {
      const bool waits = slot.reader && slot.reader->oracle.is_waiting();
      if (waits && is_restored) {
        slot.reader.reset();
      } else if ((waits && !store_.is_damaged()) ||
                 (!is_story_ && one_in(slot.mean_pause / (store_.is_damaged() ? 2 : 1)))) {
        run(slot);
      }
    }
  }

  std::string state() override { return store_.text(); }

 private:
  void run(ReaderSlot& slot) {
    tell('[' + slot.name + (slot.filtered ? " with filter]" : "]"));
    if (!slot.reader || slot.reader->oracle.lost_its_witness()) {
      slot.reader = slot.make({store_, server_, slot.name, slot.filtered});
    }
    if (!slot.reader->catch_up()) {
      slot.reader.reset();
    }
  }

  // A store that a binding holds open shows the log as it is now.
  void check_held_view() {
    if (store_.is_damaged()) {
      return;
    }
    const auto view = must(held_.take());
    LineCollector rows(*view);
    FindingList findings;
    must(view->scan({}, rows, findings), "reading a held view");
    VARVE_RULE(model, rows.lines.size() == store_.present_lines().size(), "a held view is stale");
  }

  LifeStore store_;
  const bool is_story_;
  LifeServer server_{store_};
  store::ViewPool held_{{&store_.format, &disk, store_.path, {}, true}};
  std::vector<ReaderSlot> slots_ = readers_of(store_);
  int restores_ = 0;  // at the last check
};

class Life : public testing::TestWithParam<std::string> {};

TEST_P(Life, EveryReaderGetsEachRecordOnceOrNamesWhatItMissed) {
  const std::map<std::string, std::vector<std::string>> expected = {
      {"arena",
       {"cursor: compacted unread", "position: stale", "clickhouse: refused",
        "cursor: met damage"}},
      {"kladde", {"follow: gap", "follow: continued"}},
      {"tay", {"follow: went back", "resume: continued", "clickhouse: met damage"}},
      {"tay2", {"follow: compacted unread", "clickhouse: refused"}},
      {"jss",
       {"follow: gap", "stream: gap", "mirror: gap", "record: gap", "clickhouse: met damage"}},
      {"feed", {"follow: gap", "stream: continued", "mirror: continued", "record: continued"}}};
  const auto make = [](std::uint64_t seed) {
    return std::make_unique<ReadersLife>(seed, GetParam(), false);
  };
  run_lives({.make = make, .seeds = 4, .steps = 60, .also = expected.at(GetParam())});
}

INSTANTIATE_TEST_SUITE_P(EveryFormat, Life,
                         testing::Values("arena", "kladde", "tay", "tay2", "jss", "feed"),
                         [](const auto& one) { return one.param; });

// Situations that random steps reach in fewer than one of fifty lives. `steps` has commas between
// the names.
void tell_story(const std::string& kind, std::uint64_t seeds, const std::string& steps,
                const std::vector<std::string>& must_occur) {
  LifePlan plan{
      .make = [&](std::uint64_t seed) { return std::make_unique<ReadersLife>(seed, kind, true); },
      .seeds = seeds,
      .also = must_occur};
  std::istringstream names(steps);
  for (std::string name; std::getline(names >> std::ws, name, ',');) {
    plan.story.push_back(name);
  }
  run_lives(plan);
}

TEST(RareLife, EveryReaderMeetsDamageAndContinuesAfterItsRepair) {
  const std::string all = "cursor, follow, dataset, clickhouse, stream, mirror, ";
  for (const char* const kind : {"jss", "feed"}) {
    tell_story(kind, 3,
               "append, seal, " + all +
                   "mark the next record, append, append, seal, append, append, "
                   "backup, harm the mark, " +
                   all + "append, " + all + "repair",
               {"follow: continued after a repair", "clickhouse: continued after a repair",
                "stream: continued after a repair", "mirror: continued after a repair"});
  }
}

TEST(RareLife, ALoadReplacesNoRowWhileDamageHidesARestore) {
  for (const char* const kind : {"tay", "jss"}) {
    tell_story(kind, 1,
               "append, backup, append, append, clickhouse, mark the last record, restore, append, "
               "append, append, append, append, append, append, append, harm the mark, "
               "clickhouse, clickhouse",
               {"clickhouse: met damage"});
  }
}

TEST(RareLife, ARecorderRewindsAfterARestore) {
  tell_story("feed", 4,
             "append, append, seal, backup, append, append, record, restore, "
             "append, append, append, append, append, record",
             {"record: went back"});
}

TEST(RareLife, ARecorderNamesALossBeforeTheFirstRowOfItsSource) {
  tell_story("feed", 2,
             "append, seal, record, mark the next record, append, append, seal, append, seal, "
             "append, harm the mark, repair, retain, record",
             {"record: gap before the first row"});
}

TEST(RareLife, ASecondSalvageDoesNotNameRowsThatAMirrorHas) {
  tell_story("jss", 2,
             "append, seal, mark the next record, append, seal, mirror, append, append, append, "
             "delete the marked segment, repair, harm the mark, repair, seal, mirror",
             {"mirror: gap after a second salvage"});
  tell_story("feed", 2,
             "append, append, seal, mirror, mark the last record, append, append, append, "
             "harm the mark, repair, harm the mark, repair, seal, mirror",
             {"mirror: gap after a second salvage"});
}

TEST(RareLife, AMirrorKeepsASegmentThatASalvageHasEmptied) {
  tell_story("jss", 2,
             "append, seal, mark the next record, append, seal, mirror, append, "
             "empty the marked segment, repair, mirror, seal, mirror",
             {"emptied file"});
}

TEST(RareLife, AMirrorReportsARestoreBeforeTheGapsAroundIt) {
  for (const char* const kind : {"jss", "feed"}) {
    tell_story(
        kind, 1,
        "append, append, seal, append, append, backup, seal, append, seal, append, seal, append, "
        "retain, retain, retain, mirror, restore, harm the mark, repair, mirror",
        {"mirror: went back among gaps"});
  }
}

TEST(RareLife, AFollowerNoticesThatAnEarlierSegmentGrewPastItsRecord) {
  tell_story("feed", 4,
             "append, backup, seal, append, follow, restore, append, append, append, append, seal, "
             "append, follow",
             {"follow: went back and grew"});
}

void keep_life(const std::string& kind, std::uint64_t seed, std::uint64_t steps,
               const std::string& must_occur) {
  if (!has_duckdb()) {
    GTEST_SKIP() << "without DuckDB's library for its dataset, this seed tells another story";
  }
  const auto make = [&](std::uint64_t own) {
    return std::make_unique<ReadersLife>(own, kind, false);
  };
  run_life({.make = make, .steps = steps, .depends_on_zstd = kind == "jss" || kind == "feed"}, seed,
           must_occur, /*uses_repair=*/seed % 3 != 0);
}

TEST(RareLife, AReaderWarnsIfDamageHidesItsLastRecord) {
  tell_story("jss", 1,
             "append, backup, append, cursor, follow, mark the last record, restore, append, "
             "append, append, append, append, seal, harm the mark, cursor, follow",
             {"cursor: warned of a hidden restore", "follow: warned of a hidden restore"});
}

TEST(RareLife, ALoadWithoutSeqsReplacesNoRowWhileDamageHidesARestore) {
  keep_life("arena", 70000267, 35, "clickhouse: met damage");
  keep_life("arena", 71000012, 43, "clickhouse: met damage");
}

TEST(RareLife, ASalvagedDocumentDoesNotReuseTheNumberOfACursor) {
  keep_life("kladde", 32000032, 23, "cursor: rewritten");
}

TEST(RareLife, ASalvageEndsItsGapBeforeAnEarlierLoss) {
  keep_life("jss", 50001024, 53, "mirror: gap after a second salvage");
}

TEST(RareLife, AReaderNamesEachGapBeforeTheFirstRow) {
  keep_life("jss", 72000121, 39, "resume: gap before the first row");
  keep_life("jss", 77000030, 22, "clickhouse: gap before the first row");
}

TEST(RareLife, AFollowerReportsNewDamageAtAnEarlierPlace) {
  keep_life("feed", 72000077, 27, "follow: met damage");
}

TEST(RareLife, AMirrorDoesNotStopAtAGapBeforeItsFirstRow) {
  keep_life("jss", 72000063, 27, "emptied file");
}

TEST(RareLife, AMirrorNamesOnlyThePartOfAGapThatItLacks) {
  keep_life("jss", 80000036, 35, "mirror: gap after a second salvage");
}

TEST(RareLife, AMirrorListsTheLostEndOfASegmentThatItHadLeftOut) {
  keep_life("jss", 83000027, 60, "mirror: gap");
}

TEST(RareLife, ACompactionAfterARestoreHasItsOwnNumbers) {
  keep_life("arena", 75000022, 39, "follow: rewritten");
}

TEST(RareLife, AnEmptiedFirstSegmentIsAGapAndNotAnotherStore) {
  keep_life("jss", 32000016, 21, "emptied file");
}

TEST(RareLife, AFilteredLoadReportsTheDamageThatKeepsItsCursorBack) {
  keep_life("jss", 32000066, 28, "missing file");
}

TEST(RareLife, AMirrorKeepsRowsThatTheServerLosesASecondTime) {
  tell_story(
      "jss", 1,
      "append, seal, mirror, append, mark the next record, append, append, seal, backup, restore, "
      "harm the mark, repair, mirror, restore, mirror, harm the mark, repair, mirror",
      {"mirror: gap"});
}

TEST(RareLife, AMirrorNamesALostLastSegmentOnceAnotherIsSealed) {
  tell_story("jss", 1,
             "append, seal, mirror, mark the next record, append, seal, append, delete the marked "
             "segment, mirror, repair, seal, mirror",
             {"mirror: gap"});
}

}  // namespace
}  // namespace varve::test
