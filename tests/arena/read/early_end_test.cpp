// SPDX-License-Identifier: MIT OR Apache-2.0
// A segment before the last that ends although any frame would have fitted has lost its end.
#include "tests/arena/transactions.hpp"
#include "tests/arena/writer_support.hpp"

namespace varve::arena::test {
namespace {

std::string deletion(const std::string& id) { return txn(R"({"Delete":{"id":")" + id + "\"}}"); }

// Two segments of 64 MiB; the first has a frame that ends at `end`.
void put_log(io::SimulatedFileSystem& files, std::uint64_t end) {
  put(files, "/s/format.json", manifest_text({3, k_step_bytes}));
  put(files, "/s/seg_0.bin",
      raw_frame(std::string(static_cast<std::size_t>(end - k_header_bytes), 'x'), 0) + marker());
  put(files, "/s/seg_1.bin", frame("far later", 900'000) + marker());
}

TEST(EarlyEnd, IsToldByEveryVerbThatReadsTheLog) {
  io::SimulatedFileSystem files;
  put(files, "/s/store.json", k_schema_2);
  put(files, "/s/vectors_data.bin/format.json", manifest_text({2, k_large_segment_bytes}));
  put(files, "/s/vectors_data.bin/seg_0.bin", frame(deletion("one"), 0));
  put(files, "/s/vectors_data.bin/seg_1.bin", frame(deletion("far later"), 900'000) + marker());
  const std::uint64_t end = frame(deletion("one"), 0).size();
  const auto view = open_view(files, "/s");
  const Verified verified = verify(*view);
  EXPECT_EQ(verified.report.verdict, Verdict::clean);
  EXPECT_EQ(verified.words(Severity::warning), "early-end@" + std::to_string(end));
  EXPECT_EQ(verified.report.intact_records, 2U);
  VerifyRequest quick;
  quick.quick = true;
  EXPECT_EQ(verify(*view, quick).words(Severity::warning), "early-end@" + std::to_string(end));

  const Scanned log = scan(*view);
  EXPECT_EQ(log.verdict, Verdict::clean);
  EXPECT_EQ(log.lines.size(), 2U);
  EXPECT_FALSE(state_of(*view).error);
  FindingList told;
  ASSERT_TRUE(view->stats(told));
  EXPECT_EQ(told.warnings(), 1U);
}

// The largest frame has 50 MiB and a header. Whether a marker must fit too is the writer's choice.
TEST(EarlyEnd, IsNoneWhereALargeFrameDidNotFit) {
  const std::uint64_t last = k_step_bytes - k_max_frame_bytes - k_header_bytes;
  io::SimulatedFileSystem files;
  put_log(files, last + 1);
  EXPECT_EQ(verify(files, "/s").words(Severity::warning), "");
  // Without its manifest the copy looks like one whose segments have 1 GiB.
  ASSERT_TRUE(files.erase("/s/format.json"));
  EXPECT_EQ(verify(files, "/s").words(Severity::warning), "");
  put_log(files, last);
  EXPECT_EQ(verify(files, "/s").words(Severity::warning), "early-end@" + std::to_string(last));
}

}  // namespace
}  // namespace varve::arena::test
