// SPDX-License-Identifier: MIT OR Apache-2.0
// The planner ranks the restore of a log, a queue or an archive against a salvage that no fill
// helps.
#include <gtest/gtest.h>

#include "store/repair/repair_ways.hpp"
#include "tests/repair/fill_stores.hpp"
#include "varve/repair.hpp"

namespace varve::test {
namespace {

class RestoreRank : public ::testing::TestWithParam<std::string> {
 protected:
  RestoreRank() {
    for (int segments = 0; segments < 3; ++segments) {
      store_.append_segment(10);
    }
    store_.append(2);
  }

  // Deletes the second segment, and returns the way that the planner then takes.
  store::RepairWay best_way(const std::string& backup) {
    const std::size_t before = store_.rows(Face::log).value().size();
    done(store_.disk.erase(store_.segment(1)));
    lost_ = before - store_.rows(Face::log).value().size();
    const SalvageRequest request{&store_.environment, 1, 1U << 30, {}, {}, {}};
    auto source =
        done(model::SalvageSource::open(store_.format, store_.disk, store_.k_path, request));
    store::RepairWays ways(store_.format, store_.disk, store_.k_path, request,
                           done(model::try_salvage(store_.format, source, request, nullptr)),
                           store::UnfinishedEnd::is_unknown);
    ways.weigh_restore(backup);
    return ways.all()[ways.choice().index];
  }

  FillStore store_{GetParam()};
  std::uint64_t lost_ = 0;
};

INSTANTIATE_TEST_SUITE_P(, RestoreRank, ::testing::Values("log", "tay", "tay2", "jss"),
                         [](const auto& test) { return test.param; });

TEST_P(RestoreRank, WinsIfItRegainsMoreThanItUndoesAndThenNeedsConsent) {
  const std::string backup = store_.back_up();
  store_.append(1);
  const store::RepairWay way = best_way(backup);
  ASSERT_EQ(way.kind, store::RepairWay::Kind::restore);
  const auto regained = std::ranges::find(way.consequences, "records_regained", &Consequence::code);
  ASSERT_NE(regained, way.consequences.end());
  EXPECT_EQ(regained->count, lost_);
  EXPECT_TRUE(model::consent_needed(way.facts).discard_newer);
}

TEST_P(RestoreRank, LosesIfItUndoesMore) {
  const std::string backup = store_.back_up();
  store_.append(15);
  EXPECT_NE(best_way(backup).kind, store::RepairWay::Kind::restore);
}

TEST_P(RestoreRank, LosesIfTheBackupIsOfAnAbandonedHistory) {
  const std::string older = store_.back_up();
  store_.append(3);
  const std::string abandoned = store_.back_up();
  store_.restore(older);
  store_.append(3);
  EXPECT_NE(best_way(abandoned).kind, store::RepairWay::Kind::restore);
}

TEST(RestoreOfALog, DoesNotReviveABackupWhoseRecordsWereAllDropped) {
  FillStore log("log");
  log.append(3);
  log.back_up();
  log.append(3);
  done(log.journal()->drop_before_number(5));
  done(log.disk.erase(log.segment(0)));
  const RepairReport report = done(repair(log.k_path, {.backups = "/backups",
                                                       .consent = {.harm = true},
                                                       .files = &log.disk,
                                                       .environment = &log.environment,
                                                       .threads = 1}));
  EXPECT_EQ(report.method, RepairMethod::salvage);
  EXPECT_GE(done(log.journal()->numbers()).first, 7U);
}

}  // namespace
}  // namespace varve::test
