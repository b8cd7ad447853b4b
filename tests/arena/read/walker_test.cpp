// SPDX-License-Identifier: MIT OR Apache-2.0
// Where the walk goes on behind a frame with more than one hurt field: intact frames are never
// skipped with it, and frames within its payload are none of the log.
#include "tests/arena/view_support.hpp"

namespace varve::arena::test {
namespace {

// The log as it is read where it is the last segment, and where it is an earlier one.
std::vector<std::string> payloads_read(const std::string& log) {
  io::SimulatedFileSystem files;
  put(files, "/s/format.json", manifest_text({3, k_step_bytes}));
  put(files, "/s/seg_0.bin", log);
  auto last = payloads_of(scan(*open_view(files, "/s")).lines);
  put(files, "/s/seg_1.bin", marker());
  EXPECT_EQ(payloads_of(scan(*open_view(files, "/s")).lines), last);
  return last;
}

// A frame whose length leads over the one behind it, to where another begins.
std::string too_long(std::string bytes, std::size_t skipped) {
  for (const std::size_t field : {k_raw_len_offset, k_comp_len_offset}) {
    const auto length = base::u32le(base::as_bytes(bytes).data() + field);
    base::Bytes word;
    base::ByteWriter(word).u32le(static_cast<std::uint32_t>(length + skipped));
    bytes = patched(bytes, field, base::as_text(word));
  }
  return bytes;
}

TEST(ArenaWalker, AFrameWithTwoFaultsCostsNoOther) {
  const std::string next = raw_frame("intact", 2);
  const std::string behind = frame("last", 3) + marker();
  const std::string first = frame("first", 0);
  const std::vector<std::string> left{bytes_json("first"), bytes_json("intact"),
                                      bytes_json("last")};
  // Both lengths of an uncompressed frame.
  const std::string raw = too_long(raw_frame("hurt", 1), next.size());
  EXPECT_EQ(payloads_read(first + raw + next + behind), left);
  // The length of a compressed frame and a byte of its data.
  std::string packed = too_long(frame(journal_text(), 1), next.size());
  packed = flipped(packed, k_header_bytes + 2, 1);
  EXPECT_EQ(payloads_read(first + packed + next + behind), left);
  // Up to the marker.
  EXPECT_EQ(payloads_read(first + raw + next + marker()).size(), 2U);
}

TEST(ArenaWalker, AFaultInTheNextFrameCostsNoThird) {
  const std::string two = flipped(frame("two", 2), k_header_bytes, 1) + raw_frame("three", 3);
  const std::string one = too_long(raw_frame("one", 1), two.size());
  EXPECT_EQ(
      payloads_read(frame("zero", 0) + one + two + frame("four", 4) + marker()),
      (std::vector<std::string>{bytes_json("zero"), bytes_json("three"), bytes_json("four")}));
}

// A journal kept as a payload: its frames end where the payload ends.
TEST(ArenaWalker, FramesWithinAHurtPayloadAreNoRecords) {
  for (std::uint32_t seq = 0; seq < 8; ++seq) {
    std::string inner = "x";
    for (std::uint32_t i = 0; i < 4; ++i) {
      inner += raw_frame("inner", seq + i);
    }
    const std::string hurt = flipped(raw_frame(inner, 4), k_header_bytes, 1);
    EXPECT_EQ(payloads_read(frame("first", 3) + hurt + frame("last", 5) + marker()),
              (std::vector<std::string>{bytes_json("first"), bytes_json("last")}))
        << seq;
  }
}

// Behind the last frame only the end marker says where a length must lead.
TEST(ArenaWalker, FramesWithinTheLastPayloadAreNoRecords) {
  const auto journal = [](std::uint32_t first, std::uint32_t second) {
    return raw_frame("inner", first) + raw_frame("inner too", second);
  };
  const std::string over_the_end = raw_frame("inner" + marker(), 2);
  for (const std::string& payload : {
           journal(2, 3),              // from its first byte on
           "x" + journal(3, 4),        // not counted on from the frame around them,
           "x" + journal(2, 4),        // nor from one to the other
           "x" + journal(2, 3) + "y",  // not up to the marker,
           "x" + over_the_end.substr(0, over_the_end.size() - k_header_bytes),  // and beyond it
       }) {
    const std::string hurt = flipped(raw_frame(payload, 1), 0, 1);
    EXPECT_EQ(payloads_read(frame("first", 0) + hurt + marker()),
              std::vector<std::string>{bytes_json("first")});
  }
}

// What looks like the next header is no proof that the length before it is right.
TEST(ArenaWalker, HurtFramesInARowAreOneGap) {
  const std::string first = frame("first", 0);
  const std::string hurt = flipped(frame("second", 1), k_header_bytes, 1) +
                           flipped(frame("third", 2), k_header_bytes, 1);
  for (const std::string& behind : {frame("fourth", 3) + frame("fifth", 4), std::string()}) {
    const std::string log = first + hurt + behind + marker();
    EXPECT_EQ(payloads_read(log).size(), behind.empty() ? 1U : 3U);
    io::SimulatedFileSystem files;
    put(files, "/s/format.json", manifest_text({3, k_half_step.segment_bytes}));
    put(files, "/s/seg_0.bin", log);
    put(files, "/s/seg_1.bin", marker());
    const Verified verified = verify(*open_view(files, "/s", {}, k_half_step));
    EXPECT_EQ(verified.words(Severity::warning), "crc@" + std::to_string(first.size()));
    EXPECT_EQ(verified.report.lost_records, behind.empty() ? 1U : 2U);
    EXPECT_EQ(verified.report.unknown_records, behind.empty() ? 1U : 0U);
  }
}

// Headers that are expensive to check can be asked about again and again. Once that has cost enough
// nobody says that such a frame is bad, and reading goes on behind it.
TEST(ArenaWalker, AFrameThatIsTooExpensiveToCheckIsUndecided) {
  const std::string large = frame(repeated("0123456789", 5000), 1);
  WalkOptions options;
  options.policy = Policy::report;
  for (const bool is_final : {false, true}) {
    for (const bool followed : {false, true}) {
      const MemorySegment segment(large + (followed ? frame("last", 2) : ""));
      TailScanner scanner(segment.image());
      const FrameHeader header = decode_header(base::as_bytes(large).data());
      ASSERT_FALSE(scanner.fault_at(0, header)->has_value());
      while (scanner.afford(std::uint64_t{1} << 20)) {
      }
      const auto fault = scanner.fault_at(0, header);
      ASSERT_TRUE(fault.has_value() && fault->has_value());
      EXPECT_STREQ((*fault)->word, reason::k_scan_limit);
      const auto damage = judge(segment.image(), is_final, {UnitKind::invalid, 0, header, **fault},
                                options, scanner);
      ASSERT_TRUE(damage.has_value());
      EXPECT_EQ(damage->kind, Damage::Kind::undecided);
      EXPECT_EQ(damage->resume, followed ? std::optional(large.size()) : std::nullopt);
    }
  }
}

// The reader meets half a header, and comes to judge it when the writer is long gone.
TEST(ArenaWalker, AFrameThatWasCompletedLongAgoIsNoDamage) {
  const std::string first = frame("first", 0);
  const std::string whole = first + frame("second", 1) + frame("third", 2) + marker();
  std::string half = whole.substr(0, first.size() + 3);
  half.resize(whole.size());
  bool met = true;
  for (std::uint64_t call = 0; met; ++call) {
    io::SimulatedFileSystem files;
    put(files, "/s/format.json", manifest_text({3, k_step_bytes}));
    put(files, "/s/seg_0.bin", half);
    const auto view = open_view(files, "/s");
    view->set_settle_ms(1);
    met = false;
    std::uint64_t calls = 0;
    files.set_hook([&](const io::Call&) {
      if (calls++ == call) {
        put(files, "/s/seg_0.bin", whole);
        met = true;
      }
    });
    EXPECT_NE(verify(*view).report.verdict, Verdict::damaged) << call;
  }
}

}  // namespace
}  // namespace varve::arena::test
