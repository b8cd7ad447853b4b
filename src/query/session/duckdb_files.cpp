// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/session/duckdb_files.hpp"

#include <map>

#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "query/duckdb_json.hpp"
#include "query/sql_text.hpp"

namespace varve::query {

namespace {

// The name that DuckDB gives each file, or "" if it has an alias. By offset, from the last one on.
using FileNames = std::map<std::uint64_t, std::string, std::greater<>>;

void find_file_names(PlanNode node, FileNames& names) {
  std::string_view name;
  if (plan_text(node["type"]) == "TABLE_FUNCTION") {
    name = plan_text(node["function"]["function_name"]);
  } else if (const auto path = plan_text(node["table_name"]); path.contains('.')) {
    name = path.substr(path.rfind('/') + 1);
    name = name.substr(0, name.find('.', 1));
  } else if (const auto stem = plan_text(node["schema_name"]); !path.empty() && stem != "main") {
    name = stem;  // coded.csv, without quotes
  }
  if (const auto offset = plan_value<std::uint64_t>(node["query_location"]);
      offset && !name.empty()) {
    names[*offset] = plan_text(node["alias"]).empty() ? name : "";
    return;
  }
  for (const PlanNode child : plan_children(node)) {
    find_file_names(child, names);
  }
}

// The dotted name that the text begins with, and its arguments if it has any.
std::string_view leading_reference(std::string_view text) {
  const SqlTokens tokens(text, SqlEngine::duckdb);
  std::size_t last = 0;
  while (tokens[last + 1].is({"."})) {
    last += 2;
  }
  if (tokens[last + 1].is({"("})) {
    last = tokens.closing(last + 1);
  }
  return last < tokens.size() ? std::string_view(text.begin(), tokens[last].source.end()) : "";
}

}  // namespace

std::string without_files(std::string_view statement, const AskDuckdb& ask) {
  const std::string tree =
      ask(base::format("SELECT json_serialize_sql({})", base::in_quotes(statement, '\'')))
          .value_or("");
  simdjson::dom::parser parser;
  FileNames names;
  for (const PlanNode root : plan_list(parser.parse(tree.data(), tree.size())["statements"])) {
    find_file_names(root, names);
  }
  std::string out(statement);
  for (const auto& [offset, name] : names) {
    if (offset >= statement.size()) {
      continue;
    }
    const std::string_view reference = leading_reference(statement.substr(offset));
    const auto columns = ask(base::format(
        R"(SELECT string_agg('NULL::' || column_type || ' AS "' || )"
        R"(replace(column_name, '"', '""') || '"', ', ') FROM (DESCRIBE FROM query({})))",
        base::in_quotes("FROM " + std::string(reference), '\'')));
    if (columns) {
      out.replace(
          offset, reference.size(),
          base::format("(SELECT {}) {} ", *columns, name.empty() ? "" : base::in_quotes(name)));
    }
  }
  return out;
}

}  // namespace varve::query
