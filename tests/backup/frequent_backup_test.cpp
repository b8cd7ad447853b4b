// SPDX-License-Identifier: MIT OR Apache-2.0
// A backup every few minutes: what `--keep-daily` keeps, and what one run reads and writes.
#include <gmock/gmock.h>

#include <fstream>

#include "arena/log/consumer.hpp"
#include "engine/backup/hashing_files.hpp"
#include "engine/tree_copy.hpp"
#include "store/backup/prune_plan.hpp"
#include "tests/backup/written_store.hpp"
#include "tests/support.hpp"

namespace varve::test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr std::int64_t k_day_minutes = 24 * 60;

TEST(DailyBackups, OnlyDaysWithAVerifiedBackupCount) {
  const auto marked = [](std::uint64_t days, std::optional<std::int64_t> today) {
    std::vector<store::BackupFacts> backups;
    for (const auto& [verified, day] :
         {std::pair{true, 9}, {false, 8}, {false, 5}, {true, 5}, {true, 5}, {true, 9}, {true, 1}}) {
      backups.push_back({.verified = verified, .day = day});
    }
    store::mark_periods(backups, &store::BackupFacts::day, days, today);
    std::string out;
    for (const store::BackupFacts& facts : backups) {
      out += facts.is_last_of_period ? 'x' : '-';
    }
    return out;
  };
  EXPECT_EQ(marked(1, 9), "-------");
  EXPECT_EQ(marked(2, 9), "---x---");
  EXPECT_EQ(marked(3, 9), "---x--x");
  EXPECT_EQ(marked(3, 10), "x--x---");
  EXPECT_EQ(marked(2, std::nullopt), "x--x---");
}

// Runs `varve verify --max-age` on a copy of the backups.
RunResult run_monitor_on(WrittenStore& store) {
  const ScratchDirectory scratch;
  for (const std::string& name : store.disk.paths("/b")) {
    if (name.ends_with('/')) {
      fs::create_directories(scratch.path() / name);
    } else {
      std::ofstream(scratch.path() / name) << base::as_text(done(store.disk.get("/b/" + name)));
    }
  }
  return run_command({VARVE_TEST_TOOL, "verify", "--max-age", "9999d", scratch.path().string()});
}

// Changes bytes of the first record, wherever the store has it.
void damage_first_record(WrittenStore& store) {
  std::vector<std::string> names = store.disk.paths(store.k_path);
  for (const std::string& name : store.book ? std::vector<std::string>{""} : names) {
    const std::string path = model::path_in(store.k_path, name);
    const base::Bytes bytes = store.disk.get(path).value_or(base::Bytes());
    const std::string_view text = base::as_text(bytes);
    for (auto at = text.find("text-1-"); at != text.npos; at = text.find("text-1-", at + 1)) {
      done(store.disk.rot(path, at, base::as_bytes(std::string_view("oops"))));
    }
  }
}

class FrequentBackups : public ::testing::TestWithParam<std::string> {};
INSTANTIATE_TEST_SUITE_P(, FrequentBackups, ::testing::Values("arena", "tay", "kladde"),
                         [](const auto& test) { return test.param; });

TEST_P(FrequentBackups, StayBoundedAndKeepTheLastBeforeAWipe) {
  const std::uint64_t runs = small_run() ? 60 : 600;
  const std::uint64_t runs_per_day = runs / 12;
  const std::uint64_t wiped_after = runs / 4 + 2;
  WrittenStore store(GetParam());
  std::string before_wipe;
  for (std::uint64_t run = 1; run <= runs; ++run) {
    store.write(1);
    if (run % 23 == 0) {
      store.tidy_up();
    }
    const std::string made = store.back_up(run % runs_per_day == 0 ? k_day_minutes : 1);
    ASSERT_EQ(store.warning.empty(), run <= wiped_after) << run << ' ' << store.warning;
    // Those of a queue with another id do not expire.
    ASSERT_LE(store.numbers().size(), GetParam() == "tay" ? 2 * (12 + 6U) : 12 + 6 + 1U) << run;
    if (run == wiped_after) {
      EXPECT_EQ(run_monitor_on(store).exit_code, 0);
      before_wipe = made;
      store.wipe();
    }
  }
  EXPECT_TRUE(store.exists(before_wipe));
  for (std::uint64_t day = 1; day <= 6; ++day) {
    EXPECT_THAT(store.numbers(), ::testing::Contains(runs - (day - 1) * runs_per_day - 1));
  }
  EXPECT_THAT(store.numbers(), ::testing::Not(::testing::Contains(runs - 6 * runs_per_day - 1)));
  const RunResult monitor = run_monitor_on(store);
  EXPECT_EQ(monitor.exit_code, 2);
  EXPECT_THAT(monitor.out, HasSubstr(io::split_path(before_wipe).name));
  // Deleting it accepts the loss, although earlier backups have those records too.
  done(store.disk.erase(before_wipe));
  store.back_up();
  EXPECT_EQ(run_monitor_on(store).exit_code, 0);
}

TEST_P(FrequentBackups, ADeletedHoldDoesNotPassToTheBackupBeforeIt) {
  WrittenStore store(GetParam());
  store.series = {"/b", 4, 2};
  std::string before_wipe;
  for (int run = 0; run < 4; ++run) {
    store.write(2);
    before_wipe = store.back_up();
  }
  store.wipe();
  store.back_up();
  done(store.disk.erase(before_wipe));
  for (int run = 0; run < 4; ++run) {
    store.back_up();
    EXPECT_THAT(done(store::list_series(store.disk, "/b")),
                ::testing::Each(::testing::Field(&store::SeriesEntry::held, false)));
  }
}

TEST_P(FrequentBackups, OfADamagedStoreDoNotPileUp) {
  WrittenStore store(GetParam(), 1 << 20);
  store.series = {"/b", 1, 1};
  store.write(200, 200);
  if (store.book) {
    store.tidy_up();
  }
  store.back_up();
  damage_first_record(store);
  for (int run = 2; run <= 16; ++run) {
    const auto report = store.try_backup(run == 6 || run == 10 ? k_day_minutes : 5);
    ASSERT_EQ(report.error().reason, "backup-unverified");
  }
  EXPECT_THAT(store.numbers(), ElementsAre(1, 2, 5, 9, 14, 15, 16));
}

TEST_P(FrequentBackups, ADailyOneExpiresAlthoughTheStoreHasMovedSince) {
  WrittenStore store(GetParam());
  store.series = {"/b", 2, 3};
  store.write(5);
  const std::string daily = store.back_up();
  store.write(5);
  store.back_up(k_day_minutes);
  store.close();
  io::SimulatedFileSystem other_disk;
  done(other_disk.copy_from(store.disk, store.k_path, "/moved"));
  done(store.disk.erase(store.k_path));
  done(store.disk.copy_from(other_disk, "/moved", store.k_path));
  store.open();
  for (int run = 0; run < 9; ++run) {
    store.write(5);
    store.back_up(run % 4 == 3 ? k_day_minutes : 5);
    store.tidy_up();
    ASSERT_EQ(store.warning, "") << run;
  }
  EXPECT_FALSE(store.exists(daily));
}

TEST_P(FrequentBackups, OneThatWasWrittenToStays) {
  for (const bool is_daily : {false, true}) {
    WrittenStore store(GetParam());
    store.series = {"/b", is_daily ? 1U : 3U, 2};
    store.write(3);
    const std::string used = store.back_up();
    store.back_up(is_daily ? k_day_minutes : 5);
    if (store.log) {
      done(done(arena::Journal::open(store.disk, used + "/store", {}))->append(base::Bytes(9)));
    } else if (store.book) {
      auto book = done(WrittenStore::Book::open(store.disk, used + "/store"));
      done(book.root().put("only", "here"));
      done(book.close());
    } else {
      const auto queue = done(store.format.open_appender(store.disk, used + "/store", {}));
      done(queue->append_line(store.format.probe_record(99, "only here")->line));
      done(queue->close());
    }
    for (int run = 0; run < 3; ++run) {
      store.back_up(k_day_minutes);
    }
    EXPECT_TRUE(store.exists(used)) << is_daily;
  }
}

TEST_P(FrequentBackups, ARunReadsTheStoreAndTheNewBackupAboutOnce) {
  constexpr std::uint64_t k_record_bytes = 1000;
  for (const std::uint64_t records : {1000U, 3000U}) {
    // A log's segments are a sixteenth of it by default.
    WrittenStore store(GetParam(), records * k_record_bytes / 16);
    store.series.keep_last = 2;
    store.write(records, k_record_bytes);
    if (store.log) {
      done(arena::Consumer::open(store.disk, store.k_path, "mailer"));
    } else {
      store.tidy_up();
    }
    std::uint64_t written = 0;
    std::string made;
    for (int run = 0; run < 4; ++run) {
      store.write(1);
      store.counted.take_count();
      written = store.counted.written_bytes();
      made = store.back_up();
    }
    ASSERT_THAT(store.numbers(), ElementsAre(3, 4));
    double size = 0;
    for (const std::string& name : store.disk.paths(made)) {
      size += static_cast<double>(done(store.disk.identity_of(made + '/' + name)).allocated_bytes);
    }
    const double read = static_cast<double>(store.counted.take_count()) / size;
    const double copied = static_cast<double>(store.counted.written_bytes() - written) / size;
    EXPECT_LT(read, store.log ? 2.5 : 4.0) << records;
    EXPECT_LT(copied, store.log ? 0.1 : 1.1) << records;
    EXPECT_GT(read, 1.9) << records;  // or a check is gone
  }
}

TEST(HashingWhileReading, AnyOrderGivesTheHashAndReadsEachByteOnce) {
  io::SimulatedFileSystem disk;
  base::Bytes bytes(1000);
  std::ranges::generate(bytes, [next = 0]() mutable { return static_cast<std::byte>(++next / 3); });
  done(disk.put("/f", bytes));
  const std::string expected =
      done(model::sha256_of_prefix(*done(disk.open_file("/f", io::OpenMode::read)), 1000));
  using Reads = std::vector<std::pair<std::uint64_t, std::size_t>>;
  for (const auto& [reads, repeated] : {std::pair<Reads, std::uint64_t>{{}, 0},
                                        {{{0, 1000}}, 0},
                                        {{{900, 500}, {300, 100}, {0, 300}}, 0},
                                        {{{500, 10}, {500, 90}, {0, 520}, {10, 5}}, 35}}) {
    CountingFileSystem counted(disk);
    model::HashingFiles files(counted);
    for (const auto& [offset, length] : reads) {
      base::Bytes buffer(length);
      done(done(files.open_file("/f", io::OpenMode::read))->read_at(buffer, offset));
    }
    const auto file = done(files.open_file("/f", io::OpenMode::read));
    EXPECT_EQ(done(model::sha256_after_reading(*file, 1000)), expected);
    EXPECT_EQ(counted.take_count(), 1000 + repeated);
    EXPECT_NE(done(model::sha256_after_reading(*file, 999)), expected);
  }
}

// A document of 300 entries, and its backup, which has changes in its journal.
class ReplacedDocument : public ::testing::Test {
 protected:
  void SetUp() override {
    store_.series = {"/b", 1};
    store_.write(290, 80);
    store_.tidy_up();
    store_.write(5, 80);
    older_ = done(store_.disk.get(store_.k_path));
    store_.write(5, 80);
    backup_ = store_.back_up();
    store_.close();
  }

  // Whether the backup outlives a new file with these bytes, and a day's work on it.
  bool keeps_backup_after(const base::Bytes& bytes) {
    done(store_.disk.erase(store_.k_path));
    if (!bytes.empty()) {
      done(store_.disk.put(store_.k_path, bytes));
    }
    store_.open();
    for (std::uint64_t round = 1; round <= 4; ++round) {
      store_.write(100, 80);
      done(store_.book->root().put(store_.key(round), "changed"));
      done(store_.book->root().erase(store_.key(round + 10)));
      store_.tidy_up();
    }
    store_.back_up();
    return store_.exists(backup_);
  }

  WrittenStore store_{"kladde"};
  base::Bytes older_;
  std::string backup_;
};

TEST_F(ReplacedDocument, AMoveIsNoLoss) {
  EXPECT_FALSE(keeps_backup_after(done(store_.disk.get(store_.k_path)))) << store_.warning;
}
TEST_F(ReplacedDocument, ACopyFromEarlierInTheJournalIs) {
  EXPECT_TRUE(keeps_backup_after(older_));
}
TEST_F(ReplacedDocument, AWipeIs) { EXPECT_TRUE(keeps_backup_after({})); }

// As `cp` does, this keeps the file and its creation time.
void overwrite_in_place(WrittenStore& store, const base::Bytes& bytes) {
  const auto file = done(store.disk.open_file(store.k_path, io::OpenMode::read_write));
  done(file->truncate(0));
  done(file->write_at(bytes, 0));
}

TEST_F(ReplacedDocument, NewerRecordsInTheJournalHideNoOverwrite) {
  overwrite_in_place(store_, older_);
  store_.open();
  store_.write(20);
  store_.back_up();
  EXPECT_TRUE(store_.exists(backup_));
}

TEST_F(ReplacedDocument, NorDoThoseOfTheNewerHeader) {
  overwrite_in_place(store_, older_);
  store_.open();
  store_.write(20);
  store_.tidy_up();
  store_.back_up();
  EXPECT_TRUE(store_.exists(backup_));
}

TEST(BackupsOfADocument, AFlagThatAnOlderCopyHasTooShowsNoMove) {
  WrittenStore store("kladde");
  store.series = {"/b", 1};
  const auto run_program = [&store](std::uint64_t entries) {
    done(store.book->root().put("state", "running"));
    store.write(entries);
    store.tidy_up();
    done(store.book->root().put("state", "stopped"));
    store.close();
  };
  run_program(10);
  const base::Bytes older = done(store.disk.get(store.k_path));
  store.open();
  run_program(2);
  const std::string backup = store.back_up();
  done(store.disk.erase(store.k_path));
  done(store.disk.put(store.k_path, older));
  for (int run = 0; run < 3; ++run) {
    store.open();
    run_program(1);
  }
  store.back_up();
  EXPECT_TRUE(store.exists(backup));
}

TEST(BackupsOfADocument, AnEndedHoldDoesNotReturnWhenItsBackupExpires) {
  WrittenStore store("kladde");
  store.series = {"/b", 4};
  const auto add_entry = [&store] {
    store.open();
    store.write(1);
    store.close();
    return done(store.disk.get(store.k_path));
  };
  store.close();
  const base::Bytes older = add_entry();
  const base::Bytes newer = add_entry();
  const std::string backup = store.back_up();
  overwrite_in_place(store, older);
  store.back_up();
  ASSERT_THAT(store.warning, HasSubstr("has lost"));
  overwrite_in_place(store, newer);
  for (int run = 0; run < 4; ++run) {
    store.back_up();
    EXPECT_EQ(store.warning, "") << run;
    add_entry();
  }
  EXPECT_FALSE(store.exists(backup));
}

}  // namespace
}  // namespace varve::test
