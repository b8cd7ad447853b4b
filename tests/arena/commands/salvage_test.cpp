// SPDX-License-Identifier: MIT OR Apache-2.0
// `salvage` of arenas: what becomes of each kind of frame, which generation is taken, and that a
// failing or changing source is never taken for an empty one.
#include "tests/arena/transactions.hpp"
#include "tests/arena/writer_support.hpp"
#include "tests/damage/salvage_checks.hpp"

namespace varve::arena {
namespace {

using namespace test;
using varve::test::salvage_and_check;
using varve::test::Salvaged;

io::SimulatedFileSystem::Options unrecorded(io::Environment* environment = nullptr) {
  io::SimulatedFileSystem::Options options;
  options.environment = environment;
  options.record = false;
  return options;
}

const Format& arena() { return *find_format("arena"); }

Salvaged must_salvage(io::SimulatedFileSystem& files, const SalvageRequest& request = {}) {
  std::string why;
  auto out = salvage_and_check(arena(), files, why, request);
  EXPECT_TRUE(out) << why;
  return out ? *std::move(out) : Salvaged();
}
std::string salvage_refusal(io::SimulatedFileSystem& files, const SalvageRequest& request = {}) {
  std::string why;
  EXPECT_FALSE(salvage_and_check(arena(), files, why, request));
  return why.substr(0, why.find(':'));
}

// "kept 2 frames, set_aside 1 frame (bad-payload), ..." of one file.
std::string fates(const SalvageReport& report, const std::string& file) {
  std::string out;
  for (const SalvageRange& range : report.ranges) {
    if (range.file == file) {
      out += (out.empty() ? "" : ", ") + std::string(to_text(range.fate)) + " " +
             std::to_string(range.records) + " " + range.unit +
             (range.reason.empty() ? "" : " (" + range.reason + ")");
    }
  }
  return out;
}

const std::string k_seg_0 = "vectors_data.bin/seg_0.bin";

TEST(ArenaSalvage, FramesWhoseContentIsRefusedAreSetAside) {
  io::SimulatedFileSystem files(unrecorded());
  put(files, "/store/store.json", k_schema_2);
  put(files, "/store/vectors_data.bin/format.json", manifest_text({4, k_large_segment_bytes}));
  put(files, "/store/vectors_data.bin/seg_0.bin",
      frame(txn(R"({"Delete":{"id":"x"}})"), 0) + frame("no transaction", 1) +
          frame(txn(R"({"Delete":{"id":"y"}})"), 2) + marker());
  const Salvaged salvaged = must_salvage(files);
  EXPECT_EQ(fates(salvaged.report, k_seg_0),
            "kept 1 frames, set_aside 1 frame (bad-payload), kept 1 frames, rebuilt 0 end marker");
  EXPECT_EQ(salvaged.report.verdict, Verdict::damaged);
}

TEST(ArenaSalvage, DamageInAnySegmentCostsThatFrameAlone) {
  io::SimulatedFileSystem files(unrecorded());
  put(files, "/store/format.json", manifest_text({3, k_step_bytes}));
  put(files, "/store/seg_0.bin", flipped(three_frames(), 37, 1));
  put(files, "/store/seg_1.bin", flipped(three_frames(), 37, 1));
  const Salvaged salvaged = must_salvage(files);
  for (const char* segment : {"seg_0.bin", "seg_1.bin"}) {
    EXPECT_EQ(fates(salvaged.report, segment),
              "kept 1 frames, lost 1 bytes (lz4), kept 1 frames, rebuilt 0 end marker");
  }
  EXPECT_EQ(salvaged.report.kept.records, 4U);
}

TEST(ArenaSalvage, WhatStandsBehindTheEndIsSetAside) {
  io::SimulatedFileSystem files(unrecorded());
  const std::string stale =
      frame("stale", 7) + frame("stale too", 8) + "between" + frame("and another", 9) + "rest";
  put(files, "/store/seg_0.bin", two_frames() + zeros(100) + stale);
  EXPECT_EQ(fates(must_salvage(files).report, "seg_0.bin"),
            "kept 2 frames, rebuilt 0 end marker, rebuilt 0 zeros, "
            "set_aside 3 stale frames (frames-behind-end)");
  ASSERT_TRUE(files.erase("/new"));
  put(files, "/store/seg_0.bin", two_frames() + zeros(100) + "of a lost append");
  EXPECT_EQ(fates(must_salvage(files).report, "seg_0.bin"),
            "kept 2 frames, rebuilt 0 end marker, rebuilt 0 zeros, "
            "rebuilt 0 remains (remains-behind-end)");
}

// The count of stale frames ends where the search does; the bytes are saved all the same.
TEST(ArenaSalvage, StaleFramesBeforeBytesThatAreTooExpensiveToSearch) {
  io::SimulatedFileSystem files(unrecorded());
  put(files, "/store/seg_0.bin",
      two_frames() + frame("stale", 7) + expensive_blocks(std::size_t{7} << 20));
  FindingList findings;
  const auto report = arena().salvage(files, "/store", {}, findings);
  ASSERT_TRUE(report) << report.error().text();
  EXPECT_EQ(fates(*report, "seg_0.bin"),
            "kept 2 frames, rebuilt 0 end marker, set_aside 1 stale frames (frames-behind-end)");
  EXPECT_EQ(report->all_bytes(), files.get("/store/seg_0.bin")->size());
}

TEST(ArenaSalvage, BytesAfterTheLastFrameThatFitsAreRemains) {
  io::SimulatedFileSystem files(unrecorded());
  put(files, "/store/format.json", manifest_text({3, k_step_bytes}));
  constexpr std::size_t k_first = 48'000'000;
  const std::size_t second = k_step_bytes - k_first - 2 * k_header_bytes - 3;
  put(files, "/store/seg_0.bin",
      raw_frame(std::string(k_first, 'a'), 0) + raw_frame(std::string(second, 'b'), 1) + "end");
  FindingList findings;
  const auto report = arena().salvage(files, "/store", {}, findings);
  ASSERT_TRUE(report) << report.error().text();
  EXPECT_EQ(fates(*report, "seg_0.bin"), "kept 2 frames, rebuilt 0 remains (remains-behind-end)");
  EXPECT_EQ(report->all_bytes(), k_step_bytes);
}

std::string generation_taken(const Salvaged& salvaged) {
  const std::string detail = salvaged.report.detail.text();
  const std::size_t at = detail.find("\"generation\":\"") + 14;
  return detail.substr(at, detail.find('"', at) - at);
}

TEST(ArenaSalvage, WithoutAUsablePointerTheNewestGenerationIsTaken) {
  const std::string arena_path = "/store/vectors_data.bin/";
  io::SimulatedFileSystem files(unrecorded());
  put(files, arena_path + "CURRENT", "gen-gone");
  EXPECT_EQ(salvage_refusal(files), "bad-pointer");
  ASSERT_TRUE(files.add_directory(arena_path + "gen-3"));  // where a compaction had just begun
  EXPECT_EQ(salvage_refusal(files), "bad-pointer");

  put(files, arena_path + "seg_0.bin", two_frames());
  const Salvaged before = must_salvage(files);
  EXPECT_EQ(generation_taken(before), "vectors_data.bin");
  EXPECT_EQ(before.report.kept.records, 2U);
  EXPECT_EQ(before.report.verdict, Verdict::damaged) << "the pointer is";

  ASSERT_TRUE(files.erase("/new"));
  put(files, arena_path + "gen-1/seg_0.bin", frame("first", 0) + marker());
  put(files, arena_path + "gen-2/seg_0.bin", three_frames());
  const Salvaged newest = must_salvage(files);
  EXPECT_EQ(generation_taken(newest), "gen-2");
  EXPECT_EQ(newest.report.kept.records, 3U);
  EXPECT_TRUE(newest.report.detail.text().find(R"("other_generations":["gen-1","gen-3"])") !=
              std::string::npos)
      << newest.report.detail.text();

  // The one that is asked for is taken, also where it holds nothing.
  for (const auto& [name, records] : {std::pair("gen-1", 1U), std::pair("gen-3", 0U)}) {
    FindingList findings;
    SalvageRequest request;
    request.options["generation"] = name;
    const auto chosen = arena().salvage(files, "/store", request, findings);
    ASSERT_TRUE(chosen);
    EXPECT_EQ(chosen->kept.records, records);
  }
}

std::string choice_told(io::SimulatedFileSystem& files) {
  FindingList findings;
  EXPECT_TRUE(arena().salvage(files, "/store", {}, findings));
  const auto choice = std::ranges::find(findings.findings(), "generation-chosen", &Finding::code);
  return choice == findings.findings().end() ? "" : choice->message;
}

// A careless copy has lost CURRENT. The process id comes first in a name, the time counts.
TEST(ArenaSalvage, WithoutAPointerTheNewestGenerationIsTakenByItsTime) {
  const std::string arena_path = "/store/vectors_data.bin/";
  io::SimulatedFileSystem files(unrecorded());
  put(files, arena_path + "gen-999-1700000000000000000/seg_0.bin", frame("old", 0) + marker());
  put(files, arena_path + "gen-4711-1790000000000000000/seg_0.bin", three_frames());
  const Salvaged salvaged = must_salvage(files);
  EXPECT_EQ(generation_taken(salvaged), "gen-4711-1790000000000000000");
  EXPECT_EQ(salvaged.report.kept.records, 3U);
  EXPECT_EQ(salvaged.report.verdict, Verdict::damaged) << "the pointer is missing";
}

// A line break behind the name, as an editor leaves it, makes the engine refuse CURRENT. What it
// names is still better than the beginning of a newer generation.
TEST(ArenaSalvage, APointerWithWhiteSpaceStillNamesItsGeneration) {
  const std::string arena_path = "/store/vectors_data.bin/";
  io::SimulatedFileSystem files(unrecorded());
  put(files, arena_path + "gen-1-100/seg_0.bin", three_frames());
  put(files, arena_path + "gen-1-200/seg_0.bin", frame("unfinished", 0));
  put(files, arena_path + "CURRENT", "gen-1-100\n");
  const Salvaged salvaged = must_salvage(files);
  EXPECT_EQ(generation_taken(salvaged), "gen-1-100");
  EXPECT_EQ(salvaged.report.kept.records, 3U);
  EXPECT_TRUE(choice_told(files).ends_with("selects another: gen-1-200")) << choice_told(files);
  ASSERT_TRUE(files.erase(arena_path + "gen-1-200"));
  EXPECT_TRUE(choice_told(files).ends_with("gen-1-100 is used")) << choice_told(files);
}

// Segments of 1 GiB beside a manifest that speaks of 64 MiB.
TEST(ArenaSalvage, FramesBeyondTheLengthOfASegmentAreKept) {
  io::SimulatedFileSystem files(unrecorded());
  put(files, "/store/format.json", manifest_text({3, k_step_bytes}));
  put(files, "/store/seg_0.bin",
      frame(std::string(100, 'a'), 0) + raw_frame(std::string(40'000'000, 'b'), 1) +
          raw_frame(std::string(40'000'000, 'c'), 2) + frame("last", 3) + marker());
  FindingList findings;
  const auto report = arena().salvage(files, "/store", {}, findings);
  ASSERT_TRUE(report) << report.error().text();
  EXPECT_EQ(fates(*report, "seg_0.bin"), "kept 4 frames, rebuilt 0 end marker");
  EXPECT_EQ(report->verdict, Verdict::damaged);
}

// One bit of a length leads the headers into zeros within a later payload. In a file that was
// written a moment ago, as by a copy, that is no more an end than in an old one.
TEST(ArenaSalvage, AHurtLengthInAFreshCopyCostsThatFrameAlone) {
  const std::string hurt = flipped(frame(repeated("ab", 300), 1), k_comp_len_offset, 0x40);
  std::string log = frame("first", 0) + hurt + raw_frame("four" + zeros(120) + "zeros", 2);
  for (std::uint32_t i = 3; i < 10; ++i) {
    log += frame("record " + std::to_string(i), i);
  }
  io::SimulatedFileSystem files(unrecorded(&io::system_environment()));
  put(files, "/store/seg_0.bin", log + marker());
  const Salvaged salvaged = must_salvage(files);
  EXPECT_EQ(fates(salvaged.report, "seg_0.bin"),
            "kept 1 frames, lost 1 bytes (lz4), kept 8 frames, rebuilt 0 end marker");
  EXPECT_EQ(scan(*open_view(files, "/store")).lines.size(), 9U);
}

// All that lives may be in the checkpoint. The log from before it is no substitute.
TEST(ArenaSalvage, AGenerationThatIsACheckpointAloneIsNotPassedOver) {
  const std::string arena_path = "/store/vectors_data.bin/";
  io::SimulatedFileSystem files(unrecorded());
  put(files, arena_path + "seg_0.bin", three_frames());
  put(files, arena_path + "gen-1-1/documents.ckpt", "x");
  put(files, arena_path + "CURRENT", "gen-1-1");
  EXPECT_EQ(salvage_refusal(files), "checkpoint-unsupported");
}

TEST(ArenaSalvage, ALogThatGoesOnFromACheckpointIsRefused) {
  io::SimulatedFileSystem files(unrecorded());
  put(files, "/store/seg_0.bin", three_frames());
  put(files, "/store/documents.ckpt", "x");
  EXPECT_EQ(salvage_refusal(files), "checkpoint-unsupported");
  // Also where something else is wrong, which alone would not matter.
  put(files, "/store/format.json", "{");
  EXPECT_EQ(salvage_refusal(files), "checkpoint-unsupported");
  ASSERT_TRUE(files.erase("/store/documents.ckpt"));
  EXPECT_EQ(must_salvage(files).report.kept.records, 3U);
  ASSERT_TRUE(files.erase("/new"));
  put(files, "/store/format.json", manifest_text({5, k_large_segment_bytes}));
  EXPECT_EQ(salvage_refusal(files), "unsupported-format");
}

// Whatever call fails: an error, or the same account as without.
TEST(ArenaSalvage, WhatCannotBeReadIsNotTakenForZeros) {
  io::SimulatedFileSystem files(unrecorded());
  put(files, "/store/format.json", manifest_text({4, k_large_segment_bytes}));
  put(files, "/store/seg_0.bin",
      frame("first", 0) + raw_frame(std::string(200'000, 'x'), 1) + frame("third", 2) +
          frame(repeated("0123456789", 5000), 3) + marker());
  put(files, "/store/seg_1.bin",
      two_frames() + frame("stale", 7) + zeros(std::size_t{3} << 19) + frame("stale too", 8));
  SalvageRequest request;
  request.threads = 1;
  request.max_memory_bytes = 100'000;  // less than the second frame needs
  FindingList findings;
  const std::string whole = to_json(*arena().salvage(files, "/store", request, findings)).text();
  std::uint64_t failed = 0;
  for (std::uint64_t call = 0;; ++call) {
    files.set_fault(io::Fault{call, io::FaultKind::io_error, false, io::k_all_calls});
    const auto report = arena().salvage(files, "/store", request, findings);
    if (files.faults_met() == 0) {
      break;
    }
    if (report) {
      EXPECT_EQ(to_json(*report).text(), whole) << "call " << call;
    } else {
      ++failed;
    }
  }
  EXPECT_GT(failed, 10U);
}

// Another process ends its append, takes it back, or has written more of it, between any two of our
// calls.
TEST(ArenaSalvage, AnAppendInProgressIsNoDamage) {
  const std::string torn = patched(two_frames(), 63, frame("third frame", 2).substr(0, 20));
  const std::string other = patched(two_frames(), 63, frame("a longer frame", 2).substr(0, 20));
  for (const std::string& then : {three_frames(), two_frames().substr(0, 63) + zeros(52), other}) {
    bool seen = false;
    bool too_late = false;
    for (std::uint64_t call = 0; !too_late; ++call) {
      io::SimulatedFileSystem files(unrecorded(&io::system_environment()));
      put(files, "/store/seg_0.bin", torn + zeros(32));
      std::uint64_t calls = 0;
      files.set_hook([&](const io::Call&) {
        if (calls++ == call) {
          const auto file = files.open_file("/store/seg_0.bin", io::OpenMode::read_write);
          EXPECT_TRUE((*file)->write_at(base::as_bytes(then), 0));
        }
      });
      SalvageRequest request;
      request.threads = 1;
      FindingList findings;
      const auto report = arena().salvage(files, "/store", request, findings);
      ASSERT_TRUE(report) << report.error().text();
      ASSERT_GT(calls, call) << "never met";
      EXPECT_GE(report->kept.records, 2U);
      EXPECT_NE(report->verdict, Verdict::damaged);
      if (std::ranges::count(findings.findings(), "append-in-progress", &Finding::code) != 0) {
        seen = true;
        EXPECT_EQ(report->verdict, Verdict::clean);
        EXPECT_EQ(report->unknown_records, 0U);
      } else {
        too_late = seen;
      }
    }
  }
}

}  // namespace
}  // namespace varve::arena
