// SPDX-License-Identifier: MIT OR Apache-2.0
// What a later release wrote is not damage, and no salvage drops it.
#include <gmock/gmock.h>

#include "base/reasons.hpp"
#include "kladde/format.hpp"
#include "tests/kladde/foreign.hpp"
#include "varve/salvage.hpp"

namespace varve::kladde::test {
namespace {

// Allocation 1 is "te", in data page 2. The journal is at page 3.
class NewerFile : public ::testing::Test {
 protected:
  void compose(std::uint16_t version, const std::vector<std::string>& transactions,
               std::uint8_t kind = k_kind_data, std::uint16_t min_reader = 0) {
    Header header;
    header.format_version = version;
    header.min_reader_version = min_reader;
    header.journal_pointer = 3;
    bytes_ = slot_page(header, hex("00  01 00 00 02 8b40"));
    base::ByteWriter out(bytes_);
    out.zeros(k_page_bytes);
    out.bytes(framed_page(kind, 0, bytes_of("te")));
    out.zeros(k_page_bytes);
    const auto files = memory(bytes_);
    Journaled journal(*files, k_path);
    for (const std::string& records : transactions) {
      journal.append(hex(records));
    }
    bytes_ = files->get(k_path).value();
  }
  // The verdict, and the code of each error; a "+" marks newer data.
  std::string verified() const {
    const auto files = memory(bytes_);
    FindingList findings;
    std::string out(
        to_text(must(must(format().open(*files, k_path, {}))->verify({}, findings)).verdict));
    for (const Finding& finding : findings.findings()) {
      if (finding.severity == Severity::error) {
        out += (finding.is_newer ? " +" : " ") + finding.code;
      }
    }
    return out;
  }
  void expect_untouched_by_repairs() const {
    const auto files = memory(bytes_);
    SalvageRequest request;
    request.target = "/salvaged";
    FindingList findings;
    const auto salvaged = format().salvage(*files, k_path, request, findings);
    ASSERT_FALSE(salvaged);
    EXPECT_EQ(salvaged.error().code, ErrorCode::unsupported);
    EXPECT_EQ(salvaged.error().reason, reasons::k_newer_data);
    EXPECT_FALSE(files->identity_of(request.target));
    EXPECT_EQ(files->get(k_path).value(), bytes_);
  }
  static constexpr std::size_t k_in_data = 2 * k_page_bytes + k_content_offset;
  static constexpr const char* k_known = "03 01 00 01 73";
  base::Bytes bytes_;
};

TEST_F(NewerFile, ReservedTagsAndKindsAreDamageUnderAKnownVersion) {
  compose(0, {"07 01"});
  EXPECT_EQ(verified(), "damaged malformed-transaction");
  compose(0, {}, 3);
  EXPECT_EQ(verified(), "damaged wrong-page-kind");
}

TEST_F(NewerFile, ZerosAndBrokenRulesAreDamageUnderAnyVersion) {
  compose(1, {k_known});
  EXPECT_EQ(verified(), "clean");
  for (const char* records : {"00 01", "01 00", "03 01 00 05 73"}) {
    compose(1, {records});
    EXPECT_EQ(verified(), "damaged malformed-transaction") << records;
  }
  for (const std::uint8_t kind : {std::uint8_t{0}, k_kind_table}) {
    compose(1, {}, kind);
    EXPECT_EQ(verified(), "damaged wrong-page-kind");
  }
}

TEST_F(NewerFile, AnUnknownRecordOrPageIsNotUnderstood) {
  compose(1, {k_known, "07 01", k_known});
  EXPECT_EQ(verified(), "unknown +newer-data");
  expect_untouched_by_repairs();
  EXPECT_EQ(Store::open(*memory(bytes_), k_path).error().reason, reasons::k_newer_data);
  compose(1, {k_known}, 3);
  EXPECT_EQ(verified(), "unknown +newer-data");
  expect_untouched_by_repairs();
}

TEST_F(NewerFile, DamageDoesNotHideIt) {
  compose(1, {k_known, k_known, "07 01"});
  bytes_[k_in_data] ^= std::byte{1};
  EXPECT_EQ(verified(), "damaged page-check +newer-data");
  expect_untouched_by_repairs();
  bytes_[3 * k_page_bytes + 5] ^= std::byte{1};
  EXPECT_EQ(verified(), "damaged page-check corrupt-transaction +newer-data");
  expect_untouched_by_repairs();
  bytes_[k_root_fingerprint_offset] ^= std::byte{1};  // only a salvage corrects the header
  expect_untouched_by_repairs();
}

TEST_F(NewerFile, AFileForANewerReaderCountsAsIntactOnlyIfItsChecksumsMatch) {
  compose(1, {"07 01"}, k_kind_data, 1);
  EXPECT_EQ(verified(), "unknown +unsupported-version");
  expect_untouched_by_repairs();
  bytes_[k_in_data] ^= std::byte{1};
  EXPECT_EQ(verified(), "unknown unsupported-version");
  expect_untouched_by_repairs();
  bytes_[k_root_fingerprint_offset] ^= std::byte{1};
  expect_untouched_by_repairs();
}

}  // namespace
}  // namespace varve::kladde::test
