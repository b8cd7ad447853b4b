// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/files/renamed_segments.hpp"

#include <gtest/gtest.h>

#include <string>

namespace varve::model {
namespace {

constexpr SegmentNaming k_test_naming{"seg_", "0123456789", ".bin", [](std::string_view name) {
                                        return name == "seg_1.bin" || name == "seg_1.bin.tmp";
                                      }};

std::vector<Finding> renamed_beside_segment_one(const std::string& name,
                                                io::FileType type = io::FileType::regular) {
  std::vector<io::DirectoryEntry> entries{{"seg_1.bin", {}}, {name, {}}};
  entries[1].identity.type = type;
  return find_renamed_segments(entries, k_test_naming, "live/");
}

TEST(RenamedSegments, WarnsIfTheSegmentIsAbsentAndNotesACopy) {
  for (const std::string pattern :
       {"seg_#.sync-conflict-20260101-120000-ABCDEFG.bin", "SEG_#.BIN", ".seg_#.bin.Ab3xYz",
        "seg_#.bin.gz", "seg_# (conflicted copy 2026-01-01).bin", "Copy of seg_#.bin",
        "seg_#.bin~"}) {
    for (const char number : {'1', '2'}) {
      std::string name = pattern;
      name[name.find('#')] = number;
      const auto findings = renamed_beside_segment_one(name);
      ASSERT_EQ(findings.size(), 1U) << name;
      EXPECT_EQ(findings[0].code, "renamed-segment");
      EXPECT_EQ(findings[0].file, "live/" + name);
      EXPECT_EQ(findings[0].severity, number == '1' ? Severity::note : Severity::warning) << name;
    }
  }
}

TEST(RenamedSegments, IgnoresFilesThatHoldNoRecords) {
  for (const char* name : {"seg_1.bin.tmp", "seg_2.bin.sha256", "._seg_2.bin", "vectors.bin",
                           "seg_.bin", "seg_2.txt", "README"}) {
    EXPECT_TRUE(renamed_beside_segment_one(name).empty()) << name;
  }
  EXPECT_TRUE(renamed_beside_segment_one("seg_2.bin.lost+found", io::FileType::directory).empty());
}

TEST(RenamedSegments, TakesTheLongestNumberWhereNamesHaveNoPrefix) {
  const SegmentNaming naming{"", "0123456789", ".log",
                             [](std::string_view name) { return name == "0007.log"; }};
  const std::vector<io::DirectoryEntry> entries{{"0007.log", {}}, {"copy 2 of 0007 (3).log", {}}};
  const auto findings = find_renamed_segments(entries, naming, "");
  ASSERT_EQ(findings.size(), 1U);
  EXPECT_EQ(findings[0].severity, Severity::note);
}

}  // namespace
}  // namespace varve::model
