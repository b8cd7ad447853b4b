// SPDX-License-Identifier: MIT OR Apache-2.0
// `backup --follow` on a simulated disk, with a clock that only its waits advance.
#include <gmock/gmock.h>

#include "store/backup/backup_follower.hpp"
#include "tests/backup/written_store.hpp"
#include "tests/support.hpp"

namespace varve::test {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

// Shows the backups as another kind of volume would.
class BackupVolume final : public io::ForwardingFileSystem {
 public:
  using ForwardingFileSystem::ForwardingFileSystem;
  Result<io::FileIdentity> identity_of(const std::string& path) override {
    auto found = inner().identity_of(path);
    if (found && path.starts_with("/b")) {
      found->device += is_unmounted ? 1 : 0;
      found->mode |= granted_mode;
    }
    return found;
  }
  bool is_unmounted = false;
  std::uint32_t granted_mode = 0;
};

class FollowedStore final : public store::FollowerHost, public WrittenStore {
 public:
  struct Run {
    std::chrono::seconds at;
    std::optional<Error> error;
  };

  explicit FollowedStore(const std::string& name) : WrittenStore(name) { write(3); }

  // Calls `each_second` with the time since the start.
  Result<void> follow(std::chrono::seconds duration,
                      std::function<void(std::chrono::seconds)> each_second = {}) {
    end_ = elapsed_ + duration;
    each_second_ = std::move(each_second);
    return store::follow_into(format, volume, k_path, series, request, *this);
  }

  // The seconds at which the runs have succeeded, or else failed.
  std::vector<std::int64_t> times(bool has_failed = false) const {
    std::vector<std::int64_t> out;
    for (const Run& run : runs) {
      if (run.error.has_value() == has_failed) {
        out.push_back(run.at.count());
      }
    }
    return out;
  }

  bool wait(std::chrono::microseconds time) override {
    const auto before = std::chrono::floor<std::chrono::seconds>(elapsed_);
    elapsed_ += time;
    clock.advance_ns(std::chrono::nanoseconds(time).count());
    for (auto second = before + 1s; second <= elapsed_ && each_second_; ++second) {
      each_second_(second);
    }
    return elapsed_ < end_;
  }
  store::BackupCost spent() override { return {0us, counted.written_bytes() * write_factor}; }
  void report(const Result<WriteReport>& run, std::chrono::microseconds /*wait*/) override {
    runs.push_back({std::chrono::floor<std::chrono::seconds>(elapsed_), std::nullopt});
    if (!run) {
      runs.back().error = run.error();
    } else if (const Json* const said = run->detail.find("warning")) {
      warning = *said->as_text();
    }
  }

  BackupVolume volume{counted};
  std::uint64_t write_factor = 1;  // makes a small store as expensive as a large one
  std::vector<Run> runs;

 private:
  std::chrono::microseconds elapsed_{0};
  std::chrono::microseconds end_{0};
  std::function<void(std::chrono::seconds)> each_second_;
};

class BackupFollowing : public ::testing::TestWithParam<std::string> {};
INSTANTIATE_TEST_SUITE_P(, BackupFollowing, ::testing::Values("arena", "tay", "kladde"),
                         [](const auto& test) { return test.param; });

TEST_P(BackupFollowing, AChangeIsBackedUpWithinASecondAndAnIdleStoreEveryFiveMinutes) {
  FollowedStore store(GetParam());
  done(store.follow(700s, [&](auto at) { store.write(at == 10s || at == 20s ? 1 : 0); }));
  EXPECT_THAT(store.times(), ElementsAre(0, 10, 20, 320, 620));
}

TEST_P(BackupFollowing, TheNewestTwoStayAndTheLastOfEachSlot) {
  FollowedStore store(GetParam());
  store.series = {"/b", 3};
  done(store.follow(1450s, [&](auto at) {
    if (at % 60s == 0s) {
      store.write(2);
      store.tidy_up();
    }
  }));
  // A run a minute, five in each slot.
  ASSERT_THAT(store.times(), SizeIs(25));
  EXPECT_THAT(store.numbers(), ElementsAre(15, 20, 24, 25));
  EXPECT_THAT(store.warning, IsEmpty());
}

TEST_P(BackupFollowing, TheLastBackupBeforeAWipeOutlastsItsSlot) {
  FollowedStore store(GetParam());
  store.series = {"/b", 1};
  done(store.follow(20s, [&](auto at) {
    if (at == 5s) {
      store.wipe();
    }
    store.write(1);
  }));
  EXPECT_THAT(store.numbers(), ::testing::Contains(5U));
  EXPECT_THAT(store.warning, HasSubstr("store-000005-"));
}

TEST_P(BackupFollowing, ItContinuesAfterAFullDisk) {
  FollowedStore store(GetParam());
  done(store.follow(10s, [&](auto at) {
    if (at == 2s) {
      store.write(1);
      store.disk.limit_space(0);
    } else if (at == 5s) {
      store.disk.limit_space(std::nullopt);
    }
  }));
  EXPECT_THAT(store.times(true), ElementsAre(2, 3, 4));
  EXPECT_THAT(store.times(), ElementsAre(0, 5));
}

TEST(BackupFollower, WithoutALimitEveryDayKeepsItsLastBackup) {
  FollowedStore store("tay");
  store.series = {"/b", std::nullopt};
  for (int day = 0; day < 15; ++day) {
    store.back_up(24 * 60);
    store.back_up(0);
  }
  done(store.follow(3s, [&](auto) { store.write(1); }));
  std::vector<std::uint64_t> expected;
  for (std::uint64_t day = 1; day < 15; ++day) {
    expected.push_back(2 * day);
  }
  expected.insert(expected.end(), {32, 33});
  EXPECT_EQ(store.numbers(), expected);
}

TEST(BackupFollower, ADamagedStoreIsCopiedEveryFiveMinutesUntilItIsReplaced) {
  FollowedStore store("kladde");
  store.tidy_up();
  store.close();
  const std::vector<std::byte> intact = done(store.disk.get(store.k_path));
  const std::size_t place = base::as_text(intact).find("text-2-");
  done(store.follow(1900s, [&](auto at) {
    if (at == 2s) {
      done(store.disk.rot(store.k_path, place, base::as_bytes("rot")));
    } else if (at == 1850s) {
      EXPECT_THAT(store.numbers(), ElementsAre(1, 2, 5, 6, 7));
      done(store.disk.erase(store.k_path));
      done(store.disk.put(store.k_path, intact));
    }
  }));
  EXPECT_THAT(store.times(true), ElementsAre(300, 600, 900, 1200, 1500, 1800));
  EXPECT_THAT(store.times(), ElementsAre(0, 1850));
}

TEST(BackupFollower, AStoreMayVanishForAWhileButNotBeMissingAtTheStart) {
  FollowedStore store("tay");
  store.close();
  const auto home = done(store.disk.open_directory("/data"));
  done(store.follow(6s, [&](auto at) {
    if (at == 2s || at == 4s) {
      done(at == 2s ? home->rename("store", *home, "away") : home->rename("away", *home, "store"));
    }
  }));
  EXPECT_THAT(store.times(true), ElementsAre(2, 3));
  EXPECT_THAT(store.times(), ElementsAre(0, 4));
  done(store.disk.erase(store.k_path));
  EXPECT_FALSE(store.follow(6s));
}

TEST(BackupFollower, ItStopsWhenTheDirectoryIsOnAnotherFileSystem) {
  FollowedStore store("tay");
  const auto ended = store.follow(10s, [&](auto at) {
    store.volume.is_unmounted = at >= 3s;
    store.write(1);
  });
  ASSERT_FALSE(ended);
  EXPECT_EQ(ended.error().reason, "backup-directory-changed");
  EXPECT_THAT(store.numbers(), ElementsAre(2, 3));
}

TEST(BackupFollower, FullCopiesAreSpacedByTheirBytes) {
  FollowedStore store("kladde");
  store.write_factor = 1000;
  done(store.follow(600s, [&](auto at) { store.write(at % 5s == 0s ? 1 : 0); }));
  const std::uint64_t bytes = store.spent().written_bytes;
  const std::uint64_t last_run_bytes = 2 * bytes / store.runs.size();
  EXPECT_LT(bytes, 600 * 500'000 + last_run_bytes);
  EXPECT_GT(bytes, 600 * 400'000U);
}

TEST(BackupPace, TheLongestOfThreeWaitsAppliesUpToFiveMinutes) {
  EXPECT_EQ(store::wait_for_cost({50ms, 100'000}), 1s);
  EXPECT_EQ(store::wait_for_cost({700ms, 100'000}), 7s);
  EXPECT_EQ(store::wait_for_cost({700ms, 10'000'000}), 20s);
  EXPECT_EQ(store::wait_for_cost({1h, 0}), 5min);
  EXPECT_EQ(store::wait_for_cost({0s, 1'000'000'000'000}), 5min);
}

TEST(BackupPace, OnlyCostsThatALongerWaitWouldSaveCount) {
  constexpr std::uint64_t k_store = 10'000'000;
  store::BackupPace copies;
  EXPECT_EQ(copies.wait_after({80ms, k_store}, k_store), 1s);  // the first backup
  EXPECT_EQ(copies.wait_after({80ms, k_store}, 0), 20s);
  store::BackupPace clones;
  EXPECT_EQ(clones.wait_after({80ms, k_store}, k_store), 1s);
  EXPECT_EQ(clones.wait_after({80ms, k_store}, k_store), 1s);  // a fast writer
  EXPECT_EQ(clones.wait_after({80ms, 100'000}, 0), 1s);
  EXPECT_EQ(clones.wait_after({900ms, k_store}, 0), 1s);  // a compaction
}

TEST(BackupPrivacy, ABackupThatOthersCanReadSaysSo) {
  FollowedStore store("tay");
  const auto warning_of = [](const Result<WriteReport>& made) {
    const WriteReport report = done(made);
    const Json* const said = report.detail.find("warning");
    return said != nullptr ? *said->as_text() : "";
  };
  const auto back_up = [&] {
    return warning_of(
        store::backup_into(store.format, store.volume, store.k_path, store.series, store.request));
  };
  EXPECT_THAT(back_up(), IsEmpty());
  store.volume.granted_mode = 011;  // a mount with fmask=177
  EXPECT_THAT(back_up(), IsEmpty());
  store.volume.granted_mode = 055;
  EXPECT_THAT(back_up(), HasSubstr("other users of this machine can read the backup"));
  EXPECT_THAT(warning_of(store.format.backup(store.volume, store.k_path, "/b2", store.request)),
              HasSubstr("umask=077"));
  done(store.disk.set_mode("/", 0700));
  EXPECT_THAT(back_up(), IsEmpty());
}

}  // namespace
}  // namespace varve::test
