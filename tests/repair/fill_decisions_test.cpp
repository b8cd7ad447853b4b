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
  enum Extra { plain, better_than_none, foreign };
  const struct {
    SideFile::Kind kind;
    State state;
    SideFileFacts::Difference difference;
    Extra extra;
    SideFileAction action;
    bool is_another_store = false;
  } rows[] = {
      {checked, intact, more, plain, leave},
      {checked, intact_beside_lost_segment, more, plain, leave},
      {checked, intact_beside_bad_file, more, plain, take},
      {checked, damaged, none, plain, leave},
      {checked, damaged, more, plain, take},
      {checked, missing, more, plain, take},
      {identity, intact, more, plain, leave, true},
      {identity, intact, one_byte, plain, leave},
      {identity, intact_beside_lost_segment, more, plain, take, true},
      {identity, damaged, more, plain, take},
      {identity, missing, more, plain, take},
      {constant, intact, more, plain, leave},
      {constant, damaged, one_byte, plain, take},
      {constant, damaged, more, plain, take_if_related},
      {constant, missing, more, plain, take_if_related},
      {changing, intact_beside_bad_file, more, better_than_none, leave},
      {changing, damaged, one_byte, better_than_none, take},
      {changing, damaged, more, plain, doubt},
      {changing, missing, more, plain, leave},
      {changing, warned, more, better_than_none, doubt},
      {changing, damaged, more, better_than_none, put_back},
      {changing, missing, more, better_than_none, put_back},
      {changing, damaged, more, foreign, doubt},
      {changing, missing, more, foreign, leave},
  };
  for (const auto& row : rows) {
    const bool has_fault = row.state == warned || row.state == damaged;
    const SideFileFacts facts{
        .kind = row.kind,
        .is_better_than_none = row.extra != plain,
        .is_missing = row.state == missing,
        .has_fault = has_fault,
        .is_damaged = row.state == damaged,
        .any_fault_outside_log = row.state != intact && row.state != missing,
        .any_side_file_has_fault = has_fault || row.state == intact_beside_bad_file,
        .is_of_another_store = row.extra == foreign,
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
