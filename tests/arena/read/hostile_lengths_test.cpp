// SPDX-License-Identifier: MIT OR Apache-2.0
// Headers that claim megabytes of data that are not theirs. Reading must cost what the file holds,
// not what it claims, and no intact frame is missed for it.
#include <algorithm>

#include "tests/arena/view_support.hpp"
#include "tests/damage/counting_files.hpp"

namespace varve::arena::test {
namespace {

constexpr std::uint32_t k_mib = 1U << 20;
constexpr std::uint32_t k_claims = 200;
// What reading a few of the claims would take.
constexpr std::uint64_t k_few_claims_bytes = std::uint64_t{500} << 20;

std::string claim(std::uint32_t raw_len, std::uint32_t comp_len) {
  base::Bytes header;
  base::ByteWriter writer(header);
  writer.u32le(1);
  writer.u32le(raw_len);
  writer.u32le(comp_len);
  writer.u32le(0);
  return std::string(base::as_text(header));
}

struct HostileLog {
  std::string bytes;
  std::vector<std::string> intact;  // as `cat` prints them

  void add(const std::string& payload) {
    bytes += raw_frame(payload, static_cast<std::uint32_t>(intact.size()));
    intact.push_back(bytes_json(payload));
  }
};

void put_step_segment(io::SimulatedFileSystem& files, const std::string& bytes) {
  put(files, "/s/format.json", manifest_text({3, k_step_bytes}));
  put(files, "/s/seg_0.bin", bytes);
  ASSERT_TRUE(files.set_size("/s/seg_0.bin", k_step_bytes));
}

void expect_cheap_and_whole(const HostileLog& log) {
  io::SimulatedFileSystem files;
  put_step_segment(files, log.bytes);
  varve::test::CountingFileSystem counted(files);
  const auto view = open_view(counted, "/s");
  ScanRequest request;
  EXPECT_EQ(payloads_of(scan(*view, request).lines), log.intact);
  EXPECT_LT(counted.take_count(), k_few_claims_bytes);
  request.reverse = true;
  auto backwards = payloads_of(scan(*view, request).lines);
  std::ranges::reverse(backwards);
  EXPECT_EQ(backwards, log.intact);
  EXPECT_LT(counted.take_count(), k_few_claims_bytes);
  EXPECT_EQ(verify(*view).report.lost_records, k_claims);
  EXPECT_LT(counted.take_count(), k_few_claims_bytes);
}

TEST(HostileLengths, BetweenIntactFrames) {
  const std::uint32_t most = k_max_payload_bytes;
  for (const std::uint32_t comp_len : {most, most - k_mib}) {
    HostileLog log;
    for (std::uint32_t i = 0; i < k_claims; ++i) {
      log.add("frame " + std::to_string(i));
      log.bytes += claim(most, comp_len);
    }
    log.add("last");
    expect_cheap_and_whole(log);
  }
}

// A frame that is as large as they claim to be is found among them, and what follows it.
TEST(HostileLengths, LargeFramesAreFoundAmongThem) {
  HostileLog log;
  for (std::uint32_t i = 0; i < k_claims; ++i) {
    log.bytes += claim(30 * k_mib, 30 * k_mib);
    log.add(std::string(i % 50 == 0 ? k_mib : 1, static_cast<char>('a' + i % 26)));
    log.add("behind " + std::to_string(i));
  }
  expect_cheap_and_whole(log);
}

// Each leads to another header of that kind, which would prove that its length is right.
TEST(HostileLengths, ThatLeadToEachOther) {
  HostileLog log;
  const std::uint32_t meeting = 8 * k_mib;
  for (std::uint32_t i = 0; i < k_claims; ++i) {
    log.add("frame " + std::to_string(i));
    const auto at = static_cast<std::uint32_t>(log.bytes.size() + k_header_bytes);
    const std::uint32_t length = meeting + i * std::uint32_t{k_header_bytes} - at;
    log.bytes += claim(length, length);
  }
  log.add("last");
  log.bytes += marker();
  log.bytes.resize(meeting);
  for (std::uint32_t i = 0; i < k_claims; ++i) {
    log.bytes += claim(k_max_payload_bytes, k_max_payload_bytes);
  }
  io::SimulatedFileSystem files;
  put_step_segment(files, log.bytes);
  varve::test::CountingFileSystem counted(files);
  EXPECT_EQ(payloads_of(scan(*open_view(counted, "/s")).lines), log.intact);
  EXPECT_LT(counted.take_count(), 4 * k_few_claims_bytes);
}

// Blocks that must be decoded to 51 MB each before they turn out to be bad. They cover bytes of
// their own, so that looking at all of them is no more than reading the file.
TEST(HostileLengths, ExpensiveBlocksCostNoLargeFrameBehindThem) {
  HostileLog log;
  for (std::uint32_t i = 0; i < 32; ++i) {
    log.add("frame " + std::to_string(i));
    log.bytes += expensive_blocks(1);
  }
  log.add("behind the last");
  std::string numbers;
  for (std::uint32_t i = 0; i < 40'000; ++i) {
    numbers += std::to_string(i * i) + ",";
  }
  log.bytes += frame(numbers, 99) + marker();
  log.intact.push_back(bytes_json(numbers));
  io::SimulatedFileSystem files;
  put_step_segment(files, log.bytes);
  EXPECT_EQ(payloads_of(scan(*open_view(files, "/s")).lines), log.intact);
}

}  // namespace
}  // namespace varve::arena::test
