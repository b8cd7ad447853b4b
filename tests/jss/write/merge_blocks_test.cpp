// SPDX-License-Identifier: MIT OR Apache-2.0
// `compact` merging the tiny blocks that frequent syncs leave.
#include "jss/write/merge_blocks.hpp"

#include <gmock/gmock.h>

#include "jss/read/archive.hpp"
#include "tests/jss/crash_support.hpp"

namespace varve::jss::test {
namespace {

const std::string k_merged_path = "/merged";

// Appends blocks of these sizes. Without `distinct`, later rows supersede earlier ones.
void append_blocks(io::FileSystem& files, const std::vector<unsigned>& sizes,
                   bool distinct = true) {
  if (!files.identity_of(k_merged_path)) {
    ASSERT_TRUE(Writer::create(files, k_merged_path));
  }
  const auto writer = Writer::open(files, k_merged_path, {.threads = 1});
  ASSERT_TRUE(writer);
  for (const unsigned size : sizes) {
    for (unsigned i = 0; i < size; ++i) {
      Row row = crash_row((*writer)->next_seq());
      row.rkey = distinct ? std::to_string(row.seq) : row.rkey;
      row.payload = row.kind == 3 ? "" : "\xa0";
      ASSERT_TRUE((*writer)->append(row.event()));
    }
    ASSERT_TRUE((*writer)->sync());
  }
}

Result<WriteReport> compact_merging(io::FileSystem& files, const std::string& which = {},
                                    bool dry_run = false) {
  WriteRequest request;
  request.threads = 1;
  request.dry_run = dry_run;
  if (!which.empty()) {
    request.options[k_merge_blocks_option] = which;
  }
  return compact_store(files, k_merged_path, request);
}

// The rows of each block of the first segment, once the archive has verified without a finding.
std::vector<unsigned> verified_block_rows(io::FileSystem& files) {
  const Verified verified = verify_view(*format().open(files, k_merged_path, {}).value(), {});
  EXPECT_EQ(verified.text(), "");
  const auto segment = Archive::open(files, k_merged_path).value()->open_segment(0, {}).value();
  std::vector<unsigned> rows;
  for (const IndexEntry& entry : segment->footer->index.value()) {
    rows.push_back(entry.event_count);
  }
  return rows;
}

TEST(JssMergeBlocks, MergesRunsOfTinyBlocksInTheSegmentThatItSeals) {
  io::SimulatedFileSystem files;
  append_blocks(files, std::vector<unsigned>(10, 2));
  append_blocks(files, {256, 1, 300});
  append_blocks(files, std::vector<unsigned>(18, 255));
  const Lines before = Sight::of(files, k_merged_path).lines;
  const std::uint64_t hash = files.hash();
  const auto planned = compact_merging(files, "", true);
  EXPECT_EQ(planned.value().actions.at(0).what, "seal, merging 31 blocks into 6");
  EXPECT_EQ(files.hash(), hash);
  ASSERT_TRUE(compact_merging(files));
  EXPECT_THAT(verified_block_rows(files), testing::ElementsAre(20, 256, 1, 300, 4080, 510));
  EXPECT_EQ(Sight::of(files, k_merged_path).lines, before);
}

TEST(JssMergeBlocks, KeepsBlocksIfAskedToOrIfThereAreFew) {
  for (const auto& [blocks, which] : {std::pair{20U, "none"}, std::pair{8U, "all"}}) {
    io::SimulatedFileSystem files;
    append_blocks(files, std::vector<unsigned>(blocks, 1));
    ASSERT_TRUE(compact_merging(files, which));
    EXPECT_EQ(verified_block_rows(files).size(), blocks);
  }
}

TEST(JssMergeBlocks, RenumbersTheBlocksOfASealedSegmentOnlyIfAskedTo) {
  io::SimulatedFileSystem files;
  append_blocks(files, std::vector<unsigned>(40, 1), false);
  ASSERT_TRUE(seal_store(files, k_merged_path, {}));
  ASSERT_TRUE(compact_merging(files));
  const std::vector<unsigned> thinned = verified_block_rows(files);
  EXPECT_EQ(thinned.size(), 40U);
  EXPECT_THAT(thinned, testing::Contains(0U));
  const Lines before = Sight::of(files, k_merged_path).lines;
  ASSERT_TRUE(compact_merging(files, "all"));
  EXPECT_THAT(verified_block_rows(files), testing::ElementsAre(before.size()));
  EXPECT_EQ(Sight::of(files, k_merged_path).lines, before);
  EXPECT_EQ(Writer::open(files, k_merged_path).value()->next_seq(), 41U);
}

TEST(JssCrashes, MergingKeepsEveryRowAtEveryCrashAndFailingCall) {
  for (const bool sealed : {false, true}) {
    io::SimulatedFileSystem start;
    append_blocks(start, std::vector<unsigned>(10, 1));
    ASSERT_TRUE(!sealed || seal_store(start, k_merged_path, {}));
    start.settle();
    const Lines rows = Sight::of(start, k_merged_path).lines;
    const auto run = [](io::SimulatedFileSystem& files, Promises& promises) {
      if (compact_merging(files, "all")) {
        promises.acknowledge(1);
      }
    };
    const auto check = [&](io::SimulatedFileSystem& files, const Claim&) -> std::string {
      const Sight seen = Sight::of(files, k_merged_path);
      if (seen.refused || seen.verdict != Verdict::clean || seen.lines != rows) {
        return "the rows changed";
      }
      const bool finishes =
          compact_merging(files, "all") && verified_block_rows(files) == std::vector<unsigned>{10};
      return finishes ? "" : "a second run does not finish the merge";
    };
    io::CrashOptions crashes;
    crashes.max_candidates = varve::test::scaled(1000);
    const auto crashed = varve::test::every_crash(start.image(), run, check, crashes);
    EXPECT_EQ(crashed.problems, 0U) << crashed.first_problem;
    EXPECT_GT(crashed.report.states, 3U);
    varve::test::CallOptions calls;
    calls.crash_candidates = 0;
    calls.stride = varve::test::small_run() ? 5 : 1;
    calls.kinds = {io::FaultKind::io_error};
    const auto failed = varve::test::every_call(start.image(), run, check, calls);
    EXPECT_EQ(failed.problems, 0U) << failed.first_problem;
    const char* const segment = sealed ? "sealed" : "active";
    EXPECT_TRUE(varve::test::publish_row("jss: merging blocks", segment, crashed));
    EXPECT_TRUE(varve::test::publish_row("jss: merging blocks", segment, failed));
  }
}

}  // namespace
}  // namespace varve::jss::test
