// SPDX-License-Identifier: MIT OR Apache-2.0
// Segments by themselves: the published segment vectors, and pieces walked side by side.
#include <random>

#include "tests/tay/event_vectors.hpp"
#include "tests/tay/segment_bytes.hpp"

namespace varve::tay {
namespace {

using test::cut;
using test::header;
using test::outcome_of;
using test::records;
using test::sealed;
using test::store_id;
using test::unhex;
using test::operator+;

struct Found {
  std::string physical_kind;
  std::string reason;
  std::uint64_t offset = 0;
  bool is_sealed = false;
  std::uint64_t count = 0;
  std::uint64_t available = 0;
  std::uint64_t expected = 0;
};

Found walk_whole_segment(const Bytes& bytes, bool highest, std::uint64_t name_id = 1) {
  io::SimulatedFileSystem files;
  EXPECT_TRUE(files.put("/s/" + segment_name(name_id), bytes));
  LogPassOptions options;
  options.from_start = false;
  options.has_highest = highest;
  const auto [segment, log] = test::pass_over(files, name_id, options);
  Found found;
  found.is_sealed = segment.sealed;
  found.count = segment.records;
  if (!log.refusals.empty()) {
    const Refusal& refusal = log.refusals[0];
    found.physical_kind = refusal.physical_kind;
    found.reason = refusal.word;
    found.offset = *refusal.offset;
    found.available = refusal.actual.value;
    found.expected = refusal.expected.value;
  }
  return found;
}

struct Vector {
  const char* file;
  Bytes bytes;
  std::uint64_t name_id;
  const char* kind;  // empty: whole
  const char* reason;
  std::uint64_t offset;
  bool is_sealed;
  std::uint64_t count;
};

std::vector<Vector> vectors() {
  const Bytes one = header(1, 1) + records(1);
  const Bytes three = header(1, 1) + records(3);
  Bytes bad_header = header(1, 1);
  bad_header[k_header_crc_at + 3] ^= std::byte{1};
  Bytes bad_footer = sealed(one, 1);
  bad_footer.back() ^= std::byte{1};
  return {
      {"s01.tay", header(1, 1), 1, "", "", 0, false, 0},
      {"s02.tay", one, 1, "", "", 0, false, 1},
      {"s03.tay", three, 1, "", "", 0, false, 3},
      {"s04.tay", sealed(one, 1), 1, "", "", 0, true, 1},
      {"s05.tay", sealed(three, 3), 1, "", "", 0, true, 3},
      {"s06.tay", bad_header, 1, "corrupt_segment_header", "checksum", 0, false, 0},
      {"s07.tay", header(1, 1), 2, "id_or_store_mismatch", "id", 0, false, 0},
      {"s08.tay", bad_footer, 1, "corrupt_footer", "checksum", 72, false, 1},
      {"s09.tay", sealed(one, 1, 1), 1, "segment_crc", "mismatch_segment_crc", 72, false, 1},
      {"s10_1.tay", cut(sealed(one, 1), 73), 1, "ambiguous_short_tail", "ambiguous_short_tail", 72,
       false, 1},
      {"s10_3.tay", cut(sealed(one, 1), 75), 1, "ambiguous_short_tail", "ambiguous_short_tail", 72,
       false, 1},
      {"s10_4.tay", cut(sealed(one, 1), 76), 1, "incomplete_footer", "incomplete_footer", 72, false,
       1},
      {"s10_36.tay", cut(sealed(one, 1), 108), 1, "incomplete_footer", "incomplete_footer", 72,
       false, 1},
      {"s10_63.tay", cut(sealed(one, 1), 135), 1, "incomplete_footer", "incomplete_footer", 72,
       false, 1},
      {"s11.tay", header(1, 2) + records(1), 1, "record_or_sequence_error", "sequence", 44, false,
       0},
      {"s12_tail.tay", sealed(one, 1) + Bytes(1), 1, "corrupt_footer", "trailing_footer_bytes", 72,
       false, 1},
      {"s12_duplicate.tay", sealed(one, 1) + cut(sealed(one, 1), 64), 1, "corrupt_footer",
       "trailing_footer_bytes", 72, false, 1},
      {"s13_next.tay", header(2, 4), 2, "", "", 0, false, 0},
      {"s13_correct_next.tay", header(2, 2), 2, "", "", 0, false, 0},
      {"s14.tay", header(1, 1, Id{}), 1, "corrupt_segment_header", "invalid_store_id", 0, false, 0},
  };
}

TEST(Segment, PublishedVectorsAsHighestAndAsEarlier) {
  for (const Vector& vector : vectors()) {
    SCOPED_TRACE(vector.file);
    const Found highest = walk_whole_segment(vector.bytes, true, vector.name_id);
    EXPECT_EQ(highest.physical_kind, vector.kind);
    EXPECT_EQ(highest.reason, vector.reason);
    EXPECT_EQ(highest.offset, vector.offset);
    EXPECT_EQ(highest.is_sealed, vector.is_sealed);
    EXPECT_EQ(highest.count, vector.count);
    const Found earlier = walk_whole_segment(vector.bytes, false, vector.name_id);
    const std::string kind = vector.kind;
    if (kind.empty() && !vector.is_sealed) {
      EXPECT_EQ(earlier.physical_kind, "sealed_history_error");
      EXPECT_EQ(earlier.reason, "earlier_active_segment");
      EXPECT_EQ(earlier.offset, vector.bytes.size());
    } else if (kind.starts_with("incomplete") || kind.starts_with("ambiguous")) {
      EXPECT_EQ(earlier.physical_kind, "sealed_history_error");
      EXPECT_EQ(earlier.reason, vector.reason);
      EXPECT_EQ(earlier.offset, vector.offset);
      EXPECT_EQ(earlier.available, vector.bytes.size() - 72);
      EXPECT_EQ(earlier.expected, kind.starts_with("ambiguous") ? 4U : 64U);
    } else {
      EXPECT_EQ(earlier.physical_kind, vector.kind);
      EXPECT_EQ(earlier.reason, vector.reason);
    }
  }
}

TEST(Segment, OurEncodersGiveThePublishedFiles) {
  VARVE_REQUIRE_SHARED();
  for (const Vector& vector : vectors()) {
    const std::string name = vector.file;
    // Files that this test damages in a way of its own are looked at below instead.
    if (name == "s06.tay" || name == "s08.tay" || name == "s12_tail.tay" ||
        name == "s12_duplicate.tay") {
      continue;
    }
    EXPECT_EQ(vector.bytes, test::fixture_bytes("segments/" + name)) << name;
  }
  EXPECT_EQ(walk_whole_segment(test::fixture_bytes("segments/s06.tay"), true).reason, "checksum");
  EXPECT_EQ(walk_whole_segment(test::fixture_bytes("segments/s08.tay"), true).reason, "checksum");
  EXPECT_EQ(walk_whole_segment(test::fixture_bytes("segments/s12_tail.tay"), true).reason,
            "trailing_footer_bytes");
  EXPECT_EQ(walk_whole_segment(test::fixture_bytes("segments/s12_duplicate.tay"), true).reason,
            "trailing_footer_bytes");
}

TEST(Segment, StoreMarkers) {
  Id id{};
  const Bytes good = unhex("544159490100000000112233445566778899aabbccddeeffae533c93");
  EXPECT_FALSE(decode_store(good, id));
  EXPECT_EQ(id, store_id());
  Bytes again;
  encode_store(id, again);
  EXPECT_EQ(again, good);
  const Bytes zero = unhex("544159490100000000000000000000000000000000000000a4fc4ffb");
  EXPECT_STREQ(decode_store(zero, id)->fault.word, "invalid_store_id");
  EXPECT_STREQ(decode_store(good + Bytes(1), id)->fault.word, "trailing_store_bytes");
  for (std::size_t size = 0; size < good.size(); ++size) {
    const auto fault = decode_store(ByteSpan(good).first(size), id);
    ASSERT_TRUE(fault) << size;
    EXPECT_STREQ(fault->fault.word, "incomplete_store");
  }
}

TEST(Segment, PublishedChecksums) {
  const auto crc_of = [](const Bytes& bytes) { return base::u32be(&bytes[bytes.size() - 4]); };
  EXPECT_EQ(crc_of(header(1, 1)), 0x3D7C68B9U);
  EXPECT_EQ(crc_of(header(2, 4)), 0x6ABAEFCCU);
  EXPECT_EQ(base::crc32c(header(1, 1) + records(1)), 0xCB674BB0U);
  EXPECT_EQ(crc_of(sealed(header(1, 1) + records(1), 1)), 0x5C6FD9B9U);
  EXPECT_EQ(base::crc32c(header(1, 1) + records(3)), 0x8E145CFCU);
  EXPECT_EQ(crc_of(sealed(header(1, 1) + records(3), 3)), 0x54DC2AE8U);
  EXPECT_EQ(crc_of(sealed(header(1, 1) + records(1), 1, 1)), 0xAE045ABAU);
}

TEST(Segment, EveryFlippedBitIsRefused) {
  Bytes bytes = sealed(header(1, 1) + records(3), 3);
  for (std::size_t bit = 0; bit < bytes.size() * 8; ++bit) {
    bytes[bit / 8] ^= std::byte{1} << (bit % 8);
    EXPECT_NE(walk_whole_segment(bytes, true).physical_kind, "") << bit;
    bytes[bit / 8] ^= std::byte{1} << (bit % 8);
  }
}

TEST(Segment, OrderOfHeaderAndFooterChecks) {
  // Several faults at once: the one that the order names is reported.
  Bytes bad = header(7, 1, Id{});
  EXPECT_EQ(walk_whole_segment(bad, true).reason, "invalid_store_id");
  bad[k_flags_at] = std::byte{1};
  EXPECT_EQ(walk_whole_segment(bad, true).reason, "checksum");
  bad[k_version_at] = std::byte{2};
  EXPECT_EQ(walk_whole_segment(bad, true).reason, "unsupported_version");
  EXPECT_EQ(walk_whole_segment(cut(bad, 20), true).reason, "unsupported_version");
  bad[k_version_at] = std::byte{0};
  EXPECT_EQ(walk_whole_segment(bad, true).reason, "invalid_version");
  bad[0] = std::byte{0};
  EXPECT_EQ(walk_whole_segment(bad, true).reason, "invalid_magic");
  EXPECT_EQ(walk_whole_segment(cut(bad, 3), true).reason, "invalid_magic");
  const Bytes open = header(1, 1) + records(1);
  const auto with_footer = [&](SegmentFooter footer) {
    Bytes out = open;
    encode_footer(footer, out);
    return walk_whole_segment(out, true).reason;
  };
  const std::uint32_t crc = base::crc32c(open);
  EXPECT_EQ(with_footer({0, 0, 0, 0, Id{}, 0}), "invalid_segment_id");
  EXPECT_EQ(with_footer({1, 0, 0, 0, Id{}, 0}), "invalid_first_sequence");
  EXPECT_EQ(with_footer({1, 1, 0, 0, Id{}, 0}), "invalid_last_sequence");
  EXPECT_EQ(with_footer({1, 1, 1, 0, Id{}, 0}), "invalid_record_count");
  EXPECT_EQ(with_footer({1, 1, 1, 38'347'919, Id{}, 0}), "invalid_record_count");
  EXPECT_EQ(with_footer({2, 2, 1, 1, Id{}, 0}), "mismatch_id");
  EXPECT_EQ(with_footer({1, 2, 1, 1, Id{}, 0}), "mismatch_first_sequence");
  EXPECT_EQ(with_footer({1, 1, 9, 1, Id{}, 0}), "invalid_store_id");
  EXPECT_EQ(with_footer({1, 1, 9, 1, {std::byte{1}}, 0}), "mismatch_store_id");
  EXPECT_EQ(with_footer({1, 1, 9, 1, store_id(), 0}), "count_sequence_relation");
  EXPECT_EQ(with_footer({1, 1, 2, 2, store_id(), 0}), "mismatch_count");
  EXPECT_EQ(with_footer({1, 1, 1, 1, store_id(), 0}), "mismatch_segment_crc");
  EXPECT_EQ(with_footer({1, 1, 1, 1, store_id(), crc}), "");
}

TEST(Segment, AnEmptySealedSegmentIsRefused) {
  Bytes out = header(1, 1);
  encode_footer({1, 1, 1, 0, store_id(), base::crc32c(header(1, 1))}, out);
  EXPECT_EQ(walk_whole_segment(out, true).reason, "invalid_record_count");
}

// ---------------------------------------------------------------- pieces side by side

// Records whose payloads hold magics and whole fake records, to mislead whoever guesses.
Bytes misleading_segment(std::mt19937_64& random, std::size_t count, bool with_footer) {
  Bytes out = header(1, 1);
  for (std::size_t i = 0; i < count; ++i) {
    Bytes payload;
    const std::size_t kind = random() % 4;
    if (kind == 0) {
      EXPECT_FALSE(encode_record(1, 1, i + 1 + random() % 3, Bytes(random() % 40), payload));
    } else if (kind == 1) {
      payload = test::to_bytes(std::string("TAY\0\1TAYFTAYS", 13));
    } else if (kind == 2) {
      payload.resize(random() % 3000, std::byte{0x54});
    }
    EXPECT_FALSE(encode_record(1, 1, i + 1, payload, out));
  }
  if (with_footer) {
    encode_footer({1, 1, count, count, store_id(), base::crc32c(out)}, out);
  }
  return out;
}

TEST(Segment, PiecesSideBySideGiveTheSerialAnswer) {
  std::mt19937_64 random(7);
  for (int round = 0; round < 60; ++round) {
    Bytes bytes = misleading_segment(random, 60, round % 2 == 0);
    const int damage = round % 6;
    if (damage == 1) {
      bytes[random() % bytes.size()] ^= std::byte{0x10};
    } else if (damage == 2) {
      bytes.resize(k_header_bytes + random() % (bytes.size() - k_header_bytes));
    } else if (damage == 3) {
      const std::size_t at = k_header_bytes + random() % (bytes.size() - k_header_bytes);
      bytes.erase(bytes.begin() + static_cast<std::ptrdiff_t>(at),
                  bytes.begin() + static_cast<std::ptrdiff_t>(at + (bytes.size() - at) / 3));
    } else if (damage == 4) {
      const std::size_t at = k_header_bytes + random() % (bytes.size() - k_header_bytes);
      std::fill_n(bytes.begin() + static_cast<std::ptrdiff_t>(at),
                  std::min<std::size_t>(bytes.size() - at, 700), std::byte{0});
    }
    io::SimulatedFileSystem files;
    ASSERT_TRUE(files.put("/s/" + segment_name(1), bytes));
    for (const Policy policy : {Policy::strict, Policy::report}) {
      const std::string serial = outcome_of(files, 1, 1 << 20, policy);
      EXPECT_EQ(outcome_of(files, 1, 500, policy), serial);
      EXPECT_EQ(outcome_of(files, 3, 500, policy), serial);
      EXPECT_EQ(outcome_of(files, 2, 4000, policy), serial);
    }
  }
}

}  // namespace
}  // namespace varve::tay
