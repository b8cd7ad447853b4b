// SPDX-License-Identifier: MIT OR Apache-2.0
// What a repair, or a user who names the wrong path, learns about a directory of backups.
#include "store/backup/store_backups.hpp"

#include <gmock/gmock.h>

#include "store/open.hpp"
#include "tests/backup/backed_up_store.hpp"
#include "varve/repair.hpp"

namespace varve::test {
namespace {

using model::Kinship;

class StoreWithBackups : public BackedUpStore {
 public:
  using BackedUpStore::BackedUpStore;

  std::vector<store::StoreBackup> listed() {
    return done(store::backups_of(format, disk, k_path, "/backups"));
  }
  Kinship kinship(std::size_t index) {
    return done(store::kinship_of(format, disk, k_path, listed().at(index), k_options));
  }
  bool lacks_records_of(std::size_t index) {
    return done(store::has_lost_records(format, disk, k_path, listed().at(index), k_options));
  }
  std::string warning_of_restore(const std::string& backup) {
    WriteRequest request = writing();
    request.dry_run = true;
    return done(store::restore(formats(), disk, {backup, k_path, true, request})).doubt;
  }

 private:
  static inline const OpenOptions k_options{.threads = 1, .options = {}};
};

TEST(BackupsOfAStore, EachHasItsPlaceInTheStoresHistory) {
  for (const char* const kind : {"log", "tay2", "jss", "kladde"}) {
    SCOPED_TRACE(kind);
    StoreWithBackups store(kind);
    store.append(3);
    const std::string older = store.night(9);
    store.append(3);
    const std::string newer = store.night(9);
    ASSERT_EQ(store.listed().size(), 2U);
    EXPECT_EQ(store.listed()[0].path, newer + "/store");
    EXPECT_TRUE(store.listed()[0].is_of_this_path);
    EXPECT_FALSE(store.listed()[0].changes.has_event);
    EXPECT_EQ(store.kinship(0), Kinship::continued);
    EXPECT_FALSE(store.lacks_records_of(0));

    store.replace_by(older);
    EXPECT_TRUE(store.listed()[0].changes.is_abandoned);
    EXPECT_EQ(store.kinship(0), Kinship::ahead);
    store.append(5);
    EXPECT_EQ(store.kinship(0), Kinship::parted);
    EXPECT_EQ(store.kinship(1), Kinship::continued);
    EXPECT_FALSE(store.lacks_records_of(1));
    EXPECT_EQ(store.warning_of_restore(older), "");
    EXPECT_THAT(store.warning_of_restore(newer), ::testing::HasSubstr("of another history"));
  }
}

TEST(BackupsOfAStore, ShowALastSegmentThatWasDeleted) {
  StoreWithBackups feed("jss");
  feed.append_segment(3);
  feed.append(3);
  feed.night();
  done(feed.disk.erase(feed.segment(1)));
  ASSERT_TRUE(feed.is_clean(feed.disk));
  EXPECT_EQ(feed.kinship(0), Kinship::ahead);
  EXPECT_TRUE(feed.lacks_records_of(0));
}

TEST(BackupsOfAStore, OneThatCannotBeReadIsNamedAndPassedOver) {
  StoreWithBackups log("log");
  const std::string older = log.night(2);
  const std::string newer = log.night(2);
  const RepairRequest request{.backups = "/backups", .files = &log.disk, .threads = 1};
  done(log.disk.make_unreadable(newer + "/backup.json", 0));
  const RepairReport report = done(repair(log.k_path, request));
  EXPECT_EQ(report.backups_found, 1U);
  EXPECT_THAT(report.consequences.back().message, ::testing::StartsWith(newer + " is passed over"));
  done(log.disk.make_unreadable(older + "/backup.json", 0));
  EXPECT_EQ(repair(log.k_path, request).error().code, ErrorCode::io);
}

TEST(BackupsOfAStore, TheirDirectoryIsNoStoreAndSaysWhatToRun) {
  for (const char* const kind : {"log", "tay2", "jss", "kladde"}) {
    BackedUpStore store(kind);
    store.night(2);
    const std::string newest = store.night(2);
    const Error error = store::locate(formats(), store.disk, "/backups").error();
    EXPECT_EQ(error.code, ErrorCode::not_a_store);
    EXPECT_THAT(
        error.message,
        ::testing::EndsWith("but backups; name one of them, such as " + newest +
                            ", or run `varve repair STORE --restore /backups`; `varve verify "
                            "/backups --max-age 2d` checks the newest of each store"));
  }
}

TEST(NightlyBackup, OfAQueueWhoseLastSegmentLacksItsHeaderDoesNotVerify) {
  BackedUpStore queue("tay2");
  queue.append_segment(2);
  queue.append(2);
  const std::string good = queue.night();
  done(queue.disk.set_size(queue.segment(1), 10));
  EXPECT_EQ(queue.night(), "");
  EXPECT_TRUE(queue.exists(good));
}

}  // namespace
}  // namespace varve::test
