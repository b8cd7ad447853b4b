// SPDX-License-Identifier: MIT OR Apache-2.0
// Segments byte by byte, and what a pass over one segment says of it.
#pragma once

#include "tay/read/log_pass.hpp"
#include "tests/sim/simulated.hpp"
#include "tests/tay/fixtures.hpp"

namespace varve::tay::test {

inline Id store_id() {
  const Bytes bytes = unhex("00112233445566778899aabbccddeeff");
  return load_id(bytes.data());
}

inline Bytes header(std::uint64_t id, std::uint64_t first, const Id& owner = store_id()) {
  Bytes out;
  encode_header({id, first, owner}, out);
  return out;
}

// The payloads of section 5's three records: empty, nine bytes, empty.
inline Bytes records(std::size_t count) {
  Bytes out;
  for (std::size_t i = 0; i < count; ++i) {
    const Bytes payload = i == 1 ? unhex("00ff544159007f800a") : Bytes();
    EXPECT_FALSE(encode_record(1, 1, i + 1, payload, out));
  }
  return out;
}

inline Bytes operator+(Bytes a, const Bytes& b) {
  a.insert(a.end(), b.begin(), b.end());
  return a;
}

inline Bytes sealed(const Bytes& open, std::uint64_t count, std::uint32_t crc_change = 0) {
  SegmentFooter footer{1, 1, count, count, store_id(), base::crc32c(open) + crc_change};
  Bytes out = open;
  encode_footer(footer, out);
  return out;
}

inline Bytes cut(Bytes bytes, std::size_t size) {
  bytes.resize(size);
  return bytes;
}

// A pass over segment `id` in /s, and what it made of the segment.
struct Passed {
  Segment segment;
  LogPassResult log;
};
inline Passed pass_over(io::FileSystem& files, std::uint64_t id, LogPassOptions options) {
  const auto directory = files.open_directory("/s");
  Segment segment;
  segment.id = id;
  segment.name = segment_name(id);
  segment.identity = *(*directory)->identity_of(segment.name);
  std::vector<Segment> segments = {segment};
  options.store_id = store_id();
  auto log = run_log_pass(**directory, segments, options);
  EXPECT_TRUE(log);
  return {std::move(segments[0]), *std::move(log)};
}

// Every refusal and figure of a pass over segment 1, as text.
inline std::string outcome_of(io::FileSystem& files, unsigned threads, std::uint64_t piece_bytes,
                              Policy policy) {
  LogPassOptions options;
  options.threads = threads;
  options.piece_bytes = piece_bytes;
  options.policy = policy;
  const auto [walked, log] = pass_over(files, 1, options);
  std::string out;
  for (const Refusal& refusal : log.refusals) {
    out += to_json(refusal).text() + std::to_string(refusal.length) + '\n';
  }
  const LogTotals& totals = log.totals;
  for (const std::uint64_t value :
       {walked.records, walked.last_sequence, walked.end, std::uint64_t{walked.crc}, totals.units,
        totals.records, totals.intact, totals.lost, totals.unknown, totals.next_sequence}) {
    out += std::to_string(value) + ' ';
  }
  return out;
}

}  // namespace varve::tay::test
