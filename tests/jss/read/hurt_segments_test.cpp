// SPDX-License-Identifier: MIT OR Apache-2.0
// What is read, kept and built upon when a segment lost or gained bytes, when a record holds a
// segment file of its own, and when blocks come in an order that no writer makes.
#include "tests/jss/hurt_segment.hpp"

namespace varve::jss::test {
namespace {

TEST_F(HurtSegment, ASegmentFileInsideACutRecordIsContent) {
  const std::string cut = block({2}, holding_foreign);
  put(header + block({1}) + cut.substr(0, cut.size() - 10));
  EXPECT_EQ(verify().report.verdict, Verdict::torn);
  EXPECT_EQ(seqs(), Seqs{1});
  // The writer goes on.
  auto writer = Writer::open(files, k_store);
  ASSERT_TRUE(writer) << writer.error().text();
  EXPECT_EQ((*writer)->next_seq(), 2U);
}

// A full disk cuts a write short, and the writer goes on behind it.
TEST_F(HurtSegment, RowsBehindACutFrameAreNotCutOff) {
  const std::string cut = block({2}, noise(3000)).substr(0, 200);
  for (const std::string& end : {std::string(), block({5}).substr(0, 50)}) {
    put(header + block({1}) + cut + block({3}) + block({4}) + end);
    EXPECT_EQ(verify().report.verdict, Verdict::damaged);
    EXPECT_EQ(seqs(), (Seqs{1, 3, 4}));
    EXPECT_FALSE(recover_store(files, k_store, {}));
  }
}

TEST_F(HurtSegment, ARowOfALostRecordDisplacesNoOther) {
  std::string holder = block({2}, holding_foreign);
  holder.replace(0, 40, std::string(40, '\0'));
  put(header + block({1}) + holder + block({3}) + block({4, 5}));
  EXPECT_EQ(salvaged(), (Seqs{1, 3, 4, 5}));
}

// Another writer's, which stands among the others without a gap.
TEST_F(HurtSegment, ABlockWithAStrayNumberDisplacesNoOther) {
  put(header + block({1, 2}) + block({5000}) + block({3}) + block({4, 5}));
  EXPECT_EQ(salvaged(), (Seqs{1, 2, 3, 4, 5}));
}

// A write that went to the wrong place: the first block stands where the index has the second.
TEST_F(HurtSegment, ABlockInThePlaceOfAnotherIsSetAside) {
  SealedFile file = sealed();
  const std::string first = first_frame(file.bytes);
  ASSERT_LE(file.index[0].compressed_size, file.index[1].compressed_size);
  file.bytes.replace(file.index[1].offset, first.size(), first);
  std::string footer = file.bytes.substr(file.header.footer_offset);
  constexpr std::size_t k_size_offset = 8;
  footer.replace(k_index_entry_bytes + k_size_offset, 4, footer, k_size_offset, 4);
  file.header.checksum = metadata_checksum(encode_header(file.header), base::as_bytes(footer));
  put(std::string(base::as_text(encode_header(file.header))) +
      file.bytes.substr(k_header_bytes, file.header.footer_offset - k_header_bytes) + footer);
  EXPECT_EQ(verify().report.verdict, Verdict::damaged);
  EXPECT_EQ(salvaged(), (Seqs{1, 3, 4, 5}));
}

TEST_F(HurtSegment, AMissingByteCostsOneBlock) {
  std::string bytes = header;
  for (std::uint64_t seq = 1; seq <= 5; ++seq) {
    bytes += block({seq});
  }
  const std::size_t second = k_first_frame_offset + first_frame(bytes).size();
  bytes.erase(second + 60, 1);
  put(bytes);
  EXPECT_EQ(seqs(), (Seqs{1, 3, 4, 5}));
  EXPECT_EQ(salvaged(), (Seqs{1, 3, 4, 5}));
  EXPECT_EQ(verify().report.verdict, Verdict::damaged);
}

TEST_F(HurtSegment, MissingAndInsertedBytesOfASealedSegmentCostOneBlock) {
  const SealedFile whole = sealed();
  const std::size_t inside = whole.index[1].offset + 60;
  std::string fewer = whole.bytes;
  fewer.erase(inside, 1);
  std::string more = whole.bytes;
  more.insert(inside, 900, '\r');
  for (const std::string& hurt : {fewer, more}) {
    put(hurt);
    EXPECT_EQ(seqs(), (Seqs{1, 3, 4, 5}));
    EXPECT_EQ(salvaged(), (Seqs{1, 3, 4, 5}));
  }
}

// However many bytes are missing, and wherever: no block that has all of its own is lost.
TEST_F(HurtSegment, MissingBytesCostTheBlocksThatHadThem) {
  const SealedFile whole = sealed();
  for (std::size_t from = k_first_frame_offset; from < whole.header.footer_offset; from += 61) {
    for (const std::size_t count : {60, 400, 700, 1100}) {
      SCOPED_TRACE(std::to_string(count) + " bytes at " + std::to_string(from));
      Seqs left;
      for (std::size_t i = 0; i < whole.index.size(); ++i) {
        const std::size_t begin = whole.index[i].offset;
        if (begin >= from + count || begin + frame_at(whole.bytes, begin).size() <= from) {
          left.push_back(i + 1);
        }
      }
      std::string hurt = whole.bytes;
      hurt.erase(from, count);
      put(hurt);
      // One that lacks bytes of its length prefix alone may be there, too.
      EXPECT_TRUE(std::ranges::includes(seqs(), left));
      EXPECT_TRUE(std::ranges::includes(salvaged(), left));
    }
  }
}

// Two faults: the last block goes on over the place where the header says that all end.
TEST_F(HurtSegment, ABlockThatIsPushedOverTheFooterIsFoundAmongOtherDamage) {
  const SealedFile whole = sealed();
  std::string hurt = whole.bytes;
  hurt.erase(whole.index[3].offset + 60, 2);
  hurt.insert(whole.index[0].offset + 60, 5, '\r');
  put(hurt);
  EXPECT_EQ(seqs(), (Seqs{2, 3, 5}));
  EXPECT_EQ(salvaged(), (Seqs{2, 3, 5}));
}

// Whatever is missing of the header, all frames stand too early, and an active segment with one
// block looks like one whose only write was cut.
TEST_F(HurtSegment, AHeaderThatLacksBytesHidesNoRow) {
  const std::string one = header + block({1, 2, 3, 4, 5});
  const std::string many = header + block({1, 2}) + block({3, 4}) + block({5});
  for (const std::string& whole : {one, many, sealed().bytes}) {
    for (const std::size_t from : {0, 3, 4, 12, 60, 255}) {
      for (const std::size_t count : {1, 7, 100, 256}) {
        SCOPED_TRACE(std::to_string(count) + " bytes at " + std::to_string(from));
        std::string hurt = whole;
        hurt.erase(from, std::min(count, k_header_bytes - from));
        expect_all_rows_and_no_writer(hurt);
      }
    }
  }
}

// The last block then looks like one whose write was cut.
TEST_F(HurtSegment, ALengthPrefixThatLacksBytesHidesNoRow) {
  const std::string active = header + block({1, 2}) + block({3, 4}) + block({5});
  for (const std::string& whole : {active, sealed().bytes}) {
    const std::uint64_t footer = SealedFile(whole).header.footer_offset;
    const std::uint64_t end = footer != 0 ? footer : whole.size();
    for (std::size_t frame = k_first_frame_offset; frame < end;
         frame += frame_at(whole, frame).size()) {
      for (std::size_t from = 0; from < k_length_prefix_bytes; ++from) {
        for (std::size_t count = 1; from + count <= k_length_prefix_bytes; ++count) {
          SCOPED_TRACE(std::to_string(count) + " bytes at " + std::to_string(frame + from));
          std::string hurt = whole;
          hurt.erase(frame + from, count);
          expect_all_rows_and_no_writer(hurt);
        }
      }
    }
  }
}

TEST_F(HurtSegment, BytesInsertedAtALengthPrefixHideNoRow) {
  const std::string one = header + block({1, 2, 3, 4, 5});
  const std::string many = header + block({1, 2}) + block({3, 4}) + block({5});
  for (const std::string& whole : {one, many, sealed().bytes}) {
    for (std::size_t at = 0; at <= k_length_prefix_bytes; ++at) {
      for (const std::size_t count : {1, 300}) {
        SCOPED_TRACE(std::to_string(count) + " bytes at " + std::to_string(at));
        std::string hurt = whole;
        hurt.insert(k_first_frame_offset + at, count, '\r');
        put(hurt);
        EXPECT_EQ(verify().report.verdict, Verdict::damaged);
        EXPECT_EQ(seqs(), (Seqs{1, 2, 3, 4, 5}));
        EXPECT_EQ(salvaged(), (Seqs{1, 2, 3, 4, 5}));
      }
    }
  }
}

// What then stands in the version field may be any number.
TEST_F(HurtSegment, BytesInsertedIntoAHeaderHideNoRow) {
  const std::string active = header + block({1, 2}) + block({3, 4}) + block({5});
  for (const std::string& whole : {active, sealed().bytes}) {
    for (const std::size_t at : {0, 3, 5, 12, 13, 70, 255}) {
      for (const std::size_t count : {1, 20, 900}) {
        SCOPED_TRACE(std::to_string(count) + " bytes at " + std::to_string(at));
        std::string hurt = whole;
        hurt.insert(at, noise(count));
        put(hurt);
        EXPECT_EQ(verify().report.verdict, Verdict::damaged);
        EXPECT_EQ(seqs(), (Seqs{1, 2, 3, 4, 5}));
        EXPECT_EQ(salvaged(), (Seqs{1, 2, 3, 4, 5}));
      }
    }
  }
}

TEST_F(HurtSegment, ABurstOverHeaderAndFirstBlockCostsThatBlock) {
  std::string hurt = header + block({1, 2}) + block({3, 4}) + block({5});
  hurt.replace(k_checksum_offset, 300, noise(300));
  put(hurt);
  EXPECT_EQ(verify().report.verdict, Verdict::damaged);
  EXPECT_EQ(seqs(), (Seqs{3, 4, 5}));
}

TEST_F(HurtSegment, AFlippedBitOfTheVersionHidesNoRow) {
  const SealedFile whole = sealed();
  for (unsigned bit = 0; bit < 16; ++bit) {
    std::string hurt = whole.bytes;
    hurt[k_version_offset + bit / 8] ^= static_cast<char>(1 << (bit % 8));
    put(hurt);
    EXPECT_EQ(verify().report.verdict, Verdict::damaged) << bit;
    EXPECT_EQ(seqs(), (Seqs{1, 2, 3, 4, 5})) << bit;
    EXPECT_EQ(salvaged(), (Seqs{1, 2, 3, 4, 5})) << bit;
  }
}

TEST_F(HurtSegment, AHurtVersionAmongOtherDamageHidesNoRow) {
  std::vector<std::string> hurt(3, sealed().bytes);
  hurt[0][150] ^= 2;    // a reserved byte
  hurt[1].back() ^= 2;  // the footer
  hurt[2].resize(hurt[2].size() - 40);
  for (std::string& bytes : hurt) {
    bytes[k_version_offset] ^= 2;
  }
  // A burst over the header of an active segment.
  hurt.push_back(header + block({1, 2}) + block({3, 4, 5}));
  hurt.back().replace(k_checksum_offset, 12, 12, '\x55');
  for (const std::string& bytes : hurt) {
    put(bytes);
    EXPECT_EQ(verify().report.verdict, Verdict::damaged);
    EXPECT_EQ(seqs(), (Seqs{1, 2, 3, 4, 5}));
    EXPECT_EQ(salvaged(), (Seqs{1, 2, 3, 4, 5}));
  }
}

// Two writers, or a block written twice: the reference could not seal it, and nobody builds upon
// it.
TEST_F(HurtSegment, BlocksThatOverlapAreDamage) {
  const std::string twice = block({2, 3});
  for (const std::string& blocks : {block({1}) + twice + twice, block({5, 6}) + block({3, 4})}) {
    put(header + blocks);
    const Verified verified = verify();
    EXPECT_EQ(verified.report.verdict, Verdict::damaged);
    ASSERT_NE(verified.first_error(), nullptr);
    EXPECT_EQ(verified.first_error()->code, "block-overlap");
    EXPECT_FALSE(Writer::open(files, k_store));
  }
}

}  // namespace
}  // namespace varve::jss::test
