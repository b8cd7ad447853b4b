// SPDX-License-Identifier: MIT OR Apache-2.0
// What a log contains reaches the state and survives compaction, in either payload form.
#include <format>

#include "tests/arena/compaction_support.hpp"
#include "tests/support.hpp"

namespace varve::arena::test {
namespace {

std::string state_text(io::FileSystem& files) {
  std::string out;
  for (const std::string& line : state_lines(files, "/store")) {
    out += line + "\n";
  }
  return out;
}

// Compacts twice, and returns the state, which must not change.
std::string compacted_state(io::FileSystem& files, Journal& journal,
                            Verdict verdict = Verdict::clean) {
  const std::string before = state_text(files);
  for (int round = 0; round < 2; ++round) {
    const auto done = journal.compact();
    EXPECT_TRUE(done.has_value()) << done.error().text();
    EXPECT_EQ(state_text(files), before);
  }
  EXPECT_EQ(verify_store(files).report.verdict, verdict);
  return state_text(files);
}

TEST(ArenaPreservation, UnknownKeysOfEveryEntityReachTheStateAndSurviveCompaction) {
  const std::vector<std::string> mutations = {
      R"({"Vector":{"k0":0,"id":"v","vector":{"dim":4096,"k1":1,"indices":[1]}}})",
      R"({"Atom":{"id":"a","vector":{"dim":4096,"indices":[]},"k2":2}})",
      R"({"Composite":{"id":"c","vector":{"dim":4096,"indices":[]},"k3":3}})",
      (R"({"StoredTriple":{"subject_id":"s","relation_id":"r","object_id":"o",)"
       R"("composite_id":"c","deleted":false,"k4":4}})"),
      with_replaced(cats_document("d", R"(,"stemmed":true,"k5":5)", R"(,"k6":6)"), "[]}",
                    R"([],"k7":7})"),
      R"({"Derived":{"id":"v","children":[],"k8":8}})",
      R"({"Triplet":{"id":"t","subject":"s","relation":"r","object":"o","k9":9}})",
      (R"({"Relation":{"sourceId":"a","relationType":"b","targetId":"c",)"
       R"("validFrom":0.0,"validTo":0.0,"k10":10}})"),
      R"({"RelationType":{"name":"n","transitive":true,"symmetric":false,"k11":11}})",
      R"({"Rule":{"name":"n","input_relations":["b"],"output_relation":"c","k12":12}})",
  };
  for (const int schema : {2, 6}) {
    io::SimulatedFileSystem files;
    const auto journal = store_with(files, schema_of_version(schema), mutations);
    const std::string state = compacted_state(files, *journal, Verdict::unknown);
    for (int key = 0; key <= 12; ++key) {
      EXPECT_TRUE(state.contains(std::format("\"k{0}\":{0}", key))) << key << '\n' << state;
    }
    EXPECT_TRUE(state.contains(R"("indices":[1],"extra":{"k0":0,"vector":{"k1":1}}})")) << state;
    for (const LogFrame& frame : read_log(files, "/store", k_compacted)) {
      EXPECT_TRUE(frame.payload.starts_with(schema == 2 ? k_txn2_magic : k_txn3_magic));
    }
  }
}

TEST(ArenaPreservation, UninterpretedMutationsAreRowsOfTheState) {
  io::SimulatedFileSystem files;
  put_store(files, k_compacted);
  const std::string soft = frame(txn(R"({"Delete":{"id":"v","soft":true}})"), 0);
  const std::string soft_row =
      R"({"kind":"mutation","name":"Delete","body":{"id":"v","soft":true}})";
  put(files, "/store/vectors_data.bin/seg_0.bin", soft + marker());
  EXPECT_EQ(state_text(files), soft_row + "\n");

  put(files, "/store/vectors_data.bin/seg_0.bin",
      soft + frame(txn(R"({"New": [1]})"), 1) + marker());
  const auto view = open_view(files, "/store", {}, k_compacted);
  EXPECT_EQ(state_of(*view).error.value().reason, "unsupported-payload");
  const Scanned partial = state_of(*view, true);
  EXPECT_EQ(partial.verdict, Verdict::unknown);
  EXPECT_EQ(partial.lines,
            (std::vector<std::string>{soft_row, R"({"kind":"mutation","name":"New","body":[1]})"}));
}

TEST(ArenaPreservation, PendingChunksGetVectorsOnlyFromAMatchingEncoding) {
  // Computed with an independent implementation of the fingerprint.
  const auto encoding = [](const char* version, std::uint64_t fingerprint) {
    return std::format(
        R"({{"EncodeDocument":{{"id":"d","version":"{}","fingerprint":{},"vectors":[{}]}}}})",
        version, fingerprint, vector_json(3, 7));
  };
  constexpr std::uint64_t k_fingerprint = 6507449957519807060U;
  io::SimulatedFileSystem files;
  const auto journal =
      store_with(files, schema_of_version(3),
                 {cats_document("d", R"(,"stemmed":true,"vector_state":"pending")"),
                  encoding("2", k_fingerprint), encoding("1", k_fingerprint + 1)});
  const std::string pending = compacted_state(files, *journal);
  EXPECT_TRUE(pending.starts_with(R"({"kind":"document")")) << pending;
  EXPECT_TRUE(pending.contains(R"("vector_state":"pending")"));

  ASSERT_TRUE(append(*journal, txn(encoding("1", k_fingerprint))));
  const std::string encoded = compacted_state(files, *journal);
  EXPECT_TRUE(
      encoded.starts_with(R"({"kind":"vector","id":"hms:chunk:1:d:0","dim":4096,"indices":[3,7]})"))
      << encoded;
  EXPECT_FALSE(encoded.contains("vector_state"));
}

TEST(ArenaPreservation, DeletedAtomsAndCompositesStayDeleted) {
  io::SimulatedFileSystem files;
  const auto journal = store_with(
      files, schema_of_version(5),
      {R"({"Vector":{"id":"v","vector":{"dim":4096,"indices":[1]}}},{"DeleteAtom":{"id":"v"}})",
       R"({"Composite":{"id":"c","vector":{"dim":4096,"indices":[2]}}})",
       R"({"Triplet":{"id":"t","subject":"s","relation":"r","object":"o"}})",
       R"({"DeleteComposite":{"id":"c"}},{"DeleteComposite":{"id":"t"}},{"DeleteAtom":{"id":"s"}})",
       R"({"RefreshMeaningIndices":{}})"});
  EXPECT_EQ(compacted_state(files, *journal),
            R"({"kind":"vector","id":"c","dim":4096,"indices":[2]}
{"kind":"vector","id":"t","dim":4096,"indices":null}
{"kind":"vector","id":"v","dim":4096,"indices":[1]}
{"kind":"atom","id":"o","dim":4096,"indices":null}
{"kind":"atom","id":"r","dim":4096,"indices":null}
{"kind":"triple","composite_id":"t","subject_id":"s","relation_id":"r","object_id":"o"}
)");
}

TEST(ArenaPreservation, TheAuditQueueKeepsItsOrder) {
  const auto body = [](int effect) {
    return std::format(
        R"({{"timestampMs":5,"op":"Delete","idHash":[1],"signature":null,"effectId":[{}]}})",
        effect);
  };
  const auto pending = [&](int effect) { return "{\"AuditPending\":" + body(effect) + "}"; };
  const auto row = [&](int effect) { return R"({"kind":"audit","body":)" + body(effect) + "}\n"; };
  io::SimulatedFileSystem files;
  const auto journal =
      store_with(files, schema_of_version(6),
                 {pending(9), pending(4), pending(2), R"({"AuditAcknowledged":{"id":[9]}})"});
  EXPECT_EQ(compacted_state(files, *journal), row(4) + row(2));
  ASSERT_TRUE(append(*journal, txn(R"({"AuditAcknowledged":{"id":[2]}})")));
  EXPECT_EQ(state_of(*open_view(files, "/store", {}, k_compacted)).error.value().reason,
            "bad-payload");
}

TEST(ArenaPreservation, VectorRecordsNeedSchemaSeven) {
  const std::string record =
      R"({"Document":{"vector_record":true,"id":"r","source_uri":null,)"
      R"("version":"warm-vector-record-v1","metadata":{},"chunks":[{"id":"hms:chunk:r:0",)"
      R"("text":null,"start_byte":0,"end_byte":0,"vector":{"dim":4096,"indices":[]},)"
      R"("embedding":[0.5],"terms":{},"word_count":0,"stemmed":true,"vector_state":"lexical"}]}})";
  io::SimulatedFileSystem older;
  EXPECT_EQ(append(*store_with(older, schema_of_version(6), {}), txn(record)).error().reason,
            "bad-payload");
  io::SimulatedFileSystem files;
  const auto journal = store_with(files, schema_of_version(7), {record});
  EXPECT_TRUE(compacted_state(files, *journal).ends_with("\"extra\":{\"vector_record\":true}}\n"));
  EXPECT_FALSE(read_log(files, "/store", k_compacted).at(0).payload.contains("Document"));
}

TEST(ArenaSamples, EachIsCleanAndKeepsItsStateThroughCompaction) {
  VARVE_REQUIRE_SHARED();
  io::FileSystem& files = io::posix_file_system();
  const varve::test::ScratchDirectory scratch;
  std::map<std::string, std::vector<std::string>> states;
  for (const char* name :
       {"v061-plain", "v4-plain", "v4-txn3-plain", "v4-embeddings", "v5-governance"}) {
    SCOPED_TRACE(name);
    const std::string path =
        varve::test::copy_tree(varve::test::shared_path("samples/arena") / name, scratch / name);
    states[name] = state_of(*open_view(files, path)).lines;
    EXPECT_FALSE(states[name].empty());
    EXPECT_EQ(verify(files, path).words(Severity::warning), "");
    const auto done = format().compact(files, path, {});
    ASSERT_TRUE(done) << done.error().text();
    EXPECT_EQ(state_of(*open_view(files, path)).lines, states[name]);
    EXPECT_EQ(verify(files, path).words(),
              name == std::string("v061-plain") ? "no-checksum-sidecar no-checksum-sidecar" : "");
  }
  EXPECT_EQ(states["v4-plain"], states["v4-txn3-plain"]);
  EXPECT_EQ(std::ranges::count_if(
                states["v4-plain"],
                [](const std::string& line) { return line.contains("\"stemmed\":true"); }),
            6);
}

}  // namespace
}  // namespace varve::arena::test
