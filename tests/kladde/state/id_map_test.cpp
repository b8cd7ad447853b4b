// SPDX-License-Identifier: MIT OR Apache-2.0
// The map from ids to values beside std::map, through random changes.
#include "kladde/state/id_map.hpp"

#include <gtest/gtest.h>

#include <map>
#include <random>

#include "tests/support.hpp"

namespace varve::kladde {
namespace {

using Pairs = std::vector<std::pair<Id, std::string>>;

void expect_same(const IdMap<std::string>& map, const std::map<Id, std::string>& expected) {
  ASSERT_EQ(map.size(), expected.size());
  ASSERT_EQ(map.empty(), expected.empty());
  ASSERT_EQ(Pairs(map.begin(), map.end()), Pairs(expected.begin(), expected.end()));
}

// Ids below `bound`, about half of them there at any time.
void change_at_random(Id bound, std::uint64_t seed) {
  IdMap<std::string> map;
  const IdMap<std::string>& look = map;
  std::map<Id, std::string> expected;
  std::mt19937_64 random(seed);
  const std::size_t rounds = varve::test::scaled(40'000);
  for (std::size_t round = 0; round < rounds; ++round) {
    const Id id = static_cast<Id>(random() % bound) + 1;
    if (random() % 2 == 0) {
      const auto [value, fresh] = map.try_emplace(id);
      EXPECT_EQ(fresh, !expected.contains(id));
      *value = std::to_string(round);
      expected[id] = *value;
    } else {
      map.erase(id);
      expected.erase(id);
    }
    const Id other = static_cast<Id>(random() % bound) + 1;
    ASSERT_EQ(map.contains(other), expected.contains(other));
    const auto after = look.lower_bound(other);
    const auto expected_after = expected.lower_bound(other);
    ASSERT_EQ(after == look.end(), expected_after == expected.end());
    if (expected_after != expected.end()) {
      ASSERT_EQ(*after, Pairs::value_type(*expected_after));
    }
    if (round % 1000 == 0) {
      expect_same(map, expected);
    }
  }
  expect_same(map, expected);
  for (const Id id : std::vector<Id>{1, bound / 2, bound}) {
    map.erase(id);
    expected.erase(id);
  }
  while (!expected.empty()) {  // from the front, then nothing is left
    map.erase(expected.begin()->first);
    expected.erase(expected.begin());
  }
  expect_same(map, expected);
}

TEST(IdMap, DenseIds) { change_at_random(2000, 1); }
TEST(IdMap, SparseIds) { change_at_random(0xFFFFFFFE, 2); }

TEST(IdMap, AscendingAndDescendingIds) {
  for (const bool ascending : {true, false}) {
    IdMap<std::string> map;
    std::map<Id, std::string> expected;
    for (Id i = 0; i < 5000; ++i) {
      const Id id = ascending ? 3 * i + 1 : 20'000 - 3 * i;
      map[id] = std::to_string(i);
      expected[id] = std::to_string(i);
    }
    expect_same(map, expected);
    const Id last = expected.rbegin()->first;
    EXPECT_EQ(map.at(last), expected.at(last));
  }
}

}  // namespace
}  // namespace varve::kladde
