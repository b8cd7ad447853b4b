// SPDX-License-Identifier: MIT OR Apache-2.0
// What `init` reported as made is there after a power cut; a failed `init` leaves nothing.
#include <gtest/gtest.h>

#include <cerrno>
#include <string>

#include "tests/sim/crash.hpp"
#include "varve/arena.hpp"
#include "varve/kladde_document.hpp"
#include "varve/store.hpp"
#include "varve/tay.hpp"

namespace varve {
namespace {

TEST(Init, InDirectoriesThatNobodySyncedSurvivesAPowerCut) {
  for (const std::string name : {"arena", "tay", "jss"}) {
    const Format& format = *find_format(name);
    io::SimulatedFileSystem files;
    ASSERT_TRUE(files.open_directory("/").value()->make_directory("above", 0700));
    ASSERT_TRUE(files.open_directory("/above").value()->make_directory("data", 0700));
    ASSERT_TRUE(format.init(files, "/above/data/store", {})) << name;
    const auto report = io::for_each_crash(
        files.recording(), {.only_last_point = true}, [&](const io::CrashState& state) {
          EXPECT_EQ(format.detect(*state.restart(), "/above/data/store"), Confidence::by_content)
              << name;
          return true;
        });
    EXPECT_GT(report.states, 0U);
  }
}

TEST(Init, LeavesNothingAfterAnyFailingCall) {
  for (const std::string name : {"arena", "kladde", "tay", "jss"}) {
    for (const std::string path : {"/data/store", "/data/store.jss", "/data/empty"}) {
      WriteRequest request;
      if (name == "tay") {
        request.options = {{"existing", "1"}};
      }
      const bool is_file = name == "kladde";
      for (std::uint64_t call = 0; !is_file || path != "/data/empty"; ++call) {
        io::SimulatedFileSystem files;
        ASSERT_TRUE(files.add_directory("/data/empty"));
        const auto before = files.paths();
        files.set_fault(io::Fault{call, io::FaultKind::no_space, false, io::k_changing_calls});
        const auto made = find_format(name)->init(files, path, request);
        if (files.faults_met() == 0) {
          EXPECT_TRUE(made && call > 1) << name << ' ' << path;
          break;
        }
        if (!made) {
          EXPECT_EQ(files.paths(), before) << name << ' ' << path << " call " << call;
        }
      }
    }
  }
}

WriteRequest standalone_request() {
  WriteRequest request;
  request.options = {{"standalone", "1"}};
  return request;
}

TEST(Init, NoCrashLeavesALogThatIsNotStandalone) {
  io::SimulatedFileSystem files;
  ASSERT_TRUE(find_format("arena")->init(files, "/log", standalone_request()));
  std::uint64_t logs = 0;
  io::for_each_crash(files.recording(), {}, [&](const io::CrashState& state) {
    const auto after = state.restart();
    if (after->identity_of("/log/format.json")) {
      ++logs;
      EXPECT_TRUE(after->identity_of("/log/varve-standalone"));
      EXPECT_TRUE(find_format("arena")->open_appender(*after, "/log", {}));
    }
    return true;
  });
  EXPECT_GT(logs, 1U);
}

TEST(Init, OfAStandaloneLogLeavesNothingAfterAnyFailingCall) {
  for (std::uint64_t call = 0;; ++call) {
    io::SimulatedFileSystem files;
    const auto before = files.paths();
    files.set_fault(io::Fault{call, io::FaultKind::io_error, false, io::k_changing_calls});
    const auto made = find_format("arena")->init(files, "/log", standalone_request());
    if (files.faults_met() == 0) {
      EXPECT_TRUE(made && call > 1);
      break;
    }
    if (!made) {
      EXPECT_EQ(files.paths(), before) << "call " << call;
    }
  }
}

TEST(Init, CreatesTheStandaloneLogThatAProgramCreates) {
  io::SimulatedFileSystem by_init;
  ASSERT_TRUE(find_format("arena")->init(by_init, "/log", standalone_request()));
  io::SimulatedFileSystem by_program;
  arena::JournalOptions options;
  options.standalone = true;
  ASSERT_TRUE(arena::Journal::open_or_create(by_program, "/log", options));
  ASSERT_EQ(by_init.paths(), by_program.paths());
  for (const std::string& path : by_init.paths()) {
    EXPECT_EQ(by_init.identity_of(path)->size_bytes, by_program.identity_of(path)->size_bytes)
        << path;
  }
}

TEST(Init, OpenOrCreateNamesTheStoreThatIsInItsWay) {
  io::SimulatedFileSystem files;
  for (const std::string name : {"arena", "kladde", "tay"}) {
    ASSERT_TRUE(find_format(name)->init(files, "/" + name, {}));
  }
  const std::uint64_t before = files.hash();
  const auto expect_named = [](const auto& opened, const std::string& product) {
    ASSERT_FALSE(opened);
    EXPECT_TRUE(opened.error().message.starts_with("this is a store of the product `" + product))
        << opened.error().text();
  };
  expect_named(tay::JobStore::open_or_create(files, "/arena"), "log");
  expect_named(tay::JobStore::open_or_create(files, "/kladde"), "documents");
  expect_named(arena::Journal::open_or_create(files, "/tay"), "queue");
  expect_named(arena::Journal::open_or_create(files, "/kladde"), "documents");
  expect_named(kladde::Document<int>::open_evolving(files, "/arena"), "log");
  expect_named(kladde::Document<int>::open_evolving(files, "/tay"), "queue");
  expect_named(kladde::Document<int>::open(files, "/arena"), "log");
  EXPECT_EQ(tay::JobStore::open_or_create(files, "/arena").error().system_errno, EEXIST);
  EXPECT_EQ(arena::Journal::open_or_create(files, "/tay").error().reason, "not-empty");
  EXPECT_EQ(files.hash(), before);
}

TEST(Init, NeverRemovesAnExistingStoreWhenItFails) {
  for (const std::string name : {"arena", "kladde", "tay", "jss"}) {
    for (const std::string path : {"/store", "/store.jss"}) {
      io::SimulatedFileSystem files;
      ASSERT_TRUE(find_format(name)->init(files, path, {}));
      const std::uint64_t before = files.hash();
      for (std::uint64_t call = 0; call < 12; ++call) {
        files.set_fault(io::Fault{call, io::FaultKind::io_error, false,
                                  io::k_all_calls & ~io::mask_of(io::CallKind::remove)});
        EXPECT_FALSE(find_format(name)->init(files, path, {}));
        EXPECT_EQ(files.hash(), before) << name << ' ' << path << " call " << call;
      }
    }
  }
}

TEST(Init, AcceptsTheRootOfAVolume) {
  for (const std::string name : {"arena", "kladde", "jss"}) {
    io::SimulatedFileSystem files;
    ASSERT_TRUE(files.add_directory("/volume/lost+found"));
    ASSERT_TRUE(files.set_mode("/volume/lost+found", 0));
    const Format& format = *find_format(name);
    const std::string path = name == "kladde" ? "/volume/store" : "/volume";
    WriteRequest dry_run;
    dry_run.dry_run = true;
    EXPECT_TRUE(format.init(files, path, dry_run)) << name;
    ASSERT_TRUE(format.init(files, path, {})) << name;
    EXPECT_TRUE(format.open_appender(files, path, {})) << name;
    EXPECT_TRUE(format.recover(files, path, {})) << name;
    EXPECT_TRUE(format.compact(files, path, {})) << name;
  }
}

TEST(Init, OfTayAtTheRootOfAVolumeAdvisesASubdirectory) {
  io::SimulatedFileSystem files;
  ASSERT_TRUE(files.add_directory("/volume/lost+found"));
  const auto refused = find_format("tay")->init(files, "/volume", {});
  ASSERT_FALSE(refused);
  EXPECT_TRUE(refused.error().message.ends_with("such as /volume/jobs"));
  EXPECT_TRUE(find_format("tay")->init(files, "/volume/jobs", {}));
}

}  // namespace
}  // namespace varve
