// SPDX-License-Identifier: MIT OR Apache-2.0
// Rows that have left the files must also leave the blocks that the server keeps in memory.
#include <gtest/gtest.h>

#include "jss/format.hpp"
#include "stream_support.hpp"

namespace varve::serve {
namespace {

TEST(StreamRewrite, ANewClientGetsNoRowThatCompactionRemoved) {
  for (const bool sealed : {false, true}) {
    test::TestArchive archive;
    const auto service = test::open_service(archive.path);
    test::TestArchive::append_to(*archive.writer, 20, 1);
    ASSERT_TRUE(archive.writer->flush());
    ASSERT_TRUE(!sealed || archive.writer->seal());
    archive.append(2);  // deletes both records
    test::FakeClient before(*service, test::v2, "cursor=1", 22);
    before.join();
    ASSERT_EQ(test::seqs_of(before.socket), test::range(1, 22));

    archive.writer.reset();
    ASSERT_TRUE(jss::format().compact(io::posix_file_system(), archive.path.string(), {}));
    test::FakeClient after(*service, test::v2, "cursor=1", SIZE_MAX, {}, 22);
    after.join();
    EXPECT_EQ(test::seqs_of(after.socket), test::range(21, 22)) << sealed;
  }
}

}  // namespace
}  // namespace varve::serve
