// SPDX-License-Identifier: MIT OR Apache-2.0
// No crash may leave a changed log beside a cache of the old one, or a part of a cache.
#include "tests/arena/crash_checks.hpp"
#include "tests/arena/transactions.hpp"

namespace varve::arena {
namespace {

using namespace test;

TEST(ArenaCacheCrashes, AChangedLogNeverHasItsOldCache) {
  for (const bool compacts : {false, true}) {
    io::SimulatedFileSystem files;
    put_store(files, k_small_fixed);
    put(files, "/store/vindex/graph", "old");
    put(files, "/store/vindex/rows", "old");
    put(files, "/store/nsg_index.bin", "old");
    put(files, "/store/vectors_data.bin/seg_documents.b.bin", "old");
    put(files, "/store/notes.txt", "mine");
    must_open(files, "/store", k_small_fixed);  // creates the segment
    files.settle();
    const auto journal = must_open(files, "/store", k_small_fixed);
    ASSERT_TRUE(files.identity_of("/store/vindex/rows"));
    ASSERT_TRUE(compacts ? journal->compact().has_value()
                         : append(*journal, txn(R"({"Delete":{"id":"a"}})")).has_value());
    std::uint64_t changed_states = 0;
    for_each_crash(files.recording(), crash_options(), [&](const io::CrashState& state) {
      const auto after = state.restart();
      const auto has = [&](const std::string& name) {
        return after->identity_of("/store/" + name).has_value();
      };
      const bool changed =
          has("vectors_data.bin/CURRENT") ||
          text_of_file(*after, "/store/vectors_data.bin/seg_0.bin").contains("TXN");
      changed_states += changed ? 1 : 0;
      EXPECT_FALSE(changed && (has("vindex") || has("nsg_index.bin"))) << to_text(state.selection);
      EXPECT_FALSE(changed && has("vectors_data.bin/seg_documents.b.bin"));
      EXPECT_EQ(has("vindex"), has("vindex/graph") && has("vindex/rows"));
      EXPECT_TRUE(has("notes.txt"));
      return !::testing::Test::HasFailure();
    });
    EXPECT_GT(changed_states, 0U);
  }
}

}  // namespace
}  // namespace varve::arena
