// SPDX-License-Identifier: MIT OR Apache-2.0
// What an appended event costs the tail of an archive.
#include <gtest/gtest.h>

#include "jss/codec/names.hpp"
#include "stream_support.hpp"
#include "tests/sim/call_count.hpp"

namespace varve::serve {
namespace {

// The number of idle polls depends on the machine, so the calls are judged by what they touch.
TEST(StreamTailCost, AnEventNeitherListsTheArchiveNorTouchesItsMiddle) {
  constexpr int k_sealed = 6;
  io::SimulatedFileSystem files;
  ASSERT_TRUE(jss::Writer::create(files, "/archive"));
  const auto writer = jss::Writer::open(files, "/archive", {.threads = 1}).value();
  const auto append = [&] {
    test::TestArchive::append_to(*writer, 1);
    EXPECT_TRUE(writer->flush());
  };
  for (int sealed = 0; sealed < k_sealed; ++sealed) {
    append();
    ASSERT_TRUE(writer->seal());
  }
  append();
  StreamTail tail(StreamArchive::open(files, "/archive").value(),
                  {.poll = std::chrono::milliseconds(1)});
  ASSERT_TRUE(tail.start());
  const std::uint64_t lineage = tail.view().lineage;
  const auto deliver_event = [&] {
    const std::uint64_t seq = writer->next_seq();
    append();
    EXPECT_EQ(tail.next(lineage, seq, std::chrono::minutes(1)).kind, StreamTail::News::Kind::block);
  };
  files.set_trace(true);
  deliver_event();
  deliver_event();
  EXPECT_EQ(varve::test::CallCount::of(files).listings, 0U);
  for (const io::Call& call : files.trace()) {
    EXPECT_FALSE(call.path.ends_with(*jss::segment_name(k_sealed / 2)));
  }

  ASSERT_TRUE(writer->seal());
  deliver_event();
  EXPECT_EQ(tail.view().segments->members().back().number, k_sealed + 1U);
}

}  // namespace
}  // namespace varve::serve
