// SPDX-License-Identifier: MIT OR Apache-2.0
// A format that remembers gives what one that does not gives, whatever happened to the archive in
// between; and it reads less.
#include <algorithm>

#include "jss/read/archive_memory.hpp"
#include "model/descriptor.hpp"
#include "tests/jss/generated_rows.hpp"
#include "tests/jss/view_support.hpp"
#include "tests/sim/simulated.hpp"
#include "varve/jss.hpp"

namespace varve::jss {
namespace {

class ArchiveMemoryTest : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(Writer::create(files_, "/a")); }

  std::unique_ptr<Writer> writer() {
    WriterOptions options;
    options.block_rows = 20;
    auto writer = Writer::open(files_, "/a", options);
    EXPECT_TRUE(writer);
    return *std::move(writer);
  }
  void append(Writer& writer, int rows) {
    for (int i = 0; i < rows; ++i) {
      const test::Row row = rows_.next();
      dids_.push_back(row.did);
      EXPECT_TRUE(writer.append(row.event()));
    }
    EXPECT_TRUE(writer.sync());
  }
  std::vector<Predicate> questions() {
    std::vector<Predicate> out(12);
    const std::uint64_t last = dids_.size();
    out[1].seq_first = last - 5;
    out[2].seq_first = last / 2;
    out[2].seq_last = last / 2 + 3;
    out[3].since_us = 1'783'000'000'000'000 + static_cast<std::int64_t>(911 * (last - 30));
    out[4].until_us = 1'783'000'000'000'000 + 911 * 30;
    out[5].terms = {{"did", dids_[last - 7]}};
    out[6].terms = {{"did", "did:plc:nowherenowherenowherenow"}};
    out[7].terms = {{"collection", "app.bsky.graph.*"}, {"did", dids_[last / 3]}};
    out[8].terms = {{"collection", "org.example.nothing"}};
    out[9].terms = {{"collection", "org.example.nothing"}, {"kind", "commit"}};
    out[10].terms = {{"kind", "account"}};
    out[11].terms = {{"kind", "identity"}, {"kind", "delete"}};
    return out;
  }
  test::Scanned ask(const Format& format, const Predicate& predicate) {
    auto view = format.open(files_, "/a", {});
    if (!view) {
      throw std::runtime_error(view.error().text());
    }
    ScanRequest request;
    request.predicate = predicate;
    request.threads = 1;
    return test::scan_lines(**view, request);
  }
  void expect_same(const char* when) {
    const auto all = questions();
    for (std::size_t i = 0; i < all.size(); ++i) {
      EXPECT_EQ(ask(*remembering_, all[i]).lines, ask(format(), all[i]).lines)
          << when << ", question " << i;
    }
    const auto info = [&](const Format& of) { return (*of.open(files_, "/a", {}))->info(); };
    const auto known = info(*remembering_);
    const auto plain = info(format());
    ASSERT_TRUE(known && plain);
    EXPECT_EQ(known->records, plain->records) << when;
    EXPECT_EQ(known->last_seq, plain->last_seq) << when;
    EXPECT_EQ(known->last_time_us, plain->last_time_us) << when;
    EXPECT_EQ(known->compression_ratio, plain->compression_ratio) << when;
  }
  std::size_t reads(const Format& format, const Predicate& predicate) {
    files_.set_trace(true);
    ask(format, predicate);
    const auto trace = files_.trace();
    files_.set_trace(false);
    return static_cast<std::size_t>(std::ranges::count(trace, io::CallKind::read, &io::Call::kind));
  }

  io::SimulatedFileSystem files_;
  test::RowMaker rows_{11, 300};
  std::vector<std::string> dids_;
  std::unique_ptr<const Format> remembering_ = format().descriptor().make_remembering();
};

TEST_F(ArchiveMemoryTest, AnswersStayTheSameWhileTheArchiveChanges) {
  auto writing = writer();
  for (int round = 0; round < 4; ++round) {
    append(*writing, 90);
    expect_same("appended");
  }
  ASSERT_TRUE(writing->seal());
  expect_same("sealed");
  append(*writing, 100);
  expect_same("the next segment");
  ASSERT_TRUE(writing->close());

  // The last block is cut, and others are written in its place.
  const std::string active = "/a/seg_0000000001.jss";
  const auto whole = files_.get(active);
  ASSERT_TRUE(whole);
  ASSERT_TRUE(files_.set_size(active, whole->size() - 10));
  expect_same("torn");
  append(*writer(), 50);
  expect_same("written anew");

  // A hurt block is told to each who needs it; and to all whom nobody told before what was in it.
  auto hurt = *files_.get(active);
  hurt[300] ^= std::byte{0x40};
  ASSERT_TRUE(files_.put(active, hurt));
  Predicate there;
  there.seq_first = 361;
  there.seq_last = 365;
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(ask(*remembering_, there).findings.size(), 1U);
  }
  remembering_ = format().descriptor().make_remembering();
  for (int i = 0; i < 2; ++i) {
    expect_same("hurt");
    EXPECT_EQ(ask(*remembering_, questions()[1]).findings.size(), 1U);
  }
}

TEST_F(ArchiveMemoryTest, ForgetsTheFootersOfRemovedSegments) {
  auto writing = Writer::open(files_, "/a", {.block_rows = 20, .rotation_bytes = 2000});
  ASSERT_TRUE(writing);
  append(**writing, 300);
  const auto memory = std::make_shared<ArchiveMemory>(1 << 20);
  const auto archive = Archive::open(files_, "/a", memory);
  ASSERT_TRUE(archive && (*archive)->open_segment(0, {}) && (*archive)->open_segment(1, {}));
  const std::vector<Member>& members = (*archive)->members();
  ASSERT_NE(memory->footer(members[0]), nullptr);
  ASSERT_TRUE((*files_.open_directory("/a"))->remove_file(members[0].label));
  ASSERT_TRUE((*archive)->as_it_is_now());
  EXPECT_EQ(memory->footer(members[0]), nullptr);
  EXPECT_NE(memory->footer(members[1]), nullptr);
}

TEST_F(ArchiveMemoryTest, WhatIsKnownIsNotReadAgain) {
  const auto writing = writer();
  append(*writing, 2000);
  ASSERT_TRUE(writing->seal());
  append(*writing, 2000);
  const auto all = questions();
  for (const std::size_t question : {1U, 2U, 6U, 9U}) {
    ask(*remembering_, all[question]);
    EXPECT_LT(reads(*remembering_, all[question]) + 80, reads(format(), all[question]))
        << "question " << question;
  }
}

}  // namespace
}  // namespace varve::jss
