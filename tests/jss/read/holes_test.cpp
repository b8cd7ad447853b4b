// SPDX-License-Identifier: MIT OR Apache-2.0
// Files that are far larger than what they hold: a length that went wrong, a write that went
// astray.
#include "tests/damage/counting_files.hpp"
#include "tests/jss/hurt_segment.hpp"

namespace varve::jss::test {
namespace {

constexpr std::uint64_t k_far = std::uint64_t{1} << 40;

class Holes : public HurtSegment {
 protected:
  void put_at(std::uint64_t offset, const std::string& bytes) {
    const auto file = files.open_file(k_store, io::OpenMode::read_write);
    ASSERT_TRUE(file && (*file)->write_at(base::as_bytes(bytes), offset));
  }
  Verdict verdict_of_few_reads() {
    varve::test::CountingFileSystem counting(files);
    const Verdict verdict = verify_view(**format().open(counting, k_store, {})).report.verdict;
    EXPECT_LT(counting.take_count(), std::uint64_t{16} << 20);
    return verdict;
  }
};

TEST_F(Holes, BehindAnActiveSegmentIsATailOfZeros) {
  const std::string whole = header + block({1, 2});
  put(whole + std::string(4096, '\0'));
  const Verdict of_zeros = verify().report.verdict;
  ASSERT_TRUE(files.set_size(k_store, k_far));
  EXPECT_EQ(verdict_of_few_reads(), of_zeros);
  EXPECT_EQ(seqs(), (Seqs{1, 2}));
}

TEST_F(Holes, ABlockBehindOneIsFound) {
  // Prefix and magic stand on either side of the edge of a page, and across it.
  for (std::uint64_t early = 0; early <= 12; ++early) {
    put(header + block({1, 2}));
    put_at(k_far - early, block({3}));
    EXPECT_EQ(verdict_of_few_reads(), Verdict::damaged) << early;
    EXPECT_EQ(seqs(), (Seqs{1, 2, 3})) << early;
    EXPECT_FALSE(Writer::open(files, k_store)) << early;
  }
}

TEST_F(Holes, OneByteBehindOneIsNoTailOfZeros) {
  put(header + block({1, 2}));
  put_at(k_far, "x");
  EXPECT_EQ(verdict_of_few_reads(), Verdict::damaged);
}

TEST_F(Holes, BehindASealedSegmentIsDamageThatCostsNoRow) {
  (void)sealed();
  ASSERT_TRUE(files.set_size(k_store, k_far));
  EXPECT_EQ(verdict_of_few_reads(), Verdict::damaged);
  EXPECT_EQ(seqs(), (Seqs{1, 2, 3, 4, 5}));
}

TEST_F(Holes, AFailingQuestionForDataIsAnError) {
  put(header + block({1, 2}) + "no frame, and no zeros");
  put_at(k_far, block({3}));
  const auto view = format().open(files, k_store, {});
  ASSERT_TRUE(view);
  files.set_fault(io::Fault{.for_good = true, .calls = io::mask_of(io::CallKind::seek)});
  FindingList findings;
  const auto report = (*view)->verify({}, findings);
  ASSERT_FALSE(report);
  EXPECT_EQ(report.error().code, ErrorCode::io);
}

}  // namespace
}  // namespace varve::jss::test
