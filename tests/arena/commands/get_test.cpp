// SPDX-License-Identifier: MIT OR Apache-2.0
// Finding one thing in an arena: by its number, its place, its id.
#include <format>

#include "tests/arena/view_support.hpp"

namespace varve::arena::test {
namespace {

// The hurt length leads behind the end of the log, where the headers seem to end well.
TEST(ArenaGet, GetByNumberWhereAHurtLengthSkipsFrames) {
  const std::string before =
      frame("first", 0) + flipped(frame(repeated("ab", 300), 1), k_comp_len_offset, 0x40);
  const std::string first = before + frame("short", 2) + frame("last", 3) + marker();
  for (const bool two_segments : {false, true}) {
    io::SimulatedFileSystem files;
    put(files, "/s/format.json", manifest_text({3, k_step_bytes}));
    put(files, "/s/seg_0.bin", first);
    if (two_segments) {
      put(files, "/s/seg_1.bin", two_frames());
    }
    const auto view = open_view(files, "/s");
    const auto lines = scan(*view).lines;
    ASSERT_EQ(lines.size(), two_segments ? 5U : 3U);
    FindingList findings;
    for (const std::string& key : {std::string("2"), "@" + std::to_string(before.size())}) {
      const auto got = view->get(key, {}, findings);
      ASSERT_TRUE(got) << key << ": " << got.error().text();
      EXPECT_EQ(got->document.text(), lines[1]) << key;
    }
  }
}

TEST(ArenaGet, NothingIsFoundWhereNoFrameBegins) {
  io::SimulatedFileSystem files;
  put(files, "/s/format.json", manifest_text({4, k_large_segment_bytes}));
  put(files, "/s/seg_0.bin", two_frames());
  const auto view = open_view(files, "/s");
  for (const std::uint64_t offset :
       {std::uint64_t{63}, k_step_bytes - 8, k_step_bytes + 100, 5 * k_large_segment_bytes}) {
    FindingList findings;
    const auto got = view->get("@" + std::to_string(offset), {}, findings);
    ASSERT_FALSE(got) << offset;
    EXPECT_EQ(got.error().reason, "not_found") << offset;
  }
}

TEST(ArenaGet, AnIdIsFoundInListsAndNotInWhatIsNoId) {
  io::SimulatedFileSystem files;
  const std::string magic = "HMS-TXN-2" + zeros(1);
  put(files, "/s/seg_0.bin",
      frame(magic + R"([{"Rule":{"name":"r","input_relations":[ "parent" ],)"
                    R"("output_relation":"grand"}}])",
            0) +
          frame(magic + R"([{"Relation":{"sourceId":"a","relationType":"b","targetId":"c",)"
                        R"("properties":null,"validFrom":0,"validTo":0}}])",
                1) +
          marker());
  const auto view = open_view(files, "/s");
  const auto naming = [&](const char* id) {
    ScanRequest request;
    request.predicate.terms = {{"id", id}};
    return scan(*view, request).lines.size();
  };
  EXPECT_EQ(naming("parent"), 1U);
  EXPECT_EQ(naming("grand"), 1U);
  EXPECT_EQ(naming("c"), 1U);
  EXPECT_EQ(naming("ul"), 0U);
}

TEST(ArenaGet, NumbersOfTheStateKeepAllTheirDigits) {
  io::SimulatedFileSystem files;
  const std::string magic = "HMS-TXN-2" + zeros(1);
  const auto chunk = [](int number, const char* text, int start, int end) {
    return std::format(
        R"({{"id":"hms:chunk:1:d:{}","text":"{}","start_byte":{},"end_byte":{},)"
        R"("vector":{{"dim":5000000000,"indices":[1]}},"embedding":null,"terms":{{}},)"
        R"("word_count":1}})",
        number, text, start, end);
  };
  const auto document = [&](const std::string& chunks) {
    return frame(magic +
                     R"([{"Document":{"id":"d","source_uri":null,"version":"1",)"
                     R"("metadata":{"n":12345678901234567890123,"r":0.10,"i":-7},"chunks":[)" +
                     chunks + "]}}]",
                 0) +
           marker();
  };
  put(files, "/s/seg_0.bin",
      document(chunk(0, "hello wor", 0, 9) + "," + chunk(1, "world!", 6, 12)));
  const auto view = open_view(files, "/s");
  EXPECT_TRUE(state_of(*view).lines[0].find("\"dim\":5000000000,") != std::string::npos);
  FindingList findings;
  const auto got = view->get("d", {}, findings);
  ASSERT_TRUE(got) << got.error().text();
  EXPECT_NE(got->document.text().find(R"({"n":12345678901234567890123,"r":0.10,"i":-7})"),
            std::string::npos)
      << got->document.text();
  // Chunks that overlap are one text; one with a gap is not the document's.
  EXPECT_EQ(got->raw, "hello world!");
  put(files, "/s/seg_0.bin", document(chunk(0, "hello", 0, 5) + "," + chunk(1, "world!", 6, 12)));
  EXPECT_FALSE(open_view(files, "/s")->get("d", {}, findings)->raw.has_value());
}

}  // namespace
}  // namespace varve::arena::test
