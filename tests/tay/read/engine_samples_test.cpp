// SPDX-License-Identifier: MIT OR Apache-2.0
// Stores that Tay 2.1.1 wrote, against what its own reader reports of them.
#include <gmock/gmock.h>

#include <format>

#include "tay/payload/value_json.hpp"
#include "tests/sim/fixed_environment.hpp"
#include "tests/tay/epoch_views.hpp"
#include "varve/salvage.hpp"
#include "varve/tay.hpp"

namespace varve::tay::test::epochs {
namespace {

// Independent of the order of keys.
std::string canonical_json(simdjson::dom::element value) {
  Bytes encoded;
  encode_json(json_text(value), false, encoded).value();
  return value_json(encoded);
}

void expect_reported_jobs(const std::string& path, simdjson::dom::array reported) {
  ScanRequest request;
  request.face = Face::state;
  const std::vector<std::string> jobs = lines(path, request);
  ASSERT_EQ(jobs.size(), reported.size());
  auto line = jobs.begin();
  for (const simdjson::dom::object expected : reported) {
    simdjson::dom::parser parser;
    const simdjson::dom::element job = parser.parse(*line++);
    for (const auto [key, value] : expected) {
      EXPECT_EQ(key == "definition" ? value_json(unhex(text_of(job["definition_hex"])))
                                    : canonical_json(job[key]),
                canonical_json(value))
          << key;
    }
    EXPECT_EQ(job["result"].error(), expected["result"].error());
    EXPECT_EQ(job["retries_forever"].is_bool(), expected["definition"]["max_attempts"].is_string());
    EXPECT_EQ(job["availability_key"].is_string(),
              expected["definition"]["availability_key"].is_string());
  }
}

void expect_no_fault(const std::string& path) {
  const Seen seen = verify(path);
  EXPECT_EQ(seen.report.verdict, Verdict::clean);
  EXPECT_EQ(seen.findings.errors() + seen.findings.warnings(), 0U);
}

void expect_reported_schedules(const std::string& path, simdjson::dom::array reported) {
  const std::vector<std::string> schedules = schedules_in(path);
  ASSERT_EQ(schedules.size(), reported.size());
  auto line = schedules.begin();
  for (const simdjson::dom::object expected : reported) {
    simdjson::dom::parser parser;
    const simdjson::dom::element schedule = parser.parse(*line++);
    for (const auto [key, value] : expected) {
      EXPECT_EQ(canonical_json(schedule[key == "id" ? "schedule_id" : key]), canonical_json(value))
          << key;
    }
  }
}

void expect_reported_gates(const std::string& path, simdjson::dom::object reported) {
  std::string expected;
  for (const auto [key, gate] : reported) {
    expected += std::format(R"({}{{"availability_key":"{}","status":{},"retry_at":{}}})",
                            expected.empty() ? "" : ",", key, json_text(gate["status"]),
                            json_text(gate["retry_at"]));
  }
  const Json detail = open(path)->info().value().detail;
  const Json* const gates = detail.find("gates");
  EXPECT_EQ(gates != nullptr ? gates->text() : "[]", '[' + expected + ']');
}

class EngineSample : public ::testing::TestWithParam<const char*> {
 protected:
  void SetUp() override {
    VARVE_REQUIRE_SHARED();
    const fs::path sample = varve::test::shared_path("samples/tay") / GetParam();
    report = parser_.load(sample.string() + ".json");
    for (const auto& entry : fs::recursive_directory_iterator(sample)) {
      const fs::path copy = path / entry.path().lexically_relative(sample);
      fs::create_directories(copy.parent_path());
      if (entry.is_regular_file()) {
        varve::test::write_file(copy, varve::test::read_file(entry.path()));
      }
    }
  }
  void expect_report(const std::string& store) const {
    expect_no_fault(store);
    expect_reported_jobs(store, report["jobs"]);
    expect_reported_schedules(store, report["schedules"]);
    expect_reported_gates(store, report["gates"]);
  }

  varve::test::ScratchDirectory scratch;
  std::string path = scratch / "jobs";
  simdjson::dom::element report;

 private:
  simdjson::dom::parser parser_;
};

TEST_P(EngineSample, EqualsTheEnginesReport) {
  expect_report(path);
  FindingList findings;
  EXPECT_EQ(open(path)->stats(findings).value().verdict, Verdict::clean);
}

TEST_P(EngineSample, IsTheSameAfterACompaction) {
  WriteRequest request;
  request.options["retention"] = "infinity";
  ASSERT_TRUE(format().compact(io::posix_file_system(), path, request));
  expect_report(path);
}

TEST_P(EngineSample, KeepsItsGatesAndSchedulesWhenItIsRebuilt) {
  SalvageRequest request;
  request.target = scratch / "rebuilt";
  request.options["renumber"] = "1";
  FindingList findings;
  ASSERT_TRUE(format().salvage(io::posix_file_system(), path, request, findings));
  expect_no_fault(request.target);
  expect_reported_schedules(request.target, report["schedules"]);
  expect_reported_gates(request.target, report["gates"]);
}

TEST_P(EngineSample, InsertsOneJobForADueTimeOfEachSchedule) {
  io::FixedEnvironment environment;
  JobStoreOptions options;
  options.environment = &environment;
  options.retention = k_keep_forever;
  const auto store = JobStore::open(io::posix_file_system(), path, options).value();
  std::size_t expected = store->jobs().value().size();
  std::uint64_t last_due_ms = 0;
  const std::vector<ScheduleInfo> schedules = store->schedules().value();
  for (const ScheduleInfo& schedule : schedules) {
    EXPECT_EQ(schedule.problem, "");
    last_due_ms = std::max(last_due_ms, schedule.next_at_ms);
    expected += std::string_view(GetParam()) == "r2.1-half-delivered" ? 0U : 1U;
  }
  environment.advance_ns(static_cast<std::int64_t>(last_due_ms) * 1'000'000);
  ASSERT_TRUE(store->make_due_available());
  EXPECT_EQ(store->jobs().value().size(), expected);
}

INSTANTIATE_TEST_SUITE_P(Tay21, EngineSample,
                         ::testing::Values("r2.1-plain", "r2.1-shared-epochs", "r2.1-branch",
                                           "r2.1-infinite", "r2.1-gate", "r2.1-gate-indexed",
                                           "r2.1-schedules", "r2.1-half-delivered"));

}  // namespace
}  // namespace varve::tay::test::epochs
