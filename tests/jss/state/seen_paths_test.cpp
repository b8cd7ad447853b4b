// SPDX-License-Identifier: MIT OR Apache-2.0
// What a pass remembers of its paths, against a map of all of them.
#include "jss/state/seen_paths.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>
#include <string>

namespace varve::jss {
namespace {

constexpr std::int64_t k_path_second_us = 1'000'000;
constexpr std::uint64_t k_path_memory_bytes = 16 << 10;

struct PathEvent {
  FoldRole role = FoldRole::record;
  std::uint64_t seq = 0;
  std::int64_t second = 0;
  std::string did;
  std::string rkey;

  FoldFields fields() const { return {role, seq, did, {}, rkey}; }
  SeenPaths::Seen add_to(SeenPaths& seen) const {
    return seen.add(fields(), second * k_path_second_us);
  }
};

// The punctual create of that second.
PathEvent path_create(std::int64_t second) {
  PathEvent event{FoldRole::record, static_cast<std::uint64_t>(second), second,
                  "did:web:u" + std::to_string(second % 97), std::string(13, ' ')};
  auto tid = static_cast<std::uint64_t>(second * k_path_second_us) << 10;
  for (std::size_t at = 13; at-- > 0; tid >>= 5) {
    event.rkey[at] = std::string_view("234567abcdefghijklmnopqrstuvwxyz")[tid & 31];
  }
  return event;
}

// A fifth of the rows have the path of an earlier or later second, and some of those its time too.
std::vector<PathEvent> tangled_paths(unsigned seed) {
  std::mt19937 random(seed);
  std::vector<PathEvent> events;
  for (std::int64_t second = 1000; second < 4000; ++second) {
    PathEvent event = path_create(second);
    if (random() % 5 == 0) {
      const std::int64_t reach = random() % 2 == 0 ? 12 : 900;
      event = path_create(second + std::uniform_int_distribution(-reach, reach)(random));
      event.seq = static_cast<std::uint64_t>(second);
      event.second = random() % 4 == 0 ? event.second : second;
      event.role = random() % 3 == 0 ? FoldRole::tombstone : FoldRole::record;
    }
    events.push_back(std::move(event));
  }
  return events;
}

TEST(JssSeenPaths, ForwardsARecordEndsExactlyIfItsPathOccursAgain) {
  for (unsigned seed = 0; seed < 4; ++seed) {
    const std::vector<PathEvent> events = tangled_paths(seed);
    SeenPaths seen(false, k_path_memory_bytes);
    std::map<std::string, std::uint64_t> newest;
    for (const PathEvent& event : events) {
      event.add_to(seen);
      newest[event.rkey] = event.seq;
    }
    ASSERT_GT(seen.forgotten().size(), 10U);
    for (const PathEvent& event : events) {
      if (event.role == FoldRole::record) {
        ASSERT_EQ(seen.is_ended(event.fields()), newest[event.rkey] != event.seq) << event.seq;
      }
    }
  }
}

TEST(JssSeenPaths, BackwardsADoubtNamesTheRowsThatDecideIt) {
  for (unsigned seed = 0; seed < 4; ++seed) {
    std::vector<PathEvent> events = tangled_paths(seed);
    std::ranges::reverse(events);
    SeenPaths seen(true, k_path_memory_bytes);
    std::map<std::string, std::uint64_t> newest;
    int doubts = 0;
    for (const PathEvent& event : events) {
      const SeenPaths::Seen answer = event.add_to(seen);
      const auto [known, is_new] = newest.emplace(event.rkey, event.seq);
      const std::uint64_t newest_seq = known->second;
      if (answer != SeenPaths::Seen::perhaps) {
        ASSERT_EQ(answer == SeenPaths::Seen::no, is_new) << event.seq;
      } else if (!is_new) {
        ++doubts;
        ASSERT_TRUE(std::ranges::any_of(seen.forgotten(), [&](const SeenPaths::Forgotten& rows) {
          return rows.may_have(event.rkey) && rows.first_seq <= newest_seq &&
                 newest_seq <= rows.last_seq;
        })) << event.seq;
      }
    }
    EXPECT_GT(doubts, 10);
  }
}

TEST(JssSeenPaths, PunctualCreatesTakeNoLastingMemory) {
  for (const bool reverse : {false, true}) {
    SeenPaths seen(reverse, k_path_memory_bytes);
    for (std::int64_t n = 0; n < 5000; ++n) {
      PathEvent event = path_create(reverse ? 9000 - n : 1000 + n);
      event.second += n % 13 - 2;
      ASSERT_EQ(event.add_to(seen), SeenPaths::Seen::no) << n;
      ASSERT_LE(seen.memory_bytes(), k_path_memory_bytes / 2);
    }
    EXPECT_EQ(seen.remembered_bytes(), 0U);
  }
}

}  // namespace
}  // namespace varve::jss
