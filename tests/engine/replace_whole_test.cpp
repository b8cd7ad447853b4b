// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/replace/replace_whole.hpp"

#include <gmock/gmock.h>

#include "base/bytes.hpp"
#include "engine/files/staging_directory.hpp"
#include "engine/replace/store_guard.hpp"
#include "io/disk_reserve.hpp"
#include "io/publish.hpp"
#include "tests/sim/crash.hpp"
#include "tests/sim/fixed_environment.hpp"
#include "tests/small_disk.hpp"
#include "tests/store/probe_stores.hpp"

namespace varve::model {
namespace {

using ::testing::ElementsAre;

Result<void> write_version(io::FileSystem& files, const std::string& path, std::string_view text) {
  VARVE_ASSIGN(const auto directory, files.make_directories(path));
  return io::publish_bytes(*directory, "data", base::as_bytes(text), io::Replace::no_under_lock,
                           io::system_environment());
}

Replacement new_version(io::FileSystem& files, const std::string& target, OldTarget old) {
  return {.target = target, .old = old, .build = [&files](const std::string& staged) {
            return write_version(files, staged, "new");
          }};
}

// "NAME=CONTENT" for each entry of /d.
std::string versions_in(io::SimulatedFileSystem& files) {
  auto entries = files.open_directory("/d").value()->list().value();
  std::ranges::sort(entries, {}, &io::DirectoryEntry::name);
  std::string out;
  for (const io::DirectoryEntry& entry : entries) {
    const auto bytes = files.get("/d/" + entry.name + "/data").value_or(base::Bytes());
    out += entry.name + '=' + std::string(base::as_text(bytes)) + ' ';
  }
  return out;
}

// No power cut after the run brings the old content back.
void expect_durable(const io::SimulatedFileSystem& files) {
  io::for_each_crash(files.recording(), {.only_last_point = true}, [](const auto& state) {
    EXPECT_THAT(versions_in(*state.restart()), ::testing::HasSubstr("s=new "));
    return !::testing::Test::HasFailure();
  });
}

TEST(ReplaceWhole, AfterAnyCrashTheNextRunLeavesOnlyTheOldOrTheNew) {
  for (const io::Mount mount : {io::Mount::local, io::Mount::nfs}) {
    for (const OldTarget old : {OldTarget::keep, OldTarget::remove}) {
      io::SimulatedFileSystem::Options options;
      options.mount = mount;
      io::SimulatedFileSystem files(options);
      io::FixedEnvironment environment;
      ASSERT_TRUE(write_version(files, "/d/s", "old"));
      files.settle();
      ASSERT_TRUE(replace_whole(files, environment, new_version(files, "/d/s", old)));
      const std::string done =
          old == OldTarget::keep ? "s=new s.before-replace-20240101T000000Z=old " : "s=new ";
      EXPECT_EQ(versions_in(files), done);
      io::CrashOptions crashes;
      crashes.max_candidates = 1500;
      const auto report = for_each_crash(files.recording(), crashes, [&](const auto& state) {
        const auto after = state.restart(options);
        EXPECT_TRUE(mount != io::Mount::local || after->identity_of("/d/s/data"));
        StagingDirectory::clear_abandoned(*after, "/d/s");
        EXPECT_THAT(versions_in(*after), ::testing::AnyOf("s=old ", done))
            << to_text(state.selection);
        return !::testing::Test::HasFailure();
      });
      EXPECT_GT(report.states, 20U);
      expect_durable(files);
    }
  }
}

TEST(ReplaceWhole, ANewTargetIsDurable) {
  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  ASSERT_TRUE(files.add_directory("/d"));
  files.settle();
  ASSERT_TRUE(replace_whole(files, environment, new_version(files, "/d/s", OldTarget::refuse)));
  expect_durable(files);
}

TEST(ReplaceWhole, SucceedsOnlyIfTheSwapIsDurable) {
  for (std::uint64_t call = 0, faults = 1; faults != 0; ++call) {
    io::SimulatedFileSystem files;
    io::FixedEnvironment environment;
    ASSERT_TRUE(write_version(files, "/d/s", "old"));
    files.settle();
    files.set_fault(
        io::Fault{call, io::FaultKind::io_error, true, mask_of(io::CallKind::directory_sync)});
    if (replace_whole(files, environment, new_version(files, "/d/s", OldTarget::keep))) {
      expect_durable(files);
    }
    faults = files.faults_met();
  }
}

// A run is killed after an exchange, or after two of its three renames. The power fails while the
// next run cleans up.
TEST(SwapNote, SettlingSurvivesAPowerCut) {
  for (const bool exchanged : {true, false}) {
    io::SimulatedFileSystem files(io::SimulatedFileSystem::Options{.mount = io::Mount::local});
    ASSERT_TRUE(write_version(files, "/d/s", "old"));
    ASSERT_TRUE(write_version(files, exchanged ? "/d/aside" : "/d/aside.new", "new"));
    files.settle();
    const auto parent = files.open_directory("/d").value();
    ASSERT_TRUE(exchanged ? parent->exchange("s", "aside") : parent->rename("s", *parent, "aside"));
    const auto settle = [](io::SimulatedFileSystem& disk) {
      SwapNote note{0, 0, false, "aside"};
      const auto home = disk.open_directory("/d").value();
      for (const io::DirectoryEntry& entry :
           home->list().value_or(std::vector<io::DirectoryEntry>())) {
        const auto data = disk.get("/d/" + entry.name + "/data").value_or(base::Bytes());
        if (!data.empty()) {
          (base::as_text(data) == "old" ? note.old_inode : note.new_inode) = entry.identity.inode;
        }
      }
      return note.settle(*home, "s");
    };
    ASSERT_TRUE(settle(files));
    const auto report = io::for_each_crash(files.recording(), {}, [&](const auto& state) {
      const auto after = state.restart();
      EXPECT_TRUE(settle(*after));
      EXPECT_THAT(versions_in(*after), ::testing::ContainsRegex("s=(old|new) "))
          << to_text(state.selection);
      return !::testing::Test::HasFailure();
    });
    EXPECT_GT(report.states, 2U);
  }
}

TEST(ReplaceWhole, ASecondRunLeavesTheStagingOfALiveOneAlone) {
  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  ASSERT_TRUE(write_version(files, "/d/s", "old"));
  Replacement replacement = new_version(files, "/d/s", OldTarget::remove);
  replacement.verify = [&](const std::string&) {
    StagingDirectory::clear_abandoned(files, "/d/s");
    return Result<void>();
  };
  EXPECT_TRUE(replace_whole(files, environment, replacement));
  EXPECT_EQ(versions_in(files), "s=new ");
}

TEST(ReplaceWhole, AMountPointIsRefusedBeforeAnythingIsBuilt) {
  VARVE_ON_SMALL_DISK(1 << 20);
  io::FileSystem& files = io::posix_file_system();
  const auto replaced = replace_whole(files, io::system_environment(),
                                      new_version(files, test::small_disk(), OldTarget::keep));
  EXPECT_THAT(replaced.error().message, ::testing::HasSubstr("mount point"));
}

TEST(SafeChange, StopsAtTheFirstStepThatFails) {
  const std::pair<char, std::string_view> runs[] = {{'-', "cbvs12"}, {'c', "c"},    {'b', "cbd"},
                                                    {'v', "cbvd"},   {'s', "cbvs"}, {'1', "cbvs1"}};
  for (const auto& run : runs) {
    std::string ran;
    const auto step = [&](char name) -> Result<void> {
      ran += name;
      return name == run.first ? Result<void>(fail(ErrorCode::io, "step", "failed"))
                               : Result<void>();
    };
    const SafeChange change{.check = [&]() -> Result<std::vector<Removal>> {
                              VARVE_TRY(step('c'));
                              return std::vector<Removal>{{"1"}, {"2"}};
                            },
                            .build = [&] { return step('b'); },
                            .verify = [&] { return step('v'); },
                            .swap = [&] { return step('s'); },
                            .discard = [&] { ran += 'd'; },
                            .remove = [&](const Removal& one) { return step(one.file[0]); }};
    const auto outcome = apply_change(change, false);
    EXPECT_EQ(ran, run.second);
    EXPECT_EQ(outcome && outcome->removal, run.first == '-');
    ran.clear();
    EXPECT_EQ(apply_change(change, true).has_value(), run.first != 'c');
    EXPECT_EQ(ran, "c");
  }
}

TEST(StoreGuard, NoticesAChangeOrAWriterAfterItWasTaken) {
  const test::ScratchDirectory scratch;
  io::FileSystem& files = io::posix_file_system();
  const Format& format = *find_format("jss");
  test::make_probe_store(format, files, scratch / "s");
  {
    const StoreGuard guard = StoreGuard::take(format, files, scratch / "s", {}).value();
    EXPECT_FALSE(format.open_appender(files, scratch / "s", {}));
  }
  ASSERT_TRUE(format.seal(files, scratch / "s", {}));
  {
    StoreGuard guard = StoreGuard::take(format, files, scratch / "s", {}).value();
    const auto writer = format.open_appender(files, scratch / "s", {}).value();
    EXPECT_FALSE(guard.confirm_unchanged());
  }
  StoreGuard guard = StoreGuard::take(format, files, scratch / "s", {}).value();
  test::write_file(scratch / "s/new", "");
  EXPECT_FALSE(guard.confirm_unchanged());
}

TEST(ReplaceWhole, AFailedVerificationKeepsTheOldAndADryRunNamesWhatGoes) {
  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  ASSERT_TRUE(write_version(files, "/d/s", "old"));
  Replacement replacement = new_version(files, "/d/s", OldTarget::remove);
  replacement.verify = [](const std::string&) { return fail(ErrorCode::damaged, "check", "no"); };
  EXPECT_EQ(replace_whole(files, environment, replacement).error().reason, "check");
  replacement.dry_run = true;
  EXPECT_THAT(replace_whole(files, environment, replacement).value().change.removed,
              ElementsAre(::testing::Field(&Removal::file, "data")));
  const Replacement unforced = new_version(files, "/d/s", OldTarget::refuse);
  EXPECT_EQ(replace_whole(files, environment, unforced).error().system_errno, EEXIST);
  EXPECT_EQ(versions_in(files), "s=old ");
}

TEST(ReplaceWhole, ALinkStandsForItsDirectory) {
  const test::ScratchDirectory scratch;
  io::FileSystem& files = io::posix_file_system();
  ASSERT_TRUE(write_version(files, scratch / "volume/s", "old"));
  test::fs::create_directory_symlink("volume/s", scratch / "link");
  const auto replaced = replace_whole(files, io::system_environment(),
                                      new_version(files, scratch / "link", OldTarget::remove));
  ASSERT_TRUE(replaced) << replaced.error().text();
  EXPECT_TRUE(test::fs::is_symlink(scratch / "link"));
  EXPECT_EQ(test::read_file(scratch / "link/data"), "new");
}

TEST(DiskReserve, IsSpentOnAFullDiskAndTakenAgain) {
  VARVE_ON_SMALL_DISK(1 << 20);
  constexpr std::size_t k_bytes = 64 << 10;
  const auto home = io::posix_file_system().open_directory(test::small_disk()).value();
  ASSERT_TRUE(io::hold_reserve(*home, k_bytes));
  test::fill_small_disk();
  EXPECT_TRUE(io::is_out_of_space(io::hold_reserve(*home, 2 * k_bytes).error()));
  const auto write_and_remove = [&](std::size_t bytes) {
    return io::with_reserve(*home, bytes, [&]() -> Result<void> {
      VARVE_ASSIGN(auto staged, io::StagedFile::create(*home, "step"));
      return staged.file().write_at(base::Bytes(bytes), 0);
    });
  };
  EXPECT_TRUE(write_and_remove(k_bytes));
  EXPECT_EQ(io::free_bytes(*home), 0U);
  EXPECT_THAT(write_and_remove(k_bytes + 8192).error().message,
              ::testing::HasSubstr("free at least 8192 bytes"));
  EXPECT_EQ(io::release_reserve(*home).value(), k_bytes);
}

}  // namespace
}  // namespace varve::model
