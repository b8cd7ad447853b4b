// SPDX-License-Identifier: MIT OR Apache-2.0
// Reading typed files of the span revision: samples, seals, external bytes, faults, values.
#include <gmock/gmock.h>

#include "base/reasons.hpp"
#include "kladde/commands/view.hpp"
#include "kladde/state/span_world.hpp"
#include "tests/kladde/foreign.hpp"
#include "varve/salvage.hpp"

namespace varve::kladde::test {
namespace {

using testing::HasSubstr;
using varve::test::run_tool;

std::string span_sample(const std::string& name) {
  return varve::test::shared_path("samples/kladde/derived-" + name + ".kladde").string();
}

TEST(SpanFile, SamplesResolveToTheirValues) {
  VARVE_REQUIRE_SHARED();
  const varve::test::ScratchDirectory scratch;
  for (const auto& [name, value] :
       std::map<std::string, std::string>{{"counter", "300"},
                                          {"notes", R"({"title":"today","lines":["wrote a doc"]})"},
                                          {"shop", R"({"name":"Tea","items":["lid","cup","pot"],)"
                                                   R"("stock":{"pot":300},"tax":{"Some":19}})"}}) {
    const std::string path = span_sample(name);
    EXPECT_THAT(run_tool({"get", "--root", path}).out, HasSubstr("\"resolved\":" + value + "}"));
    for (const char* verb : {"info", "verify", "cat", "explain"}) {
      const auto result = run_tool({verb, path});
      EXPECT_EQ(result.exit_code, 0) << name << " " << verb << result.err;
    }
    EXPECT_EQ(run_tool({"backup", path, "-o", (scratch / name).string()}).exit_code, 0);
  }
  const std::string shop = span_sample("shop");
  EXPECT_THAT(run_tool({"get", shop, "/items/2"}).out, HasSubstr(R"("resolved":"pot")"));
  EXPECT_THAT(run_tool({"cat", shop}).out,
              HasSubstr(R"("op":"move","src_offset":13,"len":4,"dst_offset":5,)"));
  EXPECT_THAT(run_tool({"explain", shop}).out, HasSubstr("paste(13, 4 bytes)"));
}

// The text "tea" of epoch 1: "te" in data page 3, the rest in table page 2. The journal is at 4.
class SpanText : public ::testing::Test {
 protected:
  SpanText() {
    Header header;
    base::ByteWriter out(bytes_);
    out.bytes(slot_page(header, hex("00")));
    header.epoch = 1;
    header.root_allocation = 1;
    header.schema_table = 3;
    header.journal_pointer = 4;
    header.root_fingerprint = decode_span_types(hex("01 86")).value().fingerprint;
    out.bytes(slot_page(header, hex("02 00  01 01 02 96c001  02 06 0186 00")));
    out.bytes(framed_page(k_kind_table, 0, hex("00  01 04 78 00  01 06 61ff 00")));
    out.bytes(framed_page(k_kind_data, 1, bytes_of("te")));
    out.zeros(3 * k_page_bytes);
  }
  void journal(std::uint64_t epoch, PageNumber page, const std::vector<std::string>& transactions) {
    const auto files = memory(bytes_);
    const auto file = must(files->open_file(k_path, io::OpenMode::read_write));
    JournalWriter writer;
    writer.begin(epoch, page);
    std::vector<Extent> extents;
    for (const std::string& records : transactions) {
      must(writer.append(*file, hex(records), {}, extents));
    }
    bytes_ = files->get(k_path).value();
  }
  // The verdict, the first finding's code, and the value if it can be read.
  std::string outcome() const {
    const auto files = memory(bytes_);
    const auto view = must(format().open(*files, k_path, {}));
    FindingList findings;
    std::string out(to_text(must(view->verify({}, findings)).verdict));
    if (findings.total() > 0) {
      out += " " + findings.findings().front().code;
    }
    const auto root = view->get("/", {}, findings);
    return root ? out + " " + root->document.find("resolved")->text() : out;
  }
  // Replaces the file with its salvage. Returns the codes of the consequences, or the refusal.
  std::string salvage() {
    const auto files = memory(bytes_);
    SalvageRequest request;
    request.target = "/salvaged";
    FindingList findings;
    const auto report = format().salvage(*files, k_path, request, findings);
    if (!report) {
      return report.error().reason;
    }
    EXPECT_EQ(report->all_bytes(), bytes_.size());
    bytes_ = files->get(request.target).value();
    std::string codes;
    for (const Consequence& one : report->consequences) {
      codes += one.code;
    }
    return codes;
  }
  // Gives slot 0 a header of epoch 2, with the value "sea" in data page 6 and its journal at 5.
  void flush() {
    Header header = decode_slot(1, base::ByteSpan(bytes_).subspan(k_page_bytes)).header;
    header.epoch = 2;
    header.journal_pointer = 5;
    put(0, slot_page(header, hex("00  01 00 04 968003 00  02 06 0186 00")));
    put(6, framed_page(k_kind_data, 2, hex("736561ff")));
  }
  void put(PageNumber page, const base::Bytes& content) {
    std::ranges::copy(content,
                      bytes_.begin() + std::ptrdiff_t{page} * std::ptrdiff_t{k_page_bytes});
  }
  void ruin(PageNumber page) { put(page, base::Bytes(k_page_bytes, std::byte{0xA5})); }
  base::Bytes bytes_;
};

TEST_F(SpanText, TheNewestEntryOfASpanCounts) { EXPECT_EQ(outcome(), R"(clean "tea")"); }

TEST_F(SpanText, ASealContinuesInTheNextEpochWithANewCursor) {
  journal(2, 4, {"00 01 73", "00 00 00 05"});
  journal(3, 5, {"02 00 01 61"});
  EXPECT_EQ(outcome(), R"(clean "asea")");
}

TEST_F(SpanText, ExternalBytesThatDidNotReachTheDiskAreATornTail) {
  journal(2, 4, {"00 00 01 02 00 03 8bc001 b73f4b36", "00 01 73"});  // "abc" from page 6
  EXPECT_EQ(outcome(), R"(torn torn-tail "tea")");
  std::ranges::copy(framed_page(k_kind_data, 2, bytes_of("abc")),
                    bytes_.begin() + 6 * k_page_bytes);
  EXPECT_EQ(outcome(), R"(clean "abcsea")");
}

TEST_F(SpanText, ASalvageRemovesOnlyATornTail) {
  journal(2, 4, {"00 01 73", "00 00 01 02 00 03 8bc001 b73f4b36"});
  EXPECT_EQ(salvage(), "changes_undone");
  EXPECT_EQ(outcome(), R"(clean "sea")");
}

TEST_F(SpanText, ACutThatLeavesTransactionsInAPartialPageIsDamage) {
  journal(2, 4, {"00 01 73", "00 01 61"});
  const base::Bytes whole = bytes_;
  const std::size_t start = 4 * k_page_bytes;
  const std::size_t end = base::as_text(whole).find_last_not_of('\0', start + k_page_bytes / 2) + 1;
  for (const auto& [size, before, after] :
       {std::tuple(start + 2, R"(torn torn-tail "tea")", R"(clean "tea")"),
        std::tuple(end - 2, "damaged partial-last-page", R"(clean "sea")"),
        std::tuple(end, "damaged partial-last-page", R"(clean "saa")")}) {
    SCOPED_TRACE(size);
    bytes_ = whole;
    bytes_.resize(size);
    EXPECT_EQ(outcome(), before);
    EXPECT_EQ(salvage(), "changes_undone");
    EXPECT_EQ(outcome(), after);
  }
}

TEST_F(SpanText, ASalvageCorrectsAnyFlippedBit) {
  journal(2, 4, {"00 01 73", "00 00 01 02 00 03 8bc001 b73f4b36", "00 01 69"});
  put(6, framed_page(k_kind_data, 2, bytes_of("abc")));
  const base::Bytes intact = bytes_;
  ASSERT_EQ(outcome(), R"(clean "sabcia")");
  // The bytes that a checksum covers in each page.
  for (const auto& [page, length] :
       std::map<std::size_t, std::size_t>{{0, 64}, {1, 76}, {2, 25}, {3, 17}, {4, 34}, {6, 18}}) {
    for (std::size_t at = 0; at < length; ++at) {
      bytes_[page * k_page_bytes + at] ^= std::byte{1} << (at % 8);
      ASSERT_THAT(outcome(), testing::Not(testing::StartsWith(R"(clean ")"))) << page << ' ' << at;
      ASSERT_EQ(salvage(), "") << page << ' ' << at;
      ASSERT_TRUE(bytes_ == intact) << page << ' ' << at;
    }
  }
}

TEST_F(SpanText, ASealMakesGoodALostHeaderOrPage) {
  journal(2, 4, {"00 01 73", "00 00 00 05"});
  flush();
  journal(3, 5, {"02 00 01 61"});
  const base::Bytes intact = bytes_;
  for (const PageNumber page : {0U, 1U, 6U}) {
    bytes_ = intact;
    ruin(page);
    // The newest journal has no seal, so nothing shows that slot 1 had the older header.
    EXPECT_EQ(salvage(), page == 1 ? "changes_undone" : "") << page;
    EXPECT_EQ(outcome(), R"(clean "asea")") << page;
  }
}

TEST_F(SpanText, WithoutASealTheOlderWorldAdmitsItsLoss) {
  journal(2, 4, {"00 01 73"});
  flush();
  journal(3, 5, {"02 00 01 61"});
  const base::Bytes intact = bytes_;
  for (const PageNumber page : {0U, 6U}) {
    bytes_ = intact;
    ruin(page);
    EXPECT_THAT(outcome(), testing::StartsWith("damaged")) << page;
    EXPECT_EQ(salvage(), "changes_undone") << page;
    EXPECT_EQ(outcome(), R"(clean "sea")") << page;
  }
  ruin(3);
  EXPECT_EQ(salvage(), word::needs_backup);
}

TEST_F(SpanText, AZeroedFirstHeaderIsDamageAndNotNewerData) {
  Header first;
  first.journal_pointer = 5;
  put(0, slot_page(first, hex("00")));
  journal(1, 5, {"02 00 04 746561ff"});
  journal(2, 4, {"00 01 73"});
  put(1, base::Bytes(k_page_bytes));
  EXPECT_THAT(outcome(), testing::StartsWith("damaged"));
  EXPECT_EQ(salvage(), word::no_header);
}

TEST_F(SpanText, ACorrectedHeaderDoesNotUndoWhatWasWrittenWithoutIt) {
  flush();
  bytes_[k_root_fingerprint_offset] ^= std::byte{1};
  journal(2, 4, {"00 01 70"});
  EXPECT_EQ(salvage(), "changes_undone");
  EXPECT_EQ(outcome(), R"(clean "pea")");
}

TEST_F(SpanText, NoDamageLetsASalvageDropAnUnknownRecord) {
  const base::Bytes flushed = bytes_;
  // A flipped bit in a page, and one in the journal; then external bytes that are missing.
  for (const auto& [first, flipped] : std::vector<std::pair<std::string, std::size_t>>{
           {"00 01 73", 3 * k_page_bytes + k_content_offset},
           {"00 01 73", 4 * k_page_bytes + 3},
           {"00 00 01 02 00 03 8bc001 b73f4b36", 6 * k_page_bytes}}) {
    bytes_ = flushed;
    journal(2, 4, {first, "00 01 69", "00 00 02 00"});
    bytes_[flipped] ^= std::byte{1};
    const auto files = memory(bytes_);
    FindingList findings;
    must(must(format().open(*files, k_path, {}))->verify({}, findings));
    ASSERT_EQ(findings.findings().size(), 2U);
    EXPECT_FALSE(findings.findings().front().is_newer);
    EXPECT_TRUE(findings.findings().back().is_newer);
    EXPECT_EQ(salvage(), reasons::k_newer_data);
  }
}

TEST_F(SpanText, ChecksumMismatchesAreDamage) {
  journal(2, 4, {"00 01 73", "00 01 69"});
  bytes_[4 * k_page_bytes + 3] ^= std::byte{1};
  EXPECT_EQ(outcome(), "damaged corrupt-transaction");
  bytes_[3 * k_page_bytes + k_content_offset] ^= std::byte{1};
  EXPECT_EQ(outcome(), "damaged page-check");
}

TEST_F(SpanText, AJournalThatEndsInOtherBytesThanZerosGetsANote) {
  journal(2, 4, {"00 01 73", "00 01 69"});
  std::fill_n(bytes_.begin() + 4 * k_page_bytes, 8, std::byte{'#'});
  EXPECT_EQ(outcome(), R"(clean unproven-tail "tea")");
}

TEST_F(SpanText, WhatThisBuildDoesNotKnowIsNotDamage) {
  // An unknown escape, a range past the end, a cut that is pasted twice, a seal that is not alone.
  for (const char* records :
       {"00 00 02 00", "02 09 00", "02 01 00 06 00 00 06 00 00", "00 00 00 05 00 01 73"}) {
    journal(2, 4, {records});
    EXPECT_EQ(outcome(), "unknown unsupported-revision") << records;
  }
  journal(2, 4, {"00 01 ff"});
  EXPECT_EQ(outcome(), "unknown value-not-of-its-type");
}

std::string span_json(std::string_view types, std::string_view bytes, std::string_view path = "") {
  const auto json =
      read_span_value(decode_span_types(hex(types)).value(), hex(bytes), path, 1 << 20);
  return json ? json->text() : json.error().reason;
}

// enum, width 2: 0 "N" (empty struct), 1 "S" (u16); as types 1 to 3.
constexpr const char* k_span_option = " 81 00 02 02 00 01 4e 02 01 01 53 03  80 00 00  01";

TEST(SpanValue, FixedFormsArraysOpaquesAndMaps) {
  const std::string fixed = std::string("04 87 01") + k_span_option;
  EXPECT_EQ(span_json(fixed, "0100 2c01"), R"({"S":300})");
  EXPECT_EQ(span_json(fixed, "0000 0000"), R"("N")");
  EXPECT_EQ(span_json(fixed, "0000 0100"), word::value);
  EXPECT_EQ(span_json(std::string("04 83 01 02") + k_span_option, "00 01 ac02", "/1/S"), "300");
  EXPECT_EQ(span_json("01 82 01 6c 01 54 01 02 03 00 00", "02 abcd"),
            R"({"$opaque":"l::T","bytes":"abcd"})");
  EXPECT_EQ(span_json("02 84 01 01 06", "01 01 04"), R"({"-1":2})");
  EXPECT_EQ(span_json("03 84 01 02 85 02 00", "01 01 07 09"), R"([{"key":[7],"value":9}])");
  EXPECT_EQ(span_json("03 84 01 02 85 02 00", "01 01 07 09", "0/value"), "9");
}

TEST(SpanValue, RefusesOtherEncodingsAndEndlessValues) {
  EXPECT_EQ(span_json("01 02", "8000"), word::value);
  EXPECT_EQ(span_json("01 02", "0000"), word::value);
  EXPECT_EQ(span_json("01 86", "61"), word::value);
  EXPECT_EQ(span_json("02 87 01 86", "ff"), word::value);
  EXPECT_EQ(span_json("02 85 01 80 00 01 00 01", "00"), word::value);
  EXPECT_EQ(span_json("02 85 01 80 00 00", "ffffffffff7f"), word::limit);
  std::string nested;
  for (int level = 0; level < 300; ++level) {
    nested += "01";
  }
  EXPECT_EQ(span_json("01 85 00", nested + "00"), word::limit);
}

TEST(SpanSchema, HaveUpstreamsFingerprints) {
  const auto fingerprint = [](std::string_view types) {
    return base::to_hex(decode_span_types(hex(types)).value().fingerprint);
  };
  EXPECT_EQ(fingerprint("02 80 01 50 02 01 78 01 01 79 01 06"), "0d91791f5827efadfa8150af9812fad6");
  EXPECT_EQ(fingerprint("04 81 00 04 02 00 03 4e696c 01 01 04 436f6e73 02  80 00 00  80 00 02 01 "
                        "30 03 01 31 00  06"),
            "abdbb8e6f2b104819c9b608dd77aaedf");
  EXPECT_EQ(fingerprint("01 82 03 6c6962 01 54 01 02 03 09 00"),
            "81a2a3d8b939f4f216a344cf10758953");
}

}  // namespace
}  // namespace varve::kladde::test
