// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/duckdb_plan.hpp"

#include <simdjson.h>

#include <algorithm>
#include <cstdint>
#include <limits>
#include <set>
#include <string>
#include <utility>

#include "base/bytes.hpp"
#include "base/in_quotes.hpp"
#include "base/text_coding.hpp"
#include "query/duckdb_json.hpp"

namespace varve::query {

namespace {

using PlanLimits = std::numeric_limits<std::int64_t>;

// The values that a column may have; by default, all.
struct Accepted {
  std::int64_t first = PlanLimits::min();
  std::int64_t last = PlanLimits::max();
  std::optional<std::set<std::string>> terms = {};  // as values of the column's filter

  void intersect(Accepted other) {
    first = std::max(first, other.first);
    last = std::min(last, other.last);
    if (!terms) {  // terms may be patterns, so two sets of them cannot be intersected
      terms = std::move(other.terms);
    }
  }
  void unite(const Accepted& other) {
    first = std::min(first, other.first);
    last = std::max(last, other.last);
    if (terms && other.terms) {
      terms->insert(other.terms->begin(), other.terms->end());
    } else {
      terms.reset();
    }
  }
};

// DuckDB has cast the constant to the column's type.
Accepted compared(std::string_view comparison, PlanMember constant) {
  const bool equal = comparison == "COMPARE_EQUAL";
  if (const auto text = text_constant(constant); text && equal) {
    return {.terms = std::set{*text}};
  }
  const auto number = plan_value<std::int64_t>(constant["value"]);
  if (!number || *number == PlanLimits::min() || *number == PlanLimits::max()) {
    return {};
  }
  if (equal) {
    return {*number, *number, std::set{std::to_string(*number)}};
  }
  const std::int64_t excluded = comparison.ends_with("OREQUALTO") ? 0 : 1;
  if (comparison.starts_with("COMPARE_GREATERTHAN")) {
    return {.first = *number + excluded};
  }
  return comparison.starts_with("COMPARE_LESSTHAN") ? Accepted{.last = *number - excluded}
                                                    : Accepted();
}

// `like 'app.bsky.%'` has become the range from 'app.bsky.' to before 'app.bsky/'.
Accepted prefix_range(const std::vector<PlanNode>& filters) {
  const auto bound = [&](std::string_view comparison) {
    const auto found = std::ranges::find_if(
        filters, [&](PlanNode one) { return plan_text(one["comparison_type"]) == comparison; });
    return found == filters.end() ? "" : text_constant((*found)["constant"]).value_or("");
  };
  const std::string low = bound("COMPARE_GREATERTHANOREQUALTO");
  if (!low.ends_with('.') || bound("COMPARE_LESSTHAN") != low.substr(0, low.size() - 1) + '/') {
    return {};
  }
  return {.terms = std::set{low + '*'}};
}

template <class Accept>
Accepted any_of_list(const std::vector<PlanNode>& alternatives, Accept accept) {
  Accepted all = alternatives.empty() ? Accepted() : accept(alternatives.front());
  for (std::size_t i = 1; i < alternatives.size(); ++i) {
    all.unite(accept(alternatives[i]));
  }
  return all;
}

// The parser limits the depth.
Accepted accepted_by(PlanMember filter, const TableColumn& column) {
  const std::string_view type = plan_text(filter["filter_type"]);
  const auto part = [&](PlanNode child) { return accepted_by(PlanNode(child), column); };
  const std::vector<PlanNode> children = plan_list(filter["child_filters"]);
  if (type.ends_with("CONSTANT_COMPARISON")) {
    return compared(plan_text(filter["comparison_type"]), filter["constant"]);
  }
  if (type.ends_with("OPTIONAL_FILTER")) {
    return accepted_by(filter["child_filter"], column);
  }
  if (type == "LEGACY_IN_FILTER") {
    return any_of_list(plan_list(filter["values"]),
                       [](PlanNode value) { return compared("COMPARE_EQUAL", PlanNode(value)); });
  }
  if (type.ends_with("CONJUNCTION_OR")) {
    return any_of_list(children, part);
  }
  Accepted all;
  if (type.ends_with("CONJUNCTION_AND")) {
    for (const PlanNode child : children) {
      all.intersect(part(child));
    }
    all.intersect(column.takes_prefix ? prefix_range(children) : Accepted());
  }
  return all;
}

// The threads that have all posts for which `uri = A or reply_root_uri = B or ...` holds. `read`
// has the table's column for each place in the scan.
Accepted threads_in(PlanNode filter, const std::vector<std::uint64_t>& read,
                    const TableShape& shape) {
  const auto thread_of = [&](PlanNode comparison) {
    const std::vector<PlanNode> sides = plan_list(comparison["children"]);
    if (plan_text(comparison["type"]) != "COMPARE_EQUAL" || sides.size() != 2) {
      return Accepted();
    }
    const std::size_t column = plan_text(sides[0]["type"]) == "BOUND_REF" ? 0 : 1;
    const auto index = plan_value<std::uint64_t>(sides[column]["index"]).value_or(UINT64_MAX);
    const auto place =
        plan_value<std::uint64_t>(filter["column_indexes"].at(index)).value_or(read.size());
    if (plan_text(sides[column]["type"]) != "BOUND_REF" ||
        plan_text(sides[1 - column]["type"]) != "VALUE_CONSTANT" || place >= read.size() ||
        read[place] >= shape.columns.size()) {
      return Accepted();
    }
    const Pushdown pushdown = shape.columns[read[place]].pushdown;
    return pushdown == Pushdown::uri || pushdown == Pushdown::thread
               ? compared("COMPARE_EQUAL", sides[1 - column]["value"])
               : Accepted();
  };
  return plan_text(filter["expr"]["type"]) == "CONJUNCTION_OR"
             ? any_of_list(plan_list(filter["expr"]["children"]), thread_of)
             : Accepted();
}

// Marks the columns that a scan reads, and returns what it accepts in each.
std::vector<Accepted> read_scan(PlanNode scan, const TableShape& shape, std::vector<bool>& used) {
  const std::size_t fields = shape.schema->fields.size();
  std::vector<std::uint64_t> read;
  for (const PlanNode column : plan_list(scan["column_indexes"])) {
    read.push_back(plan_value<std::uint64_t>(column["index"]).value_or(0));
    if (read.back() < fields) {  // otherwise the row's number
      used[read.back()] = true;
    }
  }
  std::vector<Accepted> accepted(fields);
  // Older versions of DuckDB number the filters differently.
  if (!plan_value<bool>(scan["table_filters_by_projection"]).value_or(false) || read.empty()) {
    std::fill_n(used.begin(), fields, true);
    return accepted;
  }
  for (const PlanNode filter : plan_list(scan["table_filters"]["filters"])) {
    const auto place = plan_value<std::uint64_t>(filter["key"]).value_or(read.size());
    if (place < read.size() && read[place] < fields) {
      accepted[read[place]].intersect(accepted_by(filter["value"], shape.columns[read[place]]));
    }
  }
  for (const PlanNode filter : plan_list(scan["table_filters"]["multi_column_filters"])) {
    for (std::size_t column = 0; column < fields; ++column) {
      if (shape.columns[column].pushdown == Pushdown::thread) {
        accepted[column].intersect(threads_in(filter, read, shape));
      }
    }
  }
  return accepted;
}

// A scan, followed by the operators above it.
using PlanPath = std::vector<PlanNode>;

std::vector<PlanPath> find_scans(PlanNode node, std::string_view table) {
  std::vector<PlanPath> scans;
  if (plan_text(node["type"]) == "LOGICAL_GET" &&
      plan_text(node["function_data"]["table"]) == table) {
    scans.emplace_back();
  }
  for (const PlanNode child : plan_children(node)) {
    std::ranges::move(find_scans(child, table), std::back_inserter(scans));
  }
  for (PlanPath& path : scans) {
    if (node.is_object()) {
      path.push_back(node);
    }
  }
  return scans;
}

// The table's column that an expression of path[at] is, unchanged. Only filters, projections and
// the joins of keeps_each_row() lie between.
std::optional<std::uint64_t> column_of(PlanMember expression, const PlanPath& path,
                                       std::size_t at) {
  auto index = plan_value<std::uint64_t>(expression["index"]);
  if (!index || plan_text(expression["type"]) != "BOUND_REF") {
    return std::nullopt;
  }
  while (index && at-- > 0) {
    if (plan_text(path[at]["type"]) == "LOGICAL_PROJECTION") {
      return column_of(path[at]["expressions"].at(*index), path, at);
    }
    const char* const map = at == 0                                     ? "projection_ids"
                            : !plan_text(path[at]["join_type"]).empty() ? "left_projection_map"
                                                                        : "projection_map";
    if (!plan_list(path[at][map]).empty()) {
      index = plan_value<std::uint64_t>(path[at][map].at(*index));
    }
  }
  return index ? plan_value<std::uint64_t>(path[0]["column_indexes"].at(*index)["index"]) : index;
}

std::optional<std::uint32_t> limit_constant(PlanMember bound) {
  const auto value = plan_value<std::uint64_t>(bound["constant_integer"]);
  return plan_text(bound["type"]) == "CONSTANT_VALUE" && value && *value <= UINT32_MAX
             ? std::optional(static_cast<std::uint32_t>(*value))
             : std::nullopt;
}

// Whether `join` yields at least one row for each row of the table's only scan, and begins with the
// columns of that side.
bool keeps_each_row(PlanNode join, std::string_view table) {
  const std::vector<PlanNode> sides = plan_list(join["children"]);
  const std::string_view type = plan_text(join["type"]);
  const std::string_view kind = plan_text(join["join_type"]);
  return (type == "LOGICAL_COMPARISON_JOIN" || type == "LOGICAL_DELIM_JOIN") &&
         (kind == "LEFT" || kind == "SINGLE" || kind == "MARK") && !sides.empty() &&
         !find_scans(sides[0], table).empty();
}

// The filters of a scan in SQL, if each compares a column with one text. Otherwise "".
std::string filters_as_sql(PlanNode scan, const TableShape& shape) {
  std::string sql;
  for (const PlanNode filter : plan_list(scan["table_filters"]["filters"])) {
    const auto place = plan_value<std::uint64_t>(filter["key"]).value_or(UINT64_MAX);
    const auto column = plan_value<std::uint64_t>(scan["column_indexes"].at(place)["index"]);
    const auto text = text_constant(filter["value"]["constant"]);
    if (!text || !column || *column >= shape.schema->fields.size() ||
        plan_text(filter["value"]["comparison_type"]) != "COMPARE_EQUAL" ||
        !plan_value<bool>(scan["table_filters_by_projection"]).value_or(false)) {
      return "";
    }
    sql += sql.empty() ? "" : " AND ";
    sql += base::in_quotes(shape.columns[*column].name) + " = decode(unhex('";
    base::append_hex(sql, base::as_bytes(*text));
    sql += "'))";
  }
  return sql;
}

// Recognizes a limit, also after an order by the table's order, and the min() or max() of that.
std::optional<LeadingRows> leading_rows(const PlanPath& path, std::string_view table,
                                        const TableShape& shape) {
  std::size_t at = 1;
  const auto is = [&](std::string_view type) {
    return at < path.size() && plan_text(path[at]["type"]) == type;
  };
  const auto is_order = [&](PlanMember expression) {
    return shape.order && column_of(expression, path, at) == shape.order;
  };
  bool filtered = !plan_list(path[0]["table_filters"]["filters"]).empty();
  std::string condition = filters_as_sql(path[0], shape);
  bool joined = false;
  for (; at < path.size(); ++at) {
    if (is("LOGICAL_FILTER")) {
      filtered = true;
      condition.clear();
    } else if (keeps_each_row(path[at], table)) {
      joined = true;
    } else if (!is("LOGICAL_PROJECTION")) {
      break;
    }
  }
  LeadingRows leading;
  if (is("LOGICAL_AGGREGATE_AND_GROUP_BY")) {
    const std::vector<PlanNode> calls = plan_list(path[at]["expressions"]);
    if (calls.size() != 1 || !plan_list(path[at]["groups"]).empty() ||
        calls[0]["filter"].is_object() || plan_list(calls[0]["children"]).size() != 1 ||
        !is_order(calls[0]["children"].at(0))) {
      return std::nullopt;
    }
    const std::string_view name = plan_text(calls[0]["qname"]["path"].at(2));
    const bool is_result =
        at + 2 == path.size() && plan_text(path.back()["expressions"].at(0)["type"]) == "BOUND_REF";
    if ((name != "min" && name != "max") || (filtered && !is_result)) {
      return std::nullopt;
    }
    leading = {1, name == "max" ? -1 : 1, "count(#1)"};
  } else {
    if (is("LOGICAL_ORDER_BY") && is_order(path[at]["orders"].at(0)["expression"])) {
      leading.direction = plan_text(path[at++]["orders"].at(0)["type"]) == "DESCENDING" ? -1 : 1;
    }
    if (!is("LOGICAL_LIMIT")) {
      return std::nullopt;
    }
    const auto limit = limit_constant(path[at]["limit_val"]);
    const auto offset = limit_constant(path[at]["offset_val"]);
    if (!limit || (!offset && plan_text(path[at]["offset_val"]["type"]) != "UNSET")) {
      return std::nullopt;
    }
    leading.rows = std::uint64_t{*limit} + offset.value_or(0);
    leading.count_found = "count(*)";
    leading.skipped = offset.value_or(0);
  }
  if (!filtered) {
    leading.count_found.clear();
    return leading;
  }
  do {
    ++at;
  } while (is("LOGICAL_PROJECTION"));
  if (leading.direction >= 0) {
    return std::nullopt;
  }
  // With a join, each attempt of the statement would read the other table again.
  if (at == path.size() && !joined) {
    return leading;
  }
  if (condition.empty()) {
    return std::nullopt;
  }
  return LeadingRows{.rows = leading.rows, .direction = -1, .condition = std::move(condition)};
}

void push_down(const TableColumn& column, const Accepted& accepted, Predicate& predicate) {
  const bool has_last = accepted.last != PlanLimits::max();
  if (column.filter != nullptr && accepted.terms) {
    push_values(column, {accepted.terms->begin(), accepted.terms->end()}, predicate);
  } else if (accepted.first > accepted.last) {
    return;  // a scan takes no empty range
  } else if (takes_ranges(column) && (accepted.first != PlanLimits::min() || has_last)) {
    push_range(column, accepted.first, accepted.last, predicate);
  } else if (column.pushdown == Pushdown::seq) {
    if (accepted.first > 0) {
      predicate.seq_first = static_cast<std::uint64_t>(accepted.first);
    }
    if (has_last && accepted.last >= 0) {
      predicate.seq_last = static_cast<std::uint64_t>(accepted.last);
    }
  } else if (column.pushdown == Pushdown::time) {
    if (accepted.first != PlanLimits::min()) {
      predicate.since_us = accepted.first;
    }
    if (has_last) {
      predicate.until_us = accepted.last + 1;
    }
  }
}

ScanUse use_of_scan(PlanNode scan, const TableShape& shape, const std::vector<Accepted>& accepted) {
  ScanUse use{plan_value<std::uint64_t>(scan["table_index"]).value_or(0)};
  for (std::size_t column = 0; column < accepted.size(); ++column) {
    push_down(shape.columns[column], accepted[column], use.predicate);
  }
  return use;
}

void append_without_names(PlanNode node, std::string& out) {
  if (const auto members = plan_value<simdjson::dom::object>(PlanNode(node))) {
    out += '{';
    for (const auto [key, value] : *members) {
      if (!key.contains("location") && !key.contains("name") && !key.contains("alias")) {
        append_without_names(value, out);
      }
    }
    out += '}';
  } else if (node.is_array()) {
    for (const PlanNode element : plan_list(PlanNode(node))) {
      append_without_names(element, out);
    }
  } else if (!node.is_string()) {
    out += simdjson::minify(node) + ',';
  }
}

bool has_text(PlanNode node, std::string_view part) {
  return plan_text(node["value"]).contains(part) ||
         std::ranges::any_of(plan_children(node),
                             [&](PlanNode child) { return has_text(child, part); });
}

}  // namespace

std::string plan_without_names(std::string_view plan) {
  simdjson::dom::parser parser;
  std::string out;
  for (const PlanNode root : plan_list(parser.parse(plan.data(), plan.size())["plans"])) {
    append_without_names(root, out);
  }
  return out;
}

bool plan_has_text(std::string_view plan, std::string_view part) {
  simdjson::dom::parser parser;
  return std::ranges::any_of(plan_list(parser.parse(plan.data(), plan.size())["plans"]),
                             [&](PlanNode root) { return has_text(root, part); });
}

bool is_duckdb_plan(std::string_view plan) {
  simdjson::dom::parser parser;
  return plan_list(parser.parse(plan.data(), plan.size())["plans"]).size() == 1;
}

std::optional<TableUse> use_in_plan(std::string_view plan, std::string_view table,
                                    const TableShape& shape) {
  simdjson::dom::parser parser;
  std::vector<PlanPath> scans;
  for (const PlanNode root : plan_list(parser.parse(plan.data(), plan.size())["plans"])) {
    scans = find_scans(root, table);
  }
  if (scans.empty()) {
    return std::nullopt;
  }
  TableUse use{std::vector<bool>(shape.columns.size()), {}};
  std::vector<Accepted> accepted = read_scan(scans[0][0], shape, use.columns);
  use.scans.push_back(use_of_scan(scans[0][0], shape, accepted));
  for (std::size_t i = 1; i < scans.size(); ++i) {
    const std::vector<Accepted> more = read_scan(scans[i][0], shape, use.columns);
    use.scans.push_back(use_of_scan(scans[i][0], shape, more));
    for (std::size_t column = 0; column < accepted.size(); ++column) {
      accepted[column].unite(more[column]);
    }
  }
  for (std::size_t column = 0; column < accepted.size(); ++column) {
    push_down(shape.columns[column], accepted[column], use.predicate);
  }
  for (const PlanPath& path : scans) {
    use.in_recursion = use.in_recursion || std::ranges::any_of(path, [](PlanNode node) {
                         return plan_text(node["type"]) == "LOGICAL_RECURSIVE_CTE";
                       });
  }
  if (scans.size() == 1) {
    use.leading = leading_rows(scans[0], table, shape);
  }
  return use;
}

}  // namespace varve::query
