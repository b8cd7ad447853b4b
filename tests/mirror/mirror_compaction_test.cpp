// SPDX-License-Identifier: MIT OR Apache-2.0
// Mirrors of an archive that is compacted before or while they are made.

#include <atomic>
#include <format>
#include <functional>

#include "jss/read/snapshot_plan.hpp"
#include "tests/mirror/mirror_support.hpp"

namespace varve::serve::test {
namespace {

using varve::test::read_file;
using varve::test::write_file;
using SegmentFate = MirroredSegment::Fate;

class MirrorBesideCompaction : public MirrorTest {
 protected:
  // Mirrors, and does something when the third part is asked for. One part at a time, so that those
  // behind it come after what is done.
  MirrorReport mirror_while(const std::function<void()>& act) {
    std::atomic<int> parts = 0;
    server_.tamper([&](const Asked& asked, Answer&) {
      if (asked.service == "getSegment" && ++parts == 3) {
        act();
      }
    });
    MirrorOptions options = small_parts();
    options.parts_at_once = 1;
    MirrorReport report = mirror(std::move(options));
    EXPECT_GE(parts, 3);
    server_.tamper({});
    return report;
  }
  void compact() { EXPECT_TRUE(jss::compact(io::posix_file_system(), archive_.string())); }
  // Every eighth record anew, in a segment of its own: a compaction then changes all before it.
  void update_some(unsigned which) {
    const auto writer = jss::Writer::open(io::posix_file_system(), archive_.string());
    ASSERT_TRUE(writer);
    const ArchiveShape shape;
    jss::test::RowMaker rows(shape.seed, 60);
    for (unsigned i = 0; i < shape.segments * shape.rows; ++i) {
      jss::test::Row row = rows.next();
      if (row.kind == 1 && i % 8 == which) {
        row.kind = 2;
        ASSERT_TRUE((*writer)->append(row.event()));
      }
    }
    ASSERT_TRUE((*writer)->seal());
    ASSERT_TRUE((*writer)->close());
  }
};

TEST_F(MirrorTest, CompactedSegmentsAreReplaced) {
  mirror();
  ASSERT_TRUE(jss::compact(io::posix_file_system(), archive_.string()));
  const MirrorReport report = mirror();
  EXPECT_FALSE(report.changes.empty());
  for (const MirroredSegment& change : report.changes) {
    EXPECT_EQ(change.fate, SegmentFate::replaced);
  }
  expect_same();
}

TEST_F(MirrorBesideCompaction, CompactionInTheMiddleOfADownloadBeginsItAgain) {
  mirror_while([&] { compact(); });
  mirror();
  expect_same();
}

// Its rows were dropped for those of a segment that the round did not know.
TEST_F(MirrorBesideCompaction, ASegmentThatCameCompactedBringsTheNewerOnes) {
  const MirrorReport report = mirror_while([&] {
    const auto writer = jss::Writer::open(io::posix_file_system(), archive_.string());
    ASSERT_TRUE(writer);
    const jss::test::Row row = jss::test::RowMaker(9).next();
    ASSERT_TRUE((*writer)->append(row.event()));
    ASSERT_TRUE((*writer)->seal());
    ASSERT_TRUE((*writer)->close());
    compact();
  });
  expect_same();
  EXPECT_TRUE(fs::exists(copy_ / "seg_0000000004.jss"));
  EXPECT_EQ(report.segments, 5U);
  EXPECT_EQ(report.changes.size(), 5U);
  EXPECT_EQ(report.present, 0U);
}

TEST_F(MirrorBesideCompaction, WhatFailedAtFirstAndCameThenHasNotFailed) {
  mirror();
  const fs::path compacted = scratch_ / "compacted";
  fs::copy(archive_, compacted);
  write_all_again(compacted);
  ASSERT_TRUE(jss::compact(io::posix_file_system(), compacted.string()));
  std::string hurt = read_file(compacted / names()[0]);
  hurt[270] ^= 4;  // in its first block
  write_file(archive_ / names()[0], hurt);
  fs::remove(copy_ / names()[3]);
  const MirrorReport report = mirror_while([&] {
    for (const std::string& name : names()) {
      fs::rename(compacted / name, archive_ / name);
    }
  });
  expect_same();
  ASSERT_FALSE(report.changes.empty());
  EXPECT_EQ(report.changes[0].name, names()[0]);
  EXPECT_EQ(report.changes[0].fate, SegmentFate::replaced);
}

// Their newest rows are in a segment that cannot be had, their old ones only in the copy.
TEST_F(MirrorBesideCompaction, RecordsWhoseNewRowsCannotBeHadAreKept) {
  mirror();
  const auto before = live_records(io::posix_file_system(), copy_);
  ASSERT_GT(before.size(), 500U);
  write_all_again(archive_);
  compact();
  const fs::path newest = archive_ / "seg_0000000004.jss";
  const std::string whole = read_file(newest);
  std::string hurt = whole;
  hurt[900] ^= 4;
  write_file(newest, hurt);
  const MirrorReport report = mirror();
  EXPECT_EQ(live_records(io::posix_file_system(), copy_), before);
  ASSERT_EQ(report.changes.size(), 5U);
  EXPECT_EQ(report.changes[0].fate, SegmentFate::waiting);
  EXPECT_EQ(report.changes[4].fate, SegmentFate::failed);

  write_file(newest, whole);
  EXPECT_EQ(mirror().changes[0].fate, SegmentFate::replaced);
  expect_same();
}

// A slow line: whatever is fetched was compacted since it was listed.
TEST_F(MirrorBesideCompaction, SegmentsThatChangeAgainAndAgainAreAllReplaced) {
  mirror();
  const auto before = live_records(io::posix_file_system(), copy_);
  update_some(0);
  compact();
  unsigned compactions = 1;
  server_.tamper([&](const Asked& asked, Answer&) {
    if (asked.service == "listSegments" && compactions < 8) {
      update_some(compactions++);
      compact();
    }
  });
  const MirrorReport report = mirror();
  EXPECT_GT(compactions, 1U);
  EXPECT_FALSE(report.error) << report.error->text();
  ASSERT_GT(report.changes.size(), 4U);
  for (std::size_t i = 0; i < 4; ++i) {
    EXPECT_EQ(report.changes[i].fate, SegmentFate::replaced) << report.changes[i].name;
  }
  const auto after = live_records(io::posix_file_system(), copy_);
  for (const std::string& record : before) {
    EXPECT_NE(std::ranges::find(after, record), after.end()) << record;
  }
}

TEST_F(MirrorBesideCompaction, AForeignSegmentOfAnEarlierGenerationHoldsNothingUp) {
  fs::create_directories(copy_);
  fs::copy_file(archive_ / names()[3], copy_ / names()[3]);
  mirror();
  write_all_again(archive_);
  compact();
  const MirrorReport report = mirror();
  ASSERT_EQ(report.changes.size(), 5U);
  EXPECT_EQ(report.changes[0].fate, SegmentFate::replaced);
  EXPECT_EQ(report.changes[3].fate, SegmentFate::foreign);

  // Half of one may lack the rows for which others were dropped.
  fs::resize_file(copy_ / names()[3], fs::file_size(copy_ / names()[3]) / 2);
  update_some(0);
  compact();
  EXPECT_EQ(mirror().changes[0].fate, SegmentFate::waiting);
}

TEST_F(MirrorBesideCompaction, AMissingSegmentHoldsUpOnlyThoseBeforeIt) {
  mirror();
  write_all_again(archive_);
  compact();
  fs::remove(copy_ / names()[1]);
  std::string hurt = read_file(archive_ / names()[1]);
  hurt[270] ^= 4;  // in its first block
  write_file(archive_ / names()[1], hurt);
  const MirrorReport report = mirror();
  ASSERT_EQ(report.changes.size(), 5U);
  EXPECT_EQ(report.changes[0].fate, SegmentFate::waiting);
  EXPECT_EQ(report.changes[1].fate, SegmentFate::failed);
  EXPECT_EQ(report.changes[2].fate, SegmentFate::replaced);
  EXPECT_EQ(report.changes[3].fate, SegmentFate::replaced);
}

TEST_F(MirrorTest, ADownloadFromBeforeACompactionIsNotTakenForTheSegment) {
  const std::string name = names()[0];
  const std::string before = read_file(archive_ / name);
  // All of it had arrived when the run was killed.
  const fs::path work = copy_ / k_mirror_work_directory;
  fs::create_directories(work);
  write_file(work / (name + ".part"), before);
  std::string state = "varve-parts 1 " + std::to_string(before.size()) + " 1048576 \"" +
                      jss::checksum_text(base::u64le(before.data() + 4)) + "\"\n";
  state += std::format("{:010}\n", before.size());
  write_file(work / (name + ".state"), state);
  ASSERT_TRUE(jss::compact(io::posix_file_system(), archive_.string()));
  ASSERT_NE(read_file(archive_ / name), before);
  MirrorOptions options;
  options.part_bytes = 1 << 20;
  const MirrorReport report = mirror(options);
  EXPECT_EQ(report.changes[0].fate, SegmentFate::added);
  expect_same();
}

}  // namespace
}  // namespace varve::serve::test
