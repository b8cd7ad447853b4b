// SPDX-License-Identifier: MIT OR Apache-2.0
// The truncations that a generation's name has no space for.
#include "arena/log/truncation_history.hpp"

#include <gtest/gtest.h>

#include "arena/codec/generation_name.hpp"
#include "tests/arena/outbox_support.hpp"

namespace varve::arena::test {
namespace {

class ArenaTruncationHistory : public ::testing::Test {
 protected:
  static constexpr const char* k_file = "/log/.varve-truncations";

  void cut_at(std::initializer_list<std::uint64_t> numbers) {
    for (const std::uint64_t number : numbers) {
      ASSERT_TRUE(extend_log(*log, 30));
      ASSERT_TRUE(log->truncate_after(number - 1));
      cuts.push_back(number);
    }
  }
  model::Truncations history() { return truncation_history(map_bare_log(files, "/log").value()); }
  // Returns from which count on the history is known. It must then be exact.
  std::uint64_t checked_known_after() {
    const model::Truncations known = history();
    EXPECT_EQ(known.count(), cuts.size());
    for (std::size_t seen = 0; seen < cuts.size(); ++seen) {
      const std::uint64_t lowest = std::ranges::min(std::span(cuts).subspan(seen));
      EXPECT_TRUE(known.knows_all_since(seen) ? known.lowest_since(seen) == lowest
                                              : known.lowest_since(seen) >= lowest)
          << seen;
    }
    return known.known_after;
  }

  io::SimulatedFileSystem files;
  std::unique_ptr<Journal> log = open_standalone(files).value();
  std::vector<std::uint64_t> cuts;
};

TEST_F(ArenaTruncationHistory, HasTheLowestCutSinceAnyEarlierState) {
  for (const std::uint64_t number : {3U, 9U, 7U, 12U, 14U, 20U, 25U, 30U, 8U, 11U, 2U, 4U}) {
    cut_at({number});
    EXPECT_EQ(checked_known_after(), 0U);
  }
}

TEST_F(ArenaTruncationHistory, EndsAtADamagedSlotOrWithoutItsFile) {
  cut_at({3, 5, 7, 9, 11, 13, 15, 17, 19});
  ASSERT_TRUE(files.open_file(k_file, io::OpenMode::read_write)
                  .value()
                  ->write_at(base::as_bytes(std::string_view("\x01")), 12));
  EXPECT_EQ(checked_known_after(), 2U);
  ASSERT_TRUE(files.erase(k_file));
  EXPECT_EQ(checked_known_after(), 5U);
  // As after the truncations of a release without the file, it begins with those of the name.
  cut_at({21, 23, 25, 27, 29, 31});
  EXPECT_EQ(checked_known_after(), 5U);
}

TEST_F(ArenaTruncationHistory, IsNotReadBeyondTheCutsAmongDroppedRecords) {
  cut_at({3, 5, 7, 9, 11, 13, 15, 17, 19});
  ASSERT_TRUE(log->restart_at(1000));
  cuts.push_back(1000);
  cut_at({1003, 1005, 1007, 1009, 1011});
  EXPECT_EQ(checked_known_after(), 9U);
  EXPECT_EQ(history().lowest_since(0), 1000U);
}

TEST_F(ArenaTruncationHistory, ANameWithAnyOrdinalsDoesNoHarm) {
  const auto arena = files.open_directory("/log").value();
  record_truncations(*arena, "gen-n0-t0x1-t18446744073709551615x2-1-1");
  EXPECT_EQ(files.identity_of(k_file).value().size_bytes, 0U);
  EXPECT_EQ(truncations_of("gen-n0-t0x1-t9x2-1-1").known_after, 0U);
}

}  // namespace
}  // namespace varve::arena::test
