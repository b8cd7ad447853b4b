// SPDX-License-Identifier: MIT OR Apache-2.0
#include "base/cores.hpp"

#include <sched.h>

#include <thread>

#include "tests/support.hpp"

namespace varve::base {
namespace {

TEST(AvailableCores, FollowTheAffinity) {
  std::thread([] {
    cpu_set_t one;
    CPU_ZERO(&one);
    CPU_SET(static_cast<std::size_t>(::sched_getcpu()), &one);
    ASSERT_EQ(::sched_setaffinity(0, sizeof one, &one), 0);
    EXPECT_EQ(available_cores(), 1U);
  }).join();
}

TEST(CgroupCoreLimit, IsTheTightestQuotaRoundedUp) {
  const test::ScratchDirectory mount;
  test::fs::create_directories(mount / "a/b");
  test::fs::create_directories(mount / "cpu");
  const auto limit_for = [&](std::string_view membership) {
    test::write_file(mount / "membership", membership);
    return cgroup_core_limit(mount / "membership", mount.path());
  };
  test::write_file(mount / "a/b/cpu.max", "max 100000\n");
  EXPECT_EQ(limit_for("0::/a/b\n"), std::nullopt);
  test::write_file(mount / "a/cpu.max", "250000 100000\n");
  test::write_file(mount / "cpu.max", "800000 100000\n");
  EXPECT_EQ(limit_for("0::/a/b\n"), 3U);
  EXPECT_EQ(limit_for("0::/\n"), 8U);
  test::write_file(mount / "cpu/cpu.cfs_quota_us", "50000\n");
  test::write_file(mount / "cpu/cpu.cfs_period_us", "100000\n");
  EXPECT_EQ(limit_for("5:cpuset:/\n4:cpu,cpuacct:/docker/1f\n"), 1U);
}

}  // namespace
}  // namespace varve::base
