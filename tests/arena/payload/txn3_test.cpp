// SPDX-License-Identifier: MIT OR Apache-2.0
// HMS-TXN-3 against its worked example, its JSON twin, and corrupt input.
#include <format>

#include "arena/payload/txn3.hpp"

#include "arena/payload/payload_line.hpp"
#include "tests/arena/compaction_support.hpp"
#include "tests/support.hpp"

namespace varve::arena::test {
namespace {

std::string binary_example() {
  return std::string(k_txn3_magic) +
         hex("01  02 00 03 636172 02 01 74  01 04 6e6f7465 00 01 31 02 7b7d 01"
             "06 09 636172732063617473 00 09 02 40 02 03 04 02 00 01 01 01");
}

// The JSON form of a binary payload, or "offset: reason".
std::string json_twin(const std::string& payload) {
  std::vector<Mutation> mutations;
  DecodedText text;
  if (const auto fault = decode_txn3(base::as_bytes(payload), {}, mutations, text)) {
    return std::format("{}: {}", fault->offset, fault->what);
  }
  std::string out;
  encode_transaction(mutations, out);
  return out;
}

std::string binary_twin(const std::string& payload) {
  std::vector<Mutation> mutations;
  EXPECT_FALSE(decode_transaction(base::as_bytes(payload), {}, mutations)) << payload;
  std::string out;
  encode_txn3(mutations, out);
  return out;
}

TEST(Txn3, DecodesAndEncodesTheWorkedExample) {
  const std::string json =
      txn(R"({"Document":{"id":"note","source_uri":null,"version":"1","metadata":{},"chunks":[)"
          R"({"id":"hms:chunk:4:note:0","text":"cars cats","start_byte":0,"end_byte":9,)"
          R"("vector":{"dim":64,"indices":[3,7]},"embedding":null,"terms":{"car":1,"cat":1},)"
          R"("word_count":2,"stemmed":true}]}})");
  EXPECT_EQ(json_twin(binary_example()), json);
  EXPECT_EQ(binary_twin(json), binary_example());
}

TEST(Txn3, GoldenFramesMatchTheirJsonTwinsByteForByte) {
  VARVE_REQUIRE_SHARED();
  const auto payloads = [](const char* name) {
    return payloads_in(read_log(io::posix_file_system(),
                                varve::test::shared_path("samples/arena") / name, *geometry_of(4)));
  };
  const auto json = payloads("v4-plain");
  const auto binary = payloads("v4-txn3-plain");
  ASSERT_EQ(json.size(), 14U);
  ASSERT_EQ(binary.size(), 14U);
  for (std::size_t i = 0; i < json.size(); ++i) {
    EXPECT_EQ(json_twin(binary[i]), json[i]);
    EXPECT_EQ(binary_twin(json[i]), binary[i]);
  }
  for (const std::string& payload : payloads("v5-governance")) {
    EXPECT_EQ(binary_twin(json_twin(payload)), payload);
  }
  for (const std::string& payload : payloads("v4-embeddings")) {
    EXPECT_EQ(json_twin(binary_twin(payload)), payload);
    EXPECT_FALSE(binary_twin(payload).contains("embedding"));
  }
}

TEST(Txn3, UsesABinaryRecordOnlyWhereItIsExact) {
  const std::string plain = cats_document("d", R"(,"stemmed":false)");
  const auto embedding = [&](const char* numbers) {
    return with_replaced(plain, "\"embedding\":null", "\"embedding\":" + std::string(numbers));
  };
  const std::pair<std::string, bool> rows[] = {
      {plain, true},
      {cats_document("d", R"(,"stemmed":true,"analyzed":true,"vector_state":"lexical")"), true},
      {with_replaced(plain, "hms:chunk:1:d:0", "own id"), true},
      {with_replaced(plain, "\"cats cats\"", "null"), true},
      {with_replaced(plain, "cats cats", R"(cat\n\"\u0001\\\ts)"), true},
      {with_replaced(plain, "{\"cat\"",
                     R"({"$hms_positions":{"version":2,"offsets":[0,2],"data":[0,200]},"cat")"),
       true},
      {embedding("[0.1,-0.0,100.0,-12.5,0.000001,1e-7,1.5e13,3.4028235e38]"), true},
      {embedding("[0.123456789012]"), false},
      {embedding("[1e300]"), false},
      {cats_document("d"), false},
      {cats_document("d", R"(,"stemmed":true,"lang":"en")"), false},
      {cats_document("d", R"(,"stemmed":true)", R"(,"ttl":5)"), false},
      {with_replaced(plain, "\"cat\":2", R"("cat":1,"ant":1)"), false},
      {R"({"DeleteDocument":{"id":"d"}})", true},
      {R"({"DeleteDocument":{"id":"d","soft":true}})", false},
  };
  std::string all;
  for (const auto& [mutation, is_binary] : rows) {
    const std::string binary = binary_twin(txn(mutation));
    EXPECT_EQ(json_twin(binary), txn(mutation));
    EXPECT_EQ(!binary.contains("Document"), is_binary) << mutation;
    all += (all.empty() ? "" : ",") + mutation;
  }
  EXPECT_EQ(json_twin(binary_twin(txn(all))), txn(all));
}

TEST(Txn3, CorruptPayloadsNameOffsetAndReason) {
  const std::string example = binary_example();
  const auto with = [&](std::size_t at, const char* digits) {
    return json_twin(patched(example, at, hex(digits)));
  };
  EXPECT_EQ(with(10, "00"), "10: not 1 to 4096 mutations");
  EXPECT_EQ(with(17, "04"), "17: a term that shares more bytes than its predecessor has");
  EXPECT_EQ(with(19, "72"), "19: terms that do not ascend");
  EXPECT_EQ(with(20, "04"), "20: an unknown record tag");
  EXPECT_EQ(with(30, "5b"), "30: metadata that is not JSON");
  EXPECT_EQ(with(33, "36"), "33: an unknown vector state");
  EXPECT_EQ(with(45, "08"), "33: a chunk whose text is not as long as its range");
  EXPECT_EQ(with(50, "00"), "50: indices that do not ascend");
  EXPECT_EQ(with(53, "02"), "53: term numbers that do not ascend within the dictionary");
  EXPECT_TRUE(json_twin(example + "x").ends_with("bytes after the last mutation"));
  for (std::size_t cut = k_txn3_magic.size(); cut < example.size(); ++cut) {
    EXPECT_FALSE(json_twin(example.substr(0, cut)).starts_with(k_txn2_magic)) << cut;
  }
}

TEST(Txn3, LinesOfCatAppendToTheSameBytesAndRevealAnEdit) {
  io::SimulatedFileSystem files;
  put(files, "/s/seg_0.bin", frame(binary_example(), 0) + marker());
  const std::string line = scan(*open_view(files, "/s")).lines.at(0);
  const std::string mutations = json_twin(binary_example()).substr(k_txn2_magic.size());
  EXPECT_TRUE(line.contains(R"("payload":{"txn":3,"$bytes":")" +
                            base::to_base64(base::as_bytes(binary_example())) +
                            R"(","mutations":)" + mutations + "}"))
      << line;
  const auto parsed = [](const std::string& json, bool binary_store) {
    PayloadLineParser parser(binary_store);
    const auto payload = parser.parse(json);
    return payload ? std::string(base::as_text(*payload)) : payload.error().message;
  };
  EXPECT_EQ(parsed(line, false), binary_example());
  EXPECT_TRUE(parsed(with_replaced(line, "cars cats", "cars dogs"), true).contains("disagree"));
  EXPECT_EQ(parsed(R"({"payload":{"txn":3,"mutations":)" + mutations + "}}", false),
            binary_example());
  EXPECT_EQ(parsed(R"({"payload":{"mutations":)" + mutations + "}}", true), binary_example());
  EXPECT_EQ(parsed(R"({"payload":{"txn":2,"mutations":)" + mutations + "}}", true),
            json_twin(binary_example()));
}

TEST(Txn3, TheComputedColumnHasTheSameMutationsForBothForms) {
  struct Sink final : BatchSink {
    Result<bool> consume(Batch batch) override {
      const Column& column = batch.columns[batch.schema->find("mutations")];
      for (std::size_t row = 0; row < batch.rows; ++row) {
        values.emplace_back(column.is_null(row) ? "null" : column.bytes(row));
      }
      return true;
    }
    std::vector<std::string> values;
  };
  io::SimulatedFileSystem files;
  const std::string twin = json_twin(binary_example());
  put(files, "/s/seg_0.bin",
      frame(binary_example(), 0) + frame(twin, 1) + frame("other", 2) + marker());
  const std::string array = twin.substr(k_txn2_magic.size());
  ScanRequest request;
  request.columns = {"mutations"};
  for (const bool reverse : {false, true}) {
    request.reverse = reverse;
    Sink sink;
    FindingList findings;
    ASSERT_TRUE(open_view(files, "/s")->scan(request, sink, findings));
    EXPECT_EQ(sink.values, (std::vector<std::string>{reverse ? "null" : array, array,
                                                     reverse ? array : "null"}));
  }
}

TEST(PayloadLine, AcceptsFractionsAndExponentsWhereAnIntegerIsRequired) {
  const auto parsed = [](const std::string& mutations, const std::string& form = "2.0") {
    PayloadLineParser parser;
    const auto payload =
        parser.parse(R"({"payload":{"txn":)" + form + R"(,"mutations":[)" + mutations + "]}}");
    return payload ? std::string(base::as_text(*payload)) : payload.error().message;
  };
  const std::string chunk =
      R"({"Document":{"id":"d","source_uri":null,"version":"1.0","metadata":{"dim":7.0},)"
      R"("chunks":[{"id":"c","text":"a","start_byte":0#,"end_byte":1#,"vector":{"dim":64#,)"
      R"("indices":[3#]},"embedding":[1.0],"terms":{"a":1#},"word_count":1#,"mine":2.0}]}},)"
      R"({"Atom":{"id":"a","vector":{"dim":64#,"indices":[0#,7#]}}},)"
      R"({"AuditAcknowledged":{"id":[1#]}})";
  const auto spelled = [&](const std::string& suffix) {
    std::string out;
    for (const char c : chunk) {
      out += c == '#' ? suffix : std::string(1, c);
    }
    return out;
  };
  for (const char* suffix : {".0", "e0", ".00E+0 "}) {
    EXPECT_EQ(parsed(spelled(suffix)), txn(spelled(""))) << suffix;
    EXPECT_EQ(parsed(spelled(suffix), "3"), parsed(spelled(""), "3")) << suffix;
  }
  EXPECT_TRUE(parsed(spelled(".5")).contains("not an unsigned integer"));
}

TEST(Txn3, TheIdFilterDecodesItAndReportsWhatItCannotDecode) {
  for (const std::string& other :
       {std::string(), std::string("opaque"), txn(R"({"New":{"id":"note"}})")}) {
    io::SimulatedFileSystem files;
    put(files, "/s/seg_0.bin",
        frame(binary_example(), 0) + frame(other.empty() ? txn(cats_document("d")) : other, 1) +
            marker());
    for (const bool reverse : {false, true}) {
      ScanRequest request;
      request.predicate.terms = {{"id", "note"}};
      request.reverse = reverse;
      const Scanned found = scan(*open_view(files, "/s"), request);
      EXPECT_EQ(found.lines.size(), 1U);
      EXPECT_EQ(found.verdict, other.empty() ? Verdict::clean : Verdict::unknown);
      EXPECT_EQ(found.findings.findings().back().code == "filter-incomplete", !other.empty());
    }
  }
}

TEST(Txn3, WhateverDecodesIsValidJson) {
  const std::string example = binary_example();
  for (std::size_t bit = k_txn3_magic.size() * 8; bit < example.size() * 8; ++bit) {
    const std::string json =
        json_twin(flipped(example, bit / 8, static_cast<unsigned char>(1U << (bit % 8))));
    if (json.starts_with(k_txn2_magic)) {
      EXPECT_EQ(json_twin(binary_twin(json)), json) << bit;
    }
  }
}

}  // namespace
}  // namespace varve::arena::test
