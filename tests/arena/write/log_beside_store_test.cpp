// SPDX-License-Identifier: MIT OR Apache-2.0
// A log in whose directory Warm has created a store.
#include "tests/arena/view_support.hpp"
#include "tests/support.hpp"
#include "varve/arena.hpp"
#include "varve/log.hpp"
#include "varve/salvage.hpp"

namespace varve::arena::test {
namespace {

TEST(LogBesideStore, IsRefusedUntilTheStoreIsMovedAway) {
  namespace fs = std::filesystem;
  io::FileSystem& files = io::posix_file_system();
  const varve::test::ScratchDirectory scratch;
  const std::string path = scratch / "outbox";
  ASSERT_TRUE(varve::Log::open(path).value().append("one"));
  ASSERT_TRUE(create_store(files, scratch / "store"));
  fs::rename(scratch / "store" / k_arena_directory, fs::path(path) / k_arena_directory);
  fs::rename(scratch / "store" / k_schema_name, fs::path(path) / k_schema_name);

  const auto view = open_view(files, path);
  EXPECT_EQ(verify(*view).words(Severity::warning), "log-beside-store");
  EXPECT_EQ(view->info().error().reason, "log-beside-store");
  EXPECT_EQ(scan(*view).verdict, Verdict::unknown);
  EXPECT_EQ(varve::Log::open(path).error().reason, "log-beside-store");
  EXPECT_EQ(format().compact(files, path, {}).error().reason, "log-beside-store");
  FindingList findings;
  EXPECT_EQ(format().salvage(files, path, {}, findings).error().reason, "log-beside-store");

  fs::remove_all(fs::path(path) / k_arena_directory);
  fs::remove(fs::path(path) / k_schema_name);
  EXPECT_EQ(varve::Log::open(path).value().numbers().value().end, 1U);
}

}  // namespace
}  // namespace varve::arena::test
