// SPDX-License-Identifier: MIT OR Apache-2.0
// What a salvage of any format rests on: the account of ranges, and the directory that is made
// beside the new store until it is whole.
#include "varve/salvage.hpp"

#include <gtest/gtest.h>

#include <cerrno>

#include "engine/long_holes.hpp"
#include "engine/salvage_output.hpp"
#include "tests/sim/fixed_environment.hpp"
#include "tests/sim/simulated.hpp"

namespace varve::model {
namespace {

SalvageRange range_at(std::uint64_t offset) {
  SalvageRange range;
  range.file = "log";
  range.offset = offset;
  range.length = 10;
  range.unit = "records";
  range.records = 1;
  return range;
}

// How many ranges the report lists of two that follow each other, the second changed so.
template <class Change>
std::size_t listed(Change change) {
  SalvageReport report;
  report.add(range_at(0));
  SalvageRange second = range_at(10);
  change(second);
  report.add(second);
  EXPECT_EQ(report.all_bytes(), 20U);
  return report.ranges.size();
}

TEST(SalvageReport, OnlyNeighboursOfOneKindAreOneRange) {
  EXPECT_EQ(listed([](SalvageRange&) {}), 1U);
  EXPECT_EQ(listed([](SalvageRange& range) { range.fate = Fate::set_aside; }), 2U);
  EXPECT_EQ(listed([](SalvageRange& range) { range.file = "next"; }), 2U);
  EXPECT_EQ(listed([](SalvageRange& range) { range.unit = "frames"; }), 2U);
  EXPECT_EQ(listed([](SalvageRange& range) { range.reason = "crc"; }), 2U);
  EXPECT_EQ(listed([](SalvageRange& range) { range.saved_as = "records.jsonl"; }), 2U);
  EXPECT_EQ(listed([](SalvageRange& range) { range.offset = 11; }), 2U);
}

class SalvageOutputTest : public ::testing::Test {
 protected:
  Result<SalvageOutput> begin(const std::string& target, LostAndFound where) {
    return SalvageOutput::begin(files, environment, target, where);
  }
  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
};

TEST_F(SalvageOutputTest, LostAndFoundStandsWhereTheTargetIsNamed) {
  const std::pair<const char*, const char*> rows[] = {
      {"new", "new.lost+found"}, {"/new", "/new.lost+found"}, {"/a/new", "/a/new.lost+found"}};
  ASSERT_TRUE(files.add_directory("/a"));
  for (const auto& [target, beside] : rows) {
    const auto output = begin(target, LostAndFound::beside);
    ASSERT_TRUE(output) << output.error().text();
    EXPECT_EQ(output->lost_and_found(), beside);
    EXPECT_EQ(begin(target, LostAndFound::inside)->lost_and_found(),
              std::string(target) + "/lost+found");
  }
  EXPECT_EQ(files.paths("/"), std::vector<std::string>{"a/"}) << "nothing unfinished stays";
}

TEST_F(SalvageOutputTest, ATargetBelowAFileIsRefused) {
  ASSERT_TRUE(files.put("/file", {}));
  const auto output = begin("/file/new", LostAndFound::inside);
  ASSERT_FALSE(output);
  EXPECT_EQ(output.error().system_errno, ENOTDIR);
}

// A disk that fails for good leaves the unfinished directory, and no new store.
TEST_F(SalvageOutputTest, WhatCannotBeRemovedStaysUnderItsOwnName) {
  for (const io::CallKind kind : {io::CallKind::open, io::CallKind::list}) {
    {
      const auto output = begin("/new", LostAndFound::inside);
      ASSERT_TRUE(output);
      files.set_fault(io::Fault{0, io::FaultKind::io_error, true, io::mask_of(kind)});
    }
    files.set_fault(std::nullopt);
    EXPECT_FALSE(files.identity_of("/new"));
    const std::vector<std::string> left = files.paths("/");
    ASSERT_FALSE(left.empty());
    EXPECT_TRUE(left.front().find(".new.varve-partial-") != std::string::npos) << left.front();
  }
}

TEST_F(SalvageOutputTest, AFileThatBecameShorterIsNoFileOfZeros) {
  ASSERT_TRUE(files.put("/store", std::vector<std::byte>(100)));
  const auto file = files.open_file("/store", io::OpenMode::read);
  std::vector<std::byte> bytes(20);
  EXPECT_TRUE(reader_of(**file)(bytes, 80));
  ASSERT_TRUE(files.set_size("/store", 90));
  const auto read = reader_of(**file)(bytes, 80);
  ASSERT_FALSE(read);
  EXPECT_EQ(read.error().reason, "changed");
}

TEST(SalvageHoles, ShortOnesAndWhatWasCutOffMeanwhileStayInTheirRange) {
  constexpr std::uint64_t k_step_bytes = std::uint64_t{40} << 20;
  io::SimulatedFileSystem files;
  ASSERT_TRUE(files.put("/log", {}));
  const auto file = files.open_file("/log", io::OpenMode::read_write);
  ASSERT_TRUE(file);
  for (std::uint64_t step = 0; step < 3; ++step) {
    ASSERT_TRUE((*file)->write_at(base::as_bytes("data"), step * k_step_bytes));
  }
  SalvageRange range = range_at(0);
  range.length = 5 * k_step_bytes;
  const auto parts = split_at_long_holes(**file, range);
  ASSERT_TRUE(parts);
  ASSERT_EQ(parts->size(), 1U);
  EXPECT_EQ(parts->front().length, range.length);
  EXPECT_EQ(parts->front().unit, range.unit);
}

}  // namespace
}  // namespace varve::model
