// SPDX-License-Identifier: MIT OR Apache-2.0
// What a varve::Log does while one of its threads is in sync(). Also for ThreadSanitizer.
#include <atomic>
#include <future>
#include <thread>

#include "arena/read/side_files.hpp"
#include "tests/arena/crash_checks.hpp"
#include "tests/arena/plain_log_support.hpp"

namespace varve::arena::test {
namespace {

// Calls log.sync(), and runs `meanwhile` while the disk works on it.
Result<void> sync_with(io::SimulatedFileSystem& files, varve::Log& log,
                       std::function<void()> meanwhile) {
  files.set_hook([&meanwhile, syncer = std::this_thread::get_id()](const io::Call& call) {
    if (call.kind == io::CallKind::sync && std::this_thread::get_id() == syncer && meanwhile) {
      std::exchange(meanwhile, nullptr)();
    }
  });
  auto synced = log.sync();
  files.set_hook(nullptr);
  return synced;
}

class PlainLogSync : public testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(log_.append("a") && log_.append_unsynced("b")); }

  // Starts `change` on another thread during a sync, and gives it time to overtake that.
  template <class Change>
  auto race_sync_with(Change change) {
    std::future<bool> changed;
    const Result<void> synced = sync_with(files_, log_, [&] {
      changed = std::async(std::launch::async, [&] { return change().has_value(); });
      EXPECT_EQ(changed.wait_for(std::chrono::milliseconds(50)), std::future_status::timeout);
    });
    return std::pair(synced.has_value(), changed.get());
  }

  std::uint64_t noted_end() {
    const StoreMap map = map_store(files_, "/log").value();
    const auto note = read_small_file(*map.live, k_committed_end_name).value();
    return parse_committed_end(note.value()).value().offset;
  }

  static constexpr std::uint64_t k_frame_bytes = k_header_bytes + 1;
  io::SimulatedFileSystem files_;
  varve::Log log_ = open_plain(files_, 1000).value();
};

TEST_F(PlainLogSync, LetsAnUnsyncedAppendPassAndDoesNotCallItDurable) {
  std::future<Result<std::uint64_t>> appended;
  ASSERT_TRUE(sync_with(files_, log_, [&] {
    appended = std::async(std::launch::async, [&] { return log_.append_unsynced("c"); });
    EXPECT_EQ(appended.wait_for(std::chrono::seconds(30)), std::future_status::ready);
  }));
  EXPECT_EQ(appended.get(), 2U);
  EXPECT_EQ(log_.read(2), "c");
  EXPECT_EQ(noted_end(), 2 * k_frame_bytes);
  EXPECT_EQ(calls_of(files_, k_sync_calls, [&] { return log_.sync() && log_.sync(); }), 1U);
  EXPECT_EQ(noted_end(), 3 * k_frame_bytes);
}

TEST_F(PlainLogSync, NeverLowersTheNoteOfADurableAppendThatFollowsIt) {
  EXPECT_EQ(race_sync_with([&] { return log_.append("c"); }), std::pair(true, true));
  EXPECT_EQ(noted_end(), 3 * k_frame_bytes);
}

TEST_F(PlainLogSync, LeavesNoNoteForASegmentOrGenerationThatHasEnded) {
  EXPECT_EQ(race_sync_with([&] { return log_.append_unsynced(noise(990)); }),
            std::pair(true, true));
  EXPECT_EQ(race_sync_with([&] { return log_.truncate_from(1); }), std::pair(true, true));
  EXPECT_EQ(noted_end(), k_frame_bytes);
  ASSERT_TRUE(log_.append_unsynced("c"));
  EXPECT_EQ(race_sync_with([&] { return log_.close(); }), std::pair(true, true));
  log_ = open_plain(files_, 1000).value();
  EXPECT_EQ(log_.warning(), "");
  EXPECT_EQ(replay_from(log_, 0), (NumberedTexts{{0, "a"}, {1, "c"}}));
}

TEST_F(PlainLogSync, FailsADurableAppendThatWaitedForItsFailure) {
  files_.set_fault(io::Fault{.calls = k_sync_calls});
  EXPECT_EQ(race_sync_with([&] { return log_.append("c"); }), std::pair(false, false));
  EXPECT_EQ(noted_end(), k_frame_bytes);
  EXPECT_EQ(log_.append_unsynced("d").error().code, ErrorCode::poisoned);
}

TEST_F(PlainLogSync, PoisonsTheLogIfItFails) {
  files_.set_fault(io::Fault{.calls = k_sync_calls});
  EXPECT_EQ(log_.sync().error().system_errno, EIO);
  EXPECT_EQ(log_.sync().error().code, ErrorCode::poisoned);
  EXPECT_EQ(log_.append("c").error().code, ErrorCode::poisoned);
  EXPECT_EQ(noted_end(), k_frame_bytes);
}

TEST_F(PlainLogSync, NoticesThatItsSegmentWasReplaced) {
  const std::string segment = map_store(files_, "/log").value().live->path() + "/seg_0.bin";
  const auto synced = sync_with(files_, log_, [&] { EXPECT_TRUE(files_.erase(segment)); });
  EXPECT_EQ(synced.error().reason, "replaced");
}

TEST(PlainLogSyncCrashes, KeepWhatWasAppendedBeforeEachSync) {
  io::SimulatedFileSystem before;
  ASSERT_TRUE(open_plain(before, 100'000));
  before.settle();
  const auto run = [](io::SimulatedFileSystem& files, Promises& promises) {
    auto log = open_plain(files, 100'000);
    std::uint64_t end = 0;
    const auto append = [&] { end += log->append_unsynced(crash_payload(end)) ? 1U : 0U; };
    for (int round = 0; log && round < 3; ++round) {
      append();
      const std::uint64_t covered = end;
      if (!sync_with(files, *log, append)) {
        return;
      }
      promises.acknowledge(covered);
    }
  };
  const auto check = [](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
    auto log = open_plain(files, 100'000);
    const auto records = log ? replay_from(*log, 0) : std::unexpected(log.error());
    if (!records) {
      return records.error().text();
    }
    const auto is_right = [](const auto& one) { return one.second == crash_payload(one.first); };
    if (records->size() < claim.owed() || !std::ranges::all_of(*records, is_right)) {
      return "records are missing or wrong";
    }
    return log->warning() + verify(files, "/log").words(Severity::warning);
  };
  expect_no_problem("append to a varve::Log during its syncs", before.image(), run, check, 50);
}

TEST(PlainLogSyncLive, ThreadsAppendAndSyncAcrossSegmentsAndDrops) {
  const varve::test::ScratchDirectory scratch;
  const std::string path = scratch.path() / "log";
  varve::Log log =
      varve::Log::Impl::open(io::posix_file_system(), path, {.segment_bytes = 40'000}).value();
  const std::uint64_t count = varve::test::scaled(4000);
  std::atomic<std::uint64_t> appended = 0;
  {
    const auto keep_syncing = [&](const std::stop_token& stop) {
      while (!stop.stop_requested()) {
        EXPECT_TRUE(log.sync());
        std::this_thread::yield();
      }
    };
    const std::jthread first(keep_syncing);
    const std::jthread second(keep_syncing);
    const std::jthread dropper([&](const std::stop_token& stop) {
      while (!stop.stop_requested()) {
        EXPECT_TRUE(log.drop_before(appended / 2));
        std::this_thread::sleep_for(std::chrono::milliseconds(2));
      }
    });
    for (std::uint64_t number = 0; number < count; appended = ++number) {
      const std::string record = crash_payload(number);
      ASSERT_TRUE(number % 100 == 0 ? log.append(record, number)
                                    : log.append_unsynced(record, number));
    }
  }
  ASSERT_TRUE(log.close());
  log = varve::Log::open(path).value();
  EXPECT_EQ(log.warning(), "");
  EXPECT_EQ(log.numbers().value().end, count);
  const NumberedTexts records = replay_from(log, 0).value();
  for (const auto& [number, record] : records) {
    EXPECT_EQ(record, crash_payload(number));
  }
}

}  // namespace
}  // namespace varve::arena::test
