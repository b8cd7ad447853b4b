// SPDX-License-Identifier: MIT OR Apache-2.0
// Follows each column from its scan up through the operators, and notes the equalities of joins.
#include "query/session/duckdb_joins.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <optional>

#include "query/duckdb_json.hpp"

namespace varve::query {

namespace {

// A column of an operator's output.
struct FollowedColumn {
  std::optional<ScanColumn> origin = {};  // each value is null, or occurs there
  // If the scan left out the rows with some value, the operator would only lose the rows with it.
  bool can_narrow = false;
};
// nullopt if not even their number is known.
using FollowedColumns = std::optional<std::vector<FollowedColumn>>;

struct JoinSide {
  bool needs_match = false;       // a row without a partner has no effect
  bool stays_narrowable = false;  // see FollowedColumn::can_narrow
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

FollowedColumn followed_at(const FollowedColumns& columns, PlanMember index) {
  const auto at = plan_value<std::uint64_t>(index);
  return columns && at && *at < columns->size() ? (*columns)[*at] : FollowedColumn();
}

FollowedColumn followed_reference(const FollowedColumns& input, PlanMember expression) {
  return plan_text(expression["type"]) == "BOUND_REF" ? followed_at(input, expression["index"])
                                                      : FollowedColumn();
}

// Also follows the two steps in which DuckDB takes the only row of a scalar subquery.
FollowedColumn followed_expression(const FollowedColumns& input, PlanNode expression) {
  const auto calls = [](PlanMember call, std::string_view name) {
    return plan_text(call["qname"]["path"].at(2)) == name;
  };
  if (plan_text(expression["type"]) == "BOUND_AGGREGATE" && calls(PlanNode(expression), "first")) {
    return {followed_reference(input, expression["children"].at(0)).origin};
  }
  if (const auto checks = plan_list(expression["case_checks"]);
      checks.size() == 1 && calls(checks[0]["then_expr"], "error")) {
    return {followed_reference(input, expression["else_expr"]).origin};
  }
  return followed_reference(input, PlanNode(expression));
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
    (*columns)[i].can_narrow = false;
  }
  return columns;
}

FollowedColumns scanned_columns(PlanNode scan) {
  const auto id = plan_value<std::uint64_t>(scan["table_index"]);
  std::vector<FollowedColumn> out;
  for (const PlanNode column : plan_list(scan["column_indexes"])) {
    const auto index = plan_value<std::uint64_t>(column["index"]);
    out.push_back(id && index ? FollowedColumn{ScanColumn{*id, *index}, true} : FollowedColumn());
  }
  // A scan of no column yields the row's number.
  return out.empty() ? std::nullopt : mapped_columns(out, scan["projection_ids"]);
}

// Of a projection or an aggregate.
FollowedColumns computed_columns(PlanNode node, const FollowedColumns& input) {
  std::vector<FollowedColumn> out;
  for (const char* const part : {"groups", "expressions"}) {
    for (const PlanNode expression : plan_list(node[part])) {
      out.push_back(followed_expression(input, expression));
    }
  }
  out.resize(out.size() + plan_list(node["grouping_functions"]).size());
  return out;
}

FollowedColumns columns_after(PlanNode node, const FollowedColumns& input) {
  const std::string_view type = plan_text(node["type"]);
  if (type == "LOGICAL_PROJECTION") {
    return computed_columns(node, input);
  }
  if (type == "LOGICAL_AGGREGATE_AND_GROUP_BY") {
    return only_origins(computed_columns(node, input));
  }
  if (type == "LOGICAL_FILTER") {
    return mapped_columns(input, node["projection_map"]);
  }
  if (type == "LOGICAL_ORDER_BY") {
    return mapped_columns(input, node["projections"]);
  }
  return type == "LOGICAL_LIMIT" || type == "LOGICAL_DISTINCT" ? only_origins(input) : std::nullopt;
}

class JoinFinder {
 public:
  explicit JoinFinder(std::vector<JoinKey>& keys) : keys_(keys) {}

  // The parser limits the depth.
  FollowedColumns follow(PlanNode node) {
    const std::string_view type = plan_text(node["type"]);
    const std::vector<PlanNode> children = plan_list(node["children"]);
    if (type == "LOGICAL_MATERIALIZED_CTE" && children.size() == 2) {
      // Another use of the subquery may need all its rows.
      subqueries_[plan_value<std::uint64_t>(node["table_index"])] =
          only_origins(follow(children[0]));
      return follow(children[1]);
    }
    if (type == "LOGICAL_CTE_REF") {
      const FollowedColumns& known = subqueries_[plan_value<std::uint64_t>(node["cte_index"])];
      return known && known->size() == plan_list(node["chunk_types"]).size() ? known : std::nullopt;
    }
    if (type == "LOGICAL_GET" && children.empty()) {
      return scanned_columns(node);
    }
    std::vector<FollowedColumns> inputs;
    for (const PlanNode child : children) {
      inputs.push_back(follow(child));
    }
    if (type == "LOGICAL_COMPARISON_JOIN" && inputs.size() == 2) {
      return join(node, inputs[0], inputs[1]);
    }
    return inputs.size() == 1 ? columns_after(node, inputs[0]) : std::nullopt;
  }

 private:
  void note(JoinSide side, const FollowedColumn& target, const FollowedColumn& source) {
    if (side.needs_match && target.can_narrow && source.origin) {
      keys_.push_back({*target.origin, *source.origin});
    }
  }

  FollowedColumns join(PlanNode node, const FollowedColumns& left, const FollowedColumns& right) {
    const auto rule =
        std::ranges::find(k_join_rules, plan_text(node["join_type"]), &JoinRule::type);
    if (rule == k_join_rules.end()) {
      return std::nullopt;
    }
    for (const PlanNode condition : plan_list(node["conditions"])) {
      if (plan_text(condition["comparison"]) == "COMPARE_EQUAL") {
        const FollowedColumn of_left = followed_reference(left, condition["left"]);
        const FollowedColumn of_right = followed_reference(right, condition["right"]);
        note(rule->left, of_left, of_right);
        note(rule->right, of_right, of_left);
      }
    }
    const auto output_of = [&](JoinSide side, const FollowedColumns& input, const char* map) {
      return mapped_columns(side.stays_narrowable ? input : only_origins(input), node[map]);
    };
    FollowedColumns out = output_of(rule->left, left, "left_projection_map");
    const FollowedColumns added =
        rule->adds == JoinRule::Adds::right_columns
            ? output_of(rule->right, right, "right_projection_map")
            : std::vector<FollowedColumn>(rule->adds == JoinRule::Adds::mark ? 1 : 0);
    if (!out || !added) {
      return std::nullopt;
    }
    out->insert(out->end(), added->begin(), added->end());
    return out;
  }

  std::vector<JoinKey>& keys_;
  std::map<std::optional<std::uint64_t>, FollowedColumns> subqueries_;
};

}  // namespace

std::vector<JoinKey> join_keys(std::string_view plan) {
  simdjson::dom::parser parser;
  std::vector<JoinKey> keys;
  for (const PlanNode root : plan_list(parser.parse(plan.data(), plan.size())["plans"])) {
    JoinFinder(keys).follow(root);
  }
  return keys;
}

}  // namespace varve::query
