// SPDX-License-Identifier: MIT OR Apache-2.0
// What the program's readers do where an archive has lost rows.
#include <gmock/gmock.h>

#include <fstream>

#include "exports/export.hpp"
#include "jss/read/gap_notes.hpp"
#include "store/change_watch.hpp"
#include "tests/exhaustive/every_crash.hpp"
#include "tests/store/probe_stores.hpp"

namespace varve::test {
namespace {

using testing::HasSubstr;

// Five segments of three rows.
class LostRows : public testing::Test {
 protected:
  void SetUp() override { make_probe_store(jss_, files_, path_, 5); }
  fs::path segment(int number) const {
    return fs::path(path_) / ("seg_000000000" + std::to_string(number) + ".jss");
  }
  void expect_hole(const std::string& range) const {
    for (const char* verb : {"cat", "verify", "state", "follow"}) {
      const RunResult result = run_tool({verb, path_});
      EXPECT_EQ(result.exit_code, 2) << verb;
      EXPECT_THAT(result.out + result.err, HasSubstr(range)) << verb;
    }
    EXPECT_EQ(run_tool({"sql", path_, "select count(*) from log"}).exit_code, 2);
    EXPECT_EQ(run_tool({"state", path_}).out, "");
    EXPECT_NE(run_tool({"state", "--partial", path_}).out, "");
  }
  // Exports with --resume, and stops after four rows.
  void begin_export(const std::string& file) {
    struct Stopper final : exports::ExportObserver {
      void add(Finding) override {}
      void warn(const std::string&) override {}
      bool wants_stop() override { return ++batches == 4; }
      int batches = 0;
    } stopper;
    const auto view = jss_.open(files_, path_, {}).value();
    const auto report =
        exports::run_export({jss_, *view, path_}, {}, {.output = file, .resume = true}, nullptr,
                            stopper, files_, io::system_environment());
    ASSERT_TRUE(report && !report->complete && report->rows == 4);
  }

  const Format& jss_ = *find_format("jss");
  io::FileSystem& files_ = io::posix_file_system();
  ScratchDirectory scratch_;
  const std::string path_ = scratch_ / "archive";
};

TEST_F(LostRows, AMissingSegmentIsDamageForEveryReader) {
  fs::remove(segment(2));
  expect_hole("records 7 to 9 are missing");
  EXPECT_EQ(run_tool({"cat", "--seq", "10..", path_}).exit_code, 0);
  const RunResult allowed = run_tool({"follow", "--allow-gap", "--limit", "12", path_});
  EXPECT_EQ(allowed.exit_code, 0);
  EXPECT_EQ(allowed.out, run_tool({"cat", path_}).out);
  EXPECT_THAT(allowed.err, HasSubstr("records 7 to 9"));
}

TEST_F(LostRows, PlansAndCompactionsNameAHole) {
  fs::remove(segment(2));
  for (const RunResult& plan : {run_tool({"plan", path_}), run_tool({"cat", "--plan", path_})}) {
    EXPECT_EQ(plan.exit_code, 2);
    EXPECT_THAT(plan.out, HasSubstr(R"("gaps":[{"first":7,"last":9,)"));
    EXPECT_THAT(plan.err, HasSubstr("records 7 to 9 are missing"));
  }
  EXPECT_EQ(run_tool({"plan", "--seq", "10..", path_}).exit_code, 0);
  const RunResult compacted = run_tool({"compact", path_});
  EXPECT_EQ(compacted.exit_code, 0);
  EXPECT_THAT(compacted.err, HasSubstr("records 7 to 9 are missing"));
}

TEST_F(LostRows, SoIsAnUnsealedOrTornSegmentInTheMiddle) {
  const std::string early = scratch_ / "early";
  make_probe_store(jss_, files_, early, 0);
  ASSERT_TRUE(append_probes(jss_, files_, early, 0, 2)->close());
  fs::copy_file(fs::path(early) / segment(0).filename(), segment(0),
                fs::copy_options::overwrite_existing);
  expect_hole("record 3 is missing");
  fs::resize_file(segment(0), fs::file_size(segment(0)) - 5);
  expect_hole("records 2 to 3 are missing");
}

TEST_F(LostRows, AFollowerStopsAtASealedSegmentThatWasCutShort) {
  fs::resize_file(segment(1), 300);
  const RunResult result = run_tool({"follow", "--idle-exit", "1", path_});
  EXPECT_EQ(result.exit_code, 2);
  EXPECT_EQ(lines_of(result.out).size(), 3U);
  EXPECT_THAT(result.err, HasSubstr("records 4 to 6 are missing"));
}

TEST_F(LostRows, ASalvagedArchiveListsWhatItLacks) {
  fs::remove(segment(2));
  const std::string salvaged = scratch_ / "salvaged";
  EXPECT_EQ(run_tool({"salvage", path_, "-o", salvaged}).exit_code, 2);
  for (const char* verb : {"info", "verify"}) {
    const RunResult result = run_tool({verb, salvaged});
    EXPECT_EQ(result.exit_code, 0) << result.out;
    EXPECT_THAT(result.out, HasSubstr("records 7 to 9"));
  }
  EXPECT_EQ(run_tool({"state", path_}).exit_code, 2);
  EXPECT_EQ(run_tool({"state", salvaged}).exit_code, 2);
  const RunResult accepted = run_tool({"state", "--allow-gap", salvaged});
  EXPECT_EQ(accepted.exit_code, 0);
  EXPECT_THAT(accepted.err, HasSubstr("records 7 to 9"));
}

TEST_F(LostRows, AlsoIfTheLastBlockOfASegmentWasLost) {
  std::string bytes = read_file(segment(1));
  const std::size_t frame = bytes.find("\x28\xB5\x2F\xFD");
  const std::size_t second = bytes.find("\x28\xB5\x2F\xFD", frame + 1);
  bytes[bytes.find("\x28\xB5\x2F\xFD", second + 1) + 24] ^= 0x55;
  write_file(segment(1), bytes);
  const std::string salvaged = scratch_ / "salvaged";
  EXPECT_EQ(run_tool({"salvage", path_, "-o", salvaged}).exit_code, 2);
  EXPECT_THAT(run_tool({"info", salvaged}).out, HasSubstr("record 6 is missing"));
}

TEST_F(LostRows, AStartBeforeTheFirstRowWarns) {
  EXPECT_EQ(run_tool({"follow", "--from", "1", "--limit", "1", path_}).err, "");
  fs::remove(segment(0));
  EXPECT_THAT(run_tool({"follow", "--from", "2", "--limit", "1", path_}).err,
              HasSubstr("lacks records 2 to 3"));
  EXPECT_EQ(run_tool({"follow", "--from", "4", "--limit", "1", path_}).err, "");
}

TEST_F(LostRows, AReadThatRetentionOvertakesCanBeRepeated) {
  const auto view = jss_.open(files_, path_, {}).value();
  fs::remove(segment(0));
  FindingList findings;
  EXPECT_EQ(exit_code(view->verify({}, findings).error()), 75);
}

TEST_F(LostRows, AResumedExportOutlivesTheRemovalOfRowsThatItHas) {
  const std::string file = scratch_ / "rows.jsonl";
  const std::string all = run_tool({"cat", path_}).out;
  begin_export(file);
  fs::remove(segment(0));
  const RunResult resumed = run_tool({"export", "--resume", path_, "-o", file});
  EXPECT_EQ(resumed.exit_code, 0) << resumed.err;
  EXPECT_EQ(read_file(file), all);
}

TEST_F(LostRows, AResumedExportStopsAtRowsThatItLacks) {
  const std::string file = scratch_ / "rows.jsonl";
  begin_export(file);
  fs::remove(segment(0));
  fs::remove(segment(1));
  const RunResult refused = run_tool({"export", "--resume", path_, "-o", file});
  EXPECT_EQ(refused.exit_code, 66);
  EXPECT_THAT(refused.err, HasSubstr("records 5 to 6 are missing"));
  EXPECT_EQ(run_tool({"export", "--resume", "--allow-gap", path_, "-o", file}).exit_code, 0);
  EXPECT_EQ(lines_of(read_file(file)).size(), 13U);
  EXPECT_THAT(read_file(file + ".gaps.json"), HasSubstr(R"("first":5,"last":6)"));
}

TEST(ResumeFile, OfTheFirstReleaseContinues) {
  const ScratchDirectory scratch;
  const std::string path = scratch / "archive";
  const Format& jss = *find_format("jss");
  make_probe_store(jss, io::posix_file_system(), path, 0);
  const auto appender = jss.open_appender(io::posix_file_system(), path, {}).value();
  for (const std::string time : {"1", "2"}) {
    ASSERT_TRUE(
        appender->append_line(R"({"kind":"sync","did":"did:plc:a","witnessed_at":)" + time + "}"));
  }
  ASSERT_TRUE(appender->close());
  const std::string all = run_tool({"cat", path}).out;
  // The row is spelled differently, to show that it is not written again.
  const std::string kept = R"({"SEQ")" + all.substr(6);
  write_file(scratch / ".rows.jsonl.partial", kept.substr(0, 190));
  write_file(scratch / ".rows.jsonl.partial.mark",
             "varve export 1\n1\n190\n11ed4028a8935edb\n"
             R"(["jsonl","log",null,null,null,null,[],[],[],["","","",""],)"
             "18446744073709551615,false,false,false]\n\n");
  const RunResult resumed = run_tool({"export", "--resume", path, "-o", scratch / "rows.jsonl"});
  EXPECT_EQ(resumed.exit_code, 0) << resumed.err;
  EXPECT_EQ(read_file(scratch / "rows.jsonl"), kept);
}

TEST(GapText, CountsRecordsThatAreNumberedFromATime) {
  constexpr std::uint64_t k_first = 1'798'293'230'745'710'647;
  EXPECT_EQ((model::Gap{k_first, k_first + 2}.text()), "3 records are missing");
  EXPECT_EQ((model::Gap{k_first}.text()), "records may be missing");
  EXPECT_EQ((model::Gap{5, k_first}.text()), "records may be missing");
}

TEST(RecordedGap, IsDurableAndKeepsTheEarlierOnes) {
  io::SimulatedFileSystem files;
  const auto directory = files.make_directories("/a").value();
  for (const std::uint64_t first : {1U, 1U, 7U}) {
    ASSERT_TRUE(jss::record_gap(*directory, {.first = first}, "none"));
    files.mark(first == 1 ? 1 : 2);
  }
  const auto report = io::for_each_crash(files.recording(), {}, [](const io::CrashState& state) {
    const auto restarted = state.restart();
    const auto home = restarted->open_directory("/a");
    const auto gaps = home ? jss::read_gaps(**home).value() : std::vector<model::Gap>();
    EXPECT_GE(gaps.size(), state.marks[0]);
    EXPECT_LE(gaps.size(), 2U);
    EXPECT_TRUE(gaps.empty() || gaps.front().first == 1);
    return !testing::Test::HasFailure();
  });
  EXPECT_TRUE(report.exhaustive());
  publish_crashes("jss: recording gaps", "record a gap", report);
}

TEST(ChangeWatch, SeesAWriteInAnEpochOfAQuietStore) {
  const ScratchDirectory scratch;
  const std::string path = scratch / "queue";
  const Format& tay = *find_format("tay");
  ASSERT_TRUE(tay.init(io::posix_file_system(), path, {.options = {{"format-version", "2"}}}));
  const auto appender = append_probes(tay, io::posix_file_system(), path, 0, 1);
  const auto long_ago = fs::file_time_type::clock::now() - std::chrono::hours(1);
  fs::last_write_time(path, long_ago);
  for (const auto& entry : fs::recursive_directory_iterator(path)) {
    fs::last_write_time(entry, long_ago);
  }
  store::ChangeWatch watch(io::posix_file_system(), path);
  EXPECT_TRUE(watch.changed());
  EXPECT_FALSE(watch.changed());
  ASSERT_TRUE(appender->append_line(probe_line(tay, 1)) && appender->sync());
  EXPECT_TRUE(watch.changed());
}

TEST(ArenaPosition, IsStaleAfterASalvageThatMovesRecords) {
  const ScratchDirectory scratch;
  const std::string path = scratch / "log";
  make_probe_store(*find_format("arena"), io::posix_file_system(), path);
  const std::string from = "vectors_data.bin@0";
  const std::string intact = scratch / "intact";
  ASSERT_EQ(run_tool({"salvage", path, "-o", intact}).exit_code, 0);
  EXPECT_EQ(run_tool({"cat", "--from", from, intact}).out, run_tool({"cat", path}).out);

  const fs::path file = fs::path(path) / "vectors_data.bin" / "seg_0.bin";
  std::fstream(file, std::ios::in | std::ios::out | std::ios::binary).seekp(40).put('\xFF');
  const std::string moved = scratch / "moved";
  ASSERT_EQ(run_tool({"salvage", path, "-o", moved}).exit_code, 2);
  EXPECT_EQ(lines_of(run_tool({"cat", moved}).out).size(), 5U);
  EXPECT_THAT(run_tool({"cat", "--from", from, moved}).err, HasSubstr("does not belong"));
}

}  // namespace
}  // namespace varve::test
