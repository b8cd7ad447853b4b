// SPDX-License-Identifier: MIT OR Apache-2.0
// Rows that no validating server stores but that the format holds: without a collection, with a
// marker's name for one, with payloads that JSON spells like others. No verb hides or changes them.
#include <array>

#include "tests/jss/sealed_file.hpp"
#include "tests/jss/view_support.hpp"
#include "tests/sim/simulated.hpp"
#include "varve/jss.hpp"

namespace varve::jss::test {
namespace {

class OddRows : public ::testing::Test {
 protected:
  static constexpr const char* k_store = "/a.jss";

  static Row row(std::uint8_t kind, std::string collection, std::string payload = "") {
    Row out;
    out.kind = kind;
    out.did = "did:plc:a";
    out.collection = std::move(collection);
    out.rkey = "k";
    out.payload = std::move(payload);
    return out;
  }
  void write(const std::vector<Row>& rows) {
    ASSERT_TRUE(Writer::create(files, k_store));
    auto writer = Writer::open(files, k_store);
    ASSERT_TRUE(writer);
    for (const Row& row : rows) {
      ASSERT_TRUE((*writer)->append(row.event()));
    }
    ASSERT_TRUE((*writer)->close());
  }
  void seal() {
    auto writer = Writer::open(files, k_store);
    ASSERT_TRUE(writer && (*writer)->seal());
  }
  std::unique_ptr<StoreView> open() { return *format().open(files, k_store, {}); }
  std::size_t count(const std::vector<FilterTerm>& terms) {
    ScanRequest request;
    request.predicate.terms = terms;
    return scan_lines(*open(), request).lines.size();
  }

  io::SimulatedFileSystem files{{nullptr, false}};
};

TEST_F(OddRows, SealingHidesNoneFromAKind) {
  write({row(3, "$sync"), row(3, ""), row(4, "")});
  for (const bool sealed : {false, true}) {
    if (sealed) {
      seal();
    }
    EXPECT_EQ(count({{"kind", "delete"}}), 2U) << sealed;
    EXPECT_EQ(count({{"kind", "commit"}}), 2U) << sealed;
    EXPECT_EQ(count({{"kind", "identity"}}), 1U) << sealed;
    const Verified verified = verify_view(*open());
    EXPECT_EQ(verified.report.verdict, Verdict::clean) << verified.text();
  }
}

TEST_F(OddRows, ARecordWithoutACollectionIsUnderNoPath) {
  write({row(1, "", "\xa0")});
  FindingList findings;
  EXPECT_FALSE(open()->get("at://did:plc:a/x.y.z/k", {}, findings));
}

// "record":null says that there is no payload.
TEST_F(OddRows, APayloadOfNullKeepsItsByte) {
  write({row(1, "a.b.c", "\xf6"), row(3, "a.b.c")});
  const auto lines = scan_lines(*open()).lines;
  ASSERT_EQ(lines.size(), 2U);
  EXPECT_NE(lines[0].find(R"("record":null,"payload":{"$bytes":"9g"})"), std::string::npos);
  EXPECT_EQ(lines[1].find("payload"), std::string::npos);
}

TEST_F(OddRows, TheLegacyStreamCountsOnlyWhatItShows) {
  write({row(6, ""), row(7, "a.b.c", "\xa0"), row(1, "a.b.c", "\xa0"), row(3, "a.b.c")});
  ScanRequest request;
  request.limit = 1;
  request.options = {{"as", "v1"}};
  RenderOptions options;
  options.as = "v1";
  const auto lines = scan_lines(*open(), request, options).lines;
  ASSERT_EQ(lines.size(), 1U);
  EXPECT_NE(lines[0].find("\"cursor\":3"), std::string::npos);
}

// The parser of lines takes any number for a kind; the writer refuses it and goes on.
TEST_F(OddRows, AKindThatThereIsNotIsRefused) {
  ASSERT_TRUE(Writer::create(files, k_store));
  auto writer = Writer::open(files, k_store);
  ASSERT_TRUE(writer);
  for (const std::uint8_t kind : std::array<std::uint8_t, 2>{0, 8}) {
    const auto refused = (*writer)->append(row(kind, "a.b.c").event());
    ASSERT_FALSE(refused);
    EXPECT_NE(refused.error().message.find("not between 1 and 7"), std::string::npos);
  }
  ASSERT_TRUE((*writer)->append(row(3, "a.b.c").event()));
  ASSERT_TRUE((*writer)->close());
  EXPECT_EQ(count({}), 1U);
}

TEST_F(OddRows, BytesBetweenBlocksEndAtTheNextBlock) {
  // An active segment with forty bytes between two of its frames.
  SealedFile file(varve::test::read_file(fixture("all_kinds.jss")));
  std::string hurt = file.bytes.substr(0, file.index[1].offset) + std::string(40, 'x') +
                     file.bytes.substr(file.index[1].offset);
  hurt.replace(4, k_header_bytes - 4, std::string(k_header_bytes - 4, '\0'));
  ASSERT_TRUE(files.put(k_store, base::as_bytes(hurt)));
  FindingList findings;
  const auto hole = open()->get("@" + std::to_string(file.index[1].offset + 10), {}, findings);
  ASSERT_TRUE(hole);
  EXPECT_EQ(*hole->document.find("unit")->as_text(), "hole");
  EXPECT_EQ(hole->raw, std::string(40, 'x'));
}

}  // namespace
}  // namespace varve::jss::test
