// SPDX-License-Identifier: MIT OR Apache-2.0
// varve::repair() on a simulated disk: crashes, bad sectors and what a restore carries over.
#include "varve/repair.hpp"

#include <gtest/gtest.h>

#include "arena/log/consumer.hpp"
#include "arena/log/consumer_file.hpp"
#include "tests/backup/backed_up_store.hpp"
#include "tests/exhaustive/every_call.hpp"
#include "tests/repair/fill_stores.hpp"

namespace varve::test {
namespace {

RepairRequest consenting_request(io::FileSystem& files, io::Environment& environment,
                                 const char* backups = "/backups") {
  RepairRequest request;
  request.backups = backups;
  request.consent = {true, true, true};
  request.files = &files;
  request.environment = &environment;
  request.threads = 1;
  return request;
}

std::vector<std::string> rows_on(const Format& format, io::FileSystem& files) {
  std::vector<std::string> lines;
  const Face face = format.name() == "kladde" ? Face::state : Face::log;
  const auto view = done(format.open(files, FillStore::k_path, {.threads = 1, .options = {}}));
  ScanRequest request;
  request.threads = 1;
  request.face = face;
  LineSink sink(*view, face, lines);
  FindingList findings(0);
  done(view->scan(request, sink, findings));
  return lines;
}

struct CrashedRepair {
  const char* kind;
  RepairMethod method;
};

class RepairCrashes : public ::testing::TestWithParam<CrashedRepair> {
 protected:
  // Damages the store so that the repair takes the method of the parameter.
  void prepare() {
    store.append_segment(6);
    store.append(2);
    const std::string backup = store.back_up();
    const std::string first = store.segment(0);
    const std::string last = store.segment(SIZE_MAX);
    switch (GetParam().method) {
      case RepairMethod::recover:
        store.append(1);
        done(store.disk.set_size(last, store.content(last).size() - 9));
        break;
      case RepairMethod::restore:
        if (store.kind == "kladde") {
          done(store.disk.put(first, base::as_bytes(std::string(20000, 'x'))));
        } else {  // the store is missing, and its backup needs a salvage
          store.overwrite(backup + first.substr(std::string(FillStore::k_path).size()), 512,
                          "damaged");
          done(store.disk.erase(FillStore::k_path));
        }
        break;
      default:
        store.overwrite(first, store.kind == "kladde" ? store.content(first).find("-text") : 512,
                        "damaged");
    }
  }

  Result<RepairReport> repair_on(io::FileSystem& files) const {
    io::FixedEnvironment environment;
    const bool has_backups = GetParam().method != RepairMethod::salvage;
    return repair(FillStore::k_path,
                  consenting_request(files, environment, has_backups ? "/backups" : ""));
  }

  FillStore store{GetParam().kind};
};

TEST_P(RepairCrashes, ARepairThatIsRunAgainEndsAsOneThatWasNeverKilled) {
  prepare();
  const io::simulated::Image image = store.disk.image();
  ASSERT_EQ(done(repair_on(store.disk)).method, GetParam().method);
  const std::vector<std::string> expected = rows_on(store.format, store.disk);
  ASSERT_FALSE(expected.empty());
  const auto run = [&](io::SimulatedFileSystem& files, Promises& promises) {
    promises.acknowledge(repair_on(files) ? 1 : 0);
  };
  const auto check = [&](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
    const auto again = repair_on(files);
    if (!again) {
      return again.error().text();
    }
    if (claim.owed() != 0 && again->outcome != RepairOutcome::healthy) {
      return "a finished repair was undone: " + summary(*again);
    }
    return rows_on(store.format, files) == expected ? "" : "other records: " + summary(*again);
  };
  io::CrashOptions few;
  few.max_candidates = 2;
  const CrashOutcome crashes = every_crash(image, run, check, few);
  EXPECT_EQ(crashes.problems, 0U) << crashes.first_problem;
  EXPECT_TRUE(publish_row(
      "all formats: repair",
      std::string(GetParam().kind) + ' ' + std::string(to_text(GetParam().method)), crashes));
}

INSTANTIATE_TEST_SUITE_P(Methods, RepairCrashes,
                         ::testing::Values(CrashedRepair{"jss", RepairMethod::recover},
                                           CrashedRepair{"jss", RepairMethod::fill},
                                           CrashedRepair{"log", RepairMethod::fill},
                                           CrashedRepair{"tay2", RepairMethod::salvage},
                                           CrashedRepair{"tay2", RepairMethod::restore},
                                           CrashedRepair{"kladde", RepairMethod::restore}),
                         [](const auto& one) {
                           return std::string(one.param.kind) + '_' +
                                  std::string(to_text(one.param.method));
                         });

// A log that has lost its directory of consumers. Its backup has one that took two of five records.
class RepairOfALostConsumer : public ::testing::Test {
 protected:
  RepairOfALostConsumer() {
    log_.append(4);
    {
      const auto consumer = done(arena::Consumer::open(log_.disk, log_.k_path, "mail"));
      done(consumer->read_batch(2));
      done(consumer->commit());
    }
    saved_time_ns_ = time_in(log_.disk, log_.night() + "/store").value();
    done(log_.disk.erase(log_.path_of("consumers")));
  }

  static std::optional<std::int64_t> time_in(io::FileSystem& files, const std::string& path) {
    return arena::registration_time_ns(*done(files.open_directory(path)), "mail");
  }

  static void run(io::SimulatedFileSystem& files, Promises& promises) {
    io::FixedEnvironment environment;
    promises.acknowledge(repair(FillStore::k_path, consenting_request(files, environment)) ? 1 : 0);
  }

  // An unfinished repair may make the consumer repeat records, but never skip one.
  static std::string check_place(io::SimulatedFileSystem& files, const Claim& claim) {
    const auto consumer = done(arena::Consumer::open(files, FillStore::k_path, "mail"));
    const std::size_t left = done(consumer->read_batch(9)).size();
    return left == 3 || (left == 5 && claim.owed() == 0) ? "" : std::to_string(left) + " are left";
  }

  BackedUpStore log_{"log"};
  std::int64_t saved_time_ns_ = 0;
};

TEST_F(RepairOfALostConsumer, ItsPlaceAndRegistrationTimeSurviveEveryCrash) {
  int with_own_time = 0;
  const auto check = [&](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
    const auto time_ns = time_in(files, FillStore::k_path);
    with_own_time += time_ns && time_ns != saved_time_ns_ ? 1 : 0;
    if (claim.owed() != 0 && time_ns != saved_time_ns_) {
      return "a finished repair has lost the registration time";
    }
    return check_place(files, claim);
  };
  const CrashOutcome crashes = every_crash(log_.disk.image(), run, check);
  EXPECT_EQ(crashes.problems, 0U) << crashes.first_problem;
  EXPECT_GT(with_own_time, 0);
  Promises promises(log_.disk);
  run(log_.disk, promises);
  EXPECT_EQ(promises.acknowledged(), 1U);
}

TEST_F(RepairOfALostConsumer, NoFailingCallMakesItSkipARecord) {
  const CallOutcome failures =
      every_call(log_.disk.image(), run, check_place,
                 {.calls = io::k_changing_calls, .kinds = {io::FaultKind::io_error}});
  EXPECT_EQ(failures.problems, 0U) << failures.first_problem;
}

TEST(RepairCall, AsksOnceAndChangesNothingWithoutConsent) {
  FillStore store("jss");
  store.append_segment(6);
  store.zero(store.segment(0), 512, 64);
  RepairRequest request = consenting_request(store.disk, store.environment, "");
  request.consent = {};
  int questions = 0;
  request.confirm = [&](const RepairReport& plan) {
    EXPECT_EQ(plan.harm(), Consequence::Harm::lost);
    return ++questions == 2;
  };
  const auto before = store.files_of("/data");
  EXPECT_EQ(done(repair(FillStore::k_path, request)).outcome, RepairOutcome::needs_consent);
  EXPECT_EQ(store.files_of("/data"), before);
  const RepairReport report = done(repair(FillStore::k_path, request));
  EXPECT_EQ(report.outcome, RepairOutcome::repaired);
  EXPECT_EQ(exit_code(report), 1);
  EXPECT_FALSE(store.is_clean(store.disk, report.original));
  EXPECT_EQ(done(repair(FillStore::k_path, request)).outcome, RepairOutcome::healthy);
  EXPECT_EQ(questions, 2);
}

TEST(RepairCall, AsksFirstIfOnlyABackupShowsALoss) {
  FillStore queue("tay2");
  queue.append_segment(6);
  queue.append(1);
  const std::string last = queue.segment(SIZE_MAX);
  const std::size_t cut = queue.content(last).size();
  queue.append(2);
  queue.back_up();
  done(queue.disk.set_size(last, cut));
  done(queue.disk.erase(std::string(FillStore::k_path) + "/.varve-end"));  // it shows the cut
  queue.append(2);
  queue.overwrite(queue.segment(0), 512, "damaged");  // the backup can fill this part
  RepairRequest request = consenting_request(queue.disk, queue.environment);
  request.consent = {};
  const RepairReport plan = done(repair(FillStore::k_path, request));
  EXPECT_EQ(plan.outcome, RepairOutcome::needs_consent);
  EXPECT_EQ(std::ranges::count(plan.consequences, "backup_has_more", &Consequence::code), 1);
  EXPECT_EQ(plan.harm(), Consequence::Harm::lost);
}

// The first job is held whether its start, between two damaged records, is kept or set aside.
TEST(RepairCall, KeepsTheIntactEventsOfAJobThatIsHeldAnyway) {
  FillStore queue("tay");
  queue.append(1);
  queue.append_lines({R"({"type":"started","event":{"at":1000,"attempt":1,"cycle_token":1,)"
                      R"("expected_revision":1,"job_id":"00000000000000000000000000000002"}})"});
  queue.append(1);
  const std::string segment = queue.segment(0);
  for (const char* const text : {"100002-text", "100003-text"}) {
    queue.overwrite(segment, queue.content(segment).find(text), "damaged");
  }
  const RepairReport report =
      done(repair(FillStore::k_path, consenting_request(queue.disk, queue.environment, "")));
  EXPECT_EQ(std::ranges::count(report.consequences, "jobs_held", &Consequence::code), 1);
  const std::vector<std::string> events = rows_on(queue.format, queue.disk);
  ASSERT_EQ(events.size(), 2U);
  EXPECT_TRUE(events.back().contains("started"));
}

TEST(RepairCall, DoesNotReopenALossThatWasAcceptedAndBackedUp) {
  for (const char* const kind : {"jss", "tay2"}) {
    SCOPED_TRACE(kind);
    BackedUpStore store(kind);
    store.append_segment(3);
    store.append(4);
    store.night(2);
    const std::string last = store.segment(SIZE_MAX);
    store.zero(last, store.content(last).size() - 20, 20);
    const RepairRequest alone = consenting_request(store.disk, store.environment, "");
    ASSERT_EQ(done(repair(FillStore::k_path, alone)).method, RepairMethod::salvage);
    store.night(2);
    const RepairRequest with_backups = consenting_request(store.disk, store.environment);
    EXPECT_EQ(done(repair(FillStore::k_path, with_backups)).outcome, RepairOutcome::healthy);
  }
}

// The copy's last segment would add three rows, but the store has another under the first number.
TEST(RepairCall, DisplacesNoIntactRowByThoseOfAnotherHistory) {
  FillStore store("jss");
  store.append_segment(3);
  const std::string common = store.back_up();
  store.append_segment(10);
  store.append(3);
  const std::string other = store.back_up();
  store.restore(common);
  store.append_segment(11);
  const std::vector<std::string> intact = rows_on(store.format, store.disk);
  store.append(11);
  done(store.disk.set_size(store.segment(2), 231));
  done(repair(FillStore::k_path, consenting_request(store.disk, store.environment, other.c_str())));
  EXPECT_EQ(rows_on(store.format, store.disk), intact);
}

}  // namespace
}  // namespace varve::test
