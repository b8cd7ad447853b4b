// SPDX-License-Identifier: MIT OR Apache-2.0
#include "model/continuity.hpp"

#include <gtest/gtest.h>

namespace varve::model {
namespace {

// Segment 2 was removed at record 19, and segment 5 is missing.
LogExtent sparse_extent() {
  return {.first = 20,
          .first_segment = 3,
          .segments = {{3, 25, 30, 250, 300}, {4, 35, 40, 350, 400}, {6, 60, 70, 600, 700}},
          .holes = {{.first = 41, .last = 59}}};
}

TEST(ContinuityCheck, JudgesTheHistoryByItsWitnesses) {
  using enum Witness;
  const std::vector<std::pair<Witnesses, History>> cases = {
      {{same, gone, gone}, History::same},
      {{gone, same, gone}, History::same},
      {{gone, gone, same}, History::same},
      {{gone, gone, gone}, History::unchecked},
      {{differs, same, same}, History::went_back},
      {{gone, differs, same}, History::went_back},
      {{differs, gone, differs}, History::another_store},
      {{differs, gone, gone, differs}, History::another_store},
      {{gone, same, differs}, History::another_store}};
  for (std::size_t at = 0; at < cases.size(); ++at) {
    EXPECT_EQ(judge_history(cases[at].first), cases[at].second) << at;
  }
}

TEST(ContinuityCheck, ExplainsAnAbsentRecordOnlyByRetentionLossOrCompaction) {
  for (const unsigned number : {19U, 25U, 40U, 41U, 59U}) {
    EXPECT_EQ(witness_of_absent(number, 10 * number, sparse_extent()), Witness::gone) << number;
  }
  for (const unsigned number : {20U, 24U, 31U, 71U}) {
    EXPECT_EQ(witness_of_absent(number, 10 * number, sparse_extent()), Witness::differs) << number;
  }
  EXPECT_EQ(witness_of_absent(27, 249, sparse_extent()), Witness::differs);
  EXPECT_EQ(witness_of_absent(27, 270, sparse_extent(), 3), Witness::gone);
  EXPECT_EQ(witness_of_absent(27, 270, sparse_extent(), 4), Witness::differs);
}

TEST(ContinuityCheck, ComparesASegmentByItsBoundsAndNeighbours) {
  EXPECT_EQ(witness_of_segment({4, 35, 40, 350, 400}, sparse_extent()), Witness::same);
  EXPECT_EQ(witness_of_segment({4, 35, 40, 350, 401}, sparse_extent()), Witness::differs);
  EXPECT_EQ(witness_of_segment({5, 41, 59, 0, 0}, sparse_extent()), Witness::gone);
  EXPECT_EQ(witness_of_segment({5, 40, 59, 0, 0}, sparse_extent()), Witness::differs);
  EXPECT_EQ(witness_of_segment({5, 41, 60, 0, 0}, sparse_extent()), Witness::differs);
}

TEST(ContinuityCheck, AnUnreadableFirstSegmentIsAHoleAndNoRemoval) {
  LogExtent extent{.first = 36, .first_segment = 1, .holes = {{1, 35}}};
  EXPECT_EQ(check_cursor({.last = 28}, extent).next.last, 28U);
  EXPECT_EQ(next_stretch({.last = 28}, extent).how.kind, Continuity::Kind::hole);
  extent.first = 30;  // as retention has noted it
  EXPECT_EQ(check_cursor({.last = 28}, extent).kind, Continuity::Kind::missing);
}

TEST(ContinuityCheck, AStretchEndsBeforeTheNextHole) {
  const auto after = [](std::uint64_t last) {
    return next_stretch({.last = last}, sparse_extent());
  };
  EXPECT_EQ(after(18).how.kind, Continuity::Kind::missing);
  EXPECT_EQ(after(19).last, 40U);
  EXPECT_EQ(after(40).how.kind, Continuity::Kind::hole);
  EXPECT_EQ(after(50).how.gap.text(), "records 51 to 59 are missing");
  EXPECT_EQ(after(50).how.next.last, 59U);
  EXPECT_EQ(after(59).last, UINT64_MAX);
}

}  // namespace
}  // namespace varve::model
