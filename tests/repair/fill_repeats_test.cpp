// SPDX-License-Identifier: MIT OR Apache-2.0
// `salvage --fill-from` of a log whose records repeat, so that two histories have some in common.
#include <gmock/gmock.h>

#include "engine/fill/fill_rules.hpp"
#include "tests/backup/backed_up_store.hpp"

namespace varve::test {
namespace {

class FillOfRepeats : public ::testing::Test {
 protected:
  // Returns a copy that has `abandoned` where the store has `kept`.
  std::string fork(const std::vector<std::string>& abandoned,
                   const std::vector<std::string>& kept) {
    log.append_orders(10, 13);
    const std::string common = log.back_up();
    log.append_payloads(abandoned);
    const std::string copy = log.back_up();
    log.restore(common);
    log.append_payloads(kept);
    log.append_orders(80, 83);
    return copy;
  }
  std::uint64_t offset_of(const std::string& payload) {
    return log.content(log.segment(0)).find(payload);
  }
  void zero_frame(const std::string& payload) {
    constexpr std::size_t k_header_bytes = 16;
    log.zero(log.segment(0), offset_of(payload) - k_header_bytes, k_header_bytes + payload.size());
  }
  void expect_unproven(const std::string& copy, model::Proof proof) {
    const SalvageReport report = log.fill(copy);
    EXPECT_THAT(fill_list(report, "filled"), ::testing::IsEmpty());
    EXPECT_THAT(Json(fill_list(report, "unfilled")).text(),
                ::testing::HasSubstr(model::doubt_text(proof)));
  }

  BackedUpStore log{"log"};
};

TEST_F(FillOfRepeats, ARepeatedRecordIsNoWitness) {
  const std::string copy = fork({"order 20", "commit"}, {"order 70", "commit"});
  zero_frame("order 70");
  expect_unproven(copy, model::Proof::no_witness);
}

TEST_F(FillOfRepeats, NorIsALongRunOfThem) {
  std::vector<std::string> abandoned(30, "beat");
  std::vector<std::string> kept = abandoned;
  abandoned.front() = "order 20";
  kept.front() = "order 70";
  const std::string copy = fork(abandoned, kept);
  zero_frame("order 70");
  expect_unproven(copy, model::Proof::no_witness);
}

TEST_F(FillOfRepeats, NorIsOneThatItsOwnChecksumIdentifies) {
  const std::string copy = fork({"order 20", "commit"}, {"order 70", "commit"});
  log.overwrite(log.segment(0), offset_of("order 70") + 8 + 16, "X");
  zero_frame("order 70");
  expect_unproven(copy, model::Proof::no_witness);
}

TEST_F(FillOfRepeats, AnotherChecksumOutweighsAWitness) {
  const std::string copy = fork({"order 20", "end of day 1"}, {"order 70", "end of day 1"});
  log.overwrite(log.segment(0), offset_of("order 70"), "X");
  expect_unproven(copy, model::Proof::other_checksum);
}

TEST_F(FillOfRepeats, TheNextOrderProvesTheSameHistory) {
  log.append_orders(10, 20);
  const std::string copy = log.back_up();
  const auto before = log.files_of();
  zero_frame("order 18");
  EXPECT_TRUE(is_filled_completely(log.fill(copy)));
  EXPECT_EQ(log.files_of(), before);
}

TEST_F(FillOfRepeats, ALogOfNothingButRepeatsIsStillFilled) {
  for (int round = 0; round < 15; ++round) {
    log.append_payloads({"tick", "tock"});
  }
  const std::string copy = log.back_up();
  const auto before = log.files_of();
  zero_frame("tock");
  EXPECT_TRUE(is_filled_completely(log.fill(copy)));
  EXPECT_EQ(log.files_of(), before);
}

}  // namespace
}  // namespace varve::test
