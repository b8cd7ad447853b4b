// SPDX-License-Identifier: MIT OR Apache-2.0
#include "model/consequences.hpp"

#include <gtest/gtest.h>

namespace varve::model {
namespace {

Json detail_with(const std::vector<Consequence>& consequences) {
  Json detail = Json::object();
  for (const Consequence& consequence : consequences) {
    add_consequence(detail, consequence);
  }
  return detail;
}

// The way "N" has the consequences `others[N]`, and fails if there are none.
std::vector<Way> compared(const std::vector<Consequence>& requested,
                          const std::vector<std::vector<Consequence>>& others) {
  Json detail = detail_with(requested);
  for (std::size_t i = 0; i < others.size(); ++i) {
    offer_way(detail, {{"way", std::to_string(i)}});
  }
  return compare_ways(detail, [&](const WayOptions& added) -> Result<Json> {
    const auto& consequences = others[std::stoul(added.at("way"))];
    if (consequences.empty()) {
      return fail(ErrorCode::damaged, "test", "this way does not work");
    }
    return detail_with(consequences);
  });
}

std::string recommended_of(const std::vector<Way>& ways) {
  std::string out;
  for (const Way& way : ways) {
    out += !way.recommended ? "" : way.added.empty() ? "requested" : way.added.at("way");
  }
  return out;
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

TEST(Consequences, TheLeastHarmfulWayIsRecommended) {
  const auto of = [](Harm harm, std::uint64_t count, Bound bound = Bound::exact) {
    return Consequence{std::to_string(static_cast<int>(harm)), harm, bound, count};
  };
  EXPECT_EQ(recommended_of(compared({of(Harm::wrong, 1)}, {{of(Harm::lost, 900)}})), "0");
  EXPECT_EQ(recommended_of(compared({of(Harm::lost, 9)}, {{of(Harm::lost, 5), of(Harm::delayed, 1)},
                                                          {of(Harm::lost, 5)}})),
            "1");
  EXPECT_EQ(
      recommended_of(compared({of(Harm::lost, 0, Bound::at_least)}, {{of(Harm::changed, 7)}})),
      "0");
  EXPECT_EQ(recommended_of(compared({of(Harm::none, 9)}, {{of(Harm::none, 1)}})), "requested");
}

TEST(Consequences, AWayThatFailsOrChangesNothingIsNoChoice) {
  const Consequence lost{"a", Harm::lost, Bound::exact, 3};
  EXPECT_TRUE(compared({lost}, {{}, {lost}}).empty());
}

TEST(Consequences, CountsAreGrouped) {
  EXPECT_EQ(count_of(1, "job"), "1 job");
  EXPECT_EQ(count_of(999, "job"), "999 jobs");
  EXPECT_EQ(count_of(1'234'567, "entry", "entries"), "1,234,567 entries");
}

}  // namespace
}  // namespace varve::model
