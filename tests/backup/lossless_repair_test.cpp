// SPDX-License-Identifier: MIT OR Apache-2.0
// After a repair that lost nothing, `--keep-last` holds again, even if the store's ordinary work
// has removed the records by which the backups could be compared.
#include <gmock/gmock.h>

#include "engine/files/staging_directory.hpp"
#include "engine/replace/event_journal.hpp"
#include "io/join.hpp"
#include "jss/read/gap_notes.hpp"
#include "model/descriptor.hpp"
#include "tests/backup/backed_up_store.hpp"

namespace varve::test {
namespace {

using ::testing::HasSubstr;

// A store of several segments, and its backup `before`.
class RepairedStore : public BackedUpStore {
 public:
  explicit RepairedStore(const std::string& store_kind) : BackedUpStore(store_kind) {
    for (int segments = 0; segments < 3; ++segments) {
      append_segment(8);
    }
    append(2);
    before = night();
  }

  // Damages the record that was appended as this one, counted from 1.
  void harm_record(std::uint64_t number = 4) {
    const std::size_t text = content(segment(0)).find(std::to_string(100000 + number) + "-text");
    // Unlike rot, a write changes the file's time, so the next backup does not link its old copy.
    const auto file = done(disk.open_file(segment(0), io::OpenMode::read_write));
    done(file->write_at(base::as_bytes("!!!!"), text == std::string::npos ? 300 : text));
  }

  // The operator deletes the original at once, unless `keeps_original`.
  SalvageReport repair(const FillOptions& options, bool keeps_original = false) {
    SalvageReport report = done(fill(disk, options));
    if (!keeps_original) {
      done(disk.erase(*report.detail.find("original")->as_text()));
    }
    environment.advance_ns(2'000'000'000);
    return report;
  }

  // Afterwards the contents alone cannot show that the store had the backup's records.
  void outgrow_backups() {
    append_segment(3);
    append(2);
    if (kind == "log") {
      const auto log = journal();
      done(log->drop_before_number(done(log->numbers()).end - 1));
    } else if (kind == "tay2") {
      append_lines({R"({"type":"cancelled","event":{"at":9000,"execution_token":null,)"
                    R"("expected_revision":1,"job_id":"00000000000000000000000000000002"}})"});
      done(format.compact(disk, k_path, writing({{"retention", "1h"}})));
    } else if (kind == "jss") {
      const std::string last = io::split_path(segment(3)).name;
      for (int removed = 0; removed < 4; ++removed) {
        done(disk.erase(segment(0)));
      }
      done(jss::record_removed_segment(*done(disk.open_directory(k_path)), {3, made - 2}, last));
    } else {
      append_segment(3);
    }
  }

  model::StoreHistory history() {
    return done(model::read_history(format.descriptor().entries, disk, k_path));
  }
  bool is_recorded_as_lossless() {
    return history().events.at(0).loss == model::StoreEvent::Loss::none;
  }

  std::string before;
};

class LosslessRepair : public ::testing::TestWithParam<std::string> {};
INSTANTIATE_TEST_SUITE_P(, LosslessRepair, ::testing::Values("log", "tay2", "jss", "kladde"),
                         [](const auto& test) { return test.param; });

TEST_P(LosslessRepair, EndsTheWarningsAndTheSurplusOfBackups) {
  for (const int nights_with_damage : {0, 2}) {
    for (const bool keeps_original : {false, true}) {
      SCOPED_TRACE(std::to_string(nights_with_damage) + (keeps_original ? " kept" : ""));
      RepairedStore store(GetParam());
      store.harm_record();
      for (int nights = 0; nights < nights_with_damage; ++nights) {
        ASSERT_EQ(store.night(2), "");
      }
      ASSERT_TRUE(is_filled_completely(store.repair({{"fill-from", "/backups"}}, keeps_original)));
      store.outgrow_backups();
      // The second night compares the old backups again, by what the first has recorded.
      for (int nights = 0; nights < 2; ++nights) {
        ASSERT_NE(store.night(2), "");
        EXPECT_EQ(store.warning, "");
      }
      EXPECT_EQ(store.backups(), 2U);
    }
  }
}

TEST_P(LosslessRepair, IsNotBelievedWithoutAnIntactJournal) {
  for (const bool is_deleted : {false, true}) {
    RepairedStore store(GetParam());
    store.harm_record();
    store.repair({{"fill-from", "/backups"}});
    for (const std::string& journal :
         {store.path_of("varve-events.jsonl"), std::string("/data/.store.varve-events.jsonl")}) {
      if (store.exists(journal) && is_deleted) {
        done(store.disk.erase(journal));
      } else if (store.exists(journal)) {
        store.overwrite(journal, 20, "x");
      }
    }
    store.outgrow_backups();
    store.night();
    EXPECT_TRUE(store.exists(store.before));
    EXPECT_THAT(store.warning, HasSubstr("it may have records that the store has lost"));
  }
}

TEST_P(LosslessRepair, TwoInOneDayCountAsNone) {
  RepairedStore store(GetParam());
  for (const bool keeps_original : {true, false}) {
    store.harm_record();
    store.repair({{"fill-from", "/backups"}}, keeps_original);
  }
  store.outgrow_backups();
  store.night();
  EXPECT_EQ(store.warning, "");
  EXPECT_EQ(store.backups(), 1U);
}

TEST_P(LosslessRepair, ExcusesNoRestoreBeforeOrAfterIt) {
  for (const bool restores_first : {false, true}) {
    RepairedStore store(GetParam());
    store.append(1);
    const std::string newer = store.night(2);
    if (restores_first) {
      store.restore(store.before + "/store");  // as with `cp`, which keeps no original
    }
    store.harm_record();
    store.repair({{"fill-from", store.before}});
    if (!restores_first) {
      store.restore(store.before + "/store");
    }
    store.outgrow_backups();
    store.night();
    EXPECT_TRUE(store.exists(newer)) << restores_first;
  }
}

TEST_P(LosslessRepair, ASalvageThatLosesRecordsIsNone) {
  RepairedStore store(GetParam());
  store.harm_record();
  EXPECT_FALSE(model::loses_no_record(store.repair({})));
  EXPECT_FALSE(store.is_recorded_as_lossless());
}

TEST_P(LosslessRepair, IsNotedIfAndOnlyIfAKillComesAfterItsSwap) {
  RepairedStore store(GetParam());
  store.harm_record();
  const model::StoreHistory before = store.history();
  for (std::uint64_t call = 0; !store.is_clean(store.disk); ++call) {
    store.disk.die_at(call);
    std::ignore = store.fill(store.disk, {{"fill-from", "/backups"}});
    ASSERT_TRUE(store.disk.died());
    store.disk.die_at(std::nullopt);
    model::StagingDirectory::clear_abandoned(store.disk, store.k_path);
    const model::Changes since = model::changes_between(before, store.history());
    ASSERT_FALSE(since.may_have_lost_records()) << call;
    ASSERT_EQ(since.has_lossless_salvage, store.is_clean(store.disk)) << call;
    model::settle_journal(store.disk, store.k_path);
  }
  EXPECT_TRUE(store.is_recorded_as_lossless());
}

TEST(LosslessRepairOfALog, LetsGoOfABackupThatLacksTheFirstSegment) {
  RepairedStore log("log");
  done(log.disk.erase(log.segment(0)));
  ASSERT_EQ(log.night(), "");
  ASSERT_TRUE(is_filled_completely(log.repair({{"fill-from", "/backups"}})));
  log.append(3);
  log.night();
  EXPECT_EQ(log.warning, "");
  EXPECT_EQ(log.backups(), 1U);
}

TEST(LosslessRepairOfALog, AFillThatLeavesRecordsInTheBackupIsNone) {
  RepairedStore log("log");
  log.harm_record();
  const std::string last = log.segment(9);
  done(log.disk.erase(last));
  done(log.disk.erase(io::join(io::split_path(last).parent, "committed_end")));
  done(log.disk.erase(log.path_of(".varve-counts")));
  const SalvageReport report = log.repair({{"fill-from", "/backups"}});
  ASSERT_THAT(fill_list(report, "unfilled"), ::testing::Not(::testing::IsEmpty()));
  EXPECT_FALSE(log.is_recorded_as_lossless());
}

TEST(LosslessRepairOfAnArchive, ALostNoteOfRetentionBringsNoExpiredSegmentBack) {
  for (const bool is_missing : {true, false}) {
    BackedUpStore feed("jss");
    feed.put("varve-record.lock", "");
    for (int segments = 0; segments < 3; ++segments) {
      feed.append_segment(8);
    }
    feed.back_up();
    const std::string expired = feed.segment(0);
    done(feed.disk.erase(expired));
    done(jss::record_removed_segment(*done(feed.disk.open_directory(feed.k_path)), {0, 8},
                                     io::split_path(feed.segment(0)).name));
    feed.back_up();
    const auto intact = feed.files_of();
    feed.put("varve-retention.json", "{");
    done(is_missing ? feed.disk.erase(feed.path_of("varve-retention.json")) : Result<void>());
    EXPECT_THAT(done(feed.fill(feed.disk, {{"fill-from", "/backups"}})).detail.text(),
                ::testing::Not(::testing::HasSubstr(io::split_path(expired).name)));
    EXPECT_FALSE(feed.exists(expired));
    EXPECT_EQ(feed.files_of().at("varve-retention.json"), intact.at("varve-retention.json"));
  }
}

TEST(LosslessRepairOfAQueue, ACutEndIsNone) {
  RepairedStore queue("tay2");
  const std::string last = queue.segment(9);
  done(queue.disk.set_size(last, done(queue.disk.identity_of(last)).size_bytes - 20));
  queue.repair({{"hold", "1"}});
  EXPECT_FALSE(queue.is_recorded_as_lossless());
}

// A mount point keeps its creation time, so only its journal and its originals show a repair.
TEST(LosslessRepairInAMountPoint, IsRecordedInsideAndExcusesNoLaterOne) {
  for (const char* const kind : {"log", "tay2", "jss"}) {
    SCOPED_TRACE(kind);
    RepairedStore store(kind);
    const std::string kept =
        store.path_of(store.kind == "tay2" ? "epochs/varve" : "varve") + ".before-salvage-2030010";
    const model::StoreHistory before = store.history();
    done(store.disk.add_directory(kept + "1T000000Z"));
    EXPECT_TRUE(model::changes_between(before, store.history()).has_lossy_event);

    constexpr std::int64_t k_time_of_original_us = 1'893'456'000'000'000;
    done(model::stage_journal(
        store.disk, store.k_path, store.k_path, true,
        {{.loss = model::StoreEvent::Loss::none, .time_us = k_time_of_original_us}}));
    EXPECT_TRUE(store.is_clean(store.disk));
    EXPECT_FALSE(model::changes_between(before, store.history()).may_have_lost_records());

    done(store.disk.add_directory(kept + "2T000000Z"));
    EXPECT_TRUE(model::changes_between(before, store.history()).has_lossy_event);
  }
}

}  // namespace
}  // namespace varve::test
