// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/session/duckdb_mentions.hpp"

#include <map>

#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "query/duckdb_json.hpp"
#include "query/sql_text.hpp"

namespace varve::query {

namespace {

// Notes whether each unqualified name of a table has an alias, by its offset in the statement.
void find_mentions(PlanNode node, std::map<std::uint64_t, bool>& has_alias) {
  const auto offset = plan_value<std::uint64_t>(node["query_location"]);
  if (offset && plan_text(node["type"]) == "BASE_TABLE" && plan_text(node["schema_name"]).empty()) {
    has_alias[*offset] = !plan_text(node["alias"]).empty();
  }
  for (const PlanNode child : plan_children(node)) {
    find_mentions(child, has_alias);
  }
}

}  // namespace

RenamedStatement rename_mentions(std::string_view statement, std::string_view tree,
                                 const std::set<std::string>& tables) {
  simdjson::dom::parser parser;
  std::map<std::uint64_t, bool> has_alias;
  for (const PlanNode root : plan_list(parser.parse(tree.data(), tree.size())["statements"])) {
    find_mentions(root, has_alias);
  }
  RenamedStatement renamed;
  const SqlTokens tokens(statement, SqlEngine::duckdb);
  std::size_t copied = 0;
  for (std::size_t at = 0; at < tokens.size(); ++at) {
    const SqlToken& token = tokens[at];
    const auto offset = static_cast<std::size_t>(token.source.data() - statement.data());
    if (!token.is_name() || !tables.contains(token.value) || !has_alias.contains(offset)) {
      continue;
    }
    const std::string name = base::format("{}#{}", token.value, renamed.mentions.size() + 1);
    renamed.text.append(statement.substr(copied, offset - copied)).append(base::in_quotes(name));
    if (!has_alias.at(offset)) {
      renamed.text.append(" AS ").append(token.source);
    }
    copied = offset + token.source.size();
    renamed.mentions.push_back({token.value, name});
  }
  renamed.text.append(statement.substr(copied));
  return renamed;
}

}  // namespace varve::query
