// SPDX-License-Identifier: MIT OR Apache-2.0
// Ranges over a large active segment: what they read, and what they must still find.
#include <random>

#include "jss/codec/encode.hpp"
#include "jss/codec/press.hpp"
#include "store/follow.hpp"
#include "tests/damage/counting_files.hpp"
#include "tests/jss/view_support.hpp"
#include "tests/sim/simulated.hpp"

namespace varve::jss::test {
namespace {

class JssActiveBounds : public ::testing::Test {
 protected:
  static constexpr std::uint64_t k_rows = 100;  // per block

  // A row's time is its seq, except that `odd_seq` has the time 0. With `large`, zeros fill the
  // first zstd block of each frame, and the noise follows.
  void make(std::uint64_t blocks, bool large, std::uint64_t odd_seq = 0) {
    std::mt19937 random(1);
    base::Bytes noise(40'000);
    std::ranges::generate(noise, [&] { return static_cast<std::byte>(random()); });
    noise.insert(noise.begin(), large ? 140'000 : 0, std::byte{0});
    base::ZstdEncoder encoder;
    BlockBuilder rows;
    frames_.clear();
    for (std::uint64_t seq = 1; seq <= blocks * k_rows; ++seq) {
      const bool is_last = seq % k_rows == 0;
      ASSERT_FALSE(rows.append({seq, seq == odd_seq ? 0 : static_cast<std::int64_t>(seq), 0, 1,
                                "did:plc:a", "a.b.c", "k", "r",
                                base::ByteSpan(noise).first(is_last ? noise.size() : 0)}));
      if (is_last) {
        base::Bytes body;
        rows.encode(body);
        press_body(body, encoder, frames_.emplace_back());
        rows.clear();
      }
    }
  }
  std::unique_ptr<StoreView> view() {
    std::string bytes(base::as_text(active_header()));
    for (const base::Bytes& frame : frames_) {
      bytes += base::as_text(frame);
    }
    size_ = bytes.size();
    EXPECT_TRUE(files_.put("/a.jss", base::as_bytes(bytes)));
    counted_.take_count();
    return format().open(counted_, "/a.jss", {}).value();
  }
  static ScanSummary scan(StoreView& of, const Predicate& range, bool reverse = false) {
    ScanRequest request;
    request.predicate = range;
    request.reverse = reverse;
    request.threads = 1;
    return scan_lines(of, request).summary;
  }
  static Predicate seqs(std::uint64_t first, std::uint64_t last) {
    return {first, last, {}, {}, {}};
  }
  static Predicate times(std::int64_t since, std::int64_t until) {
    return {{}, {}, since, until, {}};
  }

  io::SimulatedFileSystem files_;
  varve::test::CountingFileSystem counted_{files_};
  std::vector<base::Bytes> frames_;
  std::uint64_t size_ = 0;
};

TEST_F(JssActiveBounds, ARangeReadsOnlyTheStartsOfOtherLargeFrames) {
  for (const std::uint64_t blocks : {30U, 120U}) {
    make(blocks, true);
    for (const Predicate& range : {seqs(1190, 1209), times(1190, 1210)}) {
      for (const bool reverse : {false, true}) {
        EXPECT_EQ(scan(*view(), range, reverse).rows, 20U);
        EXPECT_LT(counted_.take_count(), 5 * frames_[0].size() + size_ / 7);
      }
    }
  }
}

TEST_F(JssActiveBounds, AFollowerDecodesSmallFramesOnce) {
  struct Quiet final : store::FollowOutput {
    Result<bool> write(std::string_view) override { return false; }
    bool flush() override { return true; }
    bool wait(std::chrono::milliseconds) override { return false; }
    void interrupted(const model::Continuity&) override { ADD_FAILURE(); }
    Result<bool> reached(const model::Cursor& cursor) override {
      last = cursor.last;
      return true;
    }
    std::optional<std::uint64_t> last;
  } output;
  make(60, false);
  view();
  store::FollowRequest request;
  request.path = "/a.jss";
  request.from_end = true;
  FindingList findings;
  EXPECT_EQ(store::follow(format(), counted_, request, output, findings).value(), Verdict::clean);
  EXPECT_EQ(output.last, 60 * k_rows);
  EXPECT_LT(counted_.take_count(), size_ * 13 / 10);
}

TEST_F(JssActiveBounds, FindsRowsThatAreOutOfOrder) {
  for (const bool large : {false, true}) {
    make(30, large, 1550);
    EXPECT_EQ(scan(*view(), times(0, 1)).rows, 1U);
    std::swap(frames_[5], frames_[20]);
    const auto swapped = view();
    const model::Snapshot held = model::hold_snapshot(*swapped).value();
    for (const std::uint64_t seq : {550U, 2050U, 2850U}) {
      const ScanSummary found = scan(*swapped, seqs(seq, seq));
      EXPECT_EQ(found.rows, 1U);
      EXPECT_EQ(found.verdict, Verdict::damaged);
    }
  }
}

TEST_F(JssActiveBounds, ACorruptStartHidesNoRow) {
  make(30, true);
  // The start of another frame, whose rows are plausible here but exclude the range.
  const base::Bytes wanted = frames_[10];
  frames_.erase(frames_.begin() + 10);
  frames_[10].back() ^= std::byte{1};
  EXPECT_EQ(scan(*view(), seqs(1050, 1050)).verdict, Verdict::damaged);
  EXPECT_EQ(scan(*view(), times(1050, 1051)).verdict, Verdict::damaged);
  for (std::size_t at = 0; at < 400; at += 7) {
    frames_[10] = wanted;
    frames_[10][at] ^= static_cast<std::byte>(1U << at % 8);
    const ScanSummary found = scan(*view(), at % 2 == 0 ? seqs(1050, 1050) : times(1050, 1051));
    EXPECT_TRUE(found.rows == 1 || found.verdict > Verdict::torn) << at;
  }
}

}  // namespace
}  // namespace varve::jss::test
