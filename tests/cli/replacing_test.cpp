// SPDX-License-Identifier: MIT OR Apache-2.0
// Every command that replaces or removes data, on every format that offers it, meets a bad
// argument, a damaged source, a full disk at each call and a kill at each step. Afterwards the old
// data or the complete new data is there, and one more run leaves nothing else.
#include <gmock/gmock.h>
#include <sys/mman.h>

#include <set>

#include "base/bytes.hpp"
#include "base/words.hpp"
#include "cli/session.hpp"
#include "io/posix_calls.hpp"
#include "tests/sim/crash.hpp"
#include "tests/sim/fixed_environment.hpp"
#include "tests/store/probe_stores.hpp"

namespace varve::test {
namespace {

// The program, in this process, on a simulated file system. Each `hour` has its own random numbers.
RunResult run_simulated(io::FileSystem& files, const std::string& line, int hour = 0) {
  const io::Descriptor out(::memfd_create("out", MFD_CLOEXEC));
  const io::Descriptor err(::memfd_create("err", MFD_CLOEXEC));
  io::FixedEnvironment environment(1'904'067'200'000'000'000 + hour * 3'600'000'000'000LL, 0,
                                   100U + static_cast<unsigned>(hour));
  const int code =
      cli::run({formats(), files, environment, 0, out.get(), err.get()}, base::split_words(line));
  const auto text_in = [](const io::Descriptor& file) {
    return read_file("/proc/self/fd/" + std::to_string(file.get()));
  };
  return {code, text_in(out), text_in(err)};
}

// Inverts a byte of the first record in the store at `path`.
void corrupt_first_record(io::SimulatedFileSystem& files, const std::string& path) {
  auto paths = files.paths("/d");
  const auto log = std::ranges::find_if(paths, [&](const std::string& file) {
    return file == path ||
           (file.starts_with(path + '/') &&
            (file.ends_with("0.bin") || file.ends_with("0.jss") || file.ends_with("1.tay")));
  });
  ASSERT_NE(log, paths.end()) << path;
  base::Bytes bytes = files.get(*log).value();
  const std::size_t marker = base::as_text(bytes).find("1000-probe");
  bytes.at(marker != std::string::npos ? marker
           : log->ends_with(".jss")    ? 290
                                       : 30) ^= std::byte{0x55};
  ASSERT_TRUE(files.put(*log, bytes));
}

struct Replacing {
  std::string format;
  std::string name;
  std::string command;
  std::string bad_argument;         // added to the command
  std::string source = "/d/store";  // what "a damaged source" damages
  std::string before = {};          // a command that makes the old data
  std::string read = "state --partial /d/store";

  friend void PrintTo(const Replacing& row, std::ostream* out) { *out << row.command; }
};

std::vector<Replacing> replacing_commands() {
  std::vector<Replacing> rows;
  for (const std::string& format : k_format_names) {
    const std::string backup = "backup /d/store -o /d/copy";
    rows.push_back({format, "salvage", "salvage /d/store --replace", "--max-loss 0", ""});
    rows.push_back({format, "restore", "restore /d/copy -o /d/new", "--format x", "/d/copy/store",
                    backup, "state /d/new"});
    rows.push_back({format, "restore_over", "restore /d/copy -o /d/store --replace", "/d/extra",
                    "/d/copy/store", backup});
    rows.push_back({format, "compact", "compact /d/store", "--threads many"});
    const std::string csv = "export /d/store --state --to csv -o /d/rows.csv";
    rows.push_back({format, "export", csv + " --force --strict", "--columns nothing", "/d/store",
                    csv, "/d/rows.csv"});
  }
  rows.push_back({"tay", "convert", "convert /d/store -o /d/new", "--retention never", "/d/store",
                  "", "state /d/new"});
  return rows;
}

class ReplacingCommand : public ::testing::TestWithParam<Replacing> {
 protected:
  void SetUp() override {
    io::SimulatedFileSystem files;
    const Format& format = *find_format(row_.format);
    ASSERT_TRUE(files.add_directory(row_.format == "jss" ? "/d/store" : "/d"));
    WriteRequest init;
    if (row_.format == "tay" && row_.name != "convert") {
      init.options["format-version"] = "2";
    }
    ASSERT_TRUE(format.init(files, "/d/store", init));
    ASSERT_TRUE(append_probes(format, files, "/d/store", 0, 2)->close());
    if (!row_.before.empty()) {
      const RunResult made = run_simulated(files, row_.before);
      ASSERT_EQ(made.exit_code, 0) << made.err;
    }
    ASSERT_TRUE(append_probes(format, files, "/d/store", 2, 3)->close());
    if (row_.format == "jss" && row_.name == "compact") {
      const auto appender = format.open_appender(files, "/d/store", {}).value();
      for (const char* kind : {R"("create","record":{})", R"("delete")"}) {
        ASSERT_TRUE(
            appender->append_line(R"({"did":"did:plc:a","collection":"a.b.c","rkey":"k","kind":)" +
                                  std::string(kind) + "}"));
      }
      ASSERT_TRUE(appender->close());
    }
    if (row_.name == "salvage") {
      corrupt_first_record(files, "/d/store");
    }
    image_ = files.image();
    old_ = data_in(files);

    files.settle();
    const std::uint64_t untouched = files.hash();
    const RunResult done = run_simulated(files, row_.command, 1);
    ASSERT_LE(done.exit_code, row_.name == "salvage" ? 2 : 0) << done.err;
    ASSERT_NE(files.hash(), untouched) << done.err;
    recording_ = files.recording();
    new_ = data_in(files);
    ASSERT_TRUE(new_.starts_with("0 ")) << new_;
    tidy_.insert(names_in(files));
    run_simulated(files, row_.command, 2);
    tidy_.insert(names_in(files));
  }

  // The verdict and the rows, or the bytes of a file.
  std::string data_in(io::SimulatedFileSystem& files) const {
    if (row_.read.starts_with('/')) {
      return "0 " + std::string(base::as_text(files.get(row_.read).value_or(base::Bytes())));
    }
    const RunResult read = run_simulated(files, row_.read);
    return std::to_string(read.exit_code) + ' ' + read.out;
  }

  // All paths, without the hexadecimal digits that differ from run to run.
  static std::multiset<std::string> names_in(io::SimulatedFileSystem& files) {
    std::multiset<std::string> names;
    for (std::string path : files.paths("/d")) {
      std::erase_if(path, [](char c) { return std::isxdigit(c) != 0; });
      names.insert(std::move(path));
    }
    return names;
  }

  void expect_old_or_new_then_tidy(io::SimulatedFileSystem& files, const std::string& when) {
    ASSERT_THAT(data_in(files), ::testing::AnyOf(old_, new_)) << when;
    const RunResult again = run_simulated(files, row_.command, 2);
    ASSERT_EQ(data_in(files), new_) << when << ": " << again.err;
    ASSERT_TRUE(tidy_.contains(names_in(files)))
        << when << ": " << ::testing::PrintToString(files.paths("/d"));
  }

  const Replacing& row_ = GetParam();
  io::simulated::Image image_;
  io::simulated::Recording recording_;  // of an undisturbed run
  std::string old_;
  std::string new_;
  std::set<std::multiset<std::string>> tidy_;  // after one run, and after two
};

TEST_P(ReplacingCommand, RefusesABadArgumentOrADamagedSource) {
  io::SimulatedFileSystem files(image_, {});
  const std::uint64_t untouched = files.hash();
  EXPECT_NE(run_simulated(files, row_.command + ' ' + row_.bad_argument, 1).exit_code, 0);
  EXPECT_EQ(files.hash(), untouched);
  if (row_.source.empty()) {
    return;  // the source of a salvage is damaged in every test
  }
  corrupt_first_record(files, row_.source);
  const std::string before = data_in(files);
  const auto paths = files.paths("/d");
  const RunResult refused = run_simulated(files, row_.command, 1);
  EXPECT_EQ(refused.exit_code, 2) << refused.err;
  EXPECT_EQ(data_in(files), before);
  EXPECT_EQ(files.paths("/d"), paths);
}

TEST_P(ReplacingCommand, SurvivesAFullDiskAtEveryCall) {
  constexpr io::CallMask k_needing_space = mask_of(io::CallKind::write) |
                                           mask_of(io::CallKind::allocate) |
                                           mask_of(io::CallKind::make_directory);
  for (std::uint64_t call = 0;; call += small_run() ? 3 : 1) {
    io::SimulatedFileSystem files(image_, {});
    files.set_fault(io::Fault{call, io::FaultKind::no_space, true, k_needing_space});
    const RunResult run = run_simulated(files, row_.command, 1);
    if (files.faults_met() == 0) {
      EXPECT_GT(call, 0U);
      return;
    }
    files.set_fault(std::nullopt);
    EXPECT_TRUE(run.exit_code > 2 || data_in(files) == new_) << call;
    ASSERT_NO_FATAL_FAILURE(expect_old_or_new_then_tidy(files, run.err));
  }
}

TEST_P(ReplacingCommand, SurvivesAKillAtEveryStep) {
  io::CrashOptions options;
  options.power_cuts =
      row_.name.starts_with("restore");  // the others have enumerations of their own
  options.max_candidates = options.power_cuts ? scaled(400) : options.max_candidates;
  const auto report = for_each_crash(recording_, options, [&](const io::CrashState& state) {
    expect_old_or_new_then_tidy(*state.restart(), to_text(state.selection));
    return !HasFailure();
  });
  EXPECT_GT(report.states, 2U);
}

INSTANTIATE_TEST_SUITE_P(All, ReplacingCommand, ::testing::ValuesIn(replacing_commands()),
                         [](const auto& row) { return row.param.format + '_' + row.param.name; });

}  // namespace
}  // namespace varve::test
