// SPDX-License-Identifier: MIT OR Apache-2.0
// What a newer Warm has written is not understood, is not damage, and survives every repair.
#include "base/reasons.hpp"
#include "tests/arena/compaction_support.hpp"
#include "varve/salvage.hpp"

namespace varve::arena::test {
namespace {

class ArenaNewerData : public ::testing::Test {
 protected:
  void SetUp() override {
    put(files_, "/store/store.json", k_schema_2);
    put(files_, "/store/vectors_data.bin/format.json", k_manifest_2);
    put_log(known(0) + marker());
  }

  static std::string known(std::uint32_t seq) {
    return frame(txn(R"({"Delete":{"id":"a"}})"), seq);
  }
  static std::string corrupt(std::uint32_t seq) { return flipped(known(seq), 20, 1); }
  static std::string binary(std::string_view body) { return std::string(k_txn3_magic) + hex(body); }

  static std::vector<std::string> newer_payloads() {
    return {
        std::string("HMS-TXN-5\0", 10),
        binary("01 00 09 04 6e6f7465"),  // a tag
        binary("01 00 01 01 64 04"),     // a flag of a document
        txn(R"({"Unheard":{}})"),
        txn(R"({"Unheard":{}},{"Delete":{}})"),
        txn(R"({"Delete":{"id":"a","soft":true}})"),
        txn(R"({"Delete":{"prefix":"a"}})"),
        txn(R"({"Atom":{"id":"a","vector":{"dim":4096,"indices":[],"scale":2}}})"),
        txn(cats_document("d", R"(,"language":"en")")),
        txn(cats_document("d", R"(,"vector_state":"remote")")),
    };
  }

  void put_log(const std::string& bytes) { put(files_, k_segment, bytes); }
  void put_with_sidecar(const std::string& path, const std::string& text) {
    put(files_, path, text);
    put(files_, path + ".crc32", sidecar_text(text));
  }

  // The errors of `verify`, with "newer" for each that has is_newer.
  std::string errors(const std::string& store = "/store") {
    const Verified verified = verify(files_, store);
    std::string out = std::string(to_text(verified.report.verdict)) + ":";
    for (const Finding& finding : verified.findings.findings()) {
      if (finding.severity == Severity::error) {
        EXPECT_TRUE(!finding.is_newer || finding.verdict == Verdict::unknown);
        out += " " + (finding.is_newer ? "newer" : finding.code);
      }
    }
    return out;
  }

  Result<SalvageReport> salvage() {
    (void)files_.erase("/new");  // absent at first
    SalvageRequest request;
    request.target = "/new";
    FindingList findings;
    return format().salvage(files_, "/store", request, findings);
  }

  static constexpr const char* k_segment = "/store/vectors_data.bin/seg_0.bin";
  io::SimulatedFileSystem files_{{.environment = nullptr, .record = false}};
};

TEST_F(ArenaNewerData, IsReportedNextToDamageAndKeptByASalvage) {
  for (const std::string& payload : newer_payloads()) {
    SCOPED_TRACE(payload);
    put_log(known(0) + frame(payload, 1) + marker());
    EXPECT_EQ(errors(), "unknown: newer");
    put_log(corrupt(0) + frame(payload, 1) + corrupt(2) + known(3) + marker());
    EXPECT_EQ(errors(), "damaged: crc newer crc");
    EXPECT_EQ(salvage().value().kept.records, 2U);
    EXPECT_EQ(errors("/new"), "unknown: newer");
  }
}

TEST_F(ArenaNewerData, ATornTailIsStillTornAndItsRecoveryKeepsTheRest) {
  put_log(frame(newer_payloads().front(), 0) + known(1).substr(0, 20));
  EXPECT_EQ(errors(), "unknown: newer torn-tail");
  ASSERT_TRUE(format().recover(files_, "/store", {}));
  EXPECT_EQ(errors(), "unknown: newer");
}

TEST_F(ArenaNewerData, ABrokenRuleIsDamageAndABareLogHasNoNewerPayloads) {
  put_log(frame(txn(R"({"Delete":{"id":""}})"), 0) + marker());
  EXPECT_EQ(errors(), "damaged: bad-payload");
  put(files_, "/log/seg_0.bin", frame(newer_payloads().front(), 0) + marker());
  EXPECT_EQ(errors("/log"), "clean:");
  const Scanned state = state_of(*open_view(files_, "/log"), true);
  EXPECT_FALSE(state.findings.findings().at(0).is_newer);
}

TEST_F(ArenaNewerData, FramesThatDamageHidesAreNotDiscarded) {
  const std::string newer = frame(newer_payloads().front(), 2) + marker();
  // With this note, a valid prefix may be kept at the cost of everything after the first frame.
  put(files_, "/store/vectors_data.bin/committed_end", committed_end_bytes({0, known(0).size()}));
  for (const auto& [damage, option] :
       {std::pair(zeros(known(1).size()), "discard-frames-behind-end"),
        std::pair(corrupt(1), "keep-valid-prefix")}) {
    put_log(known(0) + damage + newer);
    WriteRequest request;
    request.options[option] = "1";
    EXPECT_EQ(format().recover(files_, "/store", request).error().reason, reasons::k_newer_data);
    EXPECT_EQ(text_of_file(files_, k_segment), known(0) + damage + newer);
    EXPECT_EQ(salvage().value().kept.records, 2U);
    EXPECT_EQ(errors("/new"), "unknown: newer");
  }
}

TEST_F(ArenaNewerData, ASchemaIsNewerOnlyIfItsSidecarMatches) {
  put(files_, "/store/store.json", schema_of_version(8));
  EXPECT_EQ(errors(), "unknown: unsupported-schema");
  put_with_sidecar("/store/store.json", schema_of_version(8));
  EXPECT_EQ(errors(), "unknown: newer");
  put_log(corrupt(0) + marker());
  EXPECT_EQ(errors(), "damaged: newer crc");
  EXPECT_EQ(salvage().error().reason, reasons::k_newer_data);
  EXPECT_EQ(format().recover(files_, "/store", {}).error().reason, reasons::k_newer_data);
  put(files_, "/store/vectors_data.bin/documents.ckpt", "x");
  EXPECT_EQ(errors(), "damaged: newer bad-checkpoint crc");
}

TEST_F(ArenaNewerData, ANewerManifestLeavesTheFramesUnverified) {
  put_with_sidecar("/store/vectors_data.bin/format.json",
                   manifest_text({5, k_large_segment_bytes}));
  EXPECT_EQ(errors(), "unknown: unsupported-format");
  EXPECT_EQ(salvage().error().reason, reasons::k_newer_data);
}

TEST_F(ArenaNewerData, AnUnknownAuditOperationIsCopied) {
  const auto effect = [](char operation) {
    std::string record = patched(zeros(125), 24, std::string(1, operation));
    base::store_le(record.data() + 121, base::crc32(base::as_bytes(record).first(121)));
    return record;
  };
  put(files_, "/store/store.json", schema_of_version(6));
  put(files_, "/store/audit.effects.bin", "WARMAU02" + effect(3) + effect(4));
  EXPECT_EQ(errors(), "unknown: newer");
  ASSERT_TRUE(salvage());
  EXPECT_EQ(errors("/new"), "unknown: newer");
  put(files_, "/store/audit.effects.bin", "WARMAU02" + effect(4) + effect(0));
  EXPECT_EQ(errors(), "damaged: newer audit-effects-invalid");
}

}  // namespace
}  // namespace varve::arena::test
