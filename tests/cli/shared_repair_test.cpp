// SPDX-License-Identifier: MIT OR Apache-2.0
// A repair in place that shares segments with the original, against every crash.
#include "base/bytes.hpp"
#include "engine/replace/salvage_in_place.hpp"
#include "tests/cli/fake_format.hpp"
#include "tests/exhaustive/every_call.hpp"
#include "tests/sim/fixed_environment.hpp"
#include "varve/arena.hpp"

namespace varve::test {
namespace {

class SharedRepair : public testing::TestWithParam<std::string> {
 protected:
  // Four segments of two records.
  void fill(io::FileSystem& files) const {
    WriteRequest request;
    if (format.name() == "tay") {
      request.options["format-version"] = GetParam().substr(4);
    }
    arena::JournalOptions options;
    options.segment_bytes = 100;
    options.without_holes = true;
    ASSERT_TRUE(files.make_directories(format.name() == "jss" ? store : "/data"));
    ASSERT_TRUE(format.name() == "arena" || format.init(files, store, request));
    for (std::uint64_t number = 0; number < 8; ++number) {
      const std::string text = "0000000" + std::to_string(number) + "-abcdefghijklmnopqrstuvw";
      if (format.name() == "arena") {
        ASSERT_TRUE(arena::Journal::open_or_create(files, store, options)
                        .value()
                        ->append(base::as_bytes(text)));
        continue;
      }
      ASSERT_TRUE(number == 0 || number % 2 == 1 || format.seal(files, store, {}));
      const auto appender = format.open_appender(files, store, {}).value();
      ASSERT_TRUE(appender->append_line(format.probe_record(number, text).value().line) &&
                  appender->end_of_input() && appender->sync() && appender->close());
    }
  }

  // The segments, by their paths below `root`.
  static std::map<std::string, base::Bytes> segments(io::SimulatedFileSystem& files,
                                                     const std::string& root) {
    std::map<std::string, base::Bytes> out;
    for (const std::string& path : files.paths(root)) {
      if (!path.contains("lost+found") && (path.contains("seg_") || path.ends_with(".tay"))) {
        out[path] = files.get(root + '/' + path).value();
      }
    }
    return out;
  }

  bool repair(io::FileSystem& files) const {
    io::FixedEnvironment environment;
    SalvageRequest request;
    request.environment = &environment;
    request.threads = 1;
    FindingList findings;
    return model::salvage_in_place(format, files, store, request, findings).has_value();
  }

  const Format& format = *find_format(GetParam().substr(0, GetParam().find('_')));
  const std::string store = "/data/store";
};

TEST_P(SharedRepair, LeavesTheOriginalAloneOrWithTheWholeNewStore) {
  if (io::default_mount() != io::Mount::local) {
    GTEST_SKIP() << "needs hard links and an atomic swap";
  }
  io::SimulatedFileSystem sample;
  fill(sample);
  auto old = segments(sample, store);
  ASSERT_EQ(old.size(), 4U);
  auto& [name, bytes] = *std::next(old.begin());
  bytes.at(format.name() == "arena" ? 0 : 290) ^= std::byte{1};
  ASSERT_TRUE(sample.put(store + '/' + name, bytes));
  sample.settle();
  const io::simulated::Image image = sample.image();
  ASSERT_TRUE(repair(sample));
  const auto repaired = segments(sample, store);
  EXPECT_EQ(repaired.begin()->second, old.begin()->second);
  EXPECT_EQ(sample.identity_of(store + '/' + repaired.begin()->first)->links,
            format.name() == "tay" ? 1U : 2U);

  const auto run = [&](io::SimulatedFileSystem& files, Promises& promises) {
    promises.acknowledge(repair(files) ? 1 : 0);
  };
  const auto check = [&](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
    if (segments(files, store) == old) {
      return claim.owed() == 0 ? "" : "the repair was undone";
    }
    if (segments(files, store + ".before-salvage-20240101T000000Z") != old) {
      return "the original has changed";
    }
    return segments(files, store) == repaired && run_on(files, {"verify", store}).exit_code == 0
               ? ""
               : "the new store is incomplete";
  };
  io::CrashOptions few;
  few.max_candidates = 8;
  const CrashOutcome crashes = every_crash(image, run, check, few);
  EXPECT_EQ(crashes.problems, 0U) << crashes.first_problem;
  EXPECT_GT(crashes.report.states, 20U);
}

INSTANTIATE_TEST_SUITE_P(, SharedRepair, testing::Values("arena", "jss", "tay_1", "tay_2"));

}  // namespace
}  // namespace varve::test
