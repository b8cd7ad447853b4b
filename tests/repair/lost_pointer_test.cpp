// SPDX-License-Identifier: MIT OR Apache-2.0
// The repair and the backup of a log whose CURRENT is damaged or lost.
#include <gtest/gtest.h>

#include "tests/repair/fill_stores.hpp"
#include "varve/repair.hpp"

namespace varve::test {
namespace {

// Of its eight records, the third has a zeroed header, which hides the five after it.
class LogWithoutPointer : public ::testing::Test {
 protected:
  LogWithoutPointer() {
    log_.append(8);
    done(log_.journal()->drop_before_number(1));
    const std::string segment = log_.segment(0);
    constexpr std::size_t k_header_bytes = 16;
    log_.zero(segment, log_.content(segment).find("100004-text") - k_header_bytes, k_header_bytes);
    done(log_.disk.make_unreadable("/data/store/CURRENT", 0));
    done(log_.disk.put("/data/store/gen-n0-1-1/seg_0.bin", std::vector<std::byte>(512)));
  }

  RepairOutcome repair_with(RepairConsent consent) {
    RepairRequest request;
    request.consent = consent;
    request.files = &log_.disk;
    request.environment = &log_.environment;
    request.threads = 1;
    return done(repair(FillStore::k_path, request)).outcome;
  }

  FillStore log_{"log"};
};

TEST_F(LogWithoutPointer, KeepsEveryIntactRecordNextToAnUnpublishedGeneration) {
  done(log_.disk.put("/data/store/.CURRENT.gen-n0-1-1.tmp", {}));
  ASSERT_EQ(repair_with({.harm = true, .unproven = true}), RepairOutcome::repaired);
  EXPECT_EQ(log_.rows(Face::log).value().size(), 7U);
}

TEST_F(LogWithoutPointer, NeedsConsentToLeaveOutAGenerationThatMayBeLive) {
  ASSERT_EQ(repair_with({.harm = true, .unproven = true}), RepairOutcome::needs_consent);
  ASSERT_EQ(repair_with({true, true, true}), RepairOutcome::repaired);
  EXPECT_EQ(log_.rows(Face::log).value().size(), 7U);
}

TEST(LogWithoutItsPointer, IsNotSalvagedFromTheGenerationOfAnInterruptedDrop) {
  FillStore log("log");
  log.append(8);
  done(log.journal()->drop_before_number(1));
  const std::string unpublished = "gen-n5-1-1999999999000000000";
  log.copy_sparsely(io::split_path(log.segment(0)).parent, "/data/store/" + unpublished);
  done(log.disk.put("/data/store/.CURRENT." + unpublished + ".tmp", {}));
  log.append(3);
  done(log.disk.erase("/data/store/CURRENT"));
  done(log.fill(log.disk, {}));
  EXPECT_EQ(log.rows(Face::log).value().size(), 11U);
}

TEST(LogWithoutItsPointer, IsNotBackedUpAsAnEmptyLogWhileItIsOpen) {
  FillStore log("log");
  log.append(8);
  const auto writer = log.journal();
  done(writer->drop_before_number(1));
  done(log.disk.erase("/data/store/CURRENT"));
  EXPECT_FALSE(log.format.backup(log.disk, FillStore::k_path, "/backups/new", log.writing()));
}

}  // namespace
}  // namespace varve::test
