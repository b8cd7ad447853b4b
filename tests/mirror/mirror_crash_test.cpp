// SPDX-License-Identifier: MIT OR Apache-2.0
// Every state that a crash may leave of a mirror's directory: what is in place is what the server
// has, and the next round completes it.
#include "mirror/mirror.hpp"
#include "tests/exhaustive/every_crash.hpp"
#include "tests/remote/remote_support.hpp"
#include "tests/sim/fixed_environment.hpp"

namespace varve::serve::test {
namespace {

using varve::test::Claim;
using varve::test::Promises;

constexpr ArchiveShape k_shape{.segments = 2, .rows = 240, .block_rows = 40, .seed = 9};

class MirrorCrash : public ::testing::Test {
 protected:
  Result<MirrorReport> mirror(io::SimulatedFileSystem& files) {
    return mirror(files, server_, 2 << 10);
  }
  Result<MirrorReport> mirror(io::SimulatedFileSystem& files, const ArchiveServer& server,
                              std::uint64_t part_bytes) {
    io::FixedEnvironment environment(0, 0, ++seed_);  // names that no earlier run has used
    MirrorOptions options;
    options.part_bytes = part_bytes;
    options.threads = 1;
    VARVE_ASSIGN(const auto mirror, Mirror::open(files, environment, server.url(), "/copy",
                                                 quick_options(), std::move(options)));
    return mirror->round();
  }

  // What is wrong with the segments that are in place, or nothing.
  std::string wrong(io::SimulatedFileSystem& files, bool all) {
    for (const char* name : {"seg_0000000000.jss", "seg_0000000001.jss"}) {
      const std::string now = varve::test::read_file(archive_ / name);
      const auto bytes = files.get("/copy/" + std::string(name));
      const std::string there = bytes ? std::string(base::as_text(*bytes)) : std::string();
      const bool known = there == now || there == before_[name];
      if ((bytes && !known) || (all && there != now)) {
        return std::string(name) + (bytes ? " holds something else" : " is missing");
      }
    }
    return {};
  }

  std::uint64_t seed_ = 0;
  ScratchDirectory scratch_;
  std::filesystem::path archive_ = make_archive(scratch_ / "archive", k_shape);
  std::map<std::string, std::string> before_;  // segments of an earlier round
  ArchiveServer server_{archive_};
};

TEST_F(MirrorCrash, WhatIsInPlaceIsWholeAndTheNextRoundCompletesIt) {
  io::simulated::Image empty;
  varve::test::CrashOutcome outcomes[2];
  for (const bool replacing : {false, true}) {
    io::SimulatedFileSystem first(empty, {});
    if (replacing) {
      ASSERT_TRUE(mirror(first));
      for (const char* name : {"seg_0000000000.jss", "seg_0000000001.jss"}) {
        before_[name] = varve::test::read_file(archive_ / name);
      }
      ASSERT_TRUE(jss::compact(io::posix_file_system(), archive_.string()));
    }
    std::uint64_t states = 0;
    io::CrashOptions options;
    options.max_candidates = varve::test::scaled(4000);
    outcomes[replacing ? 1 : 0] = varve::test::every_crash(
        first.image(),
        [&](io::SimulatedFileSystem& files, Promises& promises) {
          EXPECT_TRUE(mirror(files));
          promises.acknowledge(1);
        },
        [&](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
          if (auto problem = wrong(files, claim.owed() == 1); !problem.empty()) {
            return problem;
          }
          if (++states % 16 != 0) {
            return {};
          }
          const auto again = mirror(files);
          return again ? wrong(files, true) : again.error().text();
        },
        options);
  }
  for (const auto& outcome : outcomes) {
    EXPECT_EQ(outcome.problems, 0U) << outcome.first_problem;
    EXPECT_GT(outcome.report.states, 20U);
  }
  EXPECT_TRUE(varve::test::publish_row("jss: mirror", "first round", outcomes[0]));
  EXPECT_TRUE(varve::test::publish_row("jss: mirror", "replacing", outcomes[1]));
}

// Whatever is tried on the file after that fails with an error that says less.
TEST_F(MirrorCrash, AFullDiskIsCalledSo) {
  const ArchiveServer server(
      make_archive(scratch_ / "large", {.segments = 1, .rows = 8000, .block_rows = 400}));
  for (std::uint64_t write = 2; write < 6; ++write) {
    io::SimulatedFileSystem files;
    files.set_fault(io::Fault{
        .call = write, .kind = io::FaultKind::no_space, .calls = io::mask_of(io::CallKind::write)});
    const auto report = mirror(files, server, 16 << 20);
    ASSERT_TRUE(report) << report.error().text();
    ASSERT_EQ(report->changes.size(), 1U);
    ASSERT_TRUE(report->changes[0].error);
    EXPECT_EQ(report->changes[0].error->system_errno, ENOSPC) << report->changes[0].error->text();
  }
}

// A compaction has dropped the old rows of all records, whose new ones are in a new segment.
TEST_F(MirrorCrash, NoRecordIsMissingInBetween) {
  io::SimulatedFileSystem first({}, {});
  ASSERT_TRUE(mirror(first));
  const std::size_t before = live_records(first, "/copy").size();
  ASSERT_GT(before, 200U);
  write_all_again(archive_, k_shape);
  ASSERT_TRUE(jss::compact(io::posix_file_system(), archive_.string()));
  io::CrashOptions options;
  options.max_candidates = varve::test::scaled(1000);
  const auto outcome = varve::test::every_crash(
      first.image(), [&](io::SimulatedFileSystem& files, Promises&) { EXPECT_TRUE(mirror(files)); },
      [&](io::SimulatedFileSystem& files, const Claim&) -> std::string {
        const std::size_t now = live_records(files, "/copy").size();
        return now >= before ? "" : std::to_string(before - now) + " records are missing";
      },
      options);
  EXPECT_EQ(outcome.problems, 0U) << outcome.first_problem;
  EXPECT_GT(outcome.report.states, 20U);
  EXPECT_TRUE(varve::test::publish_row("jss: mirror", "after a compaction", outcome));
}

}  // namespace
}  // namespace varve::serve::test
