// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/duckdb_plan.hpp"

#include <simdjson.h>

#include <algorithm>
#include <cstdint>
#include <limits>
#include <set>
#include <string>
#include <utility>

namespace varve::query {

namespace {

using PlanNode = simdjson::dom::element;
using PlanMember = simdjson::simdjson_result<PlanNode>;
using PlanLimits = std::numeric_limits<std::int64_t>;

template <class T>
std::optional<T> plan_value(PlanMember member) {
  T value{};
  return member.get(value) == simdjson::SUCCESS ? std::optional(value) : std::nullopt;
}

std::string_view plan_text(PlanMember member) {
  return plan_value<std::string_view>(member).value_or("");
}

std::vector<PlanNode> plan_list(PlanMember member) {
  std::vector<PlanNode> list;
  if (const auto array = plan_value<simdjson::dom::array>(member)) {
    for (const PlanNode element : *array) {
      list.push_back(element);
    }
  }
  return list;
}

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

// nullopt for a collation, and for the form in which DuckDB is given text that is not UTF-8.
std::optional<std::string> text_constant(PlanMember constant) {
  const auto text = plan_value<std::string_view>(constant["value"]);
  if (!text || plan_text(constant["type"]["id"]) != "VARCHAR" || text->starts_with("{\"$bytes") ||
      !plan_text(constant["type"]["type_info"]["collation"]).empty()) {
    return std::nullopt;
  }
  return std::string(*text);
}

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
  return accepted;
}

void find_scans(PlanNode node, std::string_view table, std::vector<PlanNode>& scans) {
  if (plan_text(node["type"]) == "LOGICAL_GET" &&
      plan_text(node["function_data"]["table"]) == table) {
    scans.push_back(node);
  }
  if (simdjson::dom::object members; node.get(members) == simdjson::SUCCESS) {
    for (const auto member : members) {
      find_scans(member.value, table, scans);
    }
  }
  for (const PlanNode element : plan_list(PlanNode(node))) {
    find_scans(element, table, scans);
  }
}

void push_down(const TableColumn& column, const Accepted& accepted, Predicate& predicate) {
  const bool has_last = accepted.last != PlanLimits::max();
  if (column.pushdown == Pushdown::filter && accepted.terms) {
    for (const std::string& term : *accepted.terms) {
      predicate.terms.push_back({std::string(column.filter->name), term});
    }
  } else if (accepted.first > accepted.last) {
    return;  // a scan takes no empty range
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

}  // namespace

bool is_duckdb_plan(std::string_view plan) {
  simdjson::dom::parser parser;
  return plan_list(parser.parse(plan.data(), plan.size())["plans"]).size() == 1;
}

std::optional<TableUse> use_in_plan(std::string_view plan, std::string_view table,
                                    const TableShape& shape) {
  simdjson::dom::parser parser;
  std::vector<PlanNode> scans;
  for (const PlanNode root : plan_list(parser.parse(plan.data(), plan.size())["plans"])) {
    find_scans(root, table, scans);
  }
  if (scans.empty()) {
    return std::nullopt;
  }
  TableUse use{std::vector<bool>(shape.columns.size()), {}};
  std::vector<Accepted> accepted = read_scan(scans.front(), shape, use.columns);
  for (std::size_t i = 1; i < scans.size(); ++i) {
    const std::vector<Accepted> more = read_scan(scans[i], shape, use.columns);
    for (std::size_t column = 0; column < accepted.size(); ++column) {
      accepted[column].unite(more[column]);
    }
  }
  for (std::size_t column = 0; column < accepted.size(); ++column) {
    push_down(shape.columns[column], accepted[column], use.predicate);
  }
  return use;
}

}  // namespace varve::query
