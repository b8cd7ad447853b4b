// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/rows/change_rule.hpp"

#include <gtest/gtest.h>

#include <string_view>

namespace varve::database {
namespace {

RowState public_row(const char* cid, std::uint64_t values = 1) {
  return {.is_public = true, .did = "did:web:example.org", .cid = cid, .values = values};
}
RowState of_hidden_account(RowState row) {
  row.is_account_hidden = true;
  return row;
}
RowState invalid_row(const char* cid) { return {.did = "did:web:example.org", .cid = cid}; }

TEST(ChangeRule, DescribesTheViews) {
  const RowState one = public_row("one");
  const struct {
    const char* what;
    RowState before;
    RowState after;
    std::string_view action;
    bool is_create_due = false;
  } cases[] = {
      {"a new record", {}, one, "create"},
      {"an edit", one, public_row("two"), "update"},
      {"a new column's value", one, public_row("one", 2), "update"},
      {"a deletion", one, {}, "delete"},
      {"a repeat", one, one, ""},
      {"a record that came and went", {}, {}, ""},
      {"a new invalid record", {}, invalid_row("one"), ""},
      {"an edit of an invalid record", invalid_row("one"), invalid_row("two"), ""},
      {"the deletion of an invalid record", invalid_row("one"), {}, ""},
      {"a stricter rule", one, invalid_row("one"), "delete"},
      {"a looser rule", invalid_row("one"), one, "create"},
      {"the event of the application's own row", public_row(""), one, "create"},
      {"its own row, whose event was refused", public_row(""), public_row(""), ""},
      {"the event of a listed record", one, one, "create", true},
      {"that event, after the listing had an edit", public_row("two"), one, "create", true},
      {"that event, of an invalid record", invalid_row("one"), invalid_row("one"), "", true},
      {"a write of a hidden account", {}, of_hidden_account(one), ""},
      {"a deletion by a hidden account", of_hidden_account(one), {}, "erase"},
      {"an edit by a hidden account", of_hidden_account(one), of_hidden_account(public_row("two")),
       "erase"},
      {"an edit as its account is hidden", one, of_hidden_account(public_row("two")), "erase"},
      {"a new column's value in such a row", of_hidden_account(one),
       of_hidden_account(public_row("one", 2)), ""},
      {"a stricter rule for such a row", of_hidden_account(one),
       of_hidden_account(invalid_row("one")), "erase"},
      {"a deletion of an invalid one", of_hidden_account(invalid_row("one")), {}, ""},
      {"an owed record whose account returns", of_hidden_account(one), one, "create", true},
      {"a row whose account is now hidden", one, of_hidden_account(one), ""},
      {"a row whose account is shown again", of_hidden_account(one), one, ""},
      {"an edit as its account returns", of_hidden_account(one), public_row("two"), "update"},
  };
  for (const auto& [what, before, after, action, is_create_due] : cases) {
    EXPECT_EQ(action_name(judge_change(before, after, is_create_due)), action) << what;
  }
}

}  // namespace
}  // namespace varve::database
