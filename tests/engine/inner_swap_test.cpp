// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/files/inner_swap.hpp"

#include <gtest/gtest.h>

#include "base/bytes.hpp"
#include "io/publish.hpp"
#include "tests/exhaustive/every_crash.hpp"

namespace varve::model {
namespace {

void put_inner_version(io::FileSystem& files, const std::string& store, std::string_view text) {
  for (const std::string& path : {store, store + "/log"}) {
    ASSERT_TRUE(io::publish_bytes(*files.make_directories(path).value(), "data",
                                  base::as_bytes(text), io::Replace::no_under_lock,
                                  io::system_environment()));
  }
}

std::string inner_version(io::SimulatedFileSystem& files, const std::string& store) {
  std::string out;
  for (const char* const name : {"/data", "/log/data"}) {
    out += base::as_text(files.get(store + name).value_or(base::Bytes()));
  }
  return out;
}

TEST(InnerSwap, AfterAnyCrashTheStoreIsRefusedUntilBothVersionsAreComplete) {
  for (const std::string kept : {"varve.before-test", "log/varve.before-test"}) {
    io::SimulatedFileSystem files;
    put_inner_version(files, "/s", "old");
    put_inner_version(files, "/s/varve-repair/new", "new");
    ASSERT_TRUE(plan_inner_swap(**files.open_directory("/s/varve-repair"),
                                **files.open_directory("/s"), kept));
    files.settle();
    ASSERT_TRUE(finish_inner_swap(files, "/s").value());
    int refused = 0;
    const auto report = io::for_each_crash(files.recording(), {}, [&](const auto& state) {
      SCOPED_TRACE(to_text(state.selection));
      const auto after = state.restart();
      if (!refuse_inner_swap(*after, "/s")) {
        ++refused;
        const auto finished = finish_inner_swap(*after, "/s");
        EXPECT_TRUE(finished) << finished.error().text();
      }
      EXPECT_EQ(inner_version(*after, "/s"), "newnew");
      EXPECT_EQ(inner_version(*after, "/s/" + kept), "oldold");
      return !::testing::Test::HasFailure();
    });
    EXPECT_GT(refused, 10);
    varve::test::publish_crashes("all formats: repair inside a mount point", kept, report);
  }
}

TEST(InnerSwap, KeepsTheLockAndOverwritesNothing) {
  io::SimulatedFileSystem files;
  put_inner_version(files, "/s", "old");
  put_inner_version(files, "/s/varve.before-test", "first");
  put_inner_version(files, "/s/varve-repair/new", "new");
  ASSERT_TRUE(files.put("/s/.lock", {}) && files.put("/s/varve-repair/new/.lock", {}));
  const io::FileIdentity lock = files.identity_of("/s/.lock").value();
  ASSERT_TRUE(plan_inner_swap(**files.open_directory("/s/varve-repair"),
                              **files.open_directory("/s"), "varve.before-test"));
  ASSERT_TRUE(finish_inner_swap(files, "/s"));
  EXPECT_TRUE(files.identity_of("/s/.lock")->same_object(lock));
  EXPECT_EQ(inner_version(files, "/s/varve.before-test"), "firstfirst");
  EXPECT_EQ(inner_version(files, "/s/varve.before-test~"), "oldold");
  EXPECT_TRUE(files.identity_of("/s/varve.before-test~/.lock"));
}

}  // namespace
}  // namespace varve::model
