// SPDX-License-Identifier: MIT OR Apache-2.0
// What a backup takes of a log that hides frames behind its end, with and without a writer.
#include "arena/write/store_lock.hpp"
#include "tests/arena/writer_support.hpp"
#include "varve/arena.hpp"

namespace varve::arena {
namespace {

using namespace test;

// Two frames and an end; behind it a frame that a hurt header may hide; what a recovery saved.
const std::string k_log = two_frames() + zeros(40) + frame("hidden", 7);
const std::uint64_t k_end = two_frames().size() - k_header_bytes;

void put_source(io::SimulatedFileSystem& files, const std::string& log) {
  put(files, "/store/format.json", manifest_text({3, k_step_bytes}));
  put(files, "/store/seg_0.bin", log);
  put(files, "/store/lost+found/saved", "older");
}
Result<WriteReport> backup_of(io::SimulatedFileSystem& files, const std::string& path = "/store") {
  WriteRequest request;
  request.threads = 1;
  return format().backup(files, path, "/copy", request);
}
// As another process has it while it writes.
StoreLock locked_by_another(io::SimulatedFileSystem& files) {
  put(files, "/store/.hms.lock", "");
  return StoreLock::take(map_store(files, "/store").value(), io::system_environment()).value();
}
io::SimulatedFileSystem::Options with_real_times() {
  io::SimulatedFileSystem::Options options;
  options.environment = &io::system_environment();
  options.record = false;
  return options;
}

class ArenaBackup : public ::testing::Test {
 protected:
  void SetUp() override { put_source(files_, k_log); }
  void backup() {
    const auto done = backup_of(files_);
    ASSERT_TRUE(done) << done.error().text();
  }
  void expect_copied(std::string_view lock, const std::string& log) {
    EXPECT_EQ(text_of_file(files_, "/copy/store/seg_0.bin"), log);
    EXPECT_EQ(text_of_file(files_, "/copy/store/lost+found/saved"), "older");
    EXPECT_NE(text_of_file(files_, "/copy/backup.json").find(lock), std::string::npos) << lock;
  }
  // Does something once, when the copy of the log is about to be written.
  void meanwhile(std::function<void()> act) {
    files_.set_hook([act = std::move(act), done = false](const io::Call& call) mutable {
      if (!done && call.kind == io::CallKind::write && call.path.ends_with("seg_0.bin")) {
        done = true;
        act();
      }
    });
  }

  io::SimulatedFileSystem files_;
};

TEST_F(ArenaBackup, WithoutALockFileEverythingIsCopied) {
  backup();
  expect_copied("\"missing\"", k_log);
}

TEST_F(ArenaBackup, BesideAWriterThatAppendsNothingEverythingIsCopied) {
  const StoreLock lock = locked_by_another(files_);
  // Ended by a marker, and by zeros.
  for (const std::string& log : {k_log, patched(k_log, k_end, zeros(k_header_bytes))}) {
    put(files_, "/store/seg_0.bin", log);
    backup();
    expect_copied("\"busy\"", log);
    ASSERT_TRUE(files_.erase("/copy"));
  }
}

// The format refuses it, and so it will its copy.
TEST_F(ArenaBackup, BesideAWriterADamagedLogIsCopiedAsItIs) {
  const StoreLock lock = locked_by_another(files_);
  const std::string hurt = flipped(three_frames(), k_header_bytes, 1);
  put(files_, "/store/seg_1.bin", hurt);
  backup();
  expect_copied("\"busy\"", k_log);
  EXPECT_EQ(text_of_file(files_, "/copy/store/seg_1.bin"), hurt);
  put(files_, "/store/CURRENT", "gen-gone");
  EXPECT_EQ(backup_of(files_).error().reason, "bad-pointer");
}

TEST_F(ArenaBackup, AnAppendMeanwhileLeavesNoMixture) {
  const StoreLock lock = locked_by_another(files_);
  const std::string added = frame("new", 2);
  meanwhile([&] {
    const auto file = files_.open_file("/store/seg_0.bin", io::OpenMode::read_write).value();
    ASSERT_TRUE(file->write_at(base::as_bytes(added + marker()), k_end));
  });
  backup();
  // The copy keeps the segment's length, which the engine's restore demands.
  const std::string log = k_log.substr(0, k_end) + added;
  expect_copied("\"busy\"", log + zeros(k_log.size() - log.size()));
}

TEST_F(ArenaBackup, AWriterThatBeginsMeanwhileIsNoticed) {
  meanwhile([&] { put(files_, "/store/.hms.lock", "pid=1\n"); });
  backup();
  expect_copied("\"busy\"", k_log);
}

TEST_F(ArenaBackup, AStoreThatKeepsChangingIsNotCopied) {
  const StoreLock lock = locked_by_another(files_);
  files_.set_hook([&](const io::Call& call) {
    if (call.kind == io::CallKind::write && call.path.ends_with("format.json")) {
      ASSERT_TRUE(files_.set_size("/store/seg_0.bin", 1));  // a pin is no help against this
      ASSERT_TRUE(files_.erase("/store/seg_0.bin"));
      put(files_, "/store/seg_0.bin", k_log);
    }
  });
  const auto done = backup_of(files_);
  files_.set_hook(nullptr);
  ASSERT_FALSE(done);
  EXPECT_EQ(exit_code(done.error()), 75);
  EXPECT_FALSE(files_.identity_of("/copy"));
}

TEST_F(ArenaBackup, TakesEveryFileButTheLockAndWhatHasNoNameYet) {
  put(files_, "/store/.hms.lock", "");
  put(files_, "/store/.compact-1/seg_0.bin", "unfinished");
  put(files_, "/store/of/somebody/else/in/here/notes", "kept");
  ASSERT_TRUE(files_.add_other("/store/socket"));
  // The copy is named after the store's directory, if its path names it.
  for (const auto& [path, name] :
       {std::pair("/store", "store"), std::pair("/store/lost+found/..", "store")}) {
    const auto done = backup_of(files_, path);
    ASSERT_TRUE(done) << done.error().text();
    EXPECT_EQ(files_.paths(std::string("/copy/") + name),
              (std::vector<std::string>{"format.json", "lost+found/", "lost+found/saved", "of/",
                                        "of/somebody/", "of/somebody/else/", "of/somebody/else/in/",
                                        "of/somebody/else/in/here/",
                                        "of/somebody/else/in/here/notes", "seg_0.bin"}));
    ASSERT_TRUE(files_.erase("/copy"));
  }
  put(files_, "/store" + repeated("/deeper", 100) + "/notes", "lost in there");
  EXPECT_EQ(backup_of(files_).error().code, ErrorCode::limit);
}

TEST(ArenaBackupOfAll, AnArenaAtTheRootHasAName) {
  io::SimulatedFileSystem files;
  put(files, "/format.json", manifest_text({3, k_step_bytes}));
  put(files, "/seg_0.bin", k_log);
  ASSERT_TRUE(backup_of(files, "/"));
  EXPECT_EQ(text_of_file(files, "/copy/store/seg_0.bin"), k_log);
}

// The writer ends its append between any two of our calls, and is in the middle of the next one
// when the log is copied, of which the last bytes are there first.
TEST(ArenaBackupBesideAWriter, AnAppendSeenHalfwayIsNoDamage) {
  const std::string half = patched(two_frames(), k_end, frame("third frame", 2).substr(0, 20));
  const std::string next = three_frames();
  std::size_t copied = 3;
  for (std::uint64_t at = 0; copied == 3; ++at) {
    io::SimulatedFileSystem files(with_real_times());
    put_source(files, half + zeros(200));
    const StoreLock lock = locked_by_another(files);
    std::uint64_t calls = 0;
    files.set_hook([&](const io::Call& call) {
      const bool copying = call.kind == io::CallKind::write && call.path.ends_with("format.json");
      if (calls++ != at && !copying) {
        return;
      }
      const auto file = files.open_file("/store/seg_0.bin", io::OpenMode::read_write).value();
      ASSERT_TRUE(file->write_at(base::as_bytes(next), 0));
      if (copying) {
        ASSERT_TRUE(file->write_at(base::as_bytes("half" + zeros(12) + marker()),
                                   next.size() - k_header_bytes));
      }
    });
    const auto done = backup_of(files);
    files.set_hook(nullptr);
    ASSERT_TRUE(done) << at << ": " << done.error().text();
    const auto view = open_view(files, "/copy/store");
    EXPECT_EQ(verify(*view).words(Severity::warning), "") << at;
    copied = scan(*view).lines.size();
    ASSERT_GE(copied, 2U) << at;
  }
}

// Frames that come between the look at the log's end and the look behind it are no remains.
TEST(ArenaBackupBesideAWriter, FramesAppendedBeforeAnyCallAreCopiedWhollyOrNotAtAll) {
  const std::string added = frame("third", 2) + frame("fourth", 3) + marker();
  bool met = true;
  for (std::uint64_t at = 0; met; ++at) {
    io::SimulatedFileSystem files;
    put_source(files, two_frames() + zeros(200));
    const StoreLock lock = locked_by_another(files);
    met = false;
    std::uint64_t calls = 0;
    files.set_hook([&](const io::Call&) {
      if (calls++ == at) {
        const auto file = files.open_file("/store/seg_0.bin", io::OpenMode::read_write).value();
        ASSERT_TRUE(file->write_at(base::as_bytes(added), k_end));
        met = true;
      }
    });
    const auto done = backup_of(files);
    files.set_hook(nullptr);
    ASSERT_TRUE(done) << at << ": " << done.error().text();
    const auto view = open_view(files, "/copy/store");
    EXPECT_EQ(verify(*view).words(Severity::warning), "") << at;
    const std::size_t copied = scan(*view).lines.size();
    EXPECT_TRUE(copied == 2 || copied == 4) << at << ": " << copied;
  }
}

// An error, or the copy that there is without.
TEST(ArenaBackupFaults, NoFailingCallLeavesAPartOut) {
  for (const bool busy : {false, true}) {
    io::SimulatedFileSystem files(with_real_times());
    put_source(files, k_log);
    std::optional<StoreLock> lock;
    if (busy) {
      lock.emplace(locked_by_another(files));
    }
    ASSERT_TRUE(backup_of(files));
    const std::vector<std::string> whole = files.paths("/copy/store");
    std::uint64_t failed = 0;
    for (std::uint64_t call = 0;; ++call) {
      ASSERT_TRUE(files.erase("/copy"));
      files.set_fault(io::Fault{call, io::FaultKind::io_error, false, io::k_all_calls});
      const auto done = backup_of(files);
      const bool met = files.faults_met() != 0;
      files.set_fault(std::nullopt);
      if (done) {
        EXPECT_EQ(files.paths("/copy/store"), whole) << call;
        EXPECT_EQ(text_of_file(files, "/copy/store/seg_0.bin"), k_log) << call;
      } else {
        ++failed;
        EXPECT_EQ(done.error().code, ErrorCode::io) << call << ": " << done.error().text();
        put(files, "/copy/x", "");
      }
      if (!met) {
        break;
      }
    }
    EXPECT_GT(failed, 20U);
  }
}

}  // namespace
}  // namespace varve::arena
