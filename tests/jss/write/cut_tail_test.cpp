// SPDX-License-Identifier: MIT OR Apache-2.0
// What writers cut off the end of a segment is told and, where it may have been rows, kept.
#include "tests/jss/crash_support.hpp"
#include "tests/jss/network_files.hpp"

namespace varve::jss::test {
namespace {

constexpr const char* k_cut_file = "/a/seg_0000000000.jss";
constexpr std::size_t k_hurt_bytes = 12;

class CutTail : public ::testing::Test {
 protected:
  // An archive of two blocks. The first bytes of the last one are hurt, so that it looks like one
  // that was never wholly written.
  void SetUp() override {
    ASSERT_TRUE(Writer::create(files, "/a"));
    std::size_t begin = 0;
    for (const std::uint64_t last : {4, 8}) {
      begin = files.get(k_cut_file).value().size();
      auto writer = Writer::open(files, "/a", crash_options());
      ASSERT_TRUE(writer && append_until(**writer, last) && (*writer)->close());
    }
    base::Bytes bytes = files.get(k_cut_file).value();
    std::fill_n(bytes.begin() + static_cast<long>(begin), k_hurt_bytes, std::byte{0xBE});
    ASSERT_TRUE(files.put(k_cut_file, bytes));
    rows_end = begin;
    tail.assign(bytes.begin() + static_cast<long>(begin), bytes.end());
  }
  void expect_told(std::span<const WriteReport::Action> actions) const {
    ASSERT_EQ(actions.size(), 2U);
    EXPECT_TRUE(actions[0].what.starts_with("save a copy in seg_0000000000.jss.lost+found"));
    EXPECT_EQ(actions[1].what, "truncate");
    for (const WriteReport::Action& action : actions) {
      EXPECT_EQ(action.file, "seg_0000000000.jss");
      EXPECT_EQ(action.offset, rows_end);
      EXPECT_EQ(action.length, tail.size());
    }
  }
  void expect_saved() {
    EXPECT_EQ(files.get(k_cut_file).value().size(), rows_end);
    const auto saved = files.paths("/a/seg_0000000000.jss.lost+found");
    ASSERT_EQ(saved.size(), 1U);
    const std::string name = io::split_path(saved[0]).name;
    EXPECT_TRUE(name.starts_with(std::to_string(rows_end) + "-")) << name;
    EXPECT_EQ(files.get("/a/seg_0000000000.jss.lost+found/" + name).value(), tail);
    EXPECT_EQ(Sight::of(files, "/a").lines, crash_lines(4));
  }

  io::SimulatedFileSystem files;
  std::uint64_t rows_end = 0;
  base::Bytes tail;
};

TEST_F(CutTail, IsSavedAndToldByAppend) {
  const auto appender = format().open_appender(files, "/a", {});
  ASSERT_TRUE(appender) << appender.error().text();
  expect_told((*appender)->opening());
  expect_saved();
}

TEST_F(CutTail, IsSavedAndToldByRecover) {
  WriteRequest request;
  request.dry_run = true;
  const std::uint64_t before = files.hash();
  const auto rehearsed = format().recover(files, "/a", request);
  ASSERT_TRUE(rehearsed) << rehearsed.error().text();
  expect_told(rehearsed->actions);
  EXPECT_EQ(files.hash(), before);
  const auto report = format().recover(files, "/a", {});
  ASSERT_TRUE(report) << report.error().text();
  expect_told(report->actions);
  expect_saved();
}

TEST_F(CutTail, ZerosAreToldOnly) {
  std::fill(tail.begin(), tail.end(), std::byte{0});
  base::Bytes bytes = files.get(k_cut_file).value();
  std::copy(tail.begin(), tail.end(), bytes.begin() + static_cast<long>(rows_end));
  ASSERT_TRUE(files.put(k_cut_file, bytes));
  const auto appender = format().open_appender(files, "/a", {});
  ASSERT_TRUE(appender) << appender.error().text();
  ASSERT_EQ((*appender)->opening().size(), 1U);
  EXPECT_EQ((*appender)->opening()[0].what, "truncate");
  EXPECT_EQ(files.paths("/a").size(), 1U);
}

TEST_F(CutTail, NothingIsCutWhereTheDiskIsFull) {
  const std::uint64_t before = files.hash();
  files.set_fault(io::Fault{.kind = io::FaultKind::no_space,
                            .calls = io::mask_of(io::CallKind::make_directory)});
  const auto refused = format().recover(files, "/a", {});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().system_errno, ENOSPC);
  EXPECT_EQ(files.hash(), before);
}

// Recovery needs no more than the segment itself.
TEST_F(CutTail, IsCutWhereNothingMayBeMadeBesideIt) {
  const base::Bytes torn = files.get(k_cut_file).value();
  for (const int why : {EACCES, EPERM, EROFS}) {
    ASSERT_TRUE(files.put(k_cut_file, torn));
    NetworkFiles network(files, why);
    const auto report = format().recover(network, "/a", {});
    ASSERT_TRUE(report) << report.error().text();
    ASSERT_EQ(report->actions.size(), 2U);
    EXPECT_TRUE(report->actions[0].what.starts_with("could not save a copy in"));
    EXPECT_EQ(Sight::of(files, "/a").lines, crash_lines(4));
  }
}

class JssRecover : public ::testing::Test {
 protected:
  void make_sealed(const std::string& path) {
    ASSERT_TRUE(Writer::create(files, path));
    auto writer = Writer::open(files, path, crash_options());
    ASSERT_TRUE(writer && append_until(**writer, 8) && (*writer)->seal());
  }
  void hurt(const std::string& path, std::size_t offset) {
    base::Bytes bytes = files.get(path).value();
    bytes[offset] ^= std::byte{1};
    ASSERT_TRUE(files.put(path, bytes));
  }
  std::optional<ErrorCode> refusal(const std::string& path, const WriteRequest& request = {}) {
    const std::uint64_t before = files.hash();
    const auto refused = format().recover(files, path, request);
    EXPECT_EQ(files.hash(), before);
    return refused ? std::nullopt : std::optional(refused.error().code);
  }

  io::SimulatedFileSystem files;
};

// What is hurt in a sealed segment is nothing that recovery mends, and no store to be called sound.
TEST_F(JssRecover, RefusesASealedFileWithAHurtBlock) {
  make_sealed("/a.jss");
  EXPECT_TRUE(format().recover(files, "/a.jss", {}));
  hurt("/a.jss", k_first_frame_offset + 40);
  EXPECT_EQ(refusal("/a.jss"), ErrorCode::damaged);
}

TEST_F(JssRecover, RefusesAnArchiveWithAHurtBlock) {
  make_sealed("/a");
  EXPECT_TRUE(format().recover(files, "/a", {}));
  hurt(k_cut_file, k_first_frame_offset + 40);
  EXPECT_EQ(refusal("/a"), ErrorCode::damaged);
}

TEST_F(JssRecover, TellsOfALivingWriterFirst) {
  make_sealed("/a");
  auto writer = Writer::open(files, "/a", crash_options());
  ASSERT_TRUE(writer && append_until(**writer, 12) && (*writer)->sync());
  hurt(k_cut_file, files.get(k_cut_file).value().size() - 1);
  EXPECT_EQ(refusal("/a"), ErrorCode::locked);
}

TEST_F(JssRecover, KeepsToTheMemoryLimit) {
  make_sealed("/a.jss");
  WriteRequest request;
  request.max_memory_bytes = 256;
  EXPECT_EQ(refusal("/a.jss", request), ErrorCode::unsupported);
}

}  // namespace
}  // namespace varve::jss::test
