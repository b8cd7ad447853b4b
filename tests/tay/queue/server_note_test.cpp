// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/files/server_note.hpp"

#include <gtest/gtest.h>

#include "base/bytes.hpp"
#include "tests/tay/crash_checks.hpp"
#include "tests/tay/queue_fixtures.hpp"

namespace varve::tay::test::queues {
namespace {

class ServerNoteTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(JobStore::open_or_create(files, k_root, queue_options(environment)));
    root = files.open_directory(k_root).value();
  }
  std::string refusal(std::string_view token = "1:2") const {
    const auto note = read_server_note(*root, token);
    return note ? "" : note.error().reason;
  }

  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  std::unique_ptr<io::Directory> root;
};

TEST_F(ServerNoteTest, OutlastsAPowerFailureWithTheLimitsButNothingThatCreatesOrCompacts) {
  ASSERT_TRUE(write_server_note(*root, "1:2", {std::nullopt, false, 1, {}}));
  ASSERT_TRUE(write_server_note(
      *root, "1:2",
      {33, true, 500, {{"backlog-bytes", "4G"}, {"create", ""}, {"retention", "1d"}}}));
  root.reset();
  files.cut_power(1);
  root = files.open_directory(k_root).value();
  const ServerNote note = read_server_note(*root, "1:2").value();
  EXPECT_EQ(note.socket_group, 33U);
  EXPECT_TRUE(note.crash_counts_as_attempt);
  EXPECT_EQ(note.schedule_timeout_ms, 500U);
  EXPECT_EQ(note.options, (OptionMap{{"backlog-bytes", "4G"}}));
}

TEST_F(ServerNoteTest, CountsOnlyIfItIsCompleteAndNamesThisStore) {
  EXPECT_EQ(refusal(), "no_server_note");
  ASSERT_TRUE(write_server_note(*root, "1:2", {std::nullopt, false, 1, {}}));
  EXPECT_EQ(refusal(), "");
  EXPECT_EQ(refusal("1:3"), "no_server_note");
  const auto file = root->open_file(k_server_note_name, io::OpenMode::read_write).value();
  for (std::uint64_t size = file->identity().value().size_bytes - 1; size-- > 0;) {
    ASSERT_TRUE(file->truncate(size));
    EXPECT_EQ(refusal(), "no_server_note") << size;
  }
  for (const std::string_view text :
       {"[]", "7", R"({"store":"1:2"})", R"({"store":1,"options":2})"}) {
    ASSERT_TRUE(file->truncate(0) && file->write_at(base::as_bytes(text), 0));
    EXPECT_EQ(refusal(), "no_server_note") << text;
  }
}

}  // namespace
}  // namespace varve::tay::test::queues
