// SPDX-License-Identifier: MIT OR Apache-2.0
// documents.ckpt, starting from the engine's golden store.
#include <format>

#include "arena/state/checkpoint.hpp"

#include "tests/arena/compaction_support.hpp"
#include "tests/support.hpp"
#include "varve/salvage.hpp"

namespace varve::arena::test {
namespace {

class ArenaCheckpoint : public ::testing::Test {
 protected:
  void SetUp() override {
    VARVE_REQUIRE_SHARED();
    ASSERT_TRUE(files_.copy_from(io::posix_file_system(),
                                 varve::test::shared_path("samples/arena/v4-schema4-checkpoint"),
                                 "/store"));
    generation_ = "/vectors_data.bin/" + text_of_file(files_, "/store/vectors_data.bin/CURRENT");
    path_ = "/store" + generation_ + "/documents.ckpt";
    golden_ = text_of_file(files_, path_);
  }

  static std::string with_checksum(std::string file) {
    base::store_le(file.data() + 8, std::uint64_t{base::crc32(base::as_bytes(file).subspan(16))});
    return file;
  }

  Scanned state(const std::string& store = "/store") { return state_of(*open_view(files_, store)); }

  std::string findings_with(const std::string& file) {
    put(files_, path_, file);
    return verify(files_, "/store").words(Severity::warning);
  }

  Result<SalvageReport> salvage() {
    SalvageRequest request;
    request.target = "/new";
    FindingList findings;
    return format().salvage(files_, "/store", request, findings);
  }

  // Positions in the old generation must not name the records that have moved up.
  void expect_new_generation_after_loss() {
    const std::vector<std::string> documents = state().lines;
    const std::string segment = "/store" + generation_ + "/seg_0.bin";
    const std::string intact = text_of_file(files_, segment);
    put(files_, segment, frame("not a transaction", 0) + marker());
    const auto report = salvage();
    ASSERT_TRUE(report) << report.error().text();
    EXPECT_NE("/vectors_data.bin/" + text_of_file(files_, "/new/vectors_data.bin/CURRENT"),
              generation_);
    EXPECT_EQ(verify(files_, "/new").report.verdict, Verdict::clean);
    EXPECT_EQ(state("/new").lines, documents);
    put(files_, segment, intact);
  }

  io::SimulatedFileSystem files_{{.environment = nullptr, .record = false}};
  std::string generation_;
  std::string path_;
  std::string golden_;
};

// The same documents were also written as frames, there with vectors.
TEST_F(ArenaCheckpoint, HasTheTextAndTermsOfTheSameDocumentsInFrames) {
  EXPECT_EQ(verify(files_, "/store").words(), "checkpoint trimmed-copy");
  std::vector<std::string> expected;
  for (std::string line : state_of(*open_view(io::posix_file_system(),
                                              varve::test::shared_path("samples/arena/v4-plain")))
                              .lines) {
    for (std::size_t at = 0; (at = line.find("\"indices\":[", at)) != std::string::npos;) {
      at += 11;
      line.erase(at, line.find(']', at) - at);
      if (const std::size_t end = line.find("\"stemmed\":true", at); end != std::string::npos) {
        line.insert(end + 14, R"(,"vector_state":"lexical")");
      }
    }
    if (line.starts_with(R"({"kind":"document")")) {
      expected.push_back(line);
    }
  }
  ASSERT_EQ(expected.size(), 6U);
  EXPECT_EQ(state().lines, expected);
}

TEST_F(ArenaCheckpoint, FramesApplyAfterItAndCompactionIsRefused) {
  const auto journal = Journal::open(files_, "/store", quiet_options()).value();
  ASSERT_TRUE(append(*journal, txn(R"({"DeleteDocument":{"id":"doc-harbor"}})")));
  EXPECT_EQ(journal->compact().error().reason, "checkpoint-unsupported");
  EXPECT_EQ(journal->drop_before(journal->end().position).error().reason, "checkpoint-unsupported");
  EXPECT_EQ(state().lines.size(), 5U);
}

TEST_F(ArenaCheckpoint, FaultsHaveAnOffsetAndAReason) {
  EXPECT_EQ(findings_with(flipped(golden_, golden_.size() - 1, 1)), "bad-checkpoint@8");
  EXPECT_EQ(state().error.value().code, ErrorCode::damaged);
  EXPECT_EQ(format().recover(files_, "/store", {}).error().reason, "bad-checkpoint");
  EXPECT_EQ(findings_with(golden_.substr(0, 100)), "bad-checkpoint@0");
  EXPECT_EQ(findings_with(with_checksum(flipped(golden_, 16, 1))), "bad-checkpoint@16");
  EXPECT_EQ(findings_with(with_checksum(flipped(golden_, 24, 1))), "bad-checkpoint@24");
  EXPECT_EQ(findings_with(with_checksum(golden_ + "x")),
            std::format("bad-checkpoint@{}", golden_.size()));
  EXPECT_EQ(findings_with(with_checksum(flipped(golden_, 32, 8))), "checkpoint-unsupported@32");
  EXPECT_EQ(findings_with(patched(golden_, 7, "\x05")), "checkpoint-unsupported@7");
}

TEST_F(ArenaCheckpoint, IsNewerOnlyIfItsChecksumMatches) {
  const auto is_newer = [&](const std::string& file) {
    put(files_, path_, file);
    const Verified verified = verify(files_, "/store");
    EXPECT_EQ(verified.report.verdict, Verdict::unknown);
    return std::ranges::any_of(verified.findings.findings(), &Finding::is_newer);
  };
  const std::string version_5 = patched(golden_, 7, "\x05");
  EXPECT_FALSE(is_newer(flipped(version_5, 100, 1)));
  for (const std::string& file : {version_5, with_checksum(flipped(golden_, 32, 8))}) {
    EXPECT_TRUE(is_newer(file));
    EXPECT_EQ(salvage().error().reason, "newer-data");
  }
}

TEST_F(ArenaCheckpoint, CorruptionUnderAValidChecksumIsReportedOrDecodesToValidMutations) {
  const std::string generation = io::split_path(generation_).name;
  std::uint64_t refused = 0;
  for (std::size_t at = 16; at < golden_.size(); at += varve::test::small_run() ? 17 : 1) {
    const std::string file =
        with_checksum(flipped(golden_, at, static_cast<unsigned char>(1U << (at % 8))));
    const auto checkpoint = decode_checkpoint(
        {base::as_bytes(file).begin(), base::as_bytes(file).end()}, generation, {});
    const auto check = [&](const Mutation& document) {
      std::string json;
      encode_mutation(document, json);
      Mutation again;
      EXPECT_FALSE(decode_mutation(json, {}, again)) << at;
    };
    refused += checkpoint && read_checkpoint_documents(*checkpoint, {}, 1 << 20, check) ? 0 : 1;
  }
  EXPECT_GT(refused, varve::test::scaled(800));
}

TEST_F(ArenaCheckpoint, ALaterVersionWhoseIndexDoesNotDecodeStillGivesItsDocuments) {
  EXPECT_TRUE(findings_with(patched(golden_, 7, "\x04")).starts_with("checkpoint-terms-omitted@"));
  const Scanned later = state();
  ASSERT_EQ(later.lines.size(), 6U);
  EXPECT_TRUE(later.lines[0].contains("thirty daily snapshots") &&
              later.lines[0].contains("\"terms\":null"));
  EXPECT_EQ(later.findings.findings().back().code, "checkpoint-terms-omitted");
}

TEST_F(ArenaCheckpoint, AnEncryptedOneOpensWithTheMasterKey) {
  const std::vector<std::string> plain = state().lines;
  const Key key{};
  const auto sealed = [&](std::string_view text, std::string_view associated) {
    return std::string(base::as_text(
        seal_envelope(key, base::as_bytes(text), base::as_bytes(associated)).value()));
  };
  ASSERT_TRUE(files_.erase("/store/store.json.crc32"));
  put(files_, "/store/store.json",
      with_replaced(text_of_file(files_, "/store/store.json"), "\"encrypted\": false",
                    R"("encrypted":true,"key_scheme":"master-key")"));
  put(files_, "/store/master.key", zeros(k_key_bytes));
  put(files_, "/store/key.check", sealed(k_key_check_text, k_key_check_name));
  const std::string header = "HMSCKPE\x01" + zeros(8) + golden_.substr(16, 16) + zeros(8);
  const std::string file = header + sealed(golden_, header);
  EXPECT_EQ(findings_with(file), "");
  EXPECT_EQ(state().lines, plain);
  expect_new_generation_after_loss();
  EXPECT_EQ(findings_with(flipped(file, 500, 1)), "bad-checkpoint@40");
}

TEST_F(ArenaCheckpoint, ExplainCoversEveryByte) {
  struct Sink final : ExplainSink {
    bool add(ExplainRow row) override {
      EXPECT_EQ(row.offset, end) << row.field;
      end += row.container ? 0 : row.length;
      return true;
    }
    std::uint64_t end = 0;
  };
  ExplainRequest request;
  request.file = "documents.ckpt";
  for (const std::string& file : {golden_, flipped(golden_, 400, 1)}) {
    put(files_, path_, file);
    Sink sink;
    FindingList findings;
    EXPECT_EQ(open_view(files_, "/store")->explain(request, sink, findings).value().verdict,
              file == golden_ ? Verdict::clean : Verdict::damaged);
    EXPECT_EQ(sink.end, file.size());
  }
}

TEST_F(ArenaCheckpoint, BackupAndSalvageKeepItValid) {
  ASSERT_TRUE(format().backup(files_, "/store", "/copy", {}));
  ASSERT_TRUE(salvage());
  for (const char* store : {"/copy/store", "/new"}) {
    EXPECT_EQ(verify(files_, store).words(Severity::warning), "") << store;
    EXPECT_EQ(state(store).lines, state().lines);
  }
}

TEST_F(ArenaCheckpoint, FollowsASalvagedLogIntoANewGeneration) {
  expect_new_generation_after_loss();
}

TEST_F(ArenaCheckpoint, SalvageSetsACorruptOneAside) {
  const std::string corrupt = flipped(golden_, 2000, 1);
  put(files_, path_, corrupt);
  const auto report = salvage();
  ASSERT_TRUE(report) << report.error().text();
  EXPECT_EQ(report->verdict, Verdict::damaged);
  EXPECT_EQ(report->lost.bytes, corrupt.size());
  EXPECT_EQ(text_of_file(files_, "/new/lost+found/documents.ckpt.bin"), corrupt);
  EXPECT_EQ(verify(files_, "/new").report.verdict, Verdict::clean);
}

}  // namespace
}  // namespace varve::arena::test
