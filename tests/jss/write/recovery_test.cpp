// SPDX-License-Identifier: MIT OR Apache-2.0
// Recovery of active segments that no writer of this format leaves, and the search for frames
// behind a hurt place: how far it goes, and what it believes.
#include <functional>

#include "jss/commands/append.hpp"
#include "tests/byte_patterns.hpp"
#include "tests/damage/counting_files.hpp"
#include "tests/jss/frames.hpp"
#include "tests/jss/sealed_file.hpp"
#include "tests/jss/view_support.hpp"
#include "tests/sim/simulated.hpp"

namespace varve::jss::test {
namespace {

class ActiveSegment : public ::testing::Test {
 protected:
  void SetUp() override {
    whole = varve::test::read_file(fixture("active.jss"));
    header = whole.substr(0, k_header_bytes);
    frame = first_frame(whole);
  }
  // Recovers a store of these bytes; the reason of a refusal, which changes nothing.
  std::string refused(const std::string& bytes) {
    io::SimulatedFileSystem files{{nullptr, false}};
    EXPECT_TRUE(files.put("/a.jss", base::as_bytes(bytes)));
    const auto report = recover_store(files, "/a.jss", {});
    EXPECT_TRUE(base::as_text(files.get("/a.jss").value()) == bytes);
    return report ? "" : report.error().message;
  }
  // What a reader sees of these bytes.
  Verified verify(const std::string& bytes, OpenOptions options = {}) {
    io::SimulatedFileSystem files{{nullptr, false}};
    EXPECT_TRUE(files.put("/a.jss", base::as_bytes(bytes)));
    varve::test::CountingFileSystem counting(files);
    const auto view = format().open(counting, "/a.jss", options);
    EXPECT_TRUE(view);
    Verified verified = verify_view(**view);
    read_mib = counting.take_count() >> 20;
    return verified;
  }

  std::uint64_t read_mib = 0;  // by the last verify(): its effort, the same on any machine
  std::string whole;
  std::string header;
  std::string frame;  // the first one of `whole`
  std::string rubbish = std::string(30, 'j');
};

TEST_F(ActiveSegment, ABlockWithoutRowsIsNoDamage) {
  EXPECT_EQ(refused(whole + empty_block()), "");
  EXPECT_EQ(refused(header + empty_block() + frame), "");
}

TEST_F(ActiveSegment, RowsThatComeTwiceAreNotBuiltUpon) {
  EXPECT_EQ(refused(whole + frame), "sequence numbers do not ascend");
}

TEST_F(ActiveSegment, MoreBlocksThanASegmentMayHaveAreNotCut) {
  const std::string block = empty_block();
  std::string bytes = header;
  bytes.reserve(header.size() + (k_max_blocks + 1) * block.size());
  for (std::uint32_t i = 0; i <= k_max_blocks; ++i) {
    bytes += block;
  }
  EXPECT_EQ(refused(bytes), "more than 2^20 blocks");
}

TEST(ActiveSegments, ASegmentThatNeverGotItsHeaderGetsIt) {
  io::SimulatedFileSystem files;
  ASSERT_TRUE(files.put("/a/seg_0000000000.jss", {}));
  EXPECT_FALSE(recover_store(files, "/a", {}));  // in an archive, it may have had rows
  const auto report = recover_store(files, "/a/seg_0000000000.jss", {});
  ASSERT_TRUE(report) << report.error().text();
  ASSERT_EQ(report->actions.size(), 1U);
  EXPECT_EQ(report->actions[0].what, "write header");
  EXPECT_EQ(files.get("/a/seg_0000000000.jss").value().size(), k_header_bytes);
}

// `blocks` run-length blocks of 128 KiB each, the last of a frame without checksum.
std::string run_length_blocks(std::size_t blocks) {
  std::string out;
  for (std::size_t i = 0; i < blocks; ++i) {
    const std::uint32_t block = (128U * 1024 << 3) | 2 | (i + 1 == blocks ? 1 : 0);
    for (int byte = 0; byte < 3; ++byte) {
      out += static_cast<char>(block >> (8 * byte));
    }
    out += '\0';
  }
  return out;
}

// Frames that begin inside each other and share one costly end, each with a right prefix.
std::string nested_decoys(std::size_t count) {
  const std::string end = run_length_blocks(250);
  std::string starts;
  for (std::size_t i = 0; i < count; ++i) {
    std::string frame("\x28\xb5\x2f\xfd\0\x38", 6);
    for (int byte = 0; byte < 3; ++byte) {
      frame += static_cast<char>(starts.size() << 3 >> (8 * byte));
    }
    std::string prefix(k_length_prefix_bytes, '\0');
    base::store_le(prefix.data(), std::uint64_t{frame.size() + starts.size() + end.size()});
    starts = prefix + frame + starts;
  }
  return starts + end;
}

// Hostile bytes may look like a frame at every place: what is too costly is left out, and the whole
// frames behind it are found all the same.
TEST_F(ActiveSegment, CostlyDecoysHideNoFrame) {
  std::string bytes = header;
  const std::string decoys = nested_decoys(250);
  const std::uint64_t rows = verify(header + frame).report.intact_records;
  for (int i = 0; i < 60; ++i) {
    bytes += frame + rubbish + decoys;
  }
  const Verified verified = verify(bytes + frame);
  // Each decoy that is decoded is read: 45 MiB more for all of them.
  EXPECT_LT(read_mib, 64U);
  EXPECT_EQ(verified.report.verdict, Verdict::damaged);
  EXPECT_EQ(verified.report.intact_records, 61 * rows);
  EXPECT_NE(refused(bytes + frame), "");
}

// What begins like the block index at many places is compared with the frames, which are decoded
// once for all of them.
TEST_F(ActiveSegment, ManyFalseFootersCostOneLookAtTheFrames) {
  Row row;
  row.seq = 1;
  row.kind = 1;
  row.did = "did:plc:a";
  row.payload = varve::test::noise(std::size_t{256} << 10, 1);
  const std::string large = block_of({row});
  std::string unit(264, '\0');
  base::store_le(unit.data(), k_first_frame_offset);
  base::store_le(unit.data() + 8, static_cast<std::uint32_t>(large.size() - k_length_prefix_bytes));
  std::string bytes = header + large;
  for (int i = 0; i < 1000; ++i) {
    bytes += unit;
  }
  EXPECT_EQ(verify(bytes).report.verdict, Verdict::damaged);
  // A look for each of them would read 250 MiB.
  EXPECT_LT(read_mib, 16U);
}

// A search gives up in the end. Then nobody knows what follows, and nothing is cut off.
TEST_F(ActiveSegment, ASearchFollowsOnlySoManyBlocksOfFrames) {
  // Frames of empty blocks that never end. A first block of six bytes leads each over the beginning
  // of the next.
  const std::string start("\x28\xb5\x2f\xfd\0P\x30\0\0", 9);
  for (const int frames : {1, 300}) {
    std::string hurt = header + rubbish;
    for (int i = 0; i < frames; ++i) {
      hurt += start;
    }
    hurt += std::string(400'000, '\0') + frame;
    const Verified verified = verify(hurt);
    EXPECT_EQ(verified.report.verdict, Verdict::damaged);
    EXPECT_EQ(verified.report.intact_records != 0, frames == 1) << frames;
    EXPECT_NE(refused(hurt), "") << frames;
  }
}

// Many small frames, each of which its prefix ends, and whose first block leads into one long run
// of zeros: blocks without a byte. The frames behind it are found whatever that cost.
TEST_F(ActiveSegment, FramesThatShareOneLongEndAreFollowedOnlySoFar) {
  constexpr std::size_t k_frames = 5000;
  constexpr std::size_t k_frame_bytes = 17;
  std::string bytes = header;
  for (std::size_t i = 1; i <= k_frames; ++i) {
    std::string start("\x28\xb5\x2f\xfd\0\0\0\0\0", 9);
    const std::size_t over = (k_frames - i) * k_frame_bytes << 3;
    for (std::size_t byte = 0; byte < 3; ++byte) {
      start[6 + byte] = static_cast<char>(over >> (8 * byte));
    }
    bytes += with_prefix(start);
  }
  bytes += std::string(std::size_t{4} << 20, '\0') + frame;
  const Verified verified = verify(bytes);
  // To the end for each frame would be 20 GiB.
  EXPECT_LT(read_mib, 1024U);
  EXPECT_EQ(verified.report.verdict, Verdict::damaged);
  EXPECT_EQ(verified.report.intact_records, verify(header + frame).report.intact_records);
}

TEST_F(ActiveSegment, AFrameAboveTheMemoryLimitProvesNothing) {
  OpenOptions options;
  options.max_memory_bytes = 16;
  std::string hurt_prefix = whole;
  hurt_prefix[k_first_frame_offset] = static_cast<char>(hurt_prefix[k_first_frame_offset] ^ 1);
  for (const std::string& hurt :
       {hurt_prefix, header + rubbish + frame, header + frame.substr(1)}) {
    EXPECT_NE(verify(hurt).report.intact_records, 0U);
    const Verified verified = verify(hurt, options);
    EXPECT_EQ(verified.report.verdict, Verdict::damaged) << verified.text();
    EXPECT_EQ(verified.report.intact_records, 0U);
  }
}

// Behind a hurt place a frame needs two witnesses: its prefix or its checksum, beside its rows.
TEST_F(ActiveSegment, AFrameWithNeitherPrefixNorChecksumIsNotBelieved) {
  const auto kept = [this](std::string last, bool with_its_prefix) {
    if (!with_its_prefix) {
      last[0] = static_cast<char>(last[0] ^ 1);
    }
    io::SimulatedFileSystem files{{nullptr, false}};
    EXPECT_TRUE(files.put("/a.jss", base::as_bytes(header + rubbish + last)));
    FindingList findings;
    const auto report = format().salvage(files, "/a.jss", {}, findings);
    EXPECT_TRUE(report);
    return report ? report->kept.records : 0;
  };
  const std::uint64_t rows = kept(frame, true);
  EXPECT_GT(rows, 0U);
  EXPECT_EQ(kept(frame, false), rows);
  EXPECT_EQ(kept(without_checksum(frame), true), rows);
  EXPECT_EQ(kept(without_checksum(frame), false), 0U);
}

// Wherever the next frame begins: right behind the first rubbish byte, or with its magic on the
// edge of two pieces of the search, which reads 256 KiB at a time.
TEST_F(ActiveSegment, RubbishOfAnyLengthHidesNoFrame) {
  const std::uint64_t rows = verify(whole).report.intact_records;
  constexpr std::size_t k_piece_bytes = 256 * 1024;
  for (const std::size_t length :
       {std::size_t{1}, k_piece_bytes - 2, k_piece_bytes - 1, k_piece_bytes}) {
    std::string bytes = whole;
    bytes.insert(header.size() + frame.size(), length, 'j');
    EXPECT_EQ(verify(bytes).report.intact_records, rows) << length;
  }
}

// What stands where a footer would, and says something else about the frames, is no footer that may
// be cut away.
TEST_F(ActiveSegment, AFooterOfOtherRowsIsDamage) {
  const SealedFile sealed(varve::test::read_file(fixture("all_kinds.jss")));
  std::string orphaned = sealed.bytes;
  orphaned.replace(0, k_header_bytes, header);
  EXPECT_EQ(verify(orphaned).report.verdict, Verdict::torn);
  for (const std::size_t field : {8, 16}) {  // compressed_size, event_count
    std::string other = orphaned;
    other[sealed.header.footer_offset + k_index_entry_bytes + field] ^= 1;
    EXPECT_EQ(verify(other).report.verdict, Verdict::damaged);
    EXPECT_NE(refused(other), "");
  }
}

// Neither the header says where the frames end nor the last frame itself: its prefix does, if the
// block index follows where it points.
TEST_F(ActiveSegment, TheBlockIndexTellsWhereALastHurtFrameEnds) {
  const SealedFile sealed(varve::test::read_file(fixture("all_kinds.jss")));
  std::string hurt = sealed.bytes;
  hurt[k_footer_offset_offset + 7] = '\x7f';
  const IndexEntry& last = sealed.index.back();
  const auto zstd = base::zstd_frame_header(sealed.frame(sealed.index.size() - 1));
  ASSERT_TRUE(zstd);
  char& block_type = hurt[last.offset + k_length_prefix_bytes + zstd->header_bytes];
  block_type = static_cast<char>(block_type | 6);
  const auto lost_block = [](const Verified& verified) {
    return std::ranges::any_of(verified.findings, [&](const Finding& finding) {
      return finding.code == k_decode && finding.unit == "block";
    });
  };
  const Verified told = verify(hurt);
  EXPECT_EQ(told.report.intact_records, 12U - last.event_count);
  EXPECT_TRUE(lost_block(told)) << told.text();
  // An index of other frames tells nothing.
  for (const std::size_t field : {0U, 8U}) {  // its offset, its size
    std::string other = hurt;
    other[sealed.header.block_index_offset + field] ^= 1;
    EXPECT_EQ(verify(other).report.intact_records, 12U - last.event_count);
  }
}

}  // namespace
}  // namespace varve::jss::test
