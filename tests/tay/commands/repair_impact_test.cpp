// SPDX-License-Identifier: MIT OR Apache-2.0
// What a repair says about the jobs, and the holds that keep them from running again.
#include "tay/admin/repair_impact.hpp"

#include "model/consequences.hpp"
#include "store/repair/salvage.hpp"
#include "tay/admin/restore_impact.hpp"
#include "tay/codec/record.hpp"
#include "tay/commands/append.hpp"
#include "tay/format.hpp"
#include "tests/tay/crash_checks.hpp"
#include "tests/tay/queue_fixtures.hpp"

namespace varve::tay::test::queues {
namespace {

// The parameter is the version of the store.
class RepairImpact : public ::testing::TestWithParam<unsigned> {
 protected:
  static constexpr const char* k_jobs = "/jobs";
  using Options = std::map<std::string, std::string>;

  // Records 1 to 4 insert four jobs, 5 to 10 run the first three, and 11 inserts a fifth.
  void SetUp() override {
    const auto store =
        JobStore::create(files, k_jobs, queue_options(environment, GetParam())).value();
    for (std::uint8_t number = 1; number <= 4; ++number) {
      ASSERT_TRUE(store->insert(numbered(number), work(number, 1)));
    }
    for (std::uint8_t number = 1; number <= 3; ++number) {
      run_once(*store, number, Outcome::success);
    }
    ASSERT_TRUE(store->insert(numbered(5), work(5, 1)));
  }

  Result<std::unique_ptr<JobStore>> open() {
    return JobStore::open(files, k_jobs, queue_options(environment));
  }
  std::string last_segment() {
    const Snapshot snapshot = take_snapshot(files, k_jobs, k_entry_limit).value();
    return k_jobs + ('/' + snapshot.segments_prefix) + snapshot.segments.back().name;
  }
  std::size_t offset_of(std::uint64_t sequence) {
    const Bytes bytes = files.get(last_segment()).value();
    std::size_t at = k_header_bytes;
    while (load_record_header(&bytes.at(at)).sequence != sequence) {
      at += load_record_header(&bytes[at]).frame_bytes();
    }
    return at;
  }
  void flip(const std::string& path, std::size_t at) {
    Bytes bytes = files.get(path).value();
    bytes.at(at) ^= std::byte{2};
    ASSERT_TRUE(files.put(path, bytes));
  }
  void damage_record(std::uint64_t sequence) { flip(last_segment(), offset_of(sequence) + 30); }

  store::Salvaged salvage(const Options& options, bool replace = false,
                          const store::AnnounceSalvage& announce = {}) {
    SalvageRequest request;
    request.environment = &environment;
    request.threads = 1;
    request.options = options;
    FindingList findings;
    return store::salvage(format(), files, k_jobs, request, replace, findings, announce).value();
  }
  // "jobs_run_again=2[2 3] jobs_may_vanish<=1", with the numbers of the jobs.
  static std::string summary(const Json& detail) {
    std::string out;
    for (const model::Consequence& one : model::consequences_in(detail)) {
      if (one.code == "renumbered") {
        continue;
      }
      const char* const bounds[] = {"=", "<=", ">="};
      out += (out.empty() ? "" : " ") + one.code + bounds[std::to_underlying(one.bound)] +
             std::to_string(one.count);
      for (const Json& item : one.items) {
        out += &item == one.items.data() ? '[' : ' ';
        out += item.find("job_id")->as_text()->back();
      }
      out += one.items.empty() ? "" : "]";
    }
    return out;
  }
  std::string told(const Options& options = {}) { return summary(salvage(options).report.detail); }

  // The numbers of the jobs that a worker gets.
  std::string run_all() {
    const auto store = open().value();
    std::string out;
    while (const auto run = store->start_next("default").value()) {
      out += std::to_string(std::to_integer<int>(run->id.back()));
      EXPECT_TRUE(store->finish(run->id, *run->execution, Outcome::success));
    }
    return out;
  }
  std::uint64_t release(const std::string& id) {
    model::JobChange change;
    change.action = model::JobChange::Action::release_matching;
    change.filter.id = id;
    change.filter.held = true;
    WriteRequest request;
    request.environment = &environment;
    return *change_job(files, k_jobs, change, request).value().detail.find("released")->as_uint64();
  }
  VerifyReport verify(FindingList& findings) {
    return format().open(files, k_jobs, {}).value()->verify({}, findings).value();
  }

  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
};
INSTANTIATE_TEST_SUITE_P(Versions, RepairImpact, ::testing::Values(1U, 2U));

TEST_P(RepairImpact, ASalvageNamesTheJobsThatItHoldsOrLosesBeforeItActs) {
  damage_record(7);  // the start of job 2
  const std::string expected = "jobs_held=3[2 3 4] jobs_vanish=1[5] jobs_may_vanish<=1";
  EXPECT_EQ(told(), expected);
  const std::uint64_t before = files.hash();
  std::string announced;
  salvage({}, true, [&](const SalvageReport& report) {
    announced = summary(report.detail);
    EXPECT_EQ(files.hash(), before);
  });
  EXPECT_EQ(announced, expected);
  EXPECT_EQ(run_all(), "");
  EXPECT_EQ(release(""), 3U);
  EXPECT_EQ(run_all(), "234");
}

TEST_P(RepairImpact, TheRecommendedWayKeepsTheLaterEventsAndHoldsTheDoubtfulJobs) {
  damage_record(7);
  const std::vector<model::Way> ways = salvage({}).ways;
  ASSERT_EQ(ways.size(), 2U);
  const model::Way& best = *std::ranges::find_if(ways, &model::Way::recommended);
  EXPECT_EQ(best.added, (Options{{"renumber", "1"}}));
  EXPECT_EQ(summary(salvage(best.added, true).report.detail),
            "jobs_held=2[2 4] jobs_may_vanish<=1");
  EXPECT_EQ(run_all(), "5");
  EXPECT_FALSE(open().value()->start(numbered(4)));
  EXPECT_EQ(release(base::to_hex(numbered(4))), 1U);
  EXPECT_EQ(run_all(), "4");
  EXPECT_EQ(release(""), 1U);
  EXPECT_EQ(run_all(), "2");
  EXPECT_FALSE(files.identity_of("/jobs/.varve-held"));
}

// In a Store v1, the end of the second run would fit the start of the first.
TEST_P(RepairImpact, AJobThatLostAWholeRunIsHeld) {
  {
    const auto store = open().value();
    run_once(*store, 4, Outcome::interrupted);
    ASSERT_TRUE(store->retry(numbered(4)));
    run_once(*store, 4, Outcome::interrupted);
    run_once(*store, 5, Outcome::success);
  }
  for (const std::uint64_t sequence : {13U, 14U, 15U}) {
    damage_record(sequence);
  }
  EXPECT_EQ(told({{"renumber", "1"}}), "jobs_held=1[4] jobs_may_vanish<=3");
}

TEST_P(RepairImpact, HoldsSurviveCompactionAndAnotherSalvage) {
  damage_record(7);
  salvage({}, true);
  ASSERT_TRUE(GetParam() == 1 || open().value()->compact());
  flip(last_segment(), 10);
  EXPECT_EQ(summary(salvage({}, true).report.detail), "");
  EXPECT_EQ(run_all(), "");
  EXPECT_EQ(release(""), 3U);
}

TEST_P(RepairImpact, ADamagedListOfHoldsReleasesNothing) {
  damage_record(7);
  salvage({{"renumber", "1"}}, true);
  flip("/jobs/.varve-held", 30);
  EXPECT_EQ(open().error().reason, "damaged_holds");
  FindingList findings;
  EXPECT_EQ(verify(findings).verdict, Verdict::damaged);
  EXPECT_EQ(summary(salvage({}, true).report.detail), "jobs_held=3[2 4 5]");
  EXPECT_EQ(run_all(), "");
}

TEST_P(RepairImpact, DamagedPoliciesAreDamage) {
  ASSERT_TRUE(open().value()->set_policy("default", {.paused = true}));
  flip("/jobs/.varve-policies", 30);
  FindingList findings;
  EXPECT_EQ(verify(findings).verdict, Verdict::damaged);
  EXPECT_EQ(findings.findings().at(0).code, "damaged_policies");
}

TEST_P(RepairImpact, ALastSegmentWithoutItsHeaderIsALossOfUnknownSize) {
  ASSERT_TRUE(open().value()->seal());
  ASSERT_EQ(run_all(), "45");
  ASSERT_TRUE(files.erase("/jobs/.varve-end"));
  for (const std::uint64_t size : {20U, 0U}) {
    ASSERT_TRUE(files.set_size(last_segment(), size));
    FindingList findings;
    EXPECT_EQ(verify(findings).unknown_records, 1U) << size;
    EXPECT_FALSE(open());
    EXPECT_EQ(told(), "jobs_held=2[4 5] jobs_may_vanish>=0");
  }
  ASSERT_TRUE(files.erase(last_segment()));
  FindingList findings;
  verify(findings);
  EXPECT_EQ(findings.findings().at(0).code, "no_active_segment");
}

TEST_P(RepairImpact, ATornTailHoldsJobsUnlessAWriterSalvagesIt) {
  ASSERT_TRUE(files.set_size(last_segment(), offset_of(11) + 30));
  ASSERT_TRUE(files.erase("/jobs/.varve-end"));
  EXPECT_EQ(told(), "jobs_held=1[4]");
  EXPECT_EQ(told({{"hold", "1"}}), told());
  EXPECT_TRUE(salvage({}).ways.empty());
  EXPECT_EQ(run_all(), "4");
}

TEST_P(RepairImpact, AFlippedVersionIsRepairedInPlace) {
  flip(GetParam() == 1 ? "/jobs/STORE" : "/jobs/CURRENT", k_version_at);
  EXPECT_EQ(summary(salvage({}, true).report.detail), "");
  flip(last_segment(), offset_of(10) + k_version_at);
  salvage({{"renumber", "1"}}, true);
  EXPECT_EQ(run_all(), "5");
}

TEST_P(RepairImpact, ARestoreNamesTheJobsThatRunAgainOrVanish) {
  ASSERT_TRUE(files.copy_from(files, k_jobs, "/saved"));
  const auto restored = [this](const std::string& replaced) {
    Json detail = Json::object();
    for (const Consequence& one : restore_impact(files, "/saved", replaced, false)) {
      model::add_consequence(detail, one);
    }
    return summary(detail);
  };
  EXPECT_EQ(restored(k_jobs), "");
  {
    const auto store = open().value();
    run_once(*store, 4, Outcome::success);
    ASSERT_TRUE(store->insert(numbered(6), work(6)));
  }
  EXPECT_EQ(restored(k_jobs), "jobs_run_again=1[4] jobs_vanish=1[6]");
  EXPECT_EQ(restored(""), "jobs_may_run_again<=2[4 5] jobs_may_vanish>=0");
}

TEST_P(RepairImpact, ARestoreNamesAJobThatTheBackupHoldsAndThatHasRunSince) {
  flip(last_segment(), offset_of(10) + k_version_at);
  salvage({{"renumber", "1"}}, true);
  ASSERT_TRUE(files.copy_from(files, k_jobs, "/saved"));
  EXPECT_TRUE(restore_impact(files, "/saved", k_jobs, false).empty());
  const std::uint64_t released = release("");
  ASSERT_NE(released, 0U);
  run_all();
  const Consequence first = restore_impact(files, "/saved", k_jobs, false).at(0);
  EXPECT_EQ(first.code, "jobs_held");
  EXPECT_EQ(first.count, released);
}

TEST(JobFate, FollowsItsTable) {
  using enum JobFate;
  const auto fates = [](RepairedJobFacts job) {
    std::vector<JobFate> out;
    for (const JobChangeSince change : {JobChangeSince::none, JobChangeSince::possible,
                                        JobChangeSince::certain, JobChangeSince::run}) {
      job.change = change;
      out.push_back(fate_of_job(job));
    }
    return out;
  };
  EXPECT_EQ(fates({}), (std::vector{unchanged, may_run_again, may_run_again, runs_again}));
  EXPECT_EQ(fates({.is_held = true}), (std::vector{unchanged, unchanged, stays_held, stays_held}));
  EXPECT_EQ(fates({.has_ended = true}), std::vector(4, unchanged));
  EXPECT_EQ(fates({.has_ended = true, .was_retried = true}),
            (std::vector{unchanged, unchanged, vanishes, vanishes}));
}

Holds some_holds(std::uint32_t count) {
  Holds holds;
  for (std::uint32_t n = 1; n <= count; ++n) {
    holds[{std::byte(n & 0xFFU), std::byte(n >> 8U), std::byte{1}}] = n;
  }
  return holds;
}

TEST(HoldFile, ACutBetweenItsRecordsIsNoticed) {
  io::SimulatedFileSystem files;
  const auto root = files.make_directories("/jobs").value();
  ASSERT_TRUE(write_holds(*root, some_holds(5000)));
  EXPECT_EQ(read_holds(*root).value(), some_holds(5000));
  const Bytes bytes = files.get("/jobs/.varve-held").value();
  for (const std::uint64_t size :
       {load_record_header(bytes.data()).frame_bytes(), std::uint64_t{0}}) {
    ASSERT_TRUE(files.set_size("/jobs/.varve-held", size));
    EXPECT_EQ(read_holds(*root).error().reason, "damaged_holds");
  }
}

TEST(HoldFile, NoCrashOrFailingCallReleasesMoreOrLessThanWasAsked) {
  io::SimulatedFileSystem files;
  ASSERT_TRUE(write_holds(*files.make_directories("/jobs").value(), some_holds(2)));
  files.settle();
  const auto run = [](io::SimulatedFileSystem& disk, Promises& promises) {
    const auto root = disk.open_directory("/jobs");
    for (std::uint32_t released = 1;
         released <= 2 && root && write_holds(**root, some_holds(2 - released)); ++released) {
      promises.acknowledge(released);
    }
  };
  const auto check = [](io::SimulatedFileSystem& disk, const Claim& claim) -> std::string {
    const auto holds = read_holds(*disk.open_directory("/jobs").value());
    if (!holds) {
      return holds.error().text();
    }
    const auto left = static_cast<std::uint32_t>(holds->size());
    return *holds == some_holds(left) && 2 - left >= claim.owed() ? "" : "other jobs are held";
  };
  const auto crashed = varve::test::every_crash(files.image(), run, check, {});
  EXPECT_EQ(crashed.problems, 0U) << crashed.first_problem;
  EXPECT_GT(crashed.report.states, 3U);
  const auto failed = varve::test::every_call(files.image(), run, check, {});
  EXPECT_EQ(failed.problems, 0U) << failed.first_problem;
}

}  // namespace
}  // namespace varve::tay::test::queues
