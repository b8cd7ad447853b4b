// SPDX-License-Identifier: MIT OR Apache-2.0
// Where the numbers of an archive go on, whatever its last segments are.
#include "jss/codec/encode.hpp"
#include "jss/codec/press.hpp"
#include "tests/jss/crash_support.hpp"

namespace varve::jss::test {
namespace {

class SeqResumption : public ::testing::Test {
 protected:
  // Rows 1 to 4 in a segment, sealed or not.
  base::Bytes segment(bool sealed) {
    EXPECT_TRUE(Writer::create(files, "/one.jss"));
    auto writer = Writer::open(files, "/one.jss", crash_options());
    EXPECT_TRUE(writer && append_until(**writer, 4) && (*writer)->sync());
    EXPECT_TRUE(!sealed || (*writer)->seal());
    const base::Bytes bytes = files.get("/one.jss").value();
    writer->reset();
    EXPECT_TRUE(files.erase("/one.jss"));
    return bytes;
  }
  // As compaction leaves a segment of which nothing lives.
  static base::Bytes without_rows() {
    base::ZstdEncoder encoder(k_compression_level);
    const SealedParts parts =
        encode_footer(SegmentSummary(), k_first_frame_offset, {1, 4, 1, 4}, encoder).value();
    base::Bytes out(parts.header_bytes.begin(), parts.header_bytes.end());
    out.insert(out.end(), parts.footer.begin(), parts.footer.end());
    return out;
  }
  void put(int number, const base::Bytes& bytes) {
    ASSERT_TRUE(files.put("/a/seg_000000000" + std::to_string(number) + ".jss", bytes));
  }

  io::SimulatedFileSystem files;
};

TEST_F(SeqResumption, RowsThatComeAgainAreNoticedOverSegmentsWithoutRows) {
  put(0, segment(true));
  put(1, without_rows());
  put(2, segment(false));
  const auto refused = Writer::open(files, "/a");
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().message,
            "the segment begins at or below the last seq of seg_0000000000.jss");
}

// Who cannot read the segments before the last one does not know that its rows come again.
TEST_F(SeqResumption, NothingIsBuiltUponWhatCannotBeRead) {
  put(0, segment(true));
  put(1, segment(false));
  std::uint64_t call = 0;
  for (bool met = true; met; ++call) {
    files.set_fault(io::Fault{call, io::FaultKind::io_error});
    EXPECT_FALSE(Writer::open(files, "/a")) << call;
    met = files.faults_met() != 0;
  }
  EXPECT_GT(call, 10U);
}

// Its maker was killed before the first segment had its name.
TEST_F(SeqResumption, AnArchiveThatWasNeverFinishedIsBegun) {
  ASSERT_TRUE(files.make_directories("/a"));
  const auto sealed = seal_store(files, "/a", {});
  ASSERT_TRUE(sealed) << sealed.error().text();
  EXPECT_TRUE(sealed->actions.empty());
  auto writer = Writer::open(files, "/a", crash_options());
  ASSERT_TRUE(writer) << writer.error().text();
  EXPECT_TRUE(append_until(**writer, 4) && (*writer)->close());
  EXPECT_EQ(Sight::of(files, "/a").lines, crash_lines(4));
}

}  // namespace
}  // namespace varve::jss::test
