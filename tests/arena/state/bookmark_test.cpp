// SPDX-License-Identifier: MIT OR Apache-2.0
// Bookmarks: their two forms, the state, a compaction, and what a salvage says about them.
#include "arena/payload/payload_line.hpp"
#include "model/effect.hpp"
#include "tests/arena/compaction_support.hpp"
#include "varve/salvage.hpp"

namespace varve::arena::test {
namespace {

constexpr const char* k_delete_a = R"({"Delete":{"id":"a"}})";

std::string bookmark_json(std::string_view bytes) {
  return "{\"Bookmark\":" + bookmark_text(bytes) + "}";
}

std::string payload_of_line(const std::string& members) {
  PayloadLineParser parser(false);
  const auto payload = parser.parse("{\"payload\":{" + members + "}}");
  return payload ? std::string(base::as_text(*payload)) : payload.error().message;
}

// The payload that `append` writes for these mutations into a store of schema 2.
std::string appended_form(const std::string& mutations) {
  return payload_of_line("\"mutations\":[" + mutations + "]");
}

std::string fault_in_store(const std::string& payload) {
  PayloadScratch scratch;
  const auto context = PayloadContext::of(parse_schema(k_schema_2).value());
  const auto fault = look_at_payload(context, base::as_bytes(payload), scratch).fault;
  return fault ? fault->word : "";
}

TEST(ArenaBookmarks, TheWorkedExampleIsReadAndWritten) {
  const std::string payload = std::string(k_txn4_magic) + hex("01 00 03 06 73 61 76 65 20 35");
  EXPECT_EQ(appended_form(bookmark_json("save 5")), payload);
  EXPECT_EQ(payload_of_line(R"("txn":4,"mutations":[{"Bookmark":[115.0,97,118,101,32,53]}])"),
            payload);
  EXPECT_TRUE(appended_form(k_delete_a).starts_with(k_txn2_magic));

  io::SimulatedFileSystem files;
  put(files, "/s/seg_0.bin", frame(payload, 0) + marker());
  const std::string shown = payloads_of(scan(*open_view(files, "/s")).lines).at(0);
  EXPECT_EQ(shown, R"({"txn":4,"$bytes":")" + base::to_base64(base::as_bytes(payload)) +
                       R"(","mutations":[{"Bookmark":[115,97,118,101,32,53]}]})");
  EXPECT_EQ(payload_of_line(shown.substr(1, shown.size() - 2)), payload);
}

TEST(ArenaBookmarks, HaveAtMost1024BytesAndDoNotCountAgainstTheLimitOfMutations) {
  EXPECT_EQ(fault_in_store(appended_form(bookmark_json(zeros(1024)))), "");
  EXPECT_EQ(fault_in_store(txn(bookmark_json(zeros(1025)))), "bad-payload");
  EXPECT_EQ(fault_in_store(std::string(k_txn4_magic) + hex("01 00 03 81 08") + zeros(1025)),
            "bad-payload");
  EXPECT_EQ(fault_in_store(txn(R"({"Bookmark":[256]})")), "bad-payload");
  EXPECT_EQ(fault_in_store(txn(R"({"Bookmark":"text"})")), "bad-payload");

  const std::string full = repeated(k_delete_a + std::string(","), 4096);
  EXPECT_EQ(fault_in_store(txn(full + bookmark_json("x"))), "");
  EXPECT_EQ(fault_in_store(txn(full + k_delete_a)), "bad-payload");
  const std::string binary =
      std::string(k_txn4_magic) + hex("81 20 00") + repeated(hex("02 01 61"), 4096);
  EXPECT_EQ(fault_in_store(binary + hex("03 00")), "");
  EXPECT_EQ(fault_in_store(binary + hex("02 01 61")), "bad-payload");
}

TEST(ArenaBookmarks, TheLastThatEndsATransactionCountsAndSurvivesCompaction) {
  const std::pair<std::string, std::string> k_rows[] = {
      {"save 2", R"("save 2")"}, {"", R"("")"}, {"\xff", R"({"$bytes":"/w"})"}};
  for (const int schema : {2, 6}) {
    for (const auto& [bytes, body] : k_rows) {
      io::SimulatedFileSystem files;
      const auto journal =
          store_with(files, schema_of_version(schema),
                     {bookmark_json("save 1"), cats_document("d") + "," + bookmark_json(bytes),
                      bookmark_json("not last") + "," + k_delete_a});
      const std::vector<std::string> state = state_lines(files, "/store");
      EXPECT_EQ(state.back(), R"({"kind":"bookmark","body":)" + body + "}");
      const auto done = journal->compact();
      ASSERT_TRUE(done) << done.error().text();
      EXPECT_EQ(state_lines(files, "/store"), state);
      EXPECT_EQ(read_log(files, "/store", k_compacted).back().payload,
                appended_form(bookmark_json(bytes)));
    }
  }
}

// Each letter is a frame: `p` plain, `b` a batch with a bookmark, `a` a bookmark alone, `e` an
// envelope, `x` corrupt, and a final `t` torn.
bool salvage_says_ahead(std::string_view frames, bool is_generation = false) {
  io::SimulatedFileSystem files;
  const bool is_encrypted = frames.contains('e');
  put(files, "/store/store.json",
      is_encrypted ? with_replaced(k_schema_2, "\"encrypted\":false", "\"encrypted\":true")
                   : k_schema_2);
  put(files, "/store/encryption.salt", zeros(k_salt_bytes));
  put(files, "/store/vectors_data.bin/format.json", k_manifest_2);
  std::string log;
  std::uint32_t seq = 0;
  for (const char letter : frames) {
    const std::string payload = letter == 'a' ? appended_form(bookmark_json("save"))
                                : letter == 'b'
                                    ? appended_form(k_delete_a + ("," + bookmark_json("save")))
                                : letter == 'e' ? noise(60)
                                                : txn(k_delete_a);
    const std::string stored = frame(payload, seq++);
    log += letter == 'x' || letter == 't' ? flipped(stored, k_header_bytes + 3, 1) : stored;
  }
  const std::string live =
      is_generation ? "/store/vectors_data.bin/gen-1-1" : "/store/vectors_data.bin";
  put(files, live + "/seg_0.bin", log + (frames.ends_with('t') ? "" : marker()));
  if (is_generation) {
    put(files, live + "/format.json", k_manifest_2);
    put(files, "/store/vectors_data.bin/CURRENT", "gen-1-1");
  }
  FindingList findings;
  return model::has_effect(format().salvage(files, "/store", {}, findings).value().consequences,
                           "bookmark_ahead");
}

TEST(ArenaBookmarks, ASalvageSaysWhenOneMayBeAheadOfTheDocuments) {
  EXPECT_TRUE(salvage_says_ahead("bxb"));
  EXPECT_TRUE(salvage_says_ahead("xap"));
  EXPECT_TRUE(salvage_says_ahead("exe"));
  EXPECT_TRUE(salvage_says_ahead("apxp", true));

  EXPECT_FALSE(salvage_says_ahead("bpb"));
  EXPECT_FALSE(salvage_says_ahead("pxp"));
  EXPECT_FALSE(salvage_says_ahead("bxp"));
  EXPECT_FALSE(salvage_says_ahead("apxp"));
  EXPECT_FALSE(salvage_says_ahead("abxp", true));
  EXPECT_FALSE(salvage_says_ahead("bbt"));
}

}  // namespace
}  // namespace varve::arena::test
