// SPDX-License-Identifier: MIT OR Apache-2.0
// An archive on a network file system.
#include "tests/jss/network_files.hpp"

#include "tests/jss/crash_support.hpp"

namespace varve::jss::test {
namespace {

TEST(JssNetworkFiles, ALeftoverDoesNotStopAnArchive) {
  io::SimulatedFileSystem server;
  NetworkFiles files(server);
  ASSERT_TRUE(Writer::create(files, "/a"));
  std::uint64_t rows = 0;
  for (const std::string leftover : {"seg_0000000001.jss.tmp", "seg_0000000000.jss.tmp"}) {
    ASSERT_TRUE(server.put("/a/" + leftover, {}));
    auto writer = Writer::open(files, "/a", crash_options());
    ASSERT_TRUE(writer) << writer.error().text();
    rows += 4;
    ASSERT_TRUE(append_until(**writer, rows));
    const auto sealed = (*writer)->seal();
    ASSERT_TRUE(sealed) << sealed.error().text();
    EXPECT_FALSE(server.get("/a/" + leftover));
  }
  const auto compacted = format().compact(files, "/a", {});
  EXPECT_TRUE(compacted) << compacted.error().text();
}

}  // namespace
}  // namespace varve::jss::test
