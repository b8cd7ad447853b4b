// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/schema/schema_plan.hpp"
#include "base/format.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <format>

#include "base/words.hpp"
#include "database/interface/invalid_records.hpp"
#include "database/schema/renaming.hpp"

namespace varve::database {
namespace {

// A word is NAME:MEANING, or NAME:MEANING:FIELD:PATH with an origin. A last `+` marks an index.
std::vector<ColumnEntry> entries_of(std::string_view words) {
  std::vector<ColumnEntry> entries{{"uri", "a.b.c", "uri", "key"}};
  for (std::string word : base::split_words(words)) {
    const bool is_indexed = word.ends_with('+');
    word.resize(word.size() - (is_indexed ? 1 : 0));
    std::ranges::replace(word, ':', ' ');
    std::vector<std::string> parts = base::split_words(word);
    parts.resize(4);
    entries.push_back({parts[0], parts[1], parts[2], parts[3], "", is_indexed});
  }
  return entries;
}

StoredTable stored_table(std::string_view filled, std::string_view present) {
  return {true, base::split_words(std::format("uri {}", present)), {entries_of(filled)}, true};
}

std::string step_words(const TablePlan& plan) {
  constexpr std::array k_kinds{"table", "column", "empty", "unview", "view", "index"};
  std::vector<std::string> words;
  for (const SchemaStep& step : plan.steps) {
    words.push_back(k_kinds.at(static_cast<std::size_t>(step.kind)) +
                    (step.column.empty() ? "" : ':' + step.column));
  }
  return base::join(words, " ");
}

TEST(SchemaPlan, EachChangeOfALexiconHasItsSteps) {
  struct Case {
    const char* what;
    const char* filled;
    const char* present;
    const char* offered;
    const char* bound;  // a retired column is in brackets
    const char* steps;
  };
  const Case cases[] = {
      {"no change", "a:text:a:p", "a", "a:text:a:p", "a", ""},
      {"a new field", "a:text:a:p", "a", "a:text:a:p b:time:b:q", "a b", "column:b view"},
      {"a removed field", "a:text:a:p", "a", "", "[a]", ""},
      {"its rollback", "a:text:a:p", "a", "a:text:a:p", "a", ""},
      {"a dropped retired column", "a:text:a:p", "", "", "", ""},
      {"a dropped current column", "a:text:a:p", "", "a:text:a:p", "a", "column:a view"},
      {"another type", "a:time:a:p", "a", "a:text:a:p", "a_text [a]", "column:a_text view"},
      {"its next start", "a:time:a:p a_text:text:a:p", "a a_text", "a:text:a:p", "a_text [a]", ""},
      {"its rollback", "a:time:a:p a_text:text:a:p", "a a_text", "a:time:a:p", "a [a_text]", ""},
      {"another name", "a:text:a:p", "a", "a_did:text:a_did:p", "a_did [a]", "column:a_did view"},
      {"another path", "a:text:a:p", "a", "a:text:a:q", "a_text [a]", "column:a_text view"},
      {"the application's column", "", "a", "a:list:a:p", "a_list", "column:a_list view"},
      {"NAME_TYPE is a field too", "a:time:a:p", "a", "a:text:a:p a_text:text:a_text:q",
       "a_text_2 a_text [a]", "column:a_text_2 column:a_text view"},
      {"a field `invalid`", "invalid:invalid", "invalid",
       "invalid:boolean:invalid:p record_invalid:invalid:record_invalid:q",
       "invalid_boolean invalid", "column:invalid_boolean view"},
      {"a field `cid`", "cid:cid", "cid", "cid:text:cid:p record_cid:cid:record_cid:q",
       "cid_text cid", "column:cid_text view"},
      {"release 0.7", "a:text b:text", "a b", "a:text:a:p+", "a [b]", "index:a"},
      {"a dropped index", "a:text:a:p+", "a", "a:text:a:p+", "a", ""},
      {"the index of a column that returns", "a:text:a:p+", "", "a:text:a:p+", "a",
       "column:a view index:a"},
  };
  for (const Case& one : cases) {
    SCOPED_TRACE(one.what);
    const StoredTable stored = stored_table(one.filled, one.present);
    std::vector<OfferedColumn> offered;
    for (const ColumnEntry& entry : entries_of(one.offered)) {
      offered.push_back({entry});
    }
    WantedTable wanted{"t", "active_t", {}};
    std::vector<std::string> names;
    for (const auto& [entry, new_name] : bind_columns(stored, offered)) {
      wanted.entry.columns.push_back(entry);
      names.push_back(new_name.empty() ? '[' + entry.name + ']' : entry.name);
    }
    EXPECT_EQ(base::join(std::span(names).subspan(1), " "), one.bound);
    const auto plan = plan_table(stored, wanted);
    ASSERT_TRUE(plan) << plan.error().message;
    EXPECT_EQ(step_words(*plan), one.steps);
    const auto lines = plan->entry.lines();
    EXPECT_EQ(TableEntry::parse(std::vector(lines.begin(), lines.end())).lines(), lines);
  }
}

TEST(SchemaPlan, WithoutBindingItRefusesWhatWouldGoStale) {
  const std::array<const char*, 4> cases[] = {
      {"a:text", "a", "", "pass a lexicon that has its field"},
      {"offered:text", "offered", "", "name it with --columns"},
      {"a:text", "a", "a:time", "has `a text`, but the lexicon now gives `a time`"},
      {"", "a", "a:text", "a column t.a, which Varve did not create"},
      {"invalid:invalid", "invalid", "invalid:text why:invalid", "move to a new column why"},
  };
  for (const auto& [filled, present, wanted, message] : cases) {
    const auto plan = plan_table(stored_table(filled, present),
                                 {"t", "active_t", {entries_of(wanted)}, {"offered"}});
    ASSERT_FALSE(plan) << message;
    EXPECT_TRUE(plan.error().message.contains(message)) << plan.error().message;
  }
}

TEST(SchemaPlan, ALoadIsNeededUntilItIsMarked) {
  const WantedTable wanted{"t", "active_t", {entries_of("a:text+"), "new", true}};
  const auto created = plan_table({}, wanted);
  ASSERT_TRUE(created);
  EXPECT_EQ(step_words(*created), "table unview view index:a");
  EXPECT_EQ(created->need, TableNeed::first_load);

  StoredTable stored = stored_table("a:text", "a");
  stored.entry.rules = "old";
  stored.indexed = {"a"};  // by the user
  for (const char* const steps : {"unview view", ""}) {
    const auto plan = plan_table(stored, wanted);
    ASSERT_TRUE(plan);
    EXPECT_EQ(step_words(*plan), steps);
    EXPECT_EQ(plan->need, TableNeed::new_columns);
    stored.entry = plan->entry;
  }
  stored.entry.rules = "new";
  EXPECT_EQ(plan_table(stored, wanted).value().need, TableNeed::nothing);
}

TEST(SchemaPlan, AnUnfinishedCheckLeavesNothingWrong) {
  StoredTable stored = stored_table("a:text invalid:invalid", "a");
  stored.has_view = false;
  stored.entry.hides = true;
  const auto plan =
      plan_table(stored, {"t", "active_t", {entries_of("a:text invalid:invalid"), "", true}});
  ASSERT_TRUE(plan);
  EXPECT_EQ(step_words(*plan), "column:invalid");
  EXPECT_TRUE(plan->defers_view);

  stored = stored_table("a:text", "a");
  stored.entry.columns.back().is_unfilled = true;
  const WantedTable without{"t", "active_t", {entries_of("")}};
  EXPECT_EQ(step_words(plan_table(stored, without).value()), "");
  stored.entry.check = CheckProgress{"key", 7};
  EXPECT_EQ(step_words(plan_table(stored, without).value()), "empty:a");
}

TEST(SchemaPlan, RenamesNeverUseANameThatIsTaken) {
  const std::pair<std::vector<NameHolder>, std::vector<Rename>> cases[] = {
      {{{"a", "a", "x"}, {"b", "", "y"}}, {}},
      {{{"b", "a", "x"}}, {{"b", "a"}}},
      {{{"b", "a", "x"}, {"a", "", "y"}}, {{"a", "y"}, {"b", "a"}}},
      {{{"b", "a", "x"}, {"a", "", "b"}}, {{"a", "b_2"}, {"b", "a"}}},
      {{{"b", "a", "x"}, {"a", "c", "y"}}, {{"a", "c"}, {"b", "a"}}},
      {{{"b", "a", "x"}, {"a", "b", "y"}}, {{"a", "y"}, {"b", "a"}, {"y", "b"}}},
      {{{"b", "a", "x"}, {"a", "a", "y"}}, {}},
  };
  for (const auto& [holders, renames] : cases) {
    EXPECT_EQ(plan_renames(holders), renames);
  }
}

TEST(SchemaPlan, AnEntryFollowsItsRenamesOnce) {
  const std::vector<std::string> lines{" renamed 10 a_text a", "a time",
                                       " indexed a_text",      "a_text text",
                                       " renamed 9 a a_time",  " of a later release"};
  const std::set<std::string> renamed{"a text", " indexed a", "a_time time"};
  EXPECT_EQ(TableEntry::parse(lines).lines(), renamed);
  std::vector<std::string> again(renamed.begin(), renamed.end());
  again.insert(again.end(), {lines[0], lines[4]});
  EXPECT_EQ(TableEntry::parse(again).lines(), renamed);
}

TEST(InvalidReport, WarnsAtMostOncePerMinuteAndOmitsNothing) {
  InvalidTally tally{.records = 3};
  tally.add_invalid("a: missing", 2);
  InvalidReport report;
  std::vector<std::string> warnings;
  for (int second = 0; second < 100; ++second) {
    const auto now = InvalidReport::Time(std::chrono::seconds(second));
    report.add({{"t", tally}}, now);
    std::ranges::copy(report.take_due(now), std::back_inserter(warnings));
  }
  std::ranges::copy(report.take_all(), std::back_inserter(warnings));
  ASSERT_EQ(warnings.size(), 3U);
  EXPECT_TRUE(warnings[0].starts_with("8 of 12 new records in t are invalid")) << warnings[0];
  EXPECT_TRUE(warnings[1].contains("120 with `a: missing`")) << warnings[1];
  EXPECT_TRUE(warnings[2].starts_with("72 of 108")) << warnings[2];
}

}  // namespace
}  // namespace varve::database
