// SPDX-License-Identifier: MIT OR Apache-2.0
// How a pass that reports goes on behind each kind of fault, and what it finds there.
#include "tests/damage/counting_files.hpp"
#include "tests/tay/segment_bytes.hpp"

namespace varve::tay {
namespace {

using test::cut;
using test::header;
using test::outcome_of;
using test::records;
using test::sealed;
using test::store_id;
using test::operator+;

std::string report_of(const Bytes& bytes) {
  io::SimulatedFileSystem files;
  EXPECT_TRUE(files.put("/s/" + segment_name(1), bytes));
  LogPassOptions options;
  options.policy = Policy::report;
  const LogPassResult log = test::pass_over(files, 1, options).log;
  std::string out;
  for (const Refusal& refusal : log.refusals) {
    out += refusal.word + '@' + std::to_string(*refusal.offset) + '+' +
           std::to_string(refusal.length) + ' ';
  }
  return out + "intact " + std::to_string(log.totals.intact) + " lost " +
         std::to_string(log.totals.lost) + " unknown " + std::to_string(log.totals.unknown);
}

TEST(SegmentReport, GoesOnBehindEachKindOfHurtRecord) {
  const Bytes open = header(1, 1) + records(3);  // at 44 (28), 72 (37), 109 (28), ends at 137
  const Bytes whole = sealed(open, 3);
  const auto with = [&](std::size_t at, std::size_t count = 1) {
    Bytes out = whole;
    for (std::size_t i = 0; i < count; ++i) {
      out[at + i] ^= std::byte{0xFF};
    }
    return report_of(out);
  };
  EXPECT_EQ(report_of(whole), "intact 3 lost 0 unknown 0");
  EXPECT_EQ(with(100), "record_checksum@72+37 intact 2 lost 1 unknown 0");  // payload
  EXPECT_EQ(with(90), "header_checksum@72+37 intact 2 lost 1 unknown 0");   // length
  EXPECT_EQ(with(72), "invalid_magic@72+37 intact 2 lost 1 unknown 0");     // magic
  EXPECT_EQ(with(60, 30), "header_checksum@44+65 intact 1 lost 2 unknown 0");
  EXPECT_EQ(with(44, 93), "invalid_magic@44+157 intact 0 lost 3 unknown 0");  // all records
  EXPECT_EQ(with(137), "invalid_magic@137+64 intact 3 lost 0 unknown 1");     // footer's magic
  EXPECT_EQ(report_of(cut(whole, 120)), "incomplete_record@109+11 intact 2 lost 0 unknown 1");
  EXPECT_EQ(report_of(open + Bytes(16)), "invalid_magic@137+16 intact 3 lost 0 unknown 1");
}

Bytes record(std::uint64_t sequence, std::size_t payload_bytes = 0) {
  Bytes out;
  EXPECT_FALSE(encode_record(200, 1, sequence, Bytes(payload_bytes, std::byte{'y'}), out));
  return out;
}
// The header of a record that is not there.
Bytes lone_header(std::uint64_t sequence, std::size_t payload_bytes) {
  return cut(record(sequence, payload_bytes), k_record_header_bytes);
}
Bytes hurt(Bytes bytes, std::size_t at) {
  bytes[at] ^= std::byte{1};
  return bytes;
}

TEST(SegmentReport, AWholeRecordBetweenHurtOnesIsFound) {
  const Bytes begin = header(1, 1) + record(1);
  // Hurt in their headers' checksums, their lengths, their magics, or cut short.
  for (const std::size_t at : {21U, 17U, 0U}) {
    const Bytes middle = begin + hurt(record(2), at) + record(3);
    EXPECT_TRUE(
        report_of(middle + hurt(record(4), at) + record(5)).ends_with("intact 3 lost 2 unknown 0"))
        << at;
    EXPECT_TRUE(report_of(middle + cut(record(4, 9), 30)).ends_with("intact 2 lost 1 unknown 1"))
        << at;
  }
}

TEST(SegmentReport, WholeRecordsBehindOneThatWasCutShortAreFound) {
  const Bytes begin = header(1, 1) + record(1) + cut(record(2, 5000), 50);
  EXPECT_EQ(report_of(begin + record(2) + record(3)),
            "incomplete_record@72+50 records-behind-end@72+50 intact 3 lost 0 unknown 0");
  EXPECT_EQ(report_of(begin + record(3) + record(4)),
            "incomplete_record@72+50 records-behind-end@72+50 intact 3 lost 1 unknown 0");
  // One alone may be a part of the payload.
  EXPECT_EQ(report_of(begin + record(2)), "incomplete_record@72+78 intact 1 lost 0 unknown 1");
}

TEST(SegmentReport, MissingBytesHideNoOtherRecord) {
  Bytes first = record(1, 100);
  first.erase(first.begin() + 50, first.begin() + 54);
  EXPECT_EQ(report_of(header(1, 1) + first + record(2) + record(3)),
            "record_checksum@44+124 intact 2 lost 1 unknown 0");
}

TEST(SegmentReport, AHeaderThatLacksBytesHidesNoRecord) {
  Bytes bytes = header(1, 1);
  bytes.erase(bytes.begin() + 20, bytes.begin() + 24);
  EXPECT_EQ(report_of(bytes + record(1, 50) + record(2)),
            "checksum@0+40 intact 2 lost 0 unknown 0");
}

TEST(SegmentReport, AHurtVersionHidesNoRecord) {
  const Bytes whole = sealed(header(1, 1) + records(3), 3);
  for (unsigned bit = 0; bit < 8; ++bit) {
    Bytes bytes = whole;
    bytes[k_version_at] ^= std::byte{1} << bit;
    const std::string word = bit == 0 ? "invalid_version" : "unsupported_version";
    EXPECT_EQ(report_of(bytes), word + "@0+44 intact 3 lost 0 unknown 0");
    // Nor if it is not all that is hurt.
    EXPECT_EQ(report_of(hurt(bytes, 20)), word + "@0+44 intact 3 lost 0 unknown 0");
  }
}

// Its records may begin elsewhere, and be no records of ours.
TEST(SegmentReport, ANewerFormatIsLeftAlone) {
  for (const std::size_t at : {k_version_at, k_flags_at}) {
    Bytes newer = header(1, 1);
    newer[at] = std::byte{2};
    newer.resize(k_header_crc_at);
    base::ByteWriter(newer).u32be(base::crc32c(newer));
    EXPECT_TRUE(report_of(newer + records(3)).ends_with("@0+44 intact 0 lost 0 unknown 0")) << at;
  }
}

TEST(SegmentReport, RecordsBehindAFooterAreFound) {
  const Bytes bytes = sealed(header(1, 1) + record(1), 1) + record(2) + record(3);
  EXPECT_EQ(report_of(bytes), "trailing_footer_bytes@72+64 intact 3 lost 0 unknown 0");
  // Also those of another segment.
  EXPECT_EQ(report_of(sealed(header(1, 1) + record(1), 1) + record(8)),
            "trailing_footer_bytes@72+64 sequence@136+28 intact 2 lost 6 unknown 0");
}

// A disk put a later record, whole as it is, over the beginning of an earlier one.
TEST(SegmentReport, ARecordWrittenOverAnotherHidesNoneOfThoseBetween) {
  const Bytes over = record(6);
  const Bytes rest = record(2, 60);
  const Bytes bytes = header(1, 1) + record(1) + over +
                      Bytes(rest.begin() + static_cast<std::ptrdiff_t>(over.size()), rest.end());
  const Bytes behind = record(3) + record(4) + record(5) + record(6) + record(7);
  EXPECT_EQ(report_of(bytes + behind),
            "sequence@72+28 invalid_magic@100+60 intact 7 lost 1 unknown 0");
}

TEST(SegmentReport, HeadersThatLeadNowhereHideNothingAndCostLittle) {
  constexpr std::size_t k_claimed = 1 << 20;
  for (const bool garbage : {true, false}) {
    Bytes bytes = header(1, 1);
    std::uint64_t sequence = 1;
    for (int i = 0; i < 300; ++i) {
      bytes = std::move(bytes) + record(sequence) + record(sequence + 1) + Bytes(garbage ? 1 : 0) +
              lone_header(sequence + 2, k_claimed);
      sequence += 2;
    }
    bytes = std::move(bytes) + record(sequence) + record(sequence + 1, k_claimed);
    io::SimulatedFileSystem files;
    ASSERT_TRUE(files.put("/s/" + segment_name(1), bytes));
    varve::test::CountingFileSystem counting(files);
    const std::string outcome = outcome_of(counting, 1, 1 << 20, Policy::report);
    EXPECT_LT(counting.take_count(), 20 * bytes.size()) << garbage;
    if (garbage) {
      EXPECT_NE(outcome.find(" 602 0 0 603 "), std::string::npos) << outcome.substr(0, 2000);
    }
  }
}

// As a copy leaves them that skips what cannot be read.
TEST(SegmentReport, MissingRecordsHideNoneOfThoseBehindThem) {
  const Bytes begin = header(1, 1) + record(1) + cut(record(2, 40), 30);
  const Bytes two = record(900) + record(901);
  EXPECT_EQ(report_of(begin + two + record(902)),
            "record_checksum@72+30 intact 4 lost 898 unknown 0");
  // Fewer may be anything.
  EXPECT_TRUE(report_of(begin + two).ends_with("intact 1 lost 1 unknown 1"));
  EXPECT_TRUE(report_of(begin + two + record(903)).ends_with("intact 1 lost 1 unknown 1"));
}

TEST(SegmentReport, ARunInAHurtPayloadHidesNoneOfThoseBehindIt) {
  const Bytes run = record(900) + record(901) + record(902);
  Bytes bytes = header(1, 1) + record(1);
  const std::size_t at = bytes.size();
  ASSERT_FALSE(encode_record(1, 1, 2, run + Bytes(10), bytes));
  bytes[at + k_record_length_at] ^= std::byte{1};
  EXPECT_TRUE(report_of(bytes + record(3) + record(4)).ends_with("intact 6 lost 1 unknown 0"));
}

TEST(SegmentReport, AForgedRecordInAHurtPayloadIsNotTaken) {
  // A record inside a payload, with the very sequence that is due: nothing that belongs to it
  // follows, so it proves nothing.
  Bytes forged;
  ASSERT_FALSE(encode_record(1, 1, 2, {}, forged));
  Bytes bytes = header(1, 1);
  ASSERT_FALSE(encode_record(1, 1, 1, {}, bytes));
  const std::size_t at = bytes.size();
  ASSERT_FALSE(encode_record(1, 1, 2, forged + Bytes(10), bytes));
  ASSERT_FALSE(encode_record(1, 1, 3, {}, bytes));
  bytes[at + 16] ^= std::byte{1};  // its length
  EXPECT_EQ(report_of(bytes), "header_checksum@72+66 intact 2 lost 1 unknown 0");
}

// The length of the hurt record is what was hurt, and leads to the one after the next.
TEST(SegmentReport, ALengthThatLeadsTooFarHidesNoRecord) {
  const Bytes longer = hurt(record(2, 32), 19);  // 32 became 33: into the next one
  Bytes skips = record(2, 4);
  skips[19] ^= std::byte{32};
  EXPECT_EQ(report_of(header(1, 1) + record(1) + skips + record(3, 4) + record(4, 4)),
            "header_checksum@72+32 intact 3 lost 1 unknown 0");
  EXPECT_EQ(report_of(header(1, 1) + record(1) + longer + record(3) + record(4)),
            "header_checksum@72+60 intact 3 lost 1 unknown 0");
}

// What a hurt record's length leads to needs no neighbour behind it.
TEST(SegmentReport, ARecordBetweenAHurtCopyAndGarbageIsFound) {
  const Bytes garbage(40, std::byte{'x'});
  EXPECT_EQ(report_of(header(1, 1) + record(1) + hurt(record(1), 0) + record(2) + garbage),
            "invalid_magic@72+28 invalid_magic@128+40 intact 2 lost 0 unknown 1");
}

TEST(SegmentReport, AHurtOrCutNeighbourProvesARecord) {
  const Bytes begin = header(1, 1) + record(1) + hurt(record(2), 17) + record(3);
  EXPECT_EQ(report_of(begin + hurt(record(4), 0) + record(5)),
            "header_checksum@72+28 invalid_magic@128+28 intact 3 lost 2 unknown 0");
  const Bytes footer = sealed({}, 3);
  EXPECT_EQ(report_of(begin + cut(footer, 10)),
            "header_checksum@72+28 incomplete_footer@128+10 intact 2 lost 1 unknown 0");
}

// Three whole records in a row count wherever they are, but not if no segment could hold them.
TEST(SegmentReport, RecordsThatTheSegmentCannotHoldAreNotItsOwn) {
  const Bytes begin = header(1, 1) + record(1);
  const std::uint64_t far = k_max_segment_records + 3;
  EXPECT_EQ(report_of(begin + Bytes(10) + record(far) + record(far + 1) + record(far + 2)),
            "invalid_magic@72+94 intact 1 lost 0 unknown 1");
  EXPECT_EQ(report_of(begin + record(far)), "sequence@72+28 intact 2 lost 0 unknown 0")
      << "such a number does not say that all before it are lost";
}

// A disk put an earlier record behind the fifth. How far the log had come by then still counts.
TEST(SegmentReport, BehindARecordWrittenAgainTheLogGoesOnWhereItWas) {
  const Bytes begin =
      header(1, 1) + record(1) + record(2) + record(3) + record(4) + record(5) + record(2);
  EXPECT_EQ(report_of(begin + Bytes(10) + record(7)),
            "sequence@184+28 invalid_magic@212+10 intact 7 lost 1 unknown 0");
  EXPECT_EQ(report_of(begin + Bytes(10) + record(90) + record(91)),
            "sequence@184+28 invalid_magic@212+66 intact 6 lost 0 unknown 1");
}

TEST(SegmentReport, ASoundFooterCountsWhatItsSegmentLost) {
  const Bytes whole = sealed(header(1, 1) + records(3), 3);
  Bytes records_hurt = whole;
  std::fill(records_hurt.begin() + k_header_bytes, records_hurt.end() - k_footer_bytes,
            std::byte{'x'});
  EXPECT_EQ(report_of(hurt(records_hurt, 20)),
            "checksum@0+44 invalid_magic@44+157 intact 0 lost 3 unknown 0");
  // One of another store does not.
  Bytes other = hurt(header(1, 1), 20) + record(1);
  encode_footer({1, 1, 1'000'000, 1'000'000, {std::byte{9}}, 0}, other);
  EXPECT_EQ(report_of(other), "checksum@0+44 mismatch_store_id@72+64 intact 1 lost 0 unknown 0");
}

// Bytes of the last record are missing: it was not cut short by a crash, for the segment was
// sealed.
TEST(SegmentReport, AFooterBehindARecordThatLacksBytesIsFound) {
  const Bytes whole = sealed(header(1, 1) + record(1) + record(2, 5000), 2);
  Bytes bytes = whole;
  bytes.erase(bytes.begin() + 200, bytes.begin() + 4200);
  EXPECT_EQ(report_of(bytes),
            "incomplete_record@72+1092 records-behind-end@72+1092 intact 1 lost 1 unknown 0");
}

}  // namespace
}  // namespace varve::tay
