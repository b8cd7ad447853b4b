// SPDX-License-Identifier: MIT OR Apache-2.0
// What an event and a pass of retention cost a recorder, by a stepped clock.
#include <gtest/gtest.h>

#include <chrono>

#include "record/archive/recorded_archive.hpp"
#include "tests/jss/crash_support.hpp"
#include "tests/sim/call_count.hpp"
#include "tests/sim/fixed_environment.hpp"

namespace varve::serve::test {
namespace {

using varve::test::CallCount;

// A recorder that keeps a day, of which the sealed segments of four rows each are the first moment.
struct AgedRecorder {
  explicit AgedRecorder(std::uint64_t sealed) {
    EXPECT_TRUE(jss::Writer::create(files, "/aged"));
    const auto writer = jss::Writer::open(files, "/aged", jss::test::crash_options(1)).value();
    EXPECT_TRUE(jss::test::append_until(*writer, 4 * sealed) && writer->close());
    options.threads = 1;
    options.notify = [](const std::string&) {};
    options.keep.age = std::chrono::days(1);
    options.seal_age = std::chrono::years(1);
    archive = RecordedArchive::open(world, "/aged", options, counters).value();
    EXPECT_TRUE(archive->resume());
  }
  CallCount append_after(std::chrono::nanoseconds time) {
    clock.advance_ns(time.count());
    jss::test::Row row = jss::test::crash_row(counters.last_seq + 1);
    row.witnessed_at = clock.now_us();
    files.set_trace(true);
    EXPECT_TRUE(archive->append(std::array{row.event()}) && archive->make_durable());
    return CallCount::of(files);
  }

  io::FixedEnvironment clock{jss::test::crash_row(1).witnessed_at * 1000};
  io::SimulatedFileSystem files{{.record = false}};
  RecordWorld world{files, clock};
  RecordOptions options;
  RecordCounters counters;
  std::unique_ptr<RecordedArchive> archive;
};

TEST(RetentionCost, APassThatRemovesNothingCostsTheSameAtAnyAge) {
  const auto cost = [](std::uint64_t sealed) {
    AgedRecorder recorder(sealed);
    recorder.append_after(std::chrono::minutes(1));
    recorder.append_after(std::chrono::minutes(1));
    const CallCount steady = recorder.append_after(std::chrono::minutes(1));
    EXPECT_EQ(recorder.counters.segments_removed, 0U);
    // The kept listing does not delay a removal.
    recorder.append_after(std::chrono::days(2));
    EXPECT_EQ(recorder.counters.segments_removed, sealed);
    return steady;
  };
  const CallCount young = cost(5);
  EXPECT_EQ(young.listings, 0U);
  EXPECT_EQ(cost(20), young);
}

}  // namespace
}  // namespace varve::serve::test
