// SPDX-License-Identifier: MIT OR Apache-2.0
// The plans and kept seeds of the archive's life. VARVE_LIFE_POSTGRES names a database that the
// lives may empty.
#include "tests/life/archive/life.hpp"

#include <gtest/gtest.h>

namespace varve::test {
namespace {

LifePlan archive_plan(const std::string& url) {
  return {
      .make = [url](std::uint64_t seed) { return std::make_unique<ArchiveLife>(seed, url); },
      .seeds = 48,
      .steps = 125,
      .situations = {"damage", "a listed gap", "a restored archive"},
      .events = {"export", "reconcile", "new column", "new table", "follow", "backup", "refetch",
                 "compact"},
      .also = {"recorder's gap", "retention", "refetched row", "guarded reconcile",
               "foretold removal", "filled column during a listed gap", "salvage", "filled row",
               "spared last copy", "spared part", "follow starts again", "true database",
               "reused copy", "harmless repair", "harmful repair", "plan read", "repair by fill",
               "damage to the list of gaps", "pruning after a repair without a loss"},
      .depends_on_zstd = true};
}

TEST(ArchiveLife, KeepsTheRulesWithSqlite) {
  LifePlan plan = archive_plan("");
  plan.also.insert(plan.also.end(),
                   {"damaged index", "swapped index", "indexed get", "indexed sql"});
  if (has_duckdb()) {
    plan.also.emplace_back("judged dataset");
  }
  run_lives(plan);
}

// The readers take most of a life's time, so this meets far more repairs in a second.
LifePlan plan_without_readers() {
  return {.make = [](std::uint64_t seed) { return std::make_unique<ArchiveLife>(seed, "", false); },
          .seeds = 4,
          .steps = 90,
          .depends_on_zstd = true};
}

TEST(UnreadArchiveLife, KeepsTheRules) { run_lives(plan_without_readers()); }

TEST(RareArchiveLife, NoBlockIsOfferedForAFooter) {
  run_life(plan_without_readers(), 1012, "unreadable sector", true);
}

TEST(RareArchiveLife, AnEndIsFetchedAgainWithoutTheNote) {
  run_life(plan_without_readers(), 1046, "refetched row", true);
}

TEST(RareArchiveLife, ABackupWithoutRowsNeedsOneRepair) {
  run_life(plan_without_readers(), 2033, "repair by restore", true);
}

TEST(RareArchiveLife, AnIllegibleGapSparesTheLastCopy) {
  run_life(plan_without_readers(), 2050, "spared last copy", true);
}

TEST(RareArchiveLife, NoDoubtfulNoteIsOffered) {
  run_life(plan_without_readers(), 2192, "repair by fill", true);
}

TEST(RareArchiveLife, MovedRowsAreNotOffered) {
  run_life(plan_without_readers(), 2236, "repair by fill", true);
}

TEST(RareArchiveLife, NoFillDisplacesIntactRows) {
  run_life(plan_without_readers(), 3089, "harmful repair", true);
}

TEST(RareArchiveLife, AnAcceptedLossIsNotReopened) {
  run_life(plan_without_readers(), 3115, "repair by fill", true);
}

TEST(RareArchiveLife, ADamagedFooterCostsNoBounds) {
  run_life(plan_without_readers(), 3153, "salvage");
}

TEST(RareArchiveLife, DamageHidesNoEarlierLossFromThePlan) {
  run_life(plan_without_readers(), 4148, "harmful repair", true);
}

TEST(RareArchiveLife, AnIllegibleGapProvesNoLoss) {
  run_life(plan_without_readers(), 4160, "damage to the list of gaps", true);
}

TEST(RareArchiveLife, AFilledListKeepsItsNewerGaps) {
  run_life(archive_plan({}), 910033, "damage to the list of gaps", true);
}

TEST(RareArchiveLife, AnUnreadableIndexIsNoLoss) {
  run_life(archive_plan({}), 920015, "damaged index", true);
}

TEST(RareArchiveLife, RetentionRepeatsNoTakedownThatEndedInLostRows) {
  run_life(archive_plan({}), 80215, "retention", true);
}

TEST(RareArchiveLife, AReconcileStandsIfAGapThenStopsTheRun) {
  run_life(archive_plan({}), 80186, "reconcile", true);
}

TEST(RareArchiveLife, ADatasetContinuesAfterAnUnreadableSector) {
  run_life(archive_plan({}), 7320056, "unreadable sector", true);
}

TEST(RareArchiveLife, ALaterGapHidesNoLostEndFromAReconcile) {
  run_life(archive_plan({}), 7320160, "reconcile", true);
}

TEST(RareArchiveLife, ARepeatedTakedownReplacesNoNewerStatus) {
  run_life(archive_plan({}), 7320218, "retention", true);
}

TEST(RareArchiveLife, AnAbandonedGapReplacesNoDamagedOne) {
  run_life(archive_plan({}), 13000056, "damage to the list of gaps");
}

TEST(RareArchiveLife, AReconcileKeepsALostRefetch) {
  run_life(archive_plan({}), 13000089, "guarded reconcile");
}

TEST(RareArchiveLife, RetentionOutdatesThePlanOfARefetch) {
  run_life(archive_plan({}), 13000166, "retention", true);
}

TEST(RareArchiveLife, ACompactionHidesNoRenumberingFromAFollower) {
  run_life(archive_plan({}), 21000088, "follow starts again", true);
}

TEST(RareArchiveLife, ALossThatBecameTheEndIsRecordedAgain) {
  run_life(archive_plan({}), 21000097, "missing file", true);
}

TEST(RareArchiveLife, AnUnreadableStagedNoteStopsNoBackup) {
  run_life(archive_plan({}), 21000152, "unreadable sector", true);
}

TEST(RareArchiveLife, CompactedRowsAreNoReasonForARestore) {
  run_life(archive_plan({}), 22000123, "repair by fill", true);
}

TEST(RareArchiveLife, OneFillAlsoClosesAnEarlierGap) {
  run_life(archive_plan({}), 22000166, "filled row", true);
}

TEST(RareArchiveLife, ASalvageKeepsAnEmptyListOfGaps) {
  run_life(archive_plan({}), 22000168, "repair by salvage", true);
}

TEST(RareArchiveLife, ASourcesGapHidesNoLostStart) {
  run_life(plan_without_readers(), 23000086, "missing file", true);
}

TEST(RareArchiveLife, ASalvagedNeighbourIsNoOtherHistory) {
  run_life(plan_without_readers(), 23, "repair by fill", true);
}

TEST(RareArchiveLife, NoDoubtfulEmptySegmentIsOffered) {
  run_life(plan_without_readers(), 47, "repair by salvage", true);
}

TEST(RareArchiveLife, AShorterSegmentOfAnotherHistoryFillsNoCutOne) {
  run_life(archive_plan({}), 24000127, "shortened file", true);
}

TEST(RareArchiveLife, AShorterUnprovenSegmentLeavesAGap) {
  run_life(archive_plan({}), 22000256, "consent to unproven data", true);
}

TEST(RareArchiveLife, AnEndThatWasRecordedAgainVouchesForNoRefetch) {
  run_life(plan_without_readers(), 23000275, "spared last copy", true);
}

TEST(RareArchiveLife, ADatabaseRemembersTheGapsOfALostList) {
  run_life(archive_plan({}), 31000222, "filled column", true);
}

TEST(RareArchiveLife, AListWithADamagedLineIsBetterThanNone) {
  run_life(archive_plan({}), 41000122, "list of gaps regained", true);
}

TEST(RareArchiveLife, ADatabaseHasNotMissedAGapThatWasRecordedAfterAll) {
  run_life(archive_plan({}), 41000193, "guarded reconcile");
}

TEST(RareArchiveLife, ALostStartHidesNoGapAfterSalvagedRows) {
  run_life(archive_plan({}), 41000475, "salvage");
}

TEST(RareArchiveLife, ARestoreAlsoTakesTheEndOfADamagedBackup) {
  run_life(plan_without_readers(), 42000170, "repair by restore", true);
}

TEST(RareArchiveLife, ASalvagedSegmentIsNotOlderThanItsCompaction) {
  run_life(plan_without_readers(), 42000299, "repair by fill", true);
}

TEST(RareArchiveLife, AnUnreadableNewSegmentDoesNotStopTheRecorder) {
  run_life(archive_plan({}), 46000211, "unreadable sector", true);
}

TEST(RareArchiveLife, AnOlderBackupMendsAFlawOfTheNewerOne) {
  run_life(archive_plan({}), 46000189, "repair by fill", true);
}

TEST(RareArchiveLife, AReconcileKeepsTheLostRowsOfARefetch) {
  run_life(archive_plan({}), 60000041, "guarded reconcile", true);
}

TEST(RareArchiveLife, AWrongLengthPrefixDoesNotSpoilABackup) {
  run_life(archive_plan({}), 60000057, "filled row");
}

TEST(RareArchiveLife, AnEmptySegmentRevivesNothing) {
  run_life(archive_plan({}), 43000217, "repair by fill", true);
}

TEST(RareArchiveLife, ASupersededRowWithoutItsGapKeepsNoBackup) {
  run_life(archive_plan({}), 44000176, "spared last copy", true);
}

TEST(RareArchiveLife, ADryRunNamesNoRemovalThatDamagePrevents) {
  run_life(archive_plan({}), 45000033, "reconcile during damage");
}

TEST(RareArchiveLife, ASalvageOfALostStartKeepsTheFilledRows) {
  run_life(archive_plan({}), 45000121, "filled row", true);
}

TEST(RareArchiveLife, AnAbandonedEndIsNoDamage) {
  run_life(archive_plan({}), 45000140, "repair by fill", true);
}

TEST(RareArchiveLife, ARestoreAlsoMendsTheBackupsListOfGaps) {
  run_life(archive_plan({}), 45000182, "repair by restore", true);
}

TEST(RareArchiveLife, ADryRunFindsAnUnreadableSectorOutsideTheLog) {
  run_life(archive_plan({}), 70000038, "salvage");
}

TEST(RareArchiveLife, APartlyFilledListOfGapsNeedsNoSecondRepair) {
  run_life(archive_plan({}), 70000171, "damage to the list of gaps", true);
}

TEST(RareArchiveLife, AReconcileNoticesARestoreThatAHoleHides) {
  run_life(archive_plan({}), 71002107, "guarded reconcile");
}

TEST(RareArchiveLife, AFillTakesTheEndThatOnlyAnOlderBackupHas) {
  run_life(archive_plan({}), 72000038, "repair by fill", true);
}

TEST(RareArchiveLife, RetentionOfAnEmptySegmentIsNoLostStart) {
  run_life(archive_plan({}), 72003031, "retention", true);
}

TEST(RareArchiveLife, AReconcileTakesAStatusFromBeforeARepeatedTakedown) {
  run_life(archive_plan({}), 72003214, "retention", true);
}

TEST(RareArchiveLife, ADamagedListOfGapsLeavesNoFilledSegmentUnsealed) {
  run_life(archive_plan({}), 73000108, "repair by fill", true);
}

TEST(RareArchiveLife, NoSegmentIsOfferedThatOverlapsADamagedOne) {
  run_life(archive_plan({}), 73001150, "consent to unproven data", true);
}

TEST(ArchiveLife, KeepsTheRulesWithPostgres) {
  const char* const url = std::getenv("VARVE_LIFE_POSTGRES");
  if (url == nullptr) {
    GTEST_SKIP() << "tests/life/with_postgres.py runs it";
  }
  LifePlan plan = archive_plan(url);
  plan.seeds = 8;
  plan.situations.clear();
  plan.also = {"guarded reconcile", "filled column"};
  run_lives(plan);
}

}  // namespace
}  // namespace varve::test
