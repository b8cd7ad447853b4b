// SPDX-License-Identifier: MIT OR Apache-2.0
// Follows each column from its scan or its constants up through the operators, and notes the
// equalities that filters and joins demand of it. The parser limits the depth of all recursion.
#include "query/session/duckdb_keys.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "query/duckdb_json.hpp"

namespace varve::query {

namespace {

using KeyConditions = std::vector<KeyCondition>;

// An OR of ANDs implies a condition for each choice of one term per branch, and one is enough.
constexpr std::size_t k_max_conditions_of_or = 32;

// A column of an operator's output.
struct FollowedColumn {
  std::optional<KeyValues> origin = {};  // each value is null, or occurs there
  // If such a scan left out the rows with some value, the operator would only lose the rows with
  // it.
  std::vector<ScanColumn> targets = {};
  KeyConditions if_true = {};  // for the result of an IN or EXISTS; narrows as `targets` does
  bool never_null = false;
  bool is_correlated = false;  // a subquery gets it from the outer query
};
// nullopt if not even their number is known.
using FollowedColumns = std::optional<std::vector<FollowedColumn>>;

struct JoinSide {
  bool needs_match = false;       // a row without a partner has no effect
  bool stays_narrowable = false;  // see FollowedColumn::targets
};

struct JoinRule {
  enum class Adds : std::uint8_t { nothing, mark, right_columns };

  std::string_view type;
  JoinSide left;
  JoinSide right;
  Adds adds = Adds::right_columns;  // after the left side's columns
};

// A mark join, as for NOT IN, also depends on whether its right side has a null or any row at all.
constexpr std::array k_join_rules{
    JoinRule{"INNER", {true, true}, {true, true}},
    JoinRule{"LEFT", {false, true}, {true, false}},
    JoinRule{"SINGLE", {false, true}, {true, false}},
    JoinRule{"RIGHT", {true, false}, {false, true}},
    JoinRule{"SEMI", {true, true}, {true, false}, JoinRule::Adds::nothing},
    JoinRule{"ANTI", {false, true}, {true, false}, JoinRule::Adds::nothing},
    JoinRule{"MARK", {false, true}, {false, false}, JoinRule::Adds::mark},
};

void append_conditions(KeyConditions& to, KeyConditions more) {
  std::ranges::move(more, std::back_inserter(to));
}

std::string_view function_name(PlanMember call) { return plan_text(call["qname"]["path"].at(2)); }

FollowedColumn followed_at(const FollowedColumns& columns, PlanMember index) {
  const auto at = plan_value<std::uint64_t>(index);
  return columns && at && *at < columns->size() ? (*columns)[*at] : FollowedColumn();
}

// A text, a list of texts, or null.
FollowedColumn followed_constant(PlanMember constant) {
  const auto is_null = [](PlanMember value) {
    return plan_value<bool>(value["is_null"]).value_or(false);
  };
  if (const auto text = text_constant(constant)) {
    return {.origin = KeyValues{{*text}}, .never_null = true};
  }
  if (!is_null(constant) && !is_plain_text(constant["type"]["type_info"]["child_type"])) {
    return {};
  }
  KeyValues elements;
  for (const PlanNode element : plan_list(constant["value"]["children"])) {
    const auto text = plan_value<std::string_view>(element["value"]);
    if (text && !stands_for_bytes(*text)) {
      elements.constants.emplace(*text);
    } else if (!is_null(PlanNode(element))) {
      return {};
    }
  }
  return {std::move(elements)};
}

// Makes `column` one that has its own rows and those of `more`.
void add_rows(FollowedColumn& column, const FollowedColumn& more) {
  if (column.origin && more.origin) {
    column.origin->add(*more.origin);
  } else {
    column.origin.reset();
  }
  column.targets.insert(column.targets.end(), more.targets.begin(), more.targets.end());
}

FollowedColumn followed_expression(const FollowedColumns& input, PlanMember expression) {
  const std::string_view type = plan_text(expression["type"]);
  if (type == "BOUND_REF") {
    return followed_at(input, expression["index"]);
  }
  if (type == "VALUE_CONSTANT") {
    return followed_constant(expression["value"]);
  }
  if (type == "BOUND_UNNEST") {
    return {followed_expression(input, expression["child"]).origin};
  }
  // In this step and with first(), DuckDB takes the only row of a scalar subquery.
  if (const auto checks = plan_list(expression["case_checks"]);
      checks.size() == 1 && function_name(checks[0]["then_expr"]) == "error") {
    return {followed_expression(input, expression["else_expr"]).origin};
  }
  const std::string_view name = function_name(expression);
  if (type != "OPERATOR_COALESCE" && name != "list_value" &&
      !(type == "BOUND_AGGREGATE" && (name == "first" || name == "min" || name == "max"))) {
    return {};
  }
  FollowedColumn chosen{KeyValues()};
  for (const PlanNode argument : plan_list(expression["children"])) {
    add_rows(chosen, {followed_expression(input, PlanNode(argument)).origin});
  }
  return chosen;
}

// What follows for `target` if it equals `source`, or an element of it.
KeyConditions conditions_of_match(const FollowedColumn& target, const FollowedColumn& source) {
  KeyConditions conditions;
  for (const ScanColumn& column : source.origin ? target.targets : std::vector<ScanColumn>()) {
    conditions.push_back({column.scan, {{column.column, *source.origin}}});
  }
  return conditions;
}

KeyConditions conditions_of_comparison(std::string_view comparison, const FollowedColumn& a,
                                       const FollowedColumn& b) {
  if (comparison != "COMPARE_EQUAL" &&
      !(comparison == "COMPARE_NOT_DISTINCT_FROM" && (a.never_null || b.never_null))) {
    return {};
  }
  KeyConditions conditions = conditions_of_match(a, b);
  append_conditions(conditions, conditions_of_match(b, a));
  return conditions;
}

// What follows if at least one of some branches is true. `of_branch` gives what follows from one.
template <class OfBranch>
KeyConditions conditions_of_any(const std::vector<PlanNode>& branches, OfBranch of_branch) {
  KeyConditions all = branches.empty() ? KeyConditions() : of_branch(branches.front());
  for (std::size_t i = 1; i < branches.size() && !all.empty(); ++i) {
    const KeyConditions more = of_branch(branches[i]);
    for (KeyCondition& before : std::exchange(all, {})) {
      auto uses = std::ranges::count(more, before.scan, &KeyCondition::scan);
      for (const KeyCondition& added : more) {
        if (added.scan != before.scan || all.size() == k_max_conditions_of_or) {
          continue;
        }
        // A copy for each element would make a long list quadratic.
        KeyCondition& either = all.emplace_back(KeyCondition{before.scan});
        either.by_column = --uses == 0 ? std::exchange(before.by_column, {}) : before.by_column;
        for (const auto& [column, values] : added.by_column) {
          either.by_column[column].add(values);
        }
      }
    }
  }
  return all;
}

// contains() also searches a text for a part of it.
bool searches_list(PlanMember call) {
  constexpr std::array<std::string_view, 5> k_names{"contains", "list_contains", "list_has",
                                                    "array_contains", "array_has"};
  const PlanMember list = call["children"].at(0);
  return std::ranges::count(k_names, function_name(call)) != 0 &&
         (plan_text(list["return_type"]["id"]) == "LIST" ||
          plan_text(list["value"]["type"]["id"]) == "LIST");
}

// What follows if the expression is true.
KeyConditions conditions_of(const FollowedColumns& input, PlanMember expression) {
  const std::string_view type = plan_text(expression["type"]);
  const std::vector<PlanNode> parts = plan_list(expression["children"]);
  const auto of_part = [&](PlanNode part) { return conditions_of(input, PlanNode(part)); };
  const auto value_of = [&](PlanNode part) { return followed_expression(input, PlanNode(part)); };
  if (type == "CONJUNCTION_AND") {
    KeyConditions all;
    for (const PlanNode part : parts) {
      append_conditions(all, of_part(part));
    }
    return all;
  }
  if (type == "CONJUNCTION_OR") {
    return conditions_of_any(parts, of_part);
  }
  if (type == "COMPARE_IN" && !parts.empty()) {
    const FollowedColumn sought = value_of(parts.front());
    return conditions_of_any({parts.begin() + 1, parts.end()}, [&](PlanNode element) {
      return conditions_of_comparison("COMPARE_EQUAL", sought, value_of(element));
    });
  }
  if (parts.size() != 2) {
    return followed_expression(input, expression).if_true;
  }
  return searches_list(expression)
             ? conditions_of_match(value_of(parts[1]), value_of(parts[0]))
             : conditions_of_comparison(type, value_of(parts[0]), value_of(parts[1]));
}

// An empty map keeps all columns.
FollowedColumns mapped_columns(const FollowedColumns& input, PlanMember map) {
  std::vector<FollowedColumn> out;
  for (const PlanNode index : plan_list(map)) {
    out.push_back(followed_at(input, PlanNode(index)));
  }
  return out.empty() ? input : out;
}

FollowedColumns only_origins(FollowedColumns columns) {
  for (std::size_t i = 0; columns && i < columns->size(); ++i) {
    (*columns)[i] = {std::move((*columns)[i].origin)};
  }
  return columns;
}

FollowedColumns concatenated(FollowedColumns first, const FollowedColumns& second) {
  if (!first || !second) {
    return std::nullopt;
  }
  first->insert(first->end(), second->begin(), second->end());
  return first;
}

FollowedColumns computed_columns(const FollowedColumns& input, PlanMember expressions) {
  std::vector<FollowedColumn> out;
  for (const PlanNode expression : plan_list(expressions)) {
    out.push_back(followed_expression(input, PlanNode(expression)));
  }
  return out;
}

// Of `values`, or of a union.
FollowedColumns stacked_columns(const std::vector<FollowedColumns>& parts) {
  if (parts.empty() || !parts.front()) {
    return std::nullopt;
  }
  std::vector<FollowedColumn> out(parts.front()->size(), {KeyValues()});
  for (const FollowedColumns& part : parts) {
    if (!part || part->size() != out.size()) {
      return std::nullopt;
    }
    for (std::size_t i = 0; i < out.size(); ++i) {
      add_rows(out[i], (*part)[i]);
    }
  }
  return out;
}

FollowedColumns grouped_columns(PlanNode node, const FollowedColumns& input) {
  FollowedColumns groups = computed_columns(input, node["groups"]);
  // With several sets, as in a rollup, a row also counts for groups that lack its value.
  if (plan_list(node["grouping_sets"]).size() > 1) {
    groups = only_origins(std::move(groups));
  }
  return concatenated(concatenated(std::move(groups), computed_columns(input, node["expressions"])),
                      std::vector<FollowedColumn>(plan_list(node["grouping_functions"]).size()));
}

// DISTINCT ON chooses among the rows that differ in its other columns.
FollowedColumns distinct_columns(PlanNode node, const FollowedColumns& input) {
  FollowedColumns out = only_origins(input);
  for (const PlanNode target : plan_list(node["distinct_targets"])) {
    const auto at = plan_value<std::uint64_t>(target["index"]);
    if (plan_text(target["type"]) == "BOUND_REF" && out && at && *at < out->size()) {
      (*out)[*at] = (*input)[*at];
    }
  }
  return out;
}

// Of an operator with one input.
FollowedColumns columns_after(PlanNode node, const FollowedColumns& input) {
  const std::string_view type = plan_text(node["type"]);
  if (type == "LOGICAL_PROJECTION") {
    return computed_columns(input, node["expressions"]);
  }
  if (type == "LOGICAL_AGGREGATE_AND_GROUP_BY") {
    return grouped_columns(node, input);
  }
  if (type == "LOGICAL_FILTER") {
    return mapped_columns(input, node["projection_map"]);
  }
  if (type == "LOGICAL_ORDER_BY") {
    return mapped_columns(input, node["projections"]);
  }
  if (type == "LOGICAL_DISTINCT") {
    return distinct_columns(node, input);
  }
  if (type == "LOGICAL_UNNEST") {
    return concatenated(input, computed_columns(input, node["expressions"]));
  }
  if (type == "LOGICAL_WINDOW") {
    return concatenated(only_origins(input),
                        std::vector<FollowedColumn>(plan_list(node["expressions"]).size()));
  }
  if (type == "LOGICAL_EXPRESSION_GET") {
    std::vector<FollowedColumns> rows;
    for (const PlanNode row : plan_list(node["expressions"])) {
      rows.push_back(only_origins(computed_columns(input, PlanNode(row))));
    }
    return stacked_columns(rows);
  }
  return type == "LOGICAL_LIMIT" ? only_origins(input) : std::nullopt;
}

// After an inner join, a column has only values that `equal` has too. If it comes from the outer
// query, that is the better origin, with which an EXISTS can narrow the outer query.
void note_equality(FollowedColumns& columns, PlanMember reference, const FollowedColumn& equal) {
  const auto at = plan_value<std::uint64_t>(reference["index"]);
  if (plan_text(reference["type"]) != "BOUND_REF" || !columns || !at || *at >= columns->size()) {
    return;
  }
  FollowedColumn& column = (*columns)[*at];
  column.never_null = true;
  if (column.is_correlated && equal.origin) {
    column.origin = equal.origin;
  }
}

class KeyFinder {
 public:
  explicit KeyFinder(KeyConditions& found) : found_(found) {}

  FollowedColumns follow(PlanNode node) {
    const std::string_view type = plan_text(node["type"]);
    const std::vector<PlanNode> children = plan_list(node["children"]);
    if (children.empty()) {
      return leaf(node);
    }
    if (type == "LOGICAL_MATERIALIZED_CTE" && children.size() == 2) {
      // Another use of the subquery may need all its rows.
      subqueries_[plan_value<std::uint64_t>(node["table_index"])] =
          only_origins(follow(children[0]));
      return follow(children[1]);
    }
    if (type == "LOGICAL_DELIM_JOIN" && children.size() == 2) {
      return correlated_join(node, children[0], children[1]);
    }
    std::vector<FollowedColumns> inputs;
    for (const PlanNode child : children) {
      inputs.push_back(follow(child));
    }
    if (type == "LOGICAL_UNION") {
      return stacked_columns(inputs);
    }
    if (type == "LOGICAL_CROSS_PRODUCT" && inputs.size() == 2) {
      return concatenated(inputs[0], inputs[1]);
    }
    if ((type == "LOGICAL_COMPARISON_JOIN" || type == "LOGICAL_ANY_JOIN") && inputs.size() == 2) {
      return join(node, inputs[0], inputs[1]);
    }
    if (type == "LOGICAL_FILTER") {
      for (const PlanNode expression : plan_list(node["expressions"])) {
        append_conditions(found_, conditions_of(inputs[0], PlanNode(expression)));
      }
    }
    return inputs.size() == 1 ? columns_after(node, inputs[0]) : std::nullopt;
  }

 private:
  FollowedColumns leaf(PlanNode node) {
    const std::string_view type = plan_text(node["type"]);
    if (type == "LOGICAL_CTE_REF" || type == "LOGICAL_DELIM_GET") {
      const FollowedColumns& known =
          type == "LOGICAL_DELIM_GET" ? correlated_
                                      : subqueries_[plan_value<std::uint64_t>(node["cte_index"])];
      return known && known->size() == plan_list(node["chunk_types"]).size() ? known : std::nullopt;
    }
    if (type == "LOGICAL_DUMMY_SCAN") {
      return std::vector<FollowedColumn>(1);
    }
    return type == "LOGICAL_GET" ? scan(node) : std::nullopt;
  }

  FollowedColumns scan(PlanNode node) {
    const auto id = plan_value<std::uint64_t>(node["table_index"]);
    std::vector<FollowedColumn> read;
    for (const PlanNode column : plan_list(node["column_indexes"])) {
      const auto index = plan_value<std::uint64_t>(column["index"]);
      if (function_name(PlanNode(node)) == "unnest" && index == 0U) {
        read.push_back({followed_constant(node["parameters"].at(0)).origin});
      } else if (id && index) {
        const ScanColumn scanned{*id, *index};
        read.push_back({KeyValues{.sources = {scanned}}, {scanned}});
      } else {
        read.emplace_back();
      }
    }
    for (const PlanNode filter : plan_list(node["table_filters"]["filters"])) {
      if (plan_text(filter["value"]["filter_type"]) == "EXPRESSION_FILTER") {
        append_conditions(found_, conditions_of(std::vector{followed_at(read, filter["key"])},
                                                filter["value"]["expr"]));
      }
    }
    // A scan of no column yields the row's number.
    return read.empty() ? std::nullopt : mapped_columns(read, node["projection_ids"]);
  }

  // The right side is a subquery, which reads the distinct values of some columns of the left.
  FollowedColumns correlated_join(PlanNode node, PlanNode outer, PlanNode inner) {
    FollowedColumns enclosing = correlated_;
    const bool is_flipped = plan_value<bool>(node["delim_flipped"]).value_or(false);
    if (is_flipped) {
      return std::nullopt;
    }
    const FollowedColumns left = follow(outer);
    correlated_ = only_origins(computed_columns(left, node["duplicate_eliminated_columns"]));
    for (FollowedColumn& column : *correlated_) {
      column.is_correlated = true;
    }
    const FollowedColumns right = follow(inner);
    correlated_ = std::move(enclosing);
    return join(node, left, right);
  }

  FollowedColumns join(PlanNode node, FollowedColumns left, FollowedColumns right) {
    const auto rule =
        std::ranges::find(k_join_rules, plan_text(node["join_type"]), &JoinRule::type);
    if (rule == k_join_rules.end()) {
      return std::nullopt;
    }
    const bool marks = rule->adds == JoinRule::Adds::mark;
    const auto compared = [](bool narrows, const FollowedColumns& side) {
      FollowedColumns out = side;
      for (std::size_t i = 0; !narrows && out && i < out->size(); ++i) {
        (*out)[i].targets.clear();
        (*out)[i].if_true.clear();
      }
      return out;
    };
    // The mark of a left row is true only if the row has a partner.
    const FollowedColumns of_left = compared(rule->left.needs_match || marks, left);
    const FollowedColumns of_right = compared(rule->right.needs_match, right);
    KeyConditions if_matched = conditions_of(concatenated(of_left, of_right), node["condition"]);
    for (const PlanNode condition : plan_list(node["conditions"])) {
      const FollowedColumn a = followed_expression(of_left, condition["left"]);
      const FollowedColumn b = followed_expression(of_right, condition["right"]);
      const std::string_view comparison = plan_text(condition["comparison"]);
      append_conditions(if_matched, conditions_of_comparison(comparison, a, b));
      if (rule->type == "INNER" && comparison == "COMPARE_EQUAL") {
        note_equality(left, condition["left"], b);
        note_equality(right, condition["right"], a);
      }
    }
    const auto output_of = [&](JoinSide side, const FollowedColumns& input, const char* map) {
      return mapped_columns(side.stays_narrowable ? input : only_origins(input), node[map]);
    };
    FollowedColumns out = output_of(rule->left, left, "left_projection_map");
    if (marks) {
      return concatenated(std::move(out), std::vector{FollowedColumn{.if_true = if_matched}});
    }
    append_conditions(found_, std::move(if_matched));
    return rule->adds == JoinRule::Adds::nothing
               ? out
               : concatenated(out, output_of(rule->right, right, "right_projection_map"));
  }

  KeyConditions& found_;
  std::map<std::optional<std::uint64_t>, FollowedColumns> subqueries_;
  FollowedColumns correlated_;  // what the subquery that is being followed gets from outside
};

}  // namespace

std::vector<KeyCondition> key_conditions(std::string_view plan) {
  simdjson::dom::parser parser;
  KeyConditions found;
  for (const PlanNode root : plan_list(parser.parse(plan.data(), plan.size())["plans"])) {
    KeyFinder(found).follow(root);
  }
  return found;
}

}  // namespace varve::query
