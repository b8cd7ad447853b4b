// SPDX-License-Identifier: MIT OR Apache-2.0
#include <gtest/gtest.h>

#include <cstdint>
#include <filesystem>
#include <string>

#include "tests/support.hpp"
#include "varve/store.hpp"

namespace varve::test {
namespace {

// The first compaction removes single files, and the second a generation's directory.
TEST(ArenaCompactReport, GivesTheSizeOfWhatItRemovesAsTheDryRunDoes) {
  const ScratchDirectory scratch;
  const std::string store = (scratch / "store").string();
  ASSERT_EQ(run_tool({"init", "--format", "arena", store}).exit_code, 0);
  const auto removed_bytes = [&](bool dry_run) {
    WriteRequest request;
    request.dry_run = dry_run;
    const WriteReport report =
        find_format("arena")->compact(io::posix_file_system(), store, request).value();
    std::uint64_t bytes = 0;
    for (const auto& [file, what, offset, length] : report.actions) {
      if (what == "remove") {
        EXPECT_EQ(std::filesystem::exists(scratch / "store" / file), dry_run) << file;
        bytes += length;
      }
    }
    return bytes;
  };
  for (int round = 0; round < 2; ++round) {
    const std::uint64_t planned = removed_bytes(true);
    EXPECT_GT(planned, 0U);
    EXPECT_EQ(removed_bytes(false), planned);
  }
}

}  // namespace
}  // namespace varve::test
