// SPDX-License-Identifier: MIT OR Apache-2.0
// Values followed through their pointers, parts selected by a path, and pointers that lead astray.
#include "kladde/payload/resolved_value.hpp"

#include "tests/kladde/helpers.hpp"

namespace varve::kladde::test {
namespace {

// The JSON, then the code of each finding; the error's reason if it fails. The root is 1.
std::string resolved_json(std::string_view types, const std::map<Id, std::string>& allocations,
                          std::string_view path = "", std::uint64_t max_bytes = 1 << 20) {
  const TypeTable table = must(decode_type_table(hex(types)));
  const auto source = [&](Id id) -> Result<std::optional<std::string>> {
    if (!allocations.contains(id)) {
      return std::nullopt;
    }
    return std::string(base::as_text(hex(allocations.at(id))));
  };
  FindingList findings;
  const auto json = resolve_value(table, 1, source, path, max_bytes, findings);
  std::string out = json ? json->text() : json.error().reason;
  // Each valid case also compares the outline that is read with that of the whole value.
  for (std::uint64_t first = 0; json && findings.total() == 0 && first < 2; ++first) {
    EXPECT_EQ(must(outline_value(table, 1, source, path, {first}, max_bytes, findings)).text(),
              outline_of(*json, {first}).text());
  }
  for (const Finding& finding : findings.findings()) {
    out += " " + finding.code;
  }
  return out;
}

// pointer(sequence(struct {live: bool, key: KEY, value: u32})); KEY is type 5.
std::string map_types(const char* count, const char* key) {
  return std::string(count) +
         " 84 01 85 02 80 00 03 04 6c697665 03 03 6b6579 05 05 76616c7565 04 0a 02 " + key;
}

TEST(ResolvedValue, AMapSkipsDeadSlotsAndTheirStalePointers) {
  const std::string types = map_types("09", "84 06 86 07 85 08 0b");
  const std::map<Id, std::string> heap = {
      {1, "03000000"}, {3, "00 04000000 01000000  01 05000000 02000000"}, {5, "622f"}};
  EXPECT_EQ(resolved_json(types, heap), R"({"b/":2})");
  EXPECT_EQ(resolved_json(types, heap, "/b~1"), "2");
  EXPECT_EQ(resolved_json(types, heap, "/a"), "not_found");
  EXPECT_EQ(resolved_json(types, {{1, "00000000"}}), "{}");
}

TEST(ResolvedValue, MapKeysOfOtherTypes) {
  const std::map<Id, std::string> heap = {{1, "02000000"}, {2, "01 ff 09000000"}};
  EXPECT_EQ(resolved_json(map_types("06", "04"), heap), R"({"-1":9})");
  const std::string compound = map_types("07", "80 00 01 01 78 06 00");
  EXPECT_EQ(resolved_json(compound, heap), R"([{"key":{"x":255},"value":9}])");
  EXPECT_EQ(resolved_json(compound, heap, "0/key/x"), "255");
}

TEST(ResolvedValue, PackedVectorsSmallStringsAndEnums) {
  // pointer(packed(sequence(enum {0 N, 1 S {t: small string, n: u16}})))
  const char* types =
      "0a 84 01 86 02 85 03 81 00 01 02 00 01 4e 00 01 01 53 02 01 74 04 01 6e 09"
      "88 05 06 85 08 84 07 86 05 0b 01";
  const std::map<Id, std::string> heap = {
      {1, "02000000"}, {2, "00  01 02 6869 ac02  01 ff03 00"}, {3, "c3a9"}};
  EXPECT_EQ(resolved_json(types, heap), R"(["N",{"S":{"t":"hi","n":300}},{"S":{"t":"é","n":0}}])");
  EXPECT_EQ(resolved_json(types, heap, "/2/S/t"), R"("é")");
  EXPECT_EQ(resolved_json(types, heap, "/3"), "not_found");
  EXPECT_EQ(resolved_json(types, heap, "/1/S/n/0"), "not_found");
}

// A vector of itself.
constexpr const char* k_nested_vectors = "02 84 01 85 00";

TEST(ResolvedValue, AnOutlineReadsOnlyItsPage) {
  const TypeTable table = must(decode_type_table(hex(k_nested_vectors)));
  for (const std::size_t size : {1'000, 10'000}) {
    // The root points to `size` pointers to a vector that has 13 empty vectors.
    std::map<Id, std::string> heap = {{1, std::string("\2\0\0\0", 4)}, {3, std::string(52, 0)}};
    for (std::size_t i = 0; i < size; ++i) {
      heap[2].append("\3\0\0\0", 4);
    }
    std::size_t reads = 0;
    const auto source = [&](Id id) -> Result<std::optional<std::string>> {
      ++reads;
      return heap.at(id);
    };
    FindingList findings;
    const Json outline = must(outline_value(table, 1, source, "", {900}, 1 << 20, findings));
    EXPECT_EQ(reads, 102U);
    EXPECT_EQ(outline.find("size")->text(), std::to_string(size));
    EXPECT_EQ(outline.find("entries")->as_array()->back().text(),
              R"(["999",{"list":true,"size":13}])");
  }
}

TEST(ResolvedValue, AnOutlineCutsALongTextBetweenCharacters) {
  const std::string start(999, 'a');
  EXPECT_EQ(scalar_outline(start + "é!").text(), R"({"json":"\")" + start + R"(\"","bytes":1002})");
}

TEST(ResolvedValue, BadPointersAreFindings) {
  EXPECT_EQ(resolved_json(k_nested_vectors, {{1, "02000000"}, {2, "00000000 07000000"}}),
            R"([[],{"$pointer":7}] dangling-pointer)");
  EXPECT_EQ(resolved_json(k_nested_vectors, {{1, "02000000"}, {2, "02000000"}}),
            R"([{"$pointer":2}] pointer-cycle)");
  EXPECT_EQ(resolved_json(k_nested_vectors, {{1, "02000000"}, {2, "00"}}),
            R"({"$pointer":2} value-not-of-its-type)");
}

TEST(ResolvedValue, DepthAndSizeAreLimited) {
  std::map<Id, std::string> chain;
  std::map<Id, std::string> doubling;  // 2^60 values in 60 allocations
  for (Id id = 1; id < 400; ++id) {
    const Id next = id + 1;
    chain[id] = base::to_hex(std::as_bytes(std::span(&next, 1)));
    doubling[id] = id == 1 ? chain[id] : id < 60 ? chain[id] + chain[id] : "";
  }
  EXPECT_TRUE(resolved_json(k_nested_vectors, chain).ends_with("]] limit"));
  EXPECT_EQ(resolved_json(k_nested_vectors, doubling), "null limit");
  std::string path;
  for (int level = 0; level < 57; ++level) {
    path += "/1";
  }
  EXPECT_EQ(resolved_json(k_nested_vectors, doubling, path), "[[],[]]");
}

}  // namespace
}  // namespace varve::kladde::test
