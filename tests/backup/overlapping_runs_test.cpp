// SPDX-License-Identifier: MIT OR Apache-2.0
// What happens during a run of `backup --into` never makes a later run suspect a loss.
#include <gmock/gmock.h>

#include <chrono>
#include <fstream>
#include <thread>

#include "engine/backup/backup_name.hpp"
#include "store/backup/restore.hpp"
#include "tay/queue/files/terms_file.hpp"
#include "tests/backup/written_store.hpp"
#include "tests/support.hpp"

namespace varve::test {
namespace {

using ::testing::IsEmpty;

// Backs `store` up, and calls `intrude` before the run's call with this number, among those that
// open, list or rename something. False if the run has fewer.
bool back_up_with_intruder(WrittenStore& store, std::uint64_t number,
                           const std::function<void()>& intrude) {
  std::uint64_t calls = 0;
  store.disk.set_hook([&](const io::Call& call) {
    const bool counts = call.kind == io::CallKind::open || call.kind == io::CallKind::list ||
                        call.kind == io::CallKind::rename;
    if (counts && calls++ == number) {
      intrude();
    }
  });
  store.back_up();
  store.disk.set_hook(nullptr);
  return calls > number;
}

// Takes as many further backups as it needs to replace all.
void expect_quiet_series(WrittenStore& store) {
  EXPECT_THAT(store.warning, IsEmpty());
  for (std::uint64_t run = 0; run < *store.series.keep_last; ++run) {
    store.write(1);
    store.back_up();
    EXPECT_THAT(store.warning, IsEmpty());
  }
  EXPECT_EQ(done(done(store.disk.open_directory("/b"))->list()).size(), *store.series.keep_last);
}

std::uint64_t call_step() { return small_run() ? 13 : 1; }

class OverlappingRuns : public ::testing::TestWithParam<std::string> {};
INSTANTIATE_TEST_SUITE_P(, OverlappingRuns, ::testing::Values("arena", "tay", "kladde"),
                         [](const auto& test) { return test.param; });

TEST_P(OverlappingRuns, ARunThatIsOvertakenNeverPublishesItsOlderCopyAsTheNewer) {
  for (const std::uint64_t keep_last : {1, 2}) {
    bool has_intruded = true;
    for (std::uint64_t call = 0; has_intruded && !HasFailure(); call += call_step()) {
      SCOPED_TRACE("keep " + std::to_string(keep_last) + ", call " + std::to_string(call));
      WrittenStore store(GetParam());
      store.series = {"/b", keep_last};
      for (int run = 0; run < 2; ++run) {
        store.write(1);
        store.back_up();
      }
      has_intruded = back_up_with_intruder(store, call, [&store, call] {
        store.write(1);
        store.back_up(static_cast<std::int64_t>(call % 2));  // also within the same second
        EXPECT_THAT(store.warning, IsEmpty());
      });
      const std::vector<std::uint64_t> numbers = store.numbers();
      EXPECT_EQ(std::ranges::adjacent_find(numbers), numbers.end());
      expect_quiet_series(store);
    }
  }
}

TEST_P(OverlappingRuns, ARunThatIsOvertakenTwiceReportsTheLaterBackup) {
  WrittenStore store(GetParam());
  store.write(1);
  std::vector<std::string> rivals;
  store.disk.set_hook([&](const io::Call& call) {
    if (call.kind == io::CallKind::write && call.path.ends_with("SHA256SUMS")) {
      store.write(1);
      rivals.push_back(store.back_up());
    }
  });
  const std::string reported = store.back_up();
  ASSERT_EQ(rivals.size(), 2U);
  EXPECT_EQ(reported, rivals.back());
  EXPECT_THAT(store.numbers(), ::testing::ElementsAre(1, 2));
}

TEST_P(OverlappingRuns, ARestoreAtAnyMomentOfARunIsAnAcceptedLoss) {
  bool has_intruded = true;
  for (std::uint64_t call = 0; has_intruded && !HasFailure(); call += call_step()) {
    SCOPED_TRACE(call);
    WrittenStore store(GetParam());
    store.write(2);
    const std::string older = store.back_up();
    store.write(2);
    store.close();
    has_intruded = back_up_with_intruder(store, call, [&] {
      done(store::restore(formats(), store.disk, {older, store.k_path, true, store.request}));
    });
    const std::string newest = store.back_up();
    for (const store::SeriesEntry& entry : done(store::list_series(store.disk, "/b"))) {
      EXPECT_FALSE(store::has_unaccepted_loss(store.disk, entry, newest)) << entry.name;
    }
  }
}

TEST_P(OverlappingRuns, ABackupIsReadOnlyBeforeItHasAName) {
  WrittenStore store(GetParam());
  store.write(3);
  store.disk.set_trace(true);
  const std::string made = store.back_up();
  std::uint64_t staged_reads = 0;
  for (const io::Call& call : store.disk.trace()) {
    EXPECT_FALSE(call.path.contains(model::k_unverified_suffix)) << call.path;
    if (call.kind == io::CallKind::read && call.path.starts_with("/b/") &&
        !call.path.ends_with("backup.json")) {
      EXPECT_FALSE(call.path.starts_with(made)) << call.path;
      ++staged_reads;
    }
  }
  EXPECT_NE(staged_reads, 0U);
}

TEST_P(OverlappingRuns, AnUnverifiedBackupThatVerifiesGetsItsName) {
  WrittenStore store(GetParam());
  store.series = {"/b", 4};
  std::vector<std::string> made;
  for (int run = 0; run < 3; ++run) {
    store.write(3);
    store.tidy_up();
    made.push_back(store.back_up());
  }
  const auto home = done(store.disk.open_directory("/b"));
  for (const std::string& killed : {made[1], made[2]}) {
    const std::string name = io::split_path(killed).name;
    done(home->rename(name, *home, name + std::string(model::k_unverified_suffix)));
  }
  store.write(3);
  store.tidy_up();
  store.back_up();
  EXPECT_TRUE(store.exists(made[1]) && store.exists(made[2]));
  expect_quiet_series(store);
}

TEST(TermsAndBackup, LockedJobsAtAnyMomentOfARunAreNoLoss) {
  bool has_intruded = true;
  for (std::uint64_t call = 0; has_intruded && !HasFailure(); ++call) {
    SCOPED_TRACE(call);
    WrittenStore store("tay");
    store.series = {"/b", 1};
    const auto root = done(store.disk.open_directory(store.k_path));
    tay::TermsFile terms(*root);
    std::uint64_t inserted_at = 0;
    // The second entry says that the first is durable.
    const auto add_locks = [&] {
      for (int entry = 0; entry < 2; ++entry) {
        done(terms.put(tay::Id{std::byte{1}}, ++inserted_at, {.lock = "account"}));
        done(terms.sync());
      }
    };
    add_locks();
    store.back_up();
    has_intruded = back_up_with_intruder(store, call, add_locks);
    EXPECT_THAT(store.warning, IsEmpty());
  }
}

TEST(PurgeAndBackup, APurgeAtAnyMomentOfARunIsNoLoss) {
  bool has_intruded = true;
  for (std::uint64_t call = 0; has_intruded && !HasFailure(); ++call) {
    SCOPED_TRACE(call);
    WrittenStore store("kladde");
    store.series = {"/b", 2};
    store.write(4);
    store.back_up();
    // No comparison of the entries could take this for the same document.
    for (std::uint64_t number = 1; number <= 4; ++number) {
      done(store.book->root().erase(WrittenStore::key(number)));
    }
    store.write(1);
    store.tidy_up();
    has_intruded = back_up_with_intruder(store, call, [&store] { done(store.book->purge()); });
    expect_quiet_series(store);
  }
}

// Only a real file system has creation times.
TEST(PurgeAndBackup, ABackupDuringAPurgeIsNotOfAnotherStore) {
  const ScratchDirectory scratch;
  const std::string path = scratch.path() / "book";
  auto book = done(WrittenStore::Book::open_evolving(path));
  done(book.root().put("secret", "value"));
  done(book.flush());
  const auto back_up = [&] {
    return done(store::backup_into(*find_format("kladde"), io::posix_file_system(), path,
                                   {scratch.path() / "b", 1}, {}));
  };
  std::ofstream(scratch.path() / ".book.new").close();         // the purge takes this file up
  std::this_thread::sleep_for(std::chrono::milliseconds(30));  // more than a tick of their clock
  back_up();
  done(book.root().erase("secret"));
  done(book.purge());
  EXPECT_EQ(back_up().detail.find("warning"), nullptr);
  EXPECT_EQ(done(store::list_series(io::posix_file_system(), scratch.path() / "b")).size(), 1U);
}

}  // namespace
}  // namespace varve::test
