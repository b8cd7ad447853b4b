// SPDX-License-Identifier: MIT OR Apache-2.0
// A client that retention overtakes.
#include <gmock/gmock.h>

#include "tests/serve/stream_support.hpp"

namespace varve::serve::test {
namespace {

// The rows, and the last message, of a client during whose first row so many segments are removed.
std::pair<std::vector<std::uint64_t>, std::string> read_while_removing(int segments) {
  TestArchive archive;
  for (int i = 0; i < 4; ++i) {
    archive.append(10);
    EXPECT_TRUE(archive.writer->seal());
  }
  const auto service = open_service(archive.path);
  FakeClient client(*service, v2, "cursor=1", 40, [&] {
    for (int i = 0; i < segments; ++i) {
      std::filesystem::remove(archive.path / ("seg_000000000" + std::to_string(i) + ".jss"));
    }
  });
  client.join();
  return {seqs_of(client.socket), client.socket.sent().back().data};
}

TEST(StreamGap, TheRemovalOfSentRowsGoesUnnoticed) {
  EXPECT_EQ(read_while_removing(1).first, range(1, 40));
}

TEST(StreamGap, TheRemovalOfUnsentRowsEndsTheStream) {
  const auto [seqs, last] = read_while_removing(3);
  EXPECT_EQ(seqs.size(), 11U);
  EXPECT_THAT(last, testing::HasSubstr("records 11 to 30 are missing"));
}

}  // namespace
}  // namespace varve::serve::test
