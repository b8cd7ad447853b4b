// SPDX-License-Identifier: MIT OR Apache-2.0
// A standalone log at /log, its consumers, and what they cost.
#pragma once

#include "arena/log/consumer.hpp"
#include "tests/arena/short_log.hpp"

namespace varve::arena::test {

inline constexpr io::CallMask k_sync_calls =
    io::mask_of(io::CallKind::sync) | io::mask_of(io::CallKind::directory_sync);

inline Result<std::unique_ptr<Journal>> open_standalone(io::FileSystem& files,
                                                        std::uint64_t segment_bytes = 10'000) {
  JournalOptions options = quiet_options();
  options.standalone = true;
  options.segment_bytes = segment_bytes;
  options.reserve_bytes = 0;
  return Journal::open_or_create(files, "/log", options);
}

inline std::unique_ptr<Consumer> open_consumer(io::FileSystem& files, const std::string& name) {
  auto consumer = Consumer::open(files, "/log", name);
  EXPECT_TRUE(consumer) << consumer.error().text();
  return std::move(consumer).value();
}

// Commits up to `count` records, and returns their numbers.
inline RecordNumbers take(Consumer& consumer, std::uint64_t count) {
  std::uint64_t taken = 0;
  while (taken < count) {
    const auto batch = consumer.read_batch(count - taken);
    EXPECT_TRUE(batch) << batch.error().text();
    if (!batch || batch->empty()) {
      break;
    }
    taken += batch->size();
    EXPECT_TRUE(consumer.commit());
  }
  return {consumer.place() - taken, consumer.place()};
}

inline std::size_t calls_of(io::SimulatedFileSystem& files, io::CallMask kinds, const auto& work) {
  files.set_trace(true);
  EXPECT_TRUE(work());
  return static_cast<std::size_t>(std::ranges::count_if(
      files.trace(),
      [kinds](const io::Call& call) { return (io::mask_of(call.kind) & kinds) != 0; }));
}

}  // namespace varve::arena::test
