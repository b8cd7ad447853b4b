// SPDX-License-Identifier: MIT OR Apache-2.0
// A disk or a copy that put whole blocks of a segment into the wrong place: each record that they
// did not hit is still found. VARVE_SEED names the only seed to run.
#include <algorithm>
#include <random>
#include <set>

#include "tests/from_environment.hpp"
#include "tests/tay/segment_bytes.hpp"

namespace varve::tay {
namespace {

using test::header;
using varve::test::from_environment;

struct Placed {
  std::size_t at = 0;
  std::size_t end = 0;
};

struct Made {
  Bytes bytes;
  std::vector<Placed> records;  // with the sequences from 1 on
};

Made make_segment(std::mt19937_64& random) {
  static constexpr std::size_t k_payloads[] = {1, 100, 1000, 5000};
  const std::size_t typical = k_payloads[random() % std::size(k_payloads)];
  const std::size_t count = 20 + random() % 200;
  Made out{header(1, 1), {}};
  for (std::size_t i = 0; i < count; ++i) {
    const std::size_t at = out.bytes.size();
    const Bytes payload(typical / 2 + random() % typical, std::byte(random()));
    EXPECT_FALSE(encode_record(200, 1, i + 1, payload, out.bytes));
    out.records.push_back({at, out.bytes.size()});
  }
  out.bytes = test::sealed(out.bytes, count);
  return out;
}

void misplace_blocks(std::mt19937_64& random, Bytes& bytes) {
  const std::size_t block = random() % 2 == 0 ? 512 : 4096;
  const std::size_t blocks = (bytes.size() - k_footer_bytes) / block;  // the footer stays
  const Bytes before = bytes;
  for (std::size_t left = 1 + random() % 3; left != 0 && blocks > 1; --left) {
    const std::size_t to = 1 + random() % (blocks - 1);  // the header's block stays
    const auto from = before.begin() + static_cast<std::ptrdiff_t>(random() % blocks * block);
    std::copy_n(from, block, bytes.begin() + static_cast<std::ptrdiff_t>(to * block));
  }
}

void check(std::uint64_t seed) {
  std::mt19937_64 random(seed);
  const Made made = make_segment(random);
  Bytes bytes = made.bytes;
  misplace_blocks(random, bytes);
  if (seed % 2 == 0) {
    const Placed& hurt = made.records[random() % made.records.size()];
    bytes[hurt.at + random() % (hurt.end - hurt.at)] ^= std::byte{1};
  }
  io::SimulatedFileSystem files;
  ASSERT_TRUE(files.put("/s/" + segment_name(1), bytes));
  LogPassOptions options;
  options.policy = Policy::report;
  const auto [segment, log] = test::pass_over(files, 1, options);
  std::set<std::uint64_t> met;
  std::string missed;
  for (const LogRun& run : segment.runs) {
    for (std::uint64_t i = 0; i < run.count; ++i) {
      met.insert(run.first_sequence + i);
    }
  }
  for (std::size_t i = 0; i < made.records.size(); ++i) {
    const Placed& record = made.records[i];
    const bool whole = std::equal(made.bytes.begin() + static_cast<std::ptrdiff_t>(record.at),
                                  made.bytes.begin() + static_cast<std::ptrdiff_t>(record.end),
                                  bytes.begin() + static_cast<std::ptrdiff_t>(record.at));
    missed += whole && !met.contains(i + 1) ? ' ' + std::to_string(i + 1) : "";
  }
  EXPECT_EQ(missed, "");
  EXPECT_EQ(log.totals.lost, made.records.size() - met.size());
}

TEST(MisplacedBlock, HidesNoRecordThatItDidNotHit) {
  const std::uint64_t only = from_environment("VARVE_SEED", 0);
  const std::uint64_t rounds = only == 0 ? varve::test::scaled(300) : 1;
  for (std::uint64_t i = 0; i < rounds; ++i) {
    const std::uint64_t seed = only == 0 ? i + 1 : only;
    SCOPED_TRACE("again with VARVE_SEED=" + std::to_string(seed));
    check(seed);
  }
}

}  // namespace
}  // namespace varve::tay
