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
  // In a script, a reader runs only in the step of its name, and after the repair that it waits
  // for.
  ReadersLife(std::uint64_t seed, const std::string& kind, bool is_scripted)
      : ProductLife(seed), store_(*this, kind), is_scripted_(is_scripted) {}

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
                 (!is_scripted_ && one_in(slot.mean_pause / (store_.is_damaged() ? 2 : 1)))) {
        run(slot);
      }
    }
  }

  std::string state() override { return store_.text(); }

 private:
  void run(ReaderSlot& slot) {
    tell('[' + slot.name + (slot.filtered ? " with filter]" : "]"));
    if (!slot.reader || (slot.reader->oracle.lost_its_witness() && excuse("unnoticed restore"))) {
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
  const bool is_scripted_;
  LifeServer server_{store_};
  store::ViewPool held_{{&store_.format, &disk, store_.path, {}, true}};
  std::vector<ReaderSlot> slots_ = readers_of(store_);
  int restores_ = 0;  // at the last check
};

const std::vector<std::string> k_store_kinds{"arena", "kladde", "tay", "tay2", "jss", "feed"};

LifePlan readers_plan(const std::string& kind, bool is_scripted) {
  const auto make = [=](std::uint64_t seed) {
    return std::make_unique<ReadersLife>(seed, kind, is_scripted);
  };
  return {.name = (is_scripted ? "scripted readers of " : "readers of ") + kind,
          .make = make,
          .seeds = 4,
          .steps = 60,
          .depends_on_zstd = kind == "jss" || kind == "feed",
          .depends_on_duckdb = true};
}

const std::vector<LifeRegistration> k_readers_lives = [] {
  std::vector<LifeRegistration> all;
  for (const std::string& kind : k_store_kinds) {
    all.emplace_back(readers_plan(kind, false));
    all.emplace_back(readers_plan(kind, true));
  }
  return all;
}();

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
  LifePlan plan = readers_plan(GetParam(), false);
  plan.also = expected.at(GetParam());
  run_lives(plan);
}

INSTANTIATE_TEST_SUITE_P(EveryFormat, Life, testing::ValuesIn(k_store_kinds),
                         [](const auto& one) { return one.param; });

// Situations that random steps reach in fewer than one of fifty lives. `steps` has commas between
// the names.
void run_script(const std::string& kind, std::uint64_t seeds, const std::string& steps,
                const std::vector<std::string>& must_occur) {
  LifePlan plan = readers_plan(kind, true);
  plan.seeds = seeds;
  plan.also = must_occur;
  std::istringstream names(steps);
  for (std::string name; std::getline(names >> std::ws, name, ',');) {
    plan.script.push_back(name);
  }
  run_lives(plan);
}

TEST(RareLife, EveryReaderMeetsDamageAndContinuesAfterItsRepair) {
  const std::string all = "cursor, follow, dataset, clickhouse, stream, mirror, ";
  for (const char* const kind : {"jss", "feed"}) {
    run_script(kind, 3,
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
    run_script(kind, 1,
               "append, backup, append, append, clickhouse, mark the last record, restore, append, "
               "append, append, append, append, append, append, append, harm the mark, "
               "clickhouse, clickhouse",
               {"clickhouse: met damage"});
  }
}

TEST(RareLife, ARecorderRewindsAfterARestore) {
  run_script("feed", 4,
             "append, append, seal, backup, append, append, record, restore, "
             "append, append, append, append, append, record",
             {"record: went back"});
}

TEST(RareLife, ARecorderNamesALossBeforeTheFirstRowOfItsSource) {
  run_script("feed", 2,
             "append, seal, record, mark the next record, append, append, seal, append, seal, "
             "append, harm the mark, repair, retain, record",
             {"record: gap before the first row"});
}

TEST(RareLife, ASecondSalvageDoesNotNameRowsThatAMirrorHas) {
  run_script("jss", 2,
             "append, seal, mark the next record, append, seal, mirror, append, append, append, "
             "delete the marked segment, repair, harm the mark, repair, seal, mirror",
             {"mirror: gap after a second salvage"});
  run_script("feed", 2,
             "append, append, seal, mirror, mark the last record, append, append, append, "
             "harm the mark, repair, harm the mark, repair, seal, mirror",
             {"mirror: gap after a second salvage"});
}

TEST(RareLife, AMirrorKeepsASegmentThatASalvageHasEmptied) {
  run_script("jss", 2,
             "append, seal, mark the next record, append, seal, mirror, append, "
             "empty the marked segment, repair, mirror, seal, mirror",
             {"emptied file"});
}

TEST(RareLife, AMirrorReportsARestoreBeforeTheGapsAroundIt) {
  for (const char* const kind : {"jss", "feed"}) {
    run_script(
        kind, 1,
        "append, append, seal, append, append, backup, seal, append, seal, append, seal, append, "
        "retain, retain, retain, mirror, restore, harm the mark, repair, mirror",
        {"mirror: went back among gaps"});
  }
}

TEST(RareLife, AFollowerNoticesThatAnEarlierSegmentGrewPastItsRecord) {
  run_script("feed", 4,
             "append, backup, seal, append, follow, restore, append, append, append, append, seal, "
             "append, follow",
             {"follow: went back and grew"});
}

TEST(RareLife, AReaderWarnsIfDamageHidesItsLastRecord) {
  run_script("jss", 1,
             "append, backup, append, cursor, follow, mark the last record, restore, append, "
             "append, append, append, append, seal, harm the mark, cursor, follow",
             {"cursor: warned of a hidden restore", "follow: warned of a hidden restore"});
}

TEST(RareLife, AMirrorKeepsRowsThatTheServerLosesASecondTime) {
  run_script(
      "jss", 1,
      "append, seal, mirror, append, mark the next record, append, append, seal, backup, restore, "
      "harm the mark, repair, mirror, restore, mirror, harm the mark, repair, mirror",
      {"mirror: gap"});
}

TEST(RareLife, AMirrorNamesALostLastSegmentOnceAnotherIsSealed) {
  run_script("jss", 1,
             "append, seal, mirror, mark the next record, append, seal, append, delete the marked "
             "segment, mirror, repair, seal, mirror",
             {"mirror: gap"});
}

}  // namespace
}  // namespace varve::test
