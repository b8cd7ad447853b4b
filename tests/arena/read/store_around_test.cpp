// SPDX-License-Identifier: MIT OR Apache-2.0
// A store has one lock and one schema, whatever path leads to its arena.
#include "tests/arena/transactions.hpp"
#include "tests/arena/writer_support.hpp"

namespace varve::arena {
namespace {

using namespace test;

constexpr const char* k_inner_arena = "/store/vectors_data.bin";

bool has_lock_of_its_own(io::SimulatedFileSystem& files, const std::string& directory) {
  return files.get(directory + "/.hms.lock").has_value();
}

TEST(StoreAround, IsFoundHoweverThePathIsSpelled) {
  io::SimulatedFileSystem files;
  put_store(files, k_small_fixed);
  ASSERT_TRUE(files.add_symlink("/link", k_inner_arena));
  ASSERT_TRUE(files.add_symlink("/store/beside", "vectors_data.bin"));
  for (const std::string path : {"/store/vectors_data.bin", "/store/vectors_data.bin/",
                                 "/store/vectors_data.bin/.", "/link", "/store/beside"}) {
    auto journal = must_open(files, "/store", k_small_fixed);
    const auto second = open_journal(files, path, quiet_options(), k_small_fixed);
    ASSERT_FALSE(second) << path;
    EXPECT_EQ(second.error().code, ErrorCode::locked) << path;
    ASSERT_TRUE(journal->close()) << path;
    // The payloads of a store with a schema are transactions.
    journal = must_open(files, path, k_small_fixed);
    EXPECT_EQ(append(*journal, "any bytes").error().reason, "bad-payload") << path;
    EXPECT_FALSE(has_lock_of_its_own(files, k_inner_arena)) << path;
  }
}

TEST(StoreAround, AGenerationIsReadAndNotWrittenTo) {
  for (const std::string arena : {"/store/vectors_data.bin", "/bare"}) {
    io::SimulatedFileSystem files;
    put(files, "/store/store.json", k_schema_2);
    put(files, arena + "/format.json", small_manifest(k_small_fixed));
    put(files, arena + "/gen-1-2/format.json", small_manifest(k_small_fixed));
    put(files, arena + "/gen-1-2/seg_0.bin", three_frames());
    ASSERT_TRUE(files.add_symlink("/link", arena + "/gen-1-2"));
    for (const std::string& path :
         {arena + "/gen-1-2", arena + "/gen-1-2/.", std::string("/link")}) {
      EXPECT_EQ(read_log(files, path, k_small_fixed).size(), 3U) << path;
      const auto journal = open_journal(files, path, quiet_options(), k_small_fixed);
      ASSERT_FALSE(journal) << path;
      EXPECT_EQ(journal.error().reason, "generation") << path;
      EXPECT_EQ(format().backup(files, path, "/copy", {}).error().reason, "generation") << path;
      EXPECT_FALSE(has_lock_of_its_own(files, path)) << path;
    }
  }
}

// Whoever works with the store takes its lock, wherever the log itself lies.
TEST(StoreAround, ALinkOutOfAStoreIsWrittenToUnderTheLockOfTheStore) {
  for (const std::string target : {"/disk/vectors_data.bin", "/disk/log", "/store/log"}) {
    io::SimulatedFileSystem files;
    put(files, "/store/store.json", k_schema_2);
    put(files, "/store/.hms.lock", "");
    put(files, target + "/format.json", small_manifest(k_small_fixed));
    ASSERT_TRUE(files.add_symlink(k_inner_arena, target));
    for (const std::string path : {"/store/vectors_data.bin", "/store/vectors_data.bin/."}) {
      const auto service = files.open_file("/store/.hms.lock", io::OpenMode::read_write).value();
      ASSERT_TRUE(service->lock(io::LockKind::exclusive));
      const auto second = open_journal(files, path, quiet_options(), k_small_fixed);
      ASSERT_FALSE(second) << path;
      EXPECT_EQ(second.error().code, ErrorCode::locked) << path;
      ASSERT_TRUE(service->unlock());
      const auto journal = must_open(files, path, k_small_fixed);
      ASSERT_NE(journal, nullptr) << path;
      EXPECT_EQ(append(*journal, "any bytes").error().reason, "bad-payload") << path;
    }
    EXPECT_FALSE(has_lock_of_its_own(files, "/disk"));
    EXPECT_FALSE(has_lock_of_its_own(files, target));
    const auto by_store = open_journal(files, "/store", quiet_options(), k_small_fixed);
    ASSERT_FALSE(by_store);
    EXPECT_NE(by_store.error().message.find("name the link itself"), std::string::npos);
  }
}

TEST(StoreAround, ALinkInAnyOtherDirectoryLeadsToTheStore) {
  io::SimulatedFileSystem files;
  put_store(files, k_small_fixed);
  ASSERT_TRUE(files.add_symlink("/links/vectors_data.bin", k_inner_arena));
  const auto journal = must_open(files, "/links/vectors_data.bin", k_small_fixed);
  EXPECT_TRUE(has_lock_of_its_own(files, "/store"));
  EXPECT_FALSE(has_lock_of_its_own(files, "/links"));
}

}  // namespace
}  // namespace varve::arena
