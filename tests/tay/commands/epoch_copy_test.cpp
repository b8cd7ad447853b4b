// SPDX-License-Identifier: MIT OR Apache-2.0
// SQL, follow, salvage and backup on a Store v2.
#include <gmock/gmock.h>

#include "tay/write/ownership.hpp"
#include "tests/exhaustive/every_crash.hpp"
#include "tests/tay/epoch_views.hpp"
#include "varve/salvage.hpp"

namespace varve::tay::test::epochs {
namespace {

using ::testing::HasSubstr;
using varve::test::read_file;

class EpochCopy : public ::testing::Test {
 protected:
  // Salvages into a new store, and checks what must be true of every salvage.
  SalvageReport salvage(const OptionMap& options = {}) {
    target = (scratch / ("new" + std::to_string(++targets_))).string();
    const std::string before = varve::test::tree_snapshot(source);
    SalvageRequest request;
    request.options = options;
    FindingList findings;
    const auto dry = format().salvage(io::posix_file_system(), source.string(), request, findings);
    request.target = target;
    auto report = format().salvage(io::posix_file_system(), source.string(), request, findings);
    EXPECT_TRUE(report) << report.error().text();
    EXPECT_EQ(dry.value().missing_bytes(), report.value().missing_bytes());
    std::map<std::string, std::uint64_t> covered;
    for (const SalvageRange& range : report->ranges) {
      EXPECT_EQ(range.offset, covered[range.file]) << range.file;
      covered[range.file] += range.length;
    }
    for (const auto& [file, bytes] : covered) {
      EXPECT_EQ(bytes, fs::file_size(source / file)) << file;
    }
    EXPECT_EQ(verdict_on(target), "clean");
    EXPECT_EQ(varve::test::tree_snapshot(source), before);
    return *std::move(report);
  }
  void tear_tail() const {
    const fs::path tail = source / segment_of(2, 2);
    fs::resize_file(tail, fs::file_size(tail) - 10);
  }

  const varve::test::ScratchDirectory scratch;
  const fs::path source = indexed_store(scratch / "jobs");
  const std::string all_jobs = R"(1:completed="one" 2:executing 4:available 5:available)";
  std::string target;

 private:
  int targets_ = 0;
};

TEST_F(EpochCopy, SqlShowsArgumentsResultsAndSchedules) {
  const auto rows = [&](const char* statement) {
    const auto run = varve::test::run_tool({"sql", source, statement});
    EXPECT_EQ(run.exit_code, 0) << run.err;
    return run.out;
  };
  EXPECT_THAT(rows("select 'n' || json_extract(args_json, '$.n') || json_extract(result_json, '$') "
                   "from state where result_json is not null"),
              HasSubstr("n1one"));
  EXPECT_THAT(rows("select schedule_id || next_at || json_extract(definition_json, '$.kind') || "
                   "count(*) from schedules join state on task = worker_key"),
              HasSubstr("s500every4"));
}

TEST_F(EpochCopy, FollowStartsAgainInANewEpoch) {
  Builder next(scratch / "next");
  for (int epoch = 1; epoch <= 3; ++epoch) {
    next.begin_epoch({job_snapshot(9, 1)});
  }
  const fs::path compacted = next.publish({});
  fs::copy(compacted / epoch_path(v2_id(3)), source / epoch_path(v2_id(3)),
           fs::copy_options::recursive);
  // CURRENT is replaced once the three records of the old epoch have been printed.
  const std::string script = R"("$0" follow --allow-gap --limit 4 --idle-exit 60 "$1" |)"
                             R"( { read a; read b; read c; mv "$2" "$1"; cat; })";
  const auto run = varve::test::run_command(
      {"/bin/sh", "-c", script, VARVE_TEST_TOOL, source, compacted / "CURRENT"});
  EXPECT_THAT(run.out, HasSubstr(R"({"seq":1,"type":"snapshot")"));
  EXPECT_THAT(run.err, HasSubstr("records from 4 on may be missing"));
}

TEST_F(EpochCopy, ATornTailLosesOnlyItsLastRecord) {
  tear_tail();
  varve::test::write_file(source / "notes.txt", "mine");
  const SalvageReport report = salvage();
  EXPECT_EQ(report.verdict, Verdict::torn);
  EXPECT_EQ(report.kept.records, 7U);  // five are in the older epoch
  EXPECT_EQ(report.set_aside.records, 0U);
  EXPECT_EQ(jobs_in(target), R"(1:completed="one" 2:executing 4:available)");
  for (const std::string& name :
       {std::string("CURRENT"), std::string("notes.txt"), file_of(1, "RECOVERY"),
        file_of(2, "MANIFEST"), segment_of(1, 1)}) {
    EXPECT_EQ(read_file(fs::path(target) / name), read_file(source / name)) << name;
  }
  EXPECT_TRUE(read_file(source / segment_of(2, 2))
                  .starts_with(read_file(fs::path(target) / segment_of(2, 2))));
  EXPECT_FALSE(fs::exists(fs::path(target) / "STORE"));
}

TEST_F(EpochCopy, RecordsAfterAGapAreSetAsideUnlessRenumbered) {
  flip_byte(source / segment_of(2, 2), 80);  // the start of job 2
  EXPECT_EQ(salvage().set_aside.records, 1U);
  EXPECT_EQ(jobs_in(target), R"(1:completed="one" 2:available 4:available)");
  EXPECT_THAT(read_file(target + ".lost+found/records.jsonl"), HasSubstr(R"("kind":"inserted")"));
  salvage({{"renumber", "1"}});
  EXPECT_EQ(jobs_in(target), R"(1:completed="one" 2:available 4:available 5:available)");
}

TEST_F(EpochCopy, DamageBelowTheTailRebuildsTheEpoch) {
  const std::vector<std::string> schedules = schedules_in(source.string());
  for (const auto& [name, offset, jobs] :
       {std::tuple{file_of(1, "RECOVERY"), 80U, all_jobs},
        {segment_of(1, 1), 100U, "2:executing 4:available 5:available"},
        {segment_of(2, 1), 100U, R"(1:completed="one" 2:executing 5:available)"}}) {
    SCOPED_TRACE(name);
    flip_byte(source / name, offset);
    const SalvageReport report = salvage();
    flip_byte(source / name, offset);
    EXPECT_THAT(report.detail.text(), HasSubstr(R"("epoch":"rebuilt")"));
    EXPECT_EQ(jobs_in(target), jobs);
    EXPECT_EQ(schedules_in(target), schedules);
    EXPECT_THAT(open(target)->info().value().detail.text(),
                HasSubstr(R"("terminal_retention":{"hours":24})"));
  }
}

TEST_F(EpochCopy, ADamagedCurrentIsWrittenAgain) {
  const std::string current = read_file(source / "CURRENT");
  for (const std::size_t offset : {2U, 39U, 50U}) {  // magic, epoch id, digest
    flip_byte(source / "CURRENT", offset);
    EXPECT_EQ(salvage().missing_bytes(), 0U);
    flip_byte(source / "CURRENT", offset);
    EXPECT_EQ(read_file(fs::path(target) / "CURRENT"), current);
    EXPECT_EQ(jobs_in(target), all_jobs);
  }
}

TEST_F(EpochCopy, WithoutTheManifestOlderEpochsAreSavedButNotReplayed) {
  fs::remove(source / file_of(2, "MANIFEST"));
  salvage();
  EXPECT_EQ(jobs_in(target), "4:available 5:available");
  EXPECT_EQ(read_file(target + ".lost+found/files/" + segment_of(1, 1)),
            read_file(source / segment_of(1, 1)));
}

TEST_F(EpochCopy, AnIndexOfALaterReleaseIsRefused) {
  Builder store(scratch / "later");
  store.begin_epoch({job_snapshot(1, 1)});
  store.set_index({}, 4);
  SalvageRequest request;
  request.target = (scratch / "new").string();
  FindingList findings;
  const auto report =
      format().salvage(io::posix_file_system(), store.publish({}), request, findings);
  EXPECT_EQ(report.error().code, ErrorCode::unsupported);
  EXPECT_FALSE(fs::exists(request.target));
}

TEST_F(EpochCopy, ASalvagedStoreIsDurableOnceItAppears) {
  tear_tail();
  io::SimulatedFileSystem simulated;
  ASSERT_TRUE(simulated.copy_from(io::posix_file_system(), source.string(), "/jobs"));
  for (const OptionMap& options : {OptionMap(), OptionMap{{"renumber", "1"}}}) {
    const auto run = [&](io::SimulatedFileSystem& files, varve::test::Promises& promises) {
      SalvageRequest request;
      request.target = "/new";
      request.threads = 1;
      request.options = options;
      FindingList findings;
      promises.acknowledge(format().salvage(files, "/jobs", request, findings) ? 1 : 0);
    };
    const auto check = [](io::SimulatedFileSystem& files, const varve::test::Claim& claim) {
      const auto view = format().open(files, "/new", {});
      if (!view) {
        return std::string(claim.owed() == 0 ? "" : "the new store is missing");
      }
      VerifyRequest request;
      request.threads = 1;
      FindingList findings;
      const auto report = (*view)->verify(request, findings);
      return std::string(report && report->verdict == Verdict::clean ? "" : "it is not clean");
    };
    io::CrashOptions few;
    few.max_candidates = 16;
    const auto outcome = varve::test::every_crash(simulated.image(), run, check, few);
    EXPECT_EQ(outcome.problems, 0U) << outcome.first_problem;
    EXPECT_TRUE(varve::test::publish_row(
        "tay: Store v2", options.empty() ? "salvage" : "salvage --renumber", outcome));
  }
}

TEST_F(EpochCopy, BackupCopiesAllEpochsWhetherOrNotTheStoreIsOwned) {
  ASSERT_TRUE(format().backup(io::posix_file_system(), source.string(), scratch / "cold", {}));
  EXPECT_EQ(jobs_in(scratch / "cold" / "jobs"), all_jobs);

  const auto owner = Ownership::take(io::posix_file_system(), source.string());
  ASSERT_TRUE(owner);
  tear_tail();  // a write in progress
  const auto live = format().backup(io::posix_file_system(), source.string(), scratch / "live", {});
  ASSERT_TRUE(live) << live.error().text();
  EXPECT_EQ(verdict_on(scratch / "live" / "jobs"), "clean");
  EXPECT_EQ(jobs_in(scratch / "live" / "jobs"), R"(1:completed="one" 2:executing 4:available)");
}

}  // namespace
}  // namespace varve::tay::test::epochs
