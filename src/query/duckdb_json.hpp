// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads the JSON in which DuckDB serializes plans and statements. A member that is missing or has
// another type is empty.
#pragma once

#include <simdjson.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>
#include "base/json/json_parsed.hpp"

namespace varve::query {

using PlanNode = simdjson::dom::element;
using PlanMember = simdjson::simdjson_result<PlanNode>;

template <class T>
std::optional<T> plan_value(PlanMember member) {
  T value{};
  return base::parsed(member.get(value)) == simdjson::SUCCESS ? std::optional(value) : std::nullopt;
}

inline std::string_view plan_text(PlanMember member) {
  return plan_value<std::string_view>(member).value_or("");
}

inline std::vector<PlanNode> plan_list(PlanMember member) {
  std::vector<PlanNode> list;
  if (const auto array = plan_value<simdjson::dom::array>(member)) {
    for (const PlanNode element : *array) {
      list.push_back(element);
    }
  }
  return list;
}

// The elements of an array, or the values of an object.
inline std::vector<PlanNode> plan_children(PlanNode node) {
  std::vector<PlanNode> children = plan_list(PlanNode(node));
  if (simdjson::dom::object members; node.get(members) == simdjson::SUCCESS) {
    for (const auto member : members) {
      children.push_back(member.value);
    }
  }
  return children;
}

// Whether this may be the form in which DuckDB is given text that is not UTF-8.
inline bool stands_for_bytes(std::string_view text) { return text.starts_with("{\"$bytes"); }

// Whether a type is text without a collation.
inline bool is_plain_text(PlanMember type) {
  return plan_text(type["id"]) == "VARCHAR" && plan_text(type["type_info"]["collation"]).empty();
}

// nullopt for a collation, and for the form in which DuckDB is given text that is not UTF-8.
inline std::optional<std::string> text_constant(PlanMember constant) {
  const auto text = plan_value<std::string_view>(constant["value"]);
  if (!text || !is_plain_text(constant["type"]) || stands_for_bytes(*text)) {
    return std::nullopt;
  }
  return std::string(*text);
}

}  // namespace varve::query
