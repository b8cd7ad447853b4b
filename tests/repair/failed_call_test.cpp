// SPDX-License-Identifier: MIT OR Apache-2.0
// Each system call of a repair fails in turn. The result is an error or the same plan, unless the
// plan names the file that it could not read.
#include <gtest/gtest.h>

#include "tests/backup/backed_up_store.hpp"
#include "tests/support.hpp"
#include "varve/repair.hpp"

namespace varve::test {
namespace {

enum class Incident : std::uint8_t { fillable, newer_than_backup, older_copy, missing };
constexpr std::array k_incident_names{"_fillable", "_newer", "_older_copy", "_missing"};

class FailedCallOfARepair : public ::testing::TestWithParam<std::tuple<std::string, Incident>> {
 protected:
  void SetUp() override {
    const Incident incident = std::get<1>(GetParam());
    store.append_segment(4);
    const std::string older = store.night(9);
    store.append(2);
    store.night(9);
    store.append_segment(3);
    store.append(2);
    if (incident == Incident::older_copy) {
      store.restore(older + "/store");
    } else if (incident == Incident::missing) {
      done(store.disk.erase(store.k_path));
    } else {
      damage_record(incident == Incident::fillable ? 2 : 9);
    }
  }

  // An archive's records are compressed, so it loses the block that has this one.
  void damage_record(std::uint64_t number) {
    if (store.kind == "jss") {
      const std::string file = store.segment(number / 6);
      store.overwrite(file, number < 6 ? 300 : store.content(file).size() / 2, "!!!!");
      return;
    }
    for (const auto& [name, bytes] : store.files_of()) {
      if (const std::size_t at = bytes.find(std::to_string(100000 + number) + "-text");
          at != std::string::npos) {
        store.overwrite(store.path_of(name), at, "!!!!");
      }
    }
  }

  struct Run {
    Result<RepairReport> report;
    std::vector<io::Call> calls;
    std::string records;  // of the store afterwards
  };

  Run repair_with(const io::simulated::Image& image, std::optional<io::Fault> fault) const {
    io::FixedEnvironment environment(1'800'000'000'000'000'000);
    io::SimulatedFileSystem files(image, {.record = false});
    files.set_trace(true);
    files.set_fault(fault);
    Run run{repair(store.k_path, {.backups = "/backups",
                                  .consent = {true, true, true},
                                  .files = &files,
                                  .environment = &environment,
                                  .threads = 1}),
            files.trace(),
            {}};
    files.set_fault(std::nullopt);
    if (run.report) {
      const Face face = store.kind == "kladde" ? Face::state : Face::log;
      const auto view = done(store.format.open(files, store.k_path, {.threads = 1, .options = {}}));
      ScanRequest request;
      request.threads = 1;
      request.face = face;
      std::vector<std::string> lines;
      LineSink sink(*view, face, lines);
      FindingList findings(0);
      done(view->scan(request, sink, findings));
      run.records = Json(Json::Array(lines.begin(), lines.end())).text();
    }
    return run;
  }

  BackedUpStore store{std::get<0>(GetParam())};
};

// Only one call fails, so this is its file, or the backup that has it.
bool names_unreadable_file(const RepairReport& plan) {
  return std::ranges::any_of(plan.consequences, [](const Consequence& one) {
    return (one.code == "bad_sectors" && one.items.size() == 1) || one.code == "backup_unreadable";
  });
}

TEST_P(FailedCallOfARepair, GivesAnErrorOrTheSamePlan) {
  const io::simulated::Image image = store.disk.image();
  const Run plain = repair_with(image, std::nullopt);
  if (std::get<1>(GetParam()) == Incident::older_copy) {
    ASSERT_EQ(plain.report.error().code, ErrorCode::damaged);
  } else {
    ASSERT_EQ(done(plain.report).outcome, RepairOutcome::repaired);
    ASSERT_FALSE(names_unreadable_file(*plain.report));
  }
  const std::uint64_t stride = small_run() ? 23 : 1;
  std::uint64_t errors = 0;
  for (std::uint64_t call = 0; call < plain.calls.size(); call += stride) {
    const Run run = repair_with(image, io::Fault{call});
    const std::string place = "call " + std::to_string(call) + " of kind " +
                              std::to_string(static_cast<int>(plain.calls[call].kind)) + " on " +
                              plain.calls[call].path;
    if (!run.report) {
      ++errors;
      // A refusal is a statement about the store, so a failed call must not lead to another one.
      EXPECT_TRUE(run.report.error().code != ErrorCode::damaged ||
                  (!plain.report && plain.report.error().text() == run.report.error().text()))
          << place << ": " << run.report.error().text();
    } else if (!names_unreadable_file(*run.report)) {
      ASSERT_TRUE(plain.report) << place << ": " << summary(*run.report);
      ASSERT_EQ(to_json(*run.report).text(), to_json(*plain.report).text()) << place;
      ASSERT_EQ(run.records, plain.records) << place;
    }
  }
  EXPECT_GT(errors, 0U);
  RecordProperty("calls", static_cast<int>(plain.calls.size()));
}

INSTANTIATE_TEST_SUITE_P(
    , FailedCallOfARepair,
    ::testing::Combine(::testing::Values("log", "tay2", "jss", "kladde"),
                       ::testing::Values(Incident::fillable, Incident::newer_than_backup,
                                         Incident::older_copy, Incident::missing)),
    [](const auto& test) {
      return std::get<0>(test.param) +
             k_incident_names.at(std::to_underlying(std::get<1>(test.param)));
    });

}  // namespace
}  // namespace varve::test
