// SPDX-License-Identifier: MIT OR Apache-2.0
// The state and `get` over an archive that lacks segments.
#include "jss/codec/names.hpp"
#include "tests/jss/view_support.hpp"
#include "varve/jss.hpp"
#include "varve/jss_compact.hpp"

namespace varve::jss {
namespace {

// Four segments of one row each: create a, delete a, create b, create c. The last one is active.
class JssMissingSegment : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(Writer::create(io::posix_file_system(), path));
    const auto writer = Writer::open(io::posix_file_system(), path);
    for (const auto& [kind, rkey] : {std::pair{Kind::create, "a"},
                                     {Kind::remove, "a"},
                                     {Kind::create, "b"},
                                     {Kind::create, "c"}}) {
      ASSERT_TRUE((*writer)->seal());
      Event event;
      event.kind = static_cast<std::uint8_t>(kind);
      event.did = "did:plc:a";
      event.collection = "a.b.c";
      event.rkey = rkey;
      ASSERT_TRUE((*writer)->append(event));
    }
    ASSERT_TRUE((*writer)->close());
  }
  std::filesystem::path segment(std::uint64_t number) const { return path / *segment_name(number); }
  Result<ScanSummary> state(bool partial = false) {
    class Discard final : public BatchSink {
      Result<bool> consume(Batch) override { return true; }
    } sink;
    ScanRequest request;
    request.face = Face::state;
    request.partial = partial;
    return test::open_view(path)->scan(request, sink, findings);
  }

  varve::test::ScratchDirectory scratch;
  std::filesystem::path path = scratch / "a";
  FindingList findings;
};

TEST_F(JssMissingSegment, FailsTheStateAndGetUnlessPartial) {
  std::filesystem::remove(segment(1));
  const auto folded = state();
  const auto record = test::open_view(path)->get("at://did:plc:a/a.b.c/a", {}, findings);
  ASSERT_FALSE(folded);
  ASSERT_FALSE(record);
  for (const Error& error : {folded.error(), record.error()}) {
    EXPECT_EQ(error.code, ErrorCode::damaged);
    EXPECT_EQ(error.reason, "segment-gap");
  }
  findings = FindingList();
  const auto partial = state(true);
  ASSERT_TRUE(partial);
  EXPECT_EQ(partial->rows, 3U);
  EXPECT_EQ(partial->verdict, Verdict::damaged);
  EXPECT_EQ(findings.total(), 1U);
}

TEST_F(JssMissingSegment, ASeqInsideItIsDamageAndOthersAreFound) {
  std::filesystem::remove(segment(1));
  const auto view = test::open_view(path);
  EXPECT_EQ(view->get("2", {}, findings).error().code, ErrorCode::damaged);
  EXPECT_EQ(view->get("9", {}, findings).error().reason, "not_found");
  EXPECT_TRUE(view->get("3", {}, findings));
}

TEST_F(JssMissingSegment, IsNoticedBeforeTheActiveSegment) {
  std::filesystem::remove(segment(2));
  EXPECT_FALSE(state());
}

TEST_F(JssMissingSegment, RemovedOldestSegmentsAreNoGap) {
  std::filesystem::remove(segment(0));
  std::filesystem::remove(segment(1));
  EXPECT_EQ(state().value_or(ScanSummary()).rows, 2U);
  EXPECT_EQ(findings.total(), 0U);
}

TEST_F(JssMissingSegment, SkippedNamesBetweenConsecutiveRowsAreNoGap) {
  ASSERT_TRUE(compact(io::posix_file_system(), path));  // empties the first segment
  for (const std::uint64_t number : {3U, 2U, 1U}) {
    std::filesystem::rename(segment(number), segment(10 * number));
  }
  EXPECT_EQ(state().value_or(ScanSummary()).rows, 2U);
  EXPECT_EQ(findings.total(), 0U);
}

}  // namespace
}  // namespace varve::jss
