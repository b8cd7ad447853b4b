// SPDX-License-Identifier: MIT OR Apache-2.0
// What a compaction, a read that it overtakes, and indexing cost per segment.
#include "jss/index/index_upkeep.hpp"
#include "tests/jss/crash_support.hpp"
#include "tests/sim/call_count.hpp"

namespace varve::jss::test {
namespace {

// "/a", without an active segment.
void make_sealed_archive(io::SimulatedFileSystem& files, std::uint64_t segments) {
  EXPECT_TRUE(Writer::create(files, "/a"));
  const auto writer = Writer::open(files, "/a", crash_options(1)).value();
  EXPECT_TRUE(append_until(*writer, 4 * segments) && writer->close());
  std::ignore = files.erase("/a/" + *segment_name(segments));
}

TEST(JssCompactionCost, ListsTheArchiveEquallyOftenAtAnySize) {
  using varve::test::CallCount;
  struct Cost {
    CallCount compaction;
    CallCount overtaken_read;
  };
  const auto cost = [](std::uint64_t segments) {
    io::SimulatedFileSystem files({.record = false});
    make_sealed_archive(files, segments);
    const auto view = format().open(files, "/a", {}).value();
    files.set_trace(true);
    EXPECT_GT(compact(files, "/a", {.threads = 1}).value().rewritten.size(), segments / 2);
    const CallCount compaction = CallCount::of(files);
    files.set_trace(true);
    EXPECT_EQ(scan_lines(*view).summary.verdict, Verdict::clean);
    return Cost{compaction, CallCount::of(files)};
  };
  const Cost small = cost(10);
  const Cost large = cost(40);
  EXPECT_EQ(large.compaction.listings, small.compaction.listings);
  EXPECT_LT(large.compaction.calls, 5 * small.compaction.calls);
  EXPECT_EQ(large.overtaken_read.listings, small.overtaken_read.listings);
  EXPECT_LT(large.overtaken_read.calls, 5 * small.overtaken_read.calls);
}

TEST(JssIndexCost, SyncsItsFolderOnceForAllSegments) {
  const auto directory_syncs = [](std::uint64_t segments) {
    io::SimulatedFileSystem files({.record = false});
    make_sealed_archive(files, segments);
    files.set_trace(true);
    EXPECT_EQ(update_index(files, "/a", {.threads = 1}).value().built, segments);
    return std::ranges::count(files.trace(), io::CallKind::directory_sync, &io::Call::kind);
  };
  EXPECT_EQ(directory_syncs(12), directory_syncs(3));
}

}  // namespace
}  // namespace varve::jss::test
