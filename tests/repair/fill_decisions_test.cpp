// SPDX-License-Identifier: MIT OR Apache-2.0
// The decisions of a fill, as tables of facts.
#include "engine/fill/fill_decisions.hpp"

#include <gtest/gtest.h>

#include <vector>

#include "jss/commands/fill_proof.hpp"

namespace varve::model {
namespace {

TEST(FillDecisions, OfASideFile) {
  using enum SideFileAction;
  using enum SideFileFacts::Difference;
  constexpr auto checked = SideFile::checked;
  constexpr auto identity = SideFile::identity;
  constexpr auto constant = SideFile::constant;
  constexpr auto changing = SideFile::changing;
  enum State {
    intact,
    intact_beside_lost_segment,
    intact_beside_bad_file,
    warned,
    damaged,
    missing
  };
  const struct {
    SideFile::Kind kind;
    State state;
    SideFileFacts::Difference difference;
    SideFileAction action;
    bool is_another_store = false;
  } rows[] = {
      {checked, intact, more, leave},
      {checked, intact_beside_lost_segment, more, leave},
      {checked, intact_beside_bad_file, more, take},
      {checked, damaged, none, leave},
      {checked, damaged, more, take},
      {checked, missing, more, take},
      {identity, intact, more, leave, true},
      {identity, intact, one_byte, leave},
      {identity, intact_beside_lost_segment, more, take, true},
      {identity, damaged, more, take},
      {identity, missing, more, take},
      {constant, intact, more, leave},
      {constant, damaged, one_byte, take},
      {constant, damaged, more, take_if_related},
      {constant, missing, more, take_if_related},
      {changing, intact_beside_bad_file, more, leave},
      {changing, damaged, one_byte, take},
      {changing, damaged, more, doubt},
      {changing, missing, more, leave},
      {changing, warned, more, doubt},
  };
  for (const auto& row : rows) {
    const bool has_fault = row.state == warned || row.state == damaged;
    const SideFileFacts facts{
        .kind = row.kind,
        .is_missing = row.state == missing,
        .has_fault = has_fault,
        .is_damaged = row.state == damaged,
        .any_fault_outside_log = row.state != intact && row.state != missing,
        .any_side_file_has_fault = has_fault || row.state == intact_beside_bad_file,
        .difference = row.difference};
    EXPECT_EQ(decide_side_file(facts), row.action) << "row " << &row - rows;
    EXPECT_EQ(shows_another_store(facts), row.is_another_store) << "row " << &row - rows;
  }
}

TEST(FillDecisions, ASideFileMustLeaveFewerFaults) {
  const auto survey = [](SideFaults faults) {
    FillSurvey out;
    if (faults.fails_to_open) {
      out.report = fail(ErrorCode::damaged, "test", "it does not open");
    }
    for (std::size_t i = 0; i < faults.errors + faults.warnings; ++i) {
      out.faults.emplace_back().severity = i < faults.errors ? Severity::error : Severity::warning;
    }
    return out;
  };
  const struct {
    SideFaults before, after;
    bool was_missing, improves;
  } rows[] = {
      {{true, 0, 0}, {false, 3, 0}, false, true},   {{false, 1, 0}, {false, 0, 2}, false, true},
      {{false, 1, 0}, {false, 1, 0}, false, false}, {{false, 1, 0}, {true, 0, 0}, false, false},
      {{false, 0, 0}, {false, 0, 1}, true, true},   {{false, 0, 0}, {false, 1, 0}, true, false},
  };
  for (const auto& row : rows) {
    EXPECT_EQ(improves_side_file({"notes", "copy"}, row.was_missing, survey(row.before),
                                 survey(row.after)),
              row.improves)
        << "row " << &row - rows;
  }
}

TEST(FillDecisions, OfAnArchivesSegment) {
  using enum jss::SegmentFacts::History;
  const struct {
    jss::SegmentFacts facts;
    Proof proof;
  } rows[] = {
      {{.history = shared}, Proof::proven},
      {{.history = unknown}, Proof::no_witness},
      {{.history = other, .may_be_older = true, .loses_later_rows = true}, Proof::other_records},
      {{.history = shared, .may_be_older = true}, Proof::proven},
      {{.history = shared, .loses_later_rows = true}, Proof::proven},
      {{.history = shared, .may_be_older = true, .loses_later_rows = true},
       Proof::may_revive_records},
      {{.history = shared, .precedes_store = true}, Proof::may_have_expired},
      {{.history = shared, .precedes_store = true, .start_is_missed = true}, Proof::proven},
      {{.history = unknown, .precedes_store = true, .start_is_missed = true}, Proof::no_witness},
  };
  for (const auto& row : rows) {
    EXPECT_EQ(jss::prove_segment(row.facts), row.proof) << "row " << &row - rows;
  }
}

}  // namespace
}  // namespace varve::model
