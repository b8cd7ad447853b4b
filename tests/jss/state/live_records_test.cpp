// SPDX-License-Identifier: MIT OR Apache-2.0
// The external sort of the fold against a map, on keys chosen to stress its ordering.
#include "jss/state/live_records.hpp"

#include <gtest/gtest.h>

#include <map>
#include <random>
#include <tuple>

#include "tests/support.hpp"

namespace varve::jss {
namespace {

using SortedPath = std::tuple<std::string, std::string, std::string>;
using SortedState = std::vector<std::pair<SortedPath, std::string>>;

struct FoldedRow {
  FoldRole role = FoldRole::record;
  std::uint64_t seq = 0;
  SortedPath path;
  std::string payload;
};

// Prefixes of each other, empty texts, high bytes, and DIDs on both sides of "did:plc:".
std::vector<FoldedRow> awkward_rows(std::uint64_t seed, std::size_t count, std::size_t accounts) {
  const std::vector<std::string> dids = {"did:plc:aaaaaaaaaaaa",
                                         "did:plc:aaaaaaaaaaab",
                                         "did:plc:aaaaaaaaaaaaa",
                                         "did:plc:a",
                                         "",
                                         "did:plc:",
                                         "did:key:z",
                                         "did:web:b",
                                         "did:plc",
                                         "did:plc:\xff",
                                         std::string("did:plc:a\0", 10),
                                         "did:web:a"};
  const std::vector<std::string> collections = {"", "a", "a.b", "ab", "\xe9"};
  std::mt19937_64 random(seed);
  std::vector<FoldedRow> rows(count);
  std::uint64_t seq = 1;
  for (std::size_t i = 0; i < count; ++i) {
    FoldedRow& row = rows[i];
    const std::uint64_t dice = random() % 600;
    row.role = dice == 0    ? FoldRole::account_end
               : dice < 100 ? FoldRole::tombstone
                            : FoldRole::record;
    row.seq = seq += random() % 2;  // half of them tie
    std::get<0>(row.path) = dids[random() % accounts];
    if (row.role != FoldRole::account_end) {
      std::get<1>(row.path) = collections[random() % collections.size()];
      std::get<2>(row.path) = random() % 20 == 0 ? "" : "b" + std::to_string(random() % 200);
      row.payload = std::to_string(i) + std::string(random() % 500 == 0 ? 3000 : 10, 'p');
    }
  }
  return rows;
}

SortedState applied_in_order(const std::vector<FoldedRow>& rows) {
  std::map<SortedPath, std::string> live;
  for (const FoldedRow& row : rows) {
    if (row.role == FoldRole::record) {
      live[row.path] = row.payload;
    } else if (row.role == FoldRole::tombstone) {
      live.erase(row.path);
    } else {
      std::erase_if(live, [&](const auto& one) { return get<0>(one.first) == get<0>(row.path); });
    }
  }
  return {live.begin(), live.end()};
}

SortedState sorted_by(LiveRecords& records, const std::vector<FoldedRow>& rows) {
  for (const FoldedRow& row : rows) {
    const auto& [did, collection, rkey] = row.path;
    EXPECT_TRUE(records.add({row.role, row.seq, did, collection, rkey, "rev", row.payload}));
  }
  SortedState live;
  EXPECT_TRUE(records.for_each([&](const FoldRow& row) {
    const FoldFields fields = row.fields();
    EXPECT_EQ(fields.rev, "rev");
    live.emplace_back(SortedPath(fields.did, fields.collection, fields.rkey), fields.payload);
  }));
  return live;
}

TEST(JssLiveRecords, GivesTheSameResultWithAnyMemoryAndThreads) {
  const varve::test::ScratchDirectory scratch;
  // One account spans many chunks and ranges.
  for (const std::size_t accounts : {1U, 12U}) {
    const auto rows = awkward_rows(accounts, 4000, accounts);
    const SortedState wanted = applied_in_order(rows);
    ASSERT_GE(wanted.size(), 10U);
    // From several levels of runs to none.
    for (const std::uint64_t memory : {2'000U, 30'000U, 150'000U, 10'000'000U}) {
      for (const unsigned threads : {1U, 3U}) {
        LiveRecords records(
            {.memory_bytes = memory, .threads = threads, .scratch_directory = scratch.path()});
        EXPECT_EQ(sorted_by(records, rows), wanted) << accounts << ' ' << memory << ' ' << threads;
        EXPECT_TRUE(std::filesystem::is_empty(scratch.path()));
      }
    }
  }
}

TEST(JssLiveRecords, IsExactUpToTheCutoffOfALimit) {
  const auto rows = awkward_rows(7, 6000, 12);
  SortedState wanted = applied_in_order(rows);
  // Only what fits into memory works: the directory does not exist.
  LiveRecords records(
      {.memory_bytes = 100'000, .scratch_directory = "/no/such/place", .wanted_records = 10});
  const SortedState found = sorted_by(records, rows);
  ASSERT_TRUE(records.cutoff());
  const FoldFields last = records.cutoff()->row().fields();
  std::erase_if(wanted, [&](const auto& one) {
    return one.first > SortedPath(last.did, last.collection, last.rkey);
  });
  EXPECT_EQ(found, wanted);
}

}  // namespace
}  // namespace varve::jss
