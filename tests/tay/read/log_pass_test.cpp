// SPDX-License-Identifier: MIT OR Apache-2.0
// The pass over several segments: seams between them, the format's limits, and a writer at work.
#include <functional>

#include "tay/read/log_pass.hpp"
#include "tests/sim/simulated.hpp"
#include "tests/tay/fixtures.hpp"

namespace varve::tay {
namespace {

constexpr Id k_log_owner = {std::byte{7}};
constexpr std::uint64_t k_frame = k_record_frame_bytes;

// A segment of `count` records without payload.
Bytes segment(std::uint64_t id, std::uint64_t first, std::uint64_t count, bool sealed,
              const Id& owner = k_log_owner) {
  Bytes out;
  encode_header({id, first, owner}, out);
  for (std::uint64_t i = 0; i < count; ++i) {
    EXPECT_FALSE(encode_record(1, 1, first + i, {}, out));
  }
  if (sealed) {
    encode_footer({id, first, first + count - 1, count, owner, base::crc32c(out)}, out);
  }
  return out;
}

struct Pass {
  io::SimulatedFileSystem files;
  LogPassOptions options;
  std::vector<Segment> segments;

  explicit Pass(const std::vector<Bytes>& contents) {
    options.store_id = k_log_owner;
    options.policy = Policy::report;
    options.from_start = false;
    for (const Bytes& bytes : contents) {
      Segment segment;
      segment.id = segments.size() + 1;
      segment.name = segment_name(segment.id);
      EXPECT_TRUE(files.put(path(segment.id), bytes));
      segments.push_back(std::move(segment));
    }
  }
  static std::string path(std::uint64_t id) { return "/s/" + segment_name(id); }
  LogTotals totals;

  // What is refused, and where.
  std::string run() {
    const auto directory = files.open_directory("/s");
    for (Segment& segment : segments) {
      segment.identity = *(*directory)->identity_of(segment.name);
    }
    std::vector<Segment> walked = segments;
    const auto result = run_log_pass(**directory, walked, options);
    EXPECT_TRUE(result) << result.error().text();
    std::string out;
    for (const Refusal& refusal : result->refusals) {
      out += refusal.word + '@' + std::to_string(*refusal.offset) + ' ';
    }
    totals = result->totals;
    return out;
  }
};

TEST(LogPass, BehindTheLastSequenceNothingIsMissing) {
  Pass pass({segment(1, k_u64_max, 1, true), segment(2, 7, 1, false)});
  EXPECT_EQ(pass.run(), "first_sequence@0 ");
  EXPECT_EQ(pass.totals.intact, 2U);
  EXPECT_EQ(pass.totals.lost, 0U);
}

TEST(LogPass, AHurtSegmentDoesNotExcuseAnOverlap) {
  Bytes hurt = segment(1, 1, 3, true);
  hurt[k_header_bytes + k_frame + 27] ^= std::byte{1};
  // What is missing at the seam follows from the damage; what is there twice does not.
  EXPECT_EQ(Pass({hurt, segment(2, 6, 1, false)}).run(), "record_checksum@72 ");
  EXPECT_EQ(Pass({hurt, segment(2, 2, 1, false)}).run(), "record_checksum@72 first_sequence@0 ");
}

TEST(LogPass, WhatStandsUnderAnotherNameIsNotLost) {
  Pass pass({segment(1, 1, 1, true), segment(3, 4, 2, true), segment(2, 2, 2, true),
             segment(4, 6, 1, false)});
  EXPECT_EQ(pass.run(), "id@0 id@0 ");
  EXPECT_EQ(pass.totals.intact, 6U);
  EXPECT_EQ(pass.totals.lost, 0U);
}

TEST(LogPass, AForeignSegmentDoesNotSayWhatIsLost) {
  Pass pass({segment(1, 1, 3, true), segment(2, 1'000'000'000'000, 1, true, {std::byte{8}}),
             segment(3, 6, 1, false)});
  EXPECT_EQ(pass.run(), "store_id@0 ");
  EXPECT_EQ(pass.totals.lost, 2U);
  Pass leap({segment(1, 1, 3, true), segment(2, 1'000'000'000'000, 1, false)});
  EXPECT_EQ(leap.run(), "first_sequence@0 ");
  EXPECT_EQ(leap.totals.lost, 0U) << "no segment ever held so many";
}

TEST(LogPass, AFirstRecordThatIsNotTheHeadersIsToldByAnyNumberOfThreads) {
  Bytes bytes = segment(1, 5, 0, false);
  ASSERT_FALSE(encode_record(1, 1, 6, {}, bytes));
  for (const unsigned threads : {1U, 2U}) {
    Pass pass({bytes});
    pass.options.threads = threads;
    EXPECT_EQ(pass.run(), "sequence@44 ") << threads;
  }
}

// Segments at the limits of the format. What an earlier look has proven is not read again, so that
// a gigabyte of records need not be there.
TEST(LogPass, ASegmentHoldsNoMoreRecordsThanTheFormatAllows) {
  for (const unsigned threads : {1U, 2U}) {
    Pass pass({segment(1, 1, 1, false)});
    const std::uint64_t end = k_header_bytes;
    Bytes bytes = pass.files.get(Pass::path(1)).value();
    ASSERT_FALSE(encode_record(1, 1, k_max_segment_records + 1, {}, bytes));
    ASSERT_TRUE(pass.files.put(Pass::path(1), bytes));
    pass.options.threads = threads;
    pass.options.proven = {{end + k_frame, k_max_segment_records, k_max_segment_records, 1}};
    EXPECT_EQ(pass.run(), "record_count_exceeds_format@72 ") << threads;
  }
}

TEST(LogPass, AnActiveSegmentLeavesRoomForItsFooter) {
  for (const std::uint64_t size : {k_max_active_bytes, k_max_active_bytes + 1}) {
    Pass pass({segment(1, 1, 0, false)});
    Bytes record;
    ASSERT_FALSE(encode_record(1, 1, 9, {}, record));
    {
      const auto file = pass.files.open_file(Pass::path(1), io::OpenMode::read_write);
      ASSERT_TRUE((*file)->write_at(record, size - k_frame));
    }
    pass.options.proven = {{size - k_frame, 8, 8, 1}};
    const std::string place = std::to_string(size);
    EXPECT_EQ(pass.run(),
              size == k_max_active_bytes ? "" : "active_size_exceeds_format@" + place + ' ');
  }
}

// A reader beside a writer: the end of a record that is not there yet comes in a moment.
TEST(LogPass, WaitsForAWriterInTheMiddleOfAWrite) {
  const Bytes whole = segment(1, 1, 2, false);
  for (const bool finishes : {true, false}) {
    Pass pass({Bytes(whole.begin(), whole.end() - 5)});
    pass.options.live = true;
    pass.options.writer_present = true;
    int looks = 0;
    pass.files.set_hook([&](const io::Call& call) {
      if (finishes && call.kind == io::CallKind::identity && call.path == Pass::path(1) &&
          ++looks == 4) {
        ASSERT_TRUE(pass.files.put(Pass::path(1), whole));
      }
    });
    EXPECT_EQ(pass.run(), finishes ? "" : "incomplete_record@72 ");
    EXPECT_EQ(pass.totals.intact, 1U) << "the record itself is for the next look";
    pass.files.set_hook(nullptr);
  }
}

// What it writes may hold anything, and what was hurt before it is another matter.
TEST(LogPass, AWriteUnderWayIsNoDamageBehindAFault) {
  Bytes payload;
  for (std::uint64_t sequence = 2; sequence <= 4; ++sequence) {
    ASSERT_FALSE(encode_record(1, 1, sequence, {}, payload));
  }
  payload.resize(1000);
  Bytes whole = segment(1, 1, 1, false);
  whole.back() ^= std::byte{1};
  ASSERT_FALSE(encode_record(1, 1, 2, payload, whole));
  Pass pass({Bytes(whole.begin(), whole.end() - 500)});
  pass.options.live = true;
  pass.options.writer_present = true;
  pass.files.set_hook([&](const io::Call& call) {
    if (call.kind == io::CallKind::read) {
      ASSERT_TRUE(pass.files.put(Pass::path(1), whole));
    }
  });
  EXPECT_EQ(pass.run(), "record_checksum@44 ");
  EXPECT_EQ(pass.totals.intact, 0U);
  EXPECT_EQ(pass.totals.lost, 1U);
  pass.files.set_hook(nullptr);
}

TEST(LogPass, RecordsBehindOneThatLacksBytesAreFoundInEarlierSegments) {
  Bytes bytes = segment(1, 1, 1, false);
  ASSERT_FALSE(encode_record(1, 1, 2, Bytes(5000), bytes));
  bytes.resize(bytes.size() - 4900);
  ASSERT_FALSE(encode_record(1, 1, 3, {}, bytes));
  ASSERT_FALSE(encode_record(1, 1, 4, {}, bytes));
  encode_footer({1, 1, 4, 4, k_log_owner, 0}, bytes);
  Pass pass({bytes, segment(2, 5, 1, false)});
  EXPECT_EQ(pass.run(), "incomplete_record@72 ");
  EXPECT_EQ(pass.totals.intact, 4U);
  EXPECT_EQ(pass.totals.lost, 1U);
  EXPECT_EQ(pass.totals.unknown, 0U);
}

// A payload holds a record that an earlier segment lost: it does not stand in its place.
TEST(LogPass, WhatAnEarlierSegmentLostIsNotLookedForInPayloads) {
  Bytes first = segment(1, 1, 3, true);
  first[k_header_bytes + k_frame + 27] ^= std::byte{1};
  Bytes payload;
  ASSERT_FALSE(encode_record(1, 1, 2, {}, payload));
  ASSERT_FALSE(encode_record(1, 1, 3, {}, payload));
  Bytes second = segment(2, 4, 1, false);
  const std::size_t at = second.size();
  ASSERT_FALSE(encode_record(1, 1, 5, payload, second));
  ASSERT_FALSE(encode_record(1, 1, 6, {}, second));
  second[at + k_record_length_at] ^= std::byte{1};
  Pass pass({first, second});
  EXPECT_EQ(pass.run(), "record_checksum@72 header_checksum@72 ");
  EXPECT_EQ(pass.totals.intact, 4U);
  EXPECT_EQ(pass.totals.lost, 2U);
}

TEST(LogPass, NothingComesBehindTheLastSequenceThereCanBe) {
  const auto with_garbage = [](Bytes bytes, std::size_t zeros, std::uint64_t first,
                               std::uint64_t count) {
    bytes.resize(bytes.size() + zeros);
    for (std::uint64_t i = 0; i < count; ++i) {
      EXPECT_FALSE(encode_record(1, 1, first + i, {}, bytes));
    }
    return bytes;
  };
  Pass behind({with_garbage(segment(1, k_u64_max, 1, false), 10, 1, 3)});
  EXPECT_EQ(behind.run(), "invalid_magic@72 ");
  EXPECT_EQ(behind.totals.intact, 1U);
  // Nor are zeros what follows it.
  Bytes last = with_garbage(segment(1, k_u64_max - 1, 0, false), 30, k_u64_max, 1);
  last.resize(last.size() + 100);
  Pass zeros({last});
  EXPECT_EQ(zeros.run(), "invalid_magic@44 ");
  EXPECT_EQ(zeros.totals.intact, 0U);
}

// `explain` of one file, or a reader that begins in the middle: no segment before says where this
// one begins.
TEST(LogPass, ASegmentByItselfWhoseHeaderIsHurtLosesOnlyWhatIsHurt) {
  const auto hurt = [](std::size_t at, std::uint8_t change) {
    Bytes bytes = segment(1, 5, 0, false);
    for (std::uint64_t sequence = 5; sequence <= 8; ++sequence) {
      EXPECT_FALSE(encode_record(1, 1, sequence, Bytes(4), bytes));
    }
    bytes[20] ^= std::byte{1};
    bytes[k_header_bytes + at] ^= std::byte{change};
    return bytes;
  };
  Pass payload({hurt(k_record_header_bytes, 1)});
  EXPECT_EQ(payload.run(), "checksum@0 record_checksum@44 ");
  EXPECT_EQ(payload.totals.intact, 3U);
  EXPECT_EQ(payload.totals.lost, 1U);
  Pass length({hurt(k_record_length_at + 3, 32)});  // leads to the next but one
  EXPECT_EQ(length.run(), "checksum@0 header_checksum@44 ");
  EXPECT_EQ(length.totals.intact, 3U);
}

// It is the segment of its name all the same: the next one begins where it ends.
TEST(LogPass, ASegmentThatIsTooLargeStillHasItsPlace) {
  Pass pass({segment(1, 1, 0, false), segment(2, 9, 1, false)});
  const std::uint64_t end = k_max_sealed_bytes + 1 - k_footer_bytes - k_frame;
  Bytes rest;
  ASSERT_FALSE(encode_record(1, 1, 9, {}, rest));
  encode_footer({1, 1, 9, 9, k_log_owner, 0}, rest);
  {
    const auto file = pass.files.open_file(Pass::path(1), io::OpenMode::read_write);
    ASSERT_TRUE((*file)->write_at(rest, end));
  }
  pass.options.proven = {{end, 8, 8, 1}, {}};
  EXPECT_EQ(pass.run(), "segment_size_exceeds_format@0 first_sequence@0 ");
}

TEST(LogPass, AQuickLookTakesFootersOfItsStoreAtTheirWord) {
  const Bytes first = segment(1, 1, 3, true);
  const auto look = [&](const Bytes& second) {
    Pass pass({first, second, segment(3, 6, 1, true)});
    pass.options.policy = Policy::quick;
    const std::string told = pass.run();
    return told + std::to_string(pass.totals.records);
  };
  Bytes second = segment(2, 4, 2, true);
  EXPECT_EQ(look(second), "6");
  second[k_header_bytes] ^= std::byte{1};  // a record
  EXPECT_EQ(look(second), "6");
  second[20] ^= std::byte{1};
  EXPECT_EQ(look(second), "checksum@0 6");
  Bytes foreign = segment(2, 4, 2, true, {std::byte{8}});
  foreign[20] ^= std::byte{1};
  EXPECT_EQ(look(foreign), "checksum@0 mismatch_store_id@100 4");
  EXPECT_EQ(look(segment(2, 4, 2, false)), "earlier_active_segment@100 4");
  EXPECT_EQ(look(segment(2, 4, 0, false)), "earlier_active_segment@44 4");
}

// Its length is known, but not where the log goes on.
TEST(LogPass, ARecordOverTheBudgetMayBeCutShortAsWell) {
  Bytes bytes = segment(1, 1, 1, false);
  ASSERT_FALSE(encode_record(1, 1, 2, Bytes(5000), bytes));
  bytes.resize(bytes.size() - 4900);
  Pass pass({bytes});
  pass.options.payload_budget = 100;
  EXPECT_EQ(pass.run(), "resource_limit@72 ");
  EXPECT_EQ(pass.totals.intact, 1U);
  EXPECT_EQ(pass.totals.unknown, 1U);
}

}  // namespace
}  // namespace varve::tay
