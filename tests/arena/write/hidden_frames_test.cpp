// SPDX-License-Identifier: MIT OR Apache-2.0
// Frames past the end of the log, recovery on a full disk, and segments of 1 MiB.
#include <format>

#include "tests/arena/compaction_support.hpp"

namespace varve::arena::test {
namespace {

std::string deletion_frame(std::uint32_t seq) {
  return raw_frame(txn(std::format(R"({{"Delete":{{"id":"v{}"}}}})", seq)), seq);
}

WriteRequest one_thread() {
  WriteRequest request;
  request.threads = 1;
  return request;
}

TEST(ArenaHiddenFrames, AreDamageUntilRecoveryDiscardsThem) {
  const std::string hiding = deletion_frame(0) +
                             patched(deletion_frame(1), 0, zeros(k_header_bytes)) +
                             deletion_frame(2) + marker();
  for (const char* segment : {"seg_0.bin", "seg_1.bin"}) {
    SCOPED_TRACE(segment);
    io::SimulatedFileSystem files;
    put_store(files, *geometry_of(3));
    put(files, "/store/vectors_data.bin/seg_0.bin", deletion_frame(0) + marker());
    put(files, "/store/vectors_data.bin/seg_1.bin", deletion_frame(0) + marker());
    put(files, std::string("/store/vectors_data.bin/") + segment, hiding);
    const auto view = open_view(files, "/store");
    VerifyRequest quick;
    quick.quick = true;
    EXPECT_EQ(verify(*view).report.verdict, Verdict::damaged);
    EXPECT_EQ(verify(*view, quick).report.verdict, Verdict::damaged);
    EXPECT_EQ(state_of(*view).error.value().reason, "frames-behind-end");
    EXPECT_EQ(state_of(*view, true).verdict, Verdict::damaged);
    ScanRequest backwards;
    backwards.reverse = true;
    EXPECT_EQ(scan(*view).verdict, Verdict::damaged);
    EXPECT_EQ(scan(*view, backwards).verdict, Verdict::damaged);
    FindingList findings;
    ASSERT_TRUE(view->stats(findings));
    EXPECT_EQ(findings.verdict(), Verdict::damaged);
    EXPECT_EQ(view->get("3", {}, findings).error().code, ErrorCode::damaged);

    WriteRequest request = one_thread();
    EXPECT_EQ(format().recover(files, "/store", request).error().code, ErrorCode::damaged);
    request.options["discard-frames-behind-end"] = "1";
    ASSERT_TRUE(format().recover(files, "/store", request));
    EXPECT_EQ(verify(files, "/store").report.verdict, Verdict::clean);
    const auto saved = files.paths("/store/lost+found");
    ASSERT_EQ(saved.size(), 1U);
    EXPECT_TRUE(text_of_file(files, "/store/lost+found/" + saved[0]).contains(deletion_frame(2)));
  }
}

// Two frames are appended before each call of the reader in turn.
TEST(ArenaHiddenFrames, AConcurrentAppendIsNotMistakenForThem) {
  for (std::uint64_t moment = 0;; ++moment) {
    io::SimulatedFileSystem files;
    const auto journal = store_with(files, k_schema_2, {R"({"Delete":{"id":"v"}})"});
    const auto view = open_view(files, "/store", {}, k_compacted);
    std::uint64_t calls = 0;
    files.set_hook([&](const io::Call&) {
      for (int i = 0; i < 2 && calls == moment; ++i) {
        EXPECT_TRUE(append(*journal, txn(R"({"Delete":{"id":"w"}})")));
      }
      ++calls;
    });
    const Scanned state = state_of(*view);
    files.set_hook(nullptr);
    EXPECT_FALSE(state.error.has_value()) << moment;
    EXPECT_EQ(state.verdict, Verdict::clean) << moment;
    if (calls <= moment) {
      break;
    }
  }
}

TEST(ArenaFullDisk, RecoveryEndsTheLogAndLeavesTheRemainsInPlace) {
  const std::string intact = deletion_frame(0);
  for (const std::size_t written : {9U, 30U}) {
    io::SimulatedFileSystem files;
    const std::string torn = deletion_frame(1).substr(0, written);
    put_bare_arena(files, *geometry_of(4));
    put(files, "/arena/seg_0.bin", intact + torn);
    ASSERT_TRUE(files.set_size("/arena/seg_0.bin", 1 << 20));
    files.set_fault(
        io::Fault{0, io::FaultKind::no_space, true, io::mask_of(io::CallKind::make_directory)});
    EXPECT_EQ(Journal::open(files, "/arena", quiet_options()).error().system_errno, ENOSPC);
    for (int round = 0; round < 2; ++round) {
      const auto report = format().recover(files, "/arena", one_thread());
      ASSERT_TRUE(report) << report.error().text();
      EXPECT_EQ(verify(files, "/arena").report.verdict, Verdict::clean);
    }
    const std::string rest =
        written > k_header_bytes ? marker() + torn.substr(k_header_bytes) : zeros(written);
    EXPECT_TRUE(text_of_file(files, "/arena/seg_0.bin").starts_with(intact + rest));
  }
}

TEST(ArenaSmallSegments, AMultipleOfOneMiBIsCompleteAndGrowsWhenFull) {
  constexpr std::size_t k_one_mib = std::size_t{1} << 20;
  io::SimulatedFileSystem files;
  put_bare_arena(files, *geometry_of(4));
  put(files, "/arena/seg_0.bin", raw_frame(noise(k_one_mib - k_header_bytes - 5), 0) + zeros(5));
  EXPECT_EQ(verify(files, "/arena").words(), "no-checksum-sidecar");
  const auto journal = Journal::open(files, "/arena").value();
  EXPECT_TRUE(journal->opening().written.actions.empty());
  ASSERT_TRUE(append(*journal, "next"));
  EXPECT_EQ(files.identity_of("/arena/seg_0.bin")->size_bytes % k_one_mib, 0U);
  EXPECT_EQ(read_log(files, "/arena", *geometry_of(4)).at(1).payload, "next");
}

}  // namespace
}  // namespace varve::arena::test
