// SPDX-License-Identifier: MIT OR Apache-2.0
#include "model/consequences.hpp"

#include <gtest/gtest.h>

#include "varve/salvage.hpp"

namespace varve::model {
namespace {

Json detail_with(const std::vector<Consequence>& consequences) {
  Json detail = Json::object();
  for (const Consequence& consequence : consequences) {
    add_consequence(detail, consequence);
  }
  return detail;
}

TEST(Consequences, AreCarriedInTheDetailOfAReport) {
  const Json detail = detail_with({{"a", Harm::wrong, Bound::at_most, 2, "two", {"x", "y"}},
                                   {"b", Harm::lost, Bound::at_least, 0, "some"}});
  EXPECT_EQ(detail.text(),
            R"({"consequences":[{"code":"a","harm":"wrong","bound":"at_most","count":2,)"
            R"("message":"two","items":["x","y"]},{"code":"b","harm":"lost","bound":"at_least",)"
            R"("count":0,"message":"some"}]})");
  EXPECT_EQ(detail_with(consequences_in(detail)).text(), detail.text());
}

TEST(Consequences, OfASalvageAreTypedAndInItsDetail) {
  const Consequence lost{"a", Harm::lost, Bound::exact, 3, "three"};
  SalvageReport report;
  add_consequence(report, lost);
  ASSERT_EQ(report.consequences.size(), 1U);
  EXPECT_EQ(report.consequences.front().count, 3U);
  EXPECT_EQ(report.detail.text(), detail_with({lost}).text());
  offer_way(report, {{"hold", "1"}});
  EXPECT_EQ(report.other_ways, (std::vector<WayOptions>{{{"hold", "1"}}}));
}

TEST(Consequences, CountsAreGrouped) {
  EXPECT_EQ(count_of(1, "job"), "1 job");
  EXPECT_EQ(count_of(999, "job"), "999 jobs");
  EXPECT_EQ(count_of(1'234'567, "entry", "entries"), "1,234,567 entries");
}

}  // namespace
}  // namespace varve::model
