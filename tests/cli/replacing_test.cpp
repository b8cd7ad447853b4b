// SPDX-License-Identifier: MIT OR Apache-2.0
// Every command that replaces or removes data, on every format that offers it, meets a bad
// argument, a damaged source, a full disk at each call and a kill at each step. Afterwards the old
// data or the complete new data is there, and one more run leaves nothing else.
#include <gmock/gmock.h>
#include <sys/mman.h>

#include <regex>
#include <set>
#include <sstream>

#include "base/bytes.hpp"
#include "base/words.hpp"
#include "cli/session.hpp"
#include "exports/export_parquet.hpp"
#include "io/posix_calls.hpp"
#include "tests/exhaustive/every_crash.hpp"
#include "tests/sim/fixed_environment.hpp"
#include "tests/store/probe_stores.hpp"
#include "varve/kladde_store.hpp"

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

// The first file of the log of the store at `path`.
std::string first_log_file(io::SimulatedFileSystem& files, const std::string& path) {
  for (const std::string& file : files.paths(path)) {
    if (file.ends_with("0.bin") || file.ends_with("0.jss") || file.ends_with("1.tay")) {
      return path + '/' + file;
    }
  }
  return path;
}

void corrupt_first_record(io::SimulatedFileSystem& files, const std::string& path) {
  const std::string log = first_log_file(files, path);
  base::Bytes bytes = files.get(log).value();
  const bool is_one_file = log == path && !log.ends_with(".jss");
  // A single file keeps older copies of the record too.
  for (std::size_t at = 0; is_one_file && at < bytes.size(); ++at) {
    if (base::as_text(bytes).substr(at).starts_with("1000-probe")) {
      bytes[at] ^= std::byte{0x55};
    }
  }
  if (!is_one_file) {
    bytes.at(log.ends_with(".jss") ? 290 : log.ends_with(".tay") ? 100 : 30) ^= std::byte{0x55};
  }
  ASSERT_TRUE(files.put(log, bytes));
}

struct Replacing {
  std::string format;
  std::string name;
  std::string command;
  std::string bad_argument;         // added to the command
  std::string source = "/d/store";  // what "a damaged source" damages
  std::string before = {};          // commands that make the old data, separated by ';'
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
    rows.push_back({format, "restore_over", "repair /d/store --restore /d/copy --yes",
                    "--threads many", "/d/copy/store", backup});
    rows.push_back({format, "compact", "compact /d/store", "--threads many"});
    const std::string csv = "export /d/store --face state --to csv -o /d/rows.csv";
    rows.push_back({format, "export", csv + " --force --strict", "--columns nothing", "/d/store",
                    csv, "/d/rows.csv"});
  }
  const std::string dataset = "export /d/store --partition-by kind -o /d/lake/";
  rows.push_back({"jss", "dataset", dataset + " --force", "--did alice.example.com", "/d/store",
                  dataset, "/d/lake"});
  rows.push_back({"jss", "prune", "mirror URL /d/copy --prune", "--segments x", "SERVER",
                  "mirror URL /d/copy", "cat /d/copy"});
  const std::string record = "record URL /d/copy --seal-size 1M --seal-age 9000d --limit ";
  rows.push_back({"jss", "keep", record + "1 --keep 1K", "--keep 7", "/d/copy/seg_0000000001.jss",
                  record + "3 --from 1;seal /d/copy;" + record + "3", "cat /d/copy --seq ..6"});
  rows.push_back({"tay", "convert", "convert /d/store -o /d/new", "--retention never", "/d/store",
                  "", "state /d/new"});
  return rows;
}

class ReplacingCommand : public ::testing::TestWithParam<Replacing> {
 protected:
  void SetUp() override {
    // The commands run in this process, and would look for DuckDB next to the test program.
    if (row_.name == "dataset" &&
        !exports::load_parquet_writer(
            {.installation = fs::path(VARVE_TEST_TOOL).parent_path().parent_path()})) {
      GTEST_SKIP() << "a dataset needs DuckDB's library";
    }
    io::SimulatedFileSystem files;
    const Format& format = *find_format(row_.format);
    ASSERT_TRUE(files.add_directory(row_.format == "jss" ? "/d/store" : "/d"));
    WriteRequest init;
    if (row_.format == "tay" && row_.name != "convert") {
      init.options["format-version"] = "2";
    }
    ASSERT_TRUE(format.init(files, "/d/store", init));
    const auto append = [&](std::uint64_t first, std::uint64_t last) {
      ASSERT_TRUE(append_probes(format, files, "/d/store", first, last)->close());
      if (row_.format == "arena") {  // or every copy would hash 64 MiB of zeros
        ASSERT_TRUE(files.set_size(first_log_file(files, "/d/store"), 4096));
      }
    };
    append(0, 2);
    if (row_.command.contains("URL")) {
      ASSERT_NO_FATAL_FAILURE(start_server());
    }
    std::istringstream commands(row_.before);
    for (std::string command; std::getline(commands, command, ';');) {
      const RunResult made = run_simulated(files, command);
      ASSERT_EQ(made.exit_code, 0) << made.err;
    }
    append(2, 3);
    fs::remove(scratch_ / "served/seg_0000000000.jss");
    if (row_.format == "jss" && row_.name == "compact") {
      const auto appender = format.open_appender(files, "/d/store", {}).value();
      for (const char* kind : {R"("create","record":{})", R"("delete")"}) {
        ASSERT_TRUE(
            appender->append_line(R"({"did":"did:plc:a","collection":"a.b.c","rkey":"k","kind":)" +
                                  std::string(kind) + "}"));
      }
      ASSERT_TRUE(appender->close());
    }
    if (row_.format == "kladde" && row_.name == "compact") {  // closing would compact the file
      const auto appender = append_probes(format, files, "/d/store", 3, 6);
      const base::Bytes unclosed = files.get("/d/store").value();
      ASSERT_TRUE(appender->close() && files.put("/d/store", unclosed));
    }
    if (row_.name == "salvage") {
      corrupt_first_record(files, "/d/store");
    }
    image_ = files.image();
    old_ = data_in(files);

    files.settle();
    const std::uint64_t untouched = files.hash();
    const RunResult done = run_simulated(files, row_.command, 1);
    ASSERT_LE(done.exit_code, row_.name == "salvage"        ? 2
                              : row_.name == "restore_over" ? 1
                                                            : 0)
        << done.err;
    ASSERT_NE(files.hash(), untouched) << done.err;
    recording_ = files.recording();
    new_ = data_in(files);
    ASSERT_TRUE(new_.starts_with("0 ")) << new_;
    tidy_.insert(names_in(files));
    run_simulated(files, row_.command, 2);
    tidy_.insert(names_in(files));
  }

  void start_server() {
    const fs::path served = scratch_ / "served";
    make_probe_store(*find_format("jss"), io::posix_file_system(), served, 3);
    server_.emplace(std::vector<std::string>{"serve", served, "--listen", "127.0.0.1:0"},
                    scratch_ / "log");
    std::smatch address;
    std::string log;
    ASSERT_TRUE(server_->wait_until([&] {
      log = read_file(scratch_ / "log");
      return std::regex_search(log, address, std::regex(R"((http://127\.0\.0\.1:\d+)\D)"));
    }));
    for (std::string* line : {&row_.command, &row_.before}) {
      *line = std::regex_replace(*line, std::regex("URL"), address[1].str());
    }
  }

  // The server gets a new segment, which may have the rows of the one that it has lost.
  void corrupt_served_segment() {
    const fs::path served = scratch_ / "served";
    ASSERT_TRUE(find_format("jss")->seal(io::posix_file_system(), served, {}));
    std::string bytes = read_file(served / "seg_0000000002.jss");
    bytes.at(290) ^= 0x55;
    write_file(served / "seg_0000000002.jss", bytes);
  }

  // The verdict and the rows, or the bytes of a file or of a dataset's files.
  std::string data_in(io::SimulatedFileSystem& files) const {
    if (row_.read.starts_with('/')) {
      std::string data = "0 ";
      data += base::as_text(files.get(row_.read).value_or(base::Bytes()));
      for (const std::string& file : files.paths(row_.read)) {
        if (file.ends_with(".parquet")) {
          data += file + ' ' + std::to_string(files.get(row_.read + '/' + file).value().size());
        }
      }
      return data;
    }
    const RunResult read = run_simulated(files, row_.read);
    // A jss compaction seals in place first, and a recorder appends. Half of either is a torn tail
    // after intact rows.
    const bool torn = row_.format == "jss" && (row_.name == "compact" || row_.name == "keep") &&
                      read.exit_code == 1;
    return std::to_string(torn ? 0 : read.exit_code) + ' ' + read.out;
  }

  // All paths, without the hexadecimal digits that differ from run to run.
  static std::multiset<std::string> names_in(io::SimulatedFileSystem& files) {
    std::multiset<std::string> names;
    for (std::string path : files.paths("/d")) {
      if (path.contains(".jss.lost+found")) {
        continue;  // recovery saves the half footer that it cuts off
      }
      std::erase_if(path, [](char c) { return std::isxdigit(c) != 0; });
      names.insert(std::move(path));
    }
    return names;
  }

  void expect_old_or_new_then_tidy(io::SimulatedFileSystem& files, const std::string& when) {
    ASSERT_THAT(data_in(files), ::testing::AnyOf(old_, new_)) << when;
    const RunResult again = run_simulated(files, row_.command, 2);
    ASSERT_EQ(data_in(files), new_) << when << ": " << again.err;
    // On a full disk, retention does without its note.
    const auto names = names_in(files);
    ASSERT_TRUE(std::ranges::any_of(tidy_,
                                    [&](const auto& tidy) {
                                      return row_.name == "keep"
                                                 ? std::ranges::includes(tidy, names)
                                                 : tidy == names;
                                    }))
        << when << ": " << ::testing::PrintToString(files.paths("/d"));
  }

  Replacing row_ = GetParam();
  ScratchDirectory scratch_;
  std::optional<BackgroundTool> server_;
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
    return;  // a salvage has one in every test
  }
  if (row_.source == "SERVER") {
    corrupt_served_segment();
  } else {
    corrupt_first_record(files, row_.source);
  }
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
  options.max_candidates =
      options.power_cuts ? crash_candidates(scaled(400)) : options.max_candidates;
  const auto report = for_each_crash(recording_, options, [&](const io::CrashState& state) {
    expect_old_or_new_then_tidy(*state.restart(), to_text(state.selection));
    return !HasFailure();
  });
  EXPECT_GT(report.states, 2U);
  publish_crashes(options.power_cuts ? "all formats: restore"
                                     : "all formats: commands that replace data, kills only",
                  row_.format + ' ' + row_.name, report);
}

TEST_P(ReplacingCommand, IsDurableWhenItEnds) {
  const auto report =
      io::for_each_crash(recording_, {.max_candidates = 40, .only_last_point = true},
                         [&](const io::CrashState& state) {
                           EXPECT_EQ(data_in(*state.restart()), new_) << to_text(state.selection);
                           return !HasFailure();
                         });
  EXPECT_GT(report.states, 0U);
}

// Flips a bit in the middle one of the bytes that differ from `before`, if there are any.
bool corrupt_change(io::SimulatedFileSystem& files, const std::string& path, base::Bytes before) {
  base::Bytes now = files.get(path).value_or(base::Bytes());
  before.resize(now.size());
  std::vector<std::size_t> changed;
  for (std::size_t at = 0; at < now.size(); ++at) {
    if (now[at] != before[at]) {
      changed.push_back(at);
    }
  }
  if (changed.empty()) {
    return false;
  }
  now[changed[changed.size() / 2]] ^= std::byte{1};
  return files.put(path, now).has_value();
}

// The rows that build a new file with checksums, or compare its bytes.
class RebuildingCommand : public ReplacingCommand {};

std::vector<Replacing> rebuilding_commands() {
  auto rows = replacing_commands();
  std::erase_if(rows, [](const Replacing& row) {
    return row.command.contains("URL") || row.name == "dataset" ||
           (row.format == "kladde" && row.name == "compact");
  });
  return rows;
}

TEST_P(RebuildingCommand, KeepsTheOldDataIfTheNewReadsBackWrong) {
  io::SimulatedFileSystem files(image_, {});
  io::SimulatedFileSystem old_files(image_, {});
  std::set<std::string> made;
  bool corrupted = false;
  files.set_hook([&](const io::Call& call) {
    if (corrupted || old_files.identity_of(call.path)) {
      return;
    }
    const std::string name = io::split_path(call.path).name;  // its directory may be renamed
    if (call.kind == io::CallKind::write) {
      made.insert(name);
    } else if (call.kind == io::CallKind::read && made.contains(name)) {
      corrupted = corrupt_change(files, call.path, {});
    }
  });
  const RunResult run = run_simulated(files, row_.command, 1);
  files.set_hook(nullptr);
  EXPECT_TRUE(corrupted);
  EXPECT_NE(run.exit_code, 0);
  EXPECT_EQ(data_in(files), old_) << run.err;
  expect_old_or_new_then_tidy(files, run.err);
}

TEST(Restore, KeepsAStoreThatChangesWhileTheBackupIsCopied) {
  io::SimulatedFileSystem files;
  make_probe_store(*find_format("jss"), files, "/d/store");
  ASSERT_EQ(run_simulated(files, "backup /d/store -o /d/copy").exit_code, 0);
  files.set_hook([&](const io::Call& call) {
    if (call.kind == io::CallKind::write) {
      ASSERT_TRUE(files.put("/d/store/late", {}));
    }
  });
  EXPECT_EQ(run_simulated(files, "repair /d/store --restore /d/copy --yes", 1).exit_code, 75);
}

// It writes into free pages of the same file.
TEST(KladdeCompaction, KeepsTheOldPagesIfTheNewReadBackWrong) {
  io::SimulatedFileSystem files;
  ASSERT_TRUE(kladde::Store::create(files, "/store"));
  kladde::StoreOptions options;
  options.consolidate = false;
  auto store = kladde::Store::open(files, "/store", options).value();
  kladde::Transaction fill;
  kladde::Transaction thin_out;
  for (std::uint32_t id = 1; id <= 40; ++id) {
    fill.write(id, 0, base::Bytes(1000, static_cast<std::byte>(id)));
    if (id % 4 != 0) {
      thin_out.free(id);
    }
  }
  ASSERT_TRUE(store->commit(fill) && store->flush() && store->commit(thin_out) && store->flush());
  const std::string old = run_simulated(files, "state /store").out;
  const base::Bytes before = files.get("/store").value();
  bool corrupted = false;
  files.set_hook([&](const io::Call& call) {
    corrupted =
        corrupted || (call.kind == io::CallKind::sync && corrupt_change(files, "/store", before));
  });
  const auto compacted = store->compact();
  ASSERT_FALSE(compacted);
  EXPECT_EQ(compacted.error().reason, "read-back");
  store.reset();
  EXPECT_EQ(run_simulated(files, "state /store").out, old);
  EXPECT_EQ(run_simulated(files, "verify /store").exit_code, 0);
}

INSTANTIATE_TEST_SUITE_P(All, RebuildingCommand, ::testing::ValuesIn(rebuilding_commands()),
                         [](const auto& row) { return row.param.format + '_' + row.param.name; });
INSTANTIATE_TEST_SUITE_P(All, ReplacingCommand, ::testing::ValuesIn(replacing_commands()),
                         [](const auto& row) { return row.param.format + '_' + row.param.name; });

}  // namespace
}  // namespace varve::test
