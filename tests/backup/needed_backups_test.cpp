// SPDX-License-Identifier: MIT OR Apache-2.0
// Pruning keeps each backup that is needed, and holds none for a loss that the store does not have.
#include <gmock/gmock.h>

#include "io/join.hpp"
#include "model/effect.hpp"
#include "tests/backup/backed_up_store.hpp"
#include "tests/backup/written_store.hpp"
#include "tests/support.hpp"
#include "varve/repair.hpp"

namespace varve::test {
namespace {

// Those for which the monitor fails.
std::vector<std::string> reported_backups(io::FileSystem& disk, const std::string& directory) {
  const auto series = done(store::list_series(disk, directory));
  std::vector<std::string> places;
  for (const store::SeriesEntry& entry : series) {
    if (store::has_unaccepted_loss(disk, entry, io::join(directory, series.front().name))) {
      places.push_back(io::join(directory, entry.name));
    }
  }
  return places;
}

RepairRequest request_for(WrittenStore& store) {
  store.clock.advance_ns(WrittenStore::k_minute_ns);
  return {.backups = "/b", .files = &store.disk, .environment = &store.clock, .threads = 1};
}

// Zeroes the sectors of a backup that have the record with this number.
void rot_record(WrittenStore& store, const std::string& backup, std::uint64_t number) {
  constexpr std::size_t k_sector_bytes = 512;
  const std::string wanted = "text-" + std::to_string(number) + '-';
  bool is_found = false;
  for (const std::string& name : store.disk.paths(backup)) {
    const std::string path = io::join(backup, name);
    const base::Bytes bytes = store.disk.get(path).value_or(base::Bytes());
    if (std::size_t at = base::as_text(bytes).find(wanted); at != std::string::npos) {
      at -= at % k_sector_bytes;
      done(store.disk.rot(path, at, base::Bytes(std::min(k_sector_bytes, bytes.size() - at))));
      is_found = true;
    }
  }
  ASSERT_TRUE(is_found);
}

class NeededBackups : public ::testing::TestWithParam<std::string> {};
INSTANTIATE_TEST_SUITE_P(, NeededBackups, ::testing::Values("arena", "tay", "kladde"),
                         [](const auto& test) { return test.param; });

TEST_P(NeededBackups, RotInOneIsNoLossOfTheStore) {
  for (const std::uint64_t record : {1U, 9U, 18U, 24U}) {
    for (const bool rots_while_newest : {true, false}) {
      SCOPED_TRACE(std::to_string(record) + (rots_while_newest ? ", while newest" : ""));
      WrittenStore store(GetParam(), 40'000);
      store.series = {"/b", 3};
      store.write(20, 100);
      store.back_up();
      store.write(4, 100);
      const std::string rotted = store.back_up();
      if (!rots_while_newest) {
        store.back_up();
      }
      rot_record(store, rotted, record);
      for (int run = 0; run < 5; ++run) {
        store.write(3);
        if (run % 2 == 1) {
          store.tidy_up();
        }
        store.back_up();
        ASSERT_THAT(reported_backups(store.disk, "/b"), ::testing::IsEmpty()) << store.warning;
      }
      store.close();
      const RepairReport report = done(repair(store.k_path, request_for(store)));
      EXPECT_EQ(report.outcome, RepairOutcome::healthy);
      EXPECT_FALSE(model::has_effect(report.consequences, "backup_has_more"));
    }
  }
}

TEST_P(NeededBackups, RotInTheLastOneHidesNoWipe) {
  WrittenStore store(GetParam());
  store.series = {"/b", 2};
  store.write(20, 100);
  const std::string intact = store.back_up();
  store.write(4, 100);
  rot_record(store, store.back_up(), 22);
  store.wipe();
  for (int run = 0; run < 3; ++run) {
    store.back_up();
  }
  EXPECT_TRUE(store.exists(intact));
  EXPECT_THAT(reported_backups(store.disk, "/b"), ::testing::Not(::testing::IsEmpty()));
}

TEST_P(NeededBackups, AHoldEndsWithTheRestoreOfItsBackup) {
  WrittenStore store(GetParam());
  store.series = {"/b", 2};
  store.write(20);
  const std::string wanted = store.back_up();
  store.wipe();
  store.write(1);
  store.back_up();
  ASSERT_THAT(reported_backups(store.disk, "/b"), ::testing::ElementsAre(wanted));
  store.close();
  RepairRequest request = request_for(store);
  request.backups.clear();
  request.restore = wanted;
  request.consent.harm = true;
  ASSERT_EQ(done(repair(store.k_path, request)).outcome, RepairOutcome::repaired);
  store.open();
  for (int run = 0; run < 3; ++run) {
    store.write(2);
    if (store.log) {
      done(store.log->drop_before_number(21));
    } else {
      store.tidy_up();
    }
    store.back_up();
    EXPECT_THAT(reported_backups(store.disk, "/b"), ::testing::IsEmpty()) << store.warning;
  }
  EXPECT_FALSE(store.exists(wanted));
}

TEST_P(NeededBackups, TheOneThatAPlanNamesStaysWhileItWaits) {
  WrittenStore store(GetParam());
  store.series = {"/b", 1};
  store.write(5);
  const std::string named = store.back_up();
  store.close();
  RepairRequest request = request_for(store);
  request.backups.clear();
  request.restore = named;
  request.confirm = [&](const RepairReport&) {
    for (int run = 0; run < 3; ++run) {
      store.back_up();
      EXPECT_EQ(store.warning, "");
    }
    EXPECT_THAT(store.numbers(), ::testing::ElementsAre(1, 4));
    return true;
  };
  EXPECT_EQ(done(repair(store.k_path, request)).outcome, RepairOutcome::repaired);
  store.back_up();
  EXPECT_FALSE(store.exists(named)) << store.warning;
}

class FirstSegment : public ::testing::Test {
 protected:
  static constexpr const char* k_first = "seg_0000000000.jss";

  FirstSegment() {
    for (int segment = 0; segment < 3; ++segment) {
      archive.append_segment(2);
    }
  }

  // Returns the backup from before.
  std::string remove_between_backups(const std::string& segment) {
    const std::string before = archive.night();
    done(archive.disk.erase(archive.path_of(segment)));
    archive.night();
    archive.night();
    return before;
  }

  BackedUpStore archive{"jss"};
};

TEST_F(FirstSegment, ItsLastBackupStaysUntilARepairPutsItBack) {
  const auto rows = archive.rows(Face::log);
  const std::string before = remove_between_backups(k_first);
  EXPECT_THAT(reported_backups(archive.disk, "/backups"), ::testing::ElementsAre(before));
  done(repair(archive.k_path, {.backups = "/backups",
                               .consent = {.harm = true, .unproven = true},
                               .files = &archive.disk,
                               .environment = &archive.environment,
                               .threads = 1}));
  EXPECT_EQ(archive.rows(Face::log), rows);
  archive.night();
  EXPECT_THAT(reported_backups(archive.disk, "/backups"), ::testing::IsEmpty());
}

TEST_F(FirstSegment, AnOperatorWhoKeepsRemovingSegmentsIsAskedOnce) {
  done(archive.disk.erase(remove_between_backups(k_first)));
  EXPECT_FALSE(archive.exists(remove_between_backups("seg_0000000001.jss")));
  EXPECT_EQ(archive.warning, "");
}

TEST_F(FirstSegment, AMirrorMayHavePrunedIt) {
  done(archive.disk.add_directory(archive.path_of(".varve-mirror")));
  EXPECT_FALSE(archive.exists(remove_between_backups(k_first)));
  EXPECT_EQ(archive.warning, "");
}

TEST_F(FirstSegment, AServerMayHaveRemovedIt) {
  archive.copy_sparsely(archive.k_path, "/segments");
  done(archive.disk.erase(archive.k_path));
  archive.copy_sparsely("/segments", archive.path_of("segments"));
  EXPECT_FALSE(archive.exists(remove_between_backups(io::join("segments", k_first))));
  EXPECT_EQ(archive.warning, "");
}

}  // namespace
}  // namespace varve::test
