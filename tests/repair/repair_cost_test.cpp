// SPDX-License-Identifier: MIT OR Apache-2.0
// What the repair of one sector of an archive reads and writes.
#include <gtest/gtest.h>

#include <iostream>

#include "tests/damage/counting_files.hpp"
#include "tests/repair/fill_stores.hpp"
#include "varve/repair.hpp"

namespace varve::test {
namespace {

struct RepairCost {
  std::uint64_t archive_bytes = 0;
  std::uint64_t segment_bytes = 0;  // of the largest
  std::uint64_t read_bytes = 0;     // from the archive and its backups
  std::uint64_t written_bytes = 0;
};

// Real segments are thousands of times as large, so headers and footers weigh more here.
void append_large_segment(FillStore& store) {
  std::vector<std::string> lines;
  for (int row = 0; row < 4; ++row) {
    std::string text;
    while (text.size() < 25'000) {
      text += store.next_text();
    }
    lines.push_back(store.format.probe_record(store.made, text)->line);
  }
  store.append_lines(lines);
  done(store.format.seal(store.disk, store.k_path, store.writing()));
}

RepairCost repair_one_sector(int segments, bool has_backups) {
  FillStore store("jss");
  for (int i = 0; i < segments; ++i) {
    append_large_segment(store);
  }
  for (int night = 0; has_backups && night < 7; ++night) {
    store.append(1);
    store.back_up();
  }
  store.append(3);
  RepairCost cost;
  for (const std::string& name : store.disk.paths(store.k_path)) {
    const auto file = done(store.disk.identity_of(model::path_in(store.k_path, name)));
    cost.archive_bytes += file.size_bytes;
    cost.segment_bytes = std::max(cost.segment_bytes, file.size_bytes);
  }
  store.zero(store.segment(segments / 2), 1024, 512);
  CountingFileSystem counting(store.disk);
  const RepairReport report = done(repair(store.k_path, {.backups = has_backups ? "/backups" : "",
                                                         .consent = {.harm = true},
                                                         .files = &counting,
                                                         .environment = &store.environment,
                                                         .threads = 1}));
  EXPECT_EQ(report.outcome, RepairOutcome::repaired);
  EXPECT_EQ(exit_code(report), has_backups ? 0 : 1);
  EXPECT_TRUE(store.is_clean(store.disk));
  cost.read_bytes = counting.take_count();
  cost.written_bytes = counting.written_bytes();
  return cost;
}

TEST(RepairOfOneSector, ReadsAnArchiveAboutOnceAndWritesAtMostThreeSegments) {
  for (const bool has_backups : {false, true}) {
    SCOPED_TRACE(has_backups ? "with backups" : "without a backup");
    const RepairCost small = repair_one_sector(20, has_backups);
    const RepairCost large = repair_one_sector(100, has_backups);
    std::cout << "read " << large.read_bytes << " of " << large.archive_bytes << " bytes, wrote "
              << large.written_bytes << "; a segment has " << large.segment_bytes << '\n';
    EXPECT_GE(large.read_bytes, large.archive_bytes);
    EXPECT_LE(large.read_bytes, large.archive_bytes * 3 / 2);
    EXPECT_LE(large.written_bytes, 3 * large.segment_bytes);
    // Each further segment is read once, and costs only its lines in the receipt.
    const std::uint64_t more_bytes = large.archive_bytes - small.archive_bytes;
    EXPECT_LE(large.read_bytes - small.read_bytes, more_bytes * 5 / 4);
    EXPECT_LE(large.written_bytes - small.written_bytes, more_bytes / 20);
  }
}

}  // namespace
}  // namespace varve::test
