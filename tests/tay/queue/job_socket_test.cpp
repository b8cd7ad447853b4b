// SPDX-License-Identifier: MIT OR Apache-2.0
// Whom the further sockets of a store's owner admit. tests/queue/test_access.py has real users.
#include "tay/queue/server/job_socket.hpp"

#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>

#include "tests/support.hpp"

namespace varve::tay {
namespace {

TEST(JobSocket, AFurtherSocketAdmitsNobodyWhomTheFirstKeepsOut) {
  const varve::test::ScratchDirectory scratch;
  const std::string directory = scratch.path().string();
  const auto further_mode = [&directory](std::uint32_t socket_mode, mode_t directory_mode) {
    EXPECT_EQ(::chmod(directory.c_str(), directory_mode), 0);
    ListenOptions options;
    options.socket_path = directory + "/first";
    options.socket_mode = socket_mode;
    ListeningSocket first;
    ListeningSocket further;
    EXPECT_TRUE(first.open(options, io::FileIdentity()));
    EXPECT_TRUE(further.open_like(first, directory + "/further"));
    return static_cast<unsigned>(std::filesystem::status(further.path()).permissions());
  };
  EXPECT_EQ(further_mode(0600, 0755), 0600U);
  EXPECT_EQ(further_mode(0660, 0705), 0600U);
  if (scratch.path().parent_path() == "/tmp") {  // any other may keep the group out
    EXPECT_EQ(further_mode(0660, 0710), 0660U);
  }
}

}  // namespace
}  // namespace varve::tay
