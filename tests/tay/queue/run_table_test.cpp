// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/engine/run_table.hpp"

#include <gtest/gtest.h>

#include "tests/tay/queue_fixtures.hpp"

namespace varve::tay::test::queues {
namespace {

TEST(RunTable, AClaimedFunctionStaysInUseWhenItsInheritanceEnds) {
  RunTable table;
  const Id job = numbered(1);
  table.inherit_function(job, {.lease = 7});
  EXPECT_FALSE(table.is_free(job) || table.is_in_use(job));
  table.begin_use(job);
  table.end_use(job);
  EXPECT_FALSE(table.is_free(job));
  table.begin_use(job);
  table.begin_use(job);
  table.end_inherited_function(job);
  EXPECT_FALSE(table.has_inheritance());
  EXPECT_EQ(table.jobs_in_use(), 1U);
  table.end_use(job);
  EXPECT_TRUE(table.is_free(job));
  EXPECT_EQ(table.jobs_in_use(), 0U);
}

TEST(RunTable, TheEndOfARunInTheLogLeavesItsFunction) {
  RunTable table;
  table.set_deadline(numbered(1), 20);
  table.set_deadline(numbered(2), 10);
  table.begin_use(numbered(2));
  table.inherit_run(numbered(3), {.lease = 7});
  EXPECT_EQ(table.first_deadline().value().job, numbered(2));
  table.unwatch(numbered(2));
  EXPECT_EQ(table.first_deadline().value().job, numbered(1));
  EXPECT_TRUE(table.is_in_use(numbered(2)));
  EXPECT_EQ(table.inherited_owner(numbered(2)), nullptr);
  ASSERT_EQ(table.inherited_runs().size(), 1U);
  EXPECT_EQ(table.inherited_runs().front().owner.lease, 7U);
  table.unwatch(numbered(3));
  EXPECT_FALSE(table.has_inheritance());
}

}  // namespace
}  // namespace varve::tay::test::queues
