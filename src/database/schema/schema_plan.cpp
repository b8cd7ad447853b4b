// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/schema/schema_plan.hpp"

#include <algorithm>
#include <cerrno>
#include <set>
#include <utility>

#include "base/ensure.hpp"
#include "base/format.hpp"
#include "exports/export_target.hpp"

namespace varve::database {

namespace {

bool is_column_of(const ColumnEntry& stored, const ColumnEntry& offered) {
  if (stored.meaning != offered.meaning || stored.has_role()) {
    return stored.meaning == offered.meaning;
  }
  // Only --app stores a path, from release 0.8 on.
  if (stored.path.empty()) {
    return (stored.field.empty() ? stored.name : stored.field) == offered.name;
  }
  return stored.field == offered.field && stored.path == offered.path;
}

// In the table's order. A column that the user has dropped is forgotten.
std::vector<ColumnEntry> filled_columns(const StoredTable& stored) {
  std::vector<ColumnEntry> columns;
  for (const std::string& name : stored.columns) {
    if (const ColumnEntry* const entry = stored.entry.find(name); entry && stored.is_varves) {
      columns.push_back(*entry);
    }
  }
  return columns;
}

// A view keeps its table's columns from being dropped.
std::string column_remedy(const WantedTable& wanted) {
  return base::format(
      "drop or rename the column, after dropping the view {}, which the next start creates again",
      wanted.view);
}

Result<void> check_stored_column(const ColumnEntry& stored, const WantedTable& wanted) {
  const ColumnEntry* const now = wanted.entry.find(stored.name);
  if (now == nullptr && stored.is_unfilled) {
    return {};  // it is emptied, and nulls cannot go stale
  }
  if (now == nullptr) {
    const bool is_offered = std::ranges::count(wanted.offered, stored.name) != 0;
    return exports::usage_error(base::format(
        "the database also has the column {}.{}, which would go stale; {}, or {}", wanted.name,
        stored.name, is_offered ? "name it with --columns" : "pass a lexicon that has its field",
        column_remedy(wanted)));
  }
  if (now->meaning == stored.meaning) {
    return {};
  }
  const auto verdict = std::ranges::find(wanted.entry.columns, "invalid", &ColumnEntry::meaning);
  if (stored.meaning == "invalid" && verdict != wanted.entry.columns.end()) {
    return exports::usage_error(
        base::format("the lexicon now has its own field `{1}`, so the reasons in {0}.{1} move to "
                     "a new column {2}; {3}",
                     wanted.name, stored.name, verdict->name, column_remedy(wanted)));
  }
  return exports::usage_error(
      base::format("the table {0} has `{1} {2}`, but the lexicon now gives `{1} {3}`; {4}",
                   wanted.name, stored.name, stored.meaning, now->meaning, column_remedy(wanted)));
}

Result<void> check_stored_table(const StoredTable& stored, const WantedTable& wanted) {
  if (stored.entry.columns.empty() && stored.has_view) {
    return not_varves("a table or view " + wanted.view, true);
  }
  if (!stored.is_varves && !stored.columns.empty()) {
    return unmarked_table(wanted.name);
  }
  // It precedes the check of the columns, whose advice would destroy those of the table's own type.
  const ColumnEntry* const key = stored.entry.find("uri");
  const std::string& collection = wanted.entry.columns.front().meaning;
  if (stored.is_varves && key != nullptr && key->meaning != collection) {
    return exports::usage_error(base::format(
        "the table {} has `uri {}`, but the lexicon now gives `uri {}`; pass the lexicon of its "
        "own record type with --app, or start new tables with --prefix",
        wanted.name, key->meaning, collection));
  }
  for (const ColumnEntry& column : filled_columns(stored)) {
    VARVE_TRY(check_stored_column(column, wanted));
  }
  for (const ColumnEntry& column : wanted.entry.columns) {
    if (stored.has(column.name) && stored.entry.find(column.name) == nullptr) {
      return not_varves(base::format("a column {}.{}", wanted.name, column.name), false);
    }
  }
  return {};
}

void plan_view(const StoredTable& stored, TablePlan& plan) {
  using enum SchemaStep::Kind;
  const auto verdict = std::ranges::find(plan.entry.columns, "invalid", &ColumnEntry::meaning);
  plan.defers_view = !stored.has_view && stored.entry.hides && plan.entry.hides &&
                     verdict != plan.entry.columns.end() && verdict->is_unfilled;
  const bool has_other_condition = stored.entry.hides != plan.entry.hides;
  if (has_other_condition) {
    plan.steps.push_back({drop_view});
  }
  for (const ColumnEntry& column : plan.entry.columns) {
    const bool is_added = std::ranges::count(plan.steps, SchemaStep{add_column, column.name}) != 0;
    if (is_added || (column.is_unfilled && !stored.viewed.contains(column.name))) {
      plan.view_additions.push_back(column.name);
    }
    if (const ColumnEntry* const earlier = stored.entry.find(column.name);
        is_added && earlier != nullptr && !earlier->is_unfilled) {
      plan.restored.push_back(column.name);
    }
  }
  const bool changes =
      has_other_condition || plan.has(create_table) || !plan.view_additions.empty();
  if ((changes || !stored.has_view) && !plan.defers_view) {
    plan.steps.push_back({create_view});
  }
}

}  // namespace

bool TablePlan::has(SchemaStep::Kind kind) const {
  return std::ranges::count(steps, kind, &SchemaStep::kind) != 0;
}

std::vector<std::string> TablePlan::columns_of(SchemaStep::Kind kind) const {
  std::vector<std::string> columns;
  for (const SchemaStep& step : steps) {
    if (step.kind == kind) {
      columns.push_back(step.column);
    }
  }
  return columns;
}

std::string marking_index(const std::string& table) { return sql_name("varve_index_" + table); }

std::unexpected<Error> not_varves(const std::string& what, bool advises_prefix) {
  auto refusal = fail(
      ErrorCode::io, "foreign-table",
      base::format("the database has {}, which Varve did not create; rename it{}", what,
                   advises_prefix ? ", or give Varve's tables other names with --prefix" : ""));
  refusal.error().system_errno = EEXIST;
  return refusal;
}

std::unexpected<Error> unmarked_table(const std::string& table) {
  return not_varves(base::format("a table {} without the index {}", table, marking_index(table)),
                    true);
}

std::vector<BoundColumn> bind_columns(const StoredTable& stored,
                                      std::span<const OfferedColumn> offered) {
  std::vector<ColumnEntry> unbound = filled_columns(stored);
  std::set<std::string> taken(stored.columns.begin(), stored.columns.end());
  for (const OfferedColumn& column : offered) {
    taken.insert(column.entry.name);
  }
  std::vector<BoundColumn> bound;
  for (const auto& [entry, is_chosen] : offered) {
    BoundColumn column{entry, entry.name};
    const auto own = std::ranges::find_if(
        unbound, [&](const ColumnEntry& one) { return is_column_of(one, column.entry); });
    if (own != unbound.end()) {
      column.entry.name = own->name;
      unbound.erase(own);
    } else if (!is_chosen) {
      continue;
    } else if (stored.is_varves && stored.has(entry.name)) {
      column.entry.name =
          free_name(base::format("{}_{}", entry.name, type_name(entry.type())), taken);
      taken.insert(column.entry.name);
    }
    bound.push_back(std::move(column));
  }
  for (ColumnEntry& retired : unbound) {
    retired.field = retired.field.empty() ? retired.name : retired.field;
    retired.is_unfilled = false;  // plan_table() takes that from the stored entry
    bound.push_back({std::move(retired), ""});
  }
  return bound;
}

Result<TablePlan> plan_table(const StoredTable& stored, const WantedTable& wanted) {
  using enum SchemaStep::Kind;
  VARVE_ENSURE(!wanted.entry.columns.empty() && wanted.entry.columns.front().name == "uri");
  VARVE_TRY(check_stored_table(stored, wanted));
  const bool is_new = !stored.is_varves;
  TablePlan plan{{}, is_new ? TableNeed::first_load : TableNeed::nothing, wanted.entry};
  if (is_new) {
    plan.steps.push_back({create_table});
  } else {
    plan.entry.unchecked_until_us = stored.entry.unchecked_until_us;
  }
  std::vector<SchemaStep> indexes;
  for (ColumnEntry& column : plan.entry.columns) {
    VARVE_ENSURE(plan.entry.find(column.name) == &column);
    const ColumnEntry* const earlier =
        stored.has(column.name) ? stored.entry.find(column.name) : nullptr;
    if (!is_new && earlier == nullptr) {
      plan.steps.push_back({add_column, column.name});
    }
    column.is_unfilled = !is_new && (earlier == nullptr || earlier->is_unfilled);
    plan.need = column.is_unfilled ? TableNeed::new_columns : plan.need;
    // An index that the user has dropped stays dropped, and one of the user's own will do.
    const bool had_index = (earlier != nullptr && earlier->is_indexed) ||
                           (column.is_indexed && stored.indexed.contains(column.name));
    if (column.is_indexed && !had_index) {
      indexes.push_back({add_index, column.name});
    }
    column.is_indexed = had_index;
  }
  plan_view(stored, plan);
  for (const ColumnEntry& column : filled_columns(stored)) {
    if (wanted.entry.find(column.name) == nullptr) {
      VARVE_ENSURE(column.is_unfilled);
      plan.entry.columns.push_back(column);
      if (stored.entry.check) {
        plan.steps.push_back({empty_column, column.name});
      }
    }
  }
  if (!is_new && !wanted.entry.rules.empty() && !stored.entry.has_rules_of(wanted.entry)) {
    plan.need = TableNeed::new_columns;
    plan.entry.forget_rules();
  }
  if (plan.need == TableNeed::new_columns && !plan.has(add_column) && !plan.has(empty_column)) {
    plan.entry.check = stored.entry.check;
  }
  plan.steps.insert(plan.steps.end(), indexes.begin(), indexes.end());
  return plan;
}

}  // namespace varve::database
