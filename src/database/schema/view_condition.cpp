// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/schema/view_condition.hpp"

#include <algorithm>
#include <cctype>
#include <optional>
#include <span>

#include "base/format.hpp"
#include "base/words.hpp"

namespace varve::database {

namespace {

struct SqlToken {
  std::string_view text;  // a part of the statement
  std::string name;       // in lower case and without quotes; empty for a string
  bool is_quoted = false;
  int depth = 0;  // of the parentheses around it

  const char* end() const { return text.data() + text.size(); }
  bool is_one_of(std::string_view words) const {
    return !is_quoted && base::lists_word(words, name);
  }
};

bool continues_sql_word(char c) {
  const auto byte = static_cast<unsigned char>(c);
  return std::isalnum(byte) != 0 || c == '_' || c == '$' || byte >= 0x80;
}

// The length of the token or comment with which `rest` begins.
std::size_t sql_token_size(std::string_view rest) {
  const auto through = [&](std::string_view end, std::size_t from) {
    return std::min(rest.find(end, from), rest.size() - end.size()) + end.size();
  };
  if (rest.starts_with("--") || rest.starts_with("/*")) {
    return through(rest.front() == '-' ? "\n" : "*/", 2);
  }
  if (rest.front() == '[') {
    return through("]", 1);
  }
  if (std::string_view("'\"`").contains(rest.front())) {
    std::size_t size = through(rest.substr(0, 1), 1);
    while (size < rest.size() && rest[size] == rest.front()) {  // a doubled quote
      size = through(rest.substr(0, 1), size + 1);
    }
    return size;
  }
  const auto word = std::ranges::find_if_not(rest, continues_sql_word) - rest.begin();
  return std::max<std::size_t>(static_cast<std::size_t>(word), 1);
}

// Without the comments, and without a final semicolon.
std::vector<SqlToken> sql_tokens(std::string_view rest) {
  std::vector<SqlToken> tokens;
  for (int depth = 0; !rest.empty();) {
    const std::string_view text = rest.substr(0, sql_token_size(rest));
    rest.remove_prefix(text.size());
    if (std::isspace(static_cast<unsigned char>(text.front())) != 0 || text == ";" ||
        text.starts_with("--") || text.starts_with("/*")) {
      continue;
    }
    const bool is_quoted = std::string_view("'\"`[").contains(text.front());
    std::string name(text.front() == '\'' ? ""
                     : is_quoted          ? text.substr(1, text.size() - 2)
                                          : text);
    std::ranges::transform(name, name.begin(),
                           [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
    depth -= text == ")" ? 1 : 0;
    tokens.push_back({text, std::move(name), is_quoted, depth});
    depth += text == "(" ? 1 : 0;
  }
  return tokens;
}

using SqlTokens = std::span<const SqlToken>;

// The tokens from the first of these words that is outside all parentheses.
SqlTokens from_clause(SqlTokens tokens, std::string_view words) {
  const auto found = std::ranges::find_if(
      tokens, [&](const SqlToken& token) { return token.depth == 0 && token.is_one_of(words); });
  return {found, tokens.end()};
}

// The name by which the sources of a query refer to the table.
std::optional<std::string_view> alias_in(SqlTokens sources, std::string_view table) {
  for (std::size_t at = 1; at < sources.size(); ++at) {
    if (sources[at].name != table || !sources[at - 1].is_one_of("from join only ( , .")) {
      continue;
    }
    SqlTokens rest = sources.subspan(at + 1);
    rest = rest.subspan(!rest.empty() && rest.front().is_one_of("as") ? 1 : 0);
    const bool has_alias =
        !rest.empty() &&
        !rest.front().is_one_of(
            ", ) cross full indexed inner join left natural not on right tablesample using");
    if (!has_alias || !rest.front().is_one_of(".")) {
      return has_alias ? rest.front().text : sources[at].text;
    }
  }
  return std::nullopt;
}

// Such a view can still be updated, and can gain columns.
std::optional<std::string> with_longer_where(std::string_view definition, SqlTokens tokens,
                                             std::string_view table,
                                             const RowCondition& condition) {
  const SqlTokens from = from_clause(tokens, "from");
  const SqlTokens after = from_clause(from, "group having window order limit offset fetch for");
  const SqlTokens body = from.first(from.size() - after.size());
  const SqlTokens where = from_clause(body, "where");
  const auto alias = alias_in(body.first(body.size() - where.size()), table);
  if (!alias || !from_clause(tokens, "union intersect except").empty()) {
    return std::nullopt;
  }
  const std::string_view rest(body.back().end(), tokens.back().end());
  if (where.empty()) {
    return base::format("{} where {}{}", std::string_view(definition.data(), body.back().end()),
                        condition(*alias), rest);
  }
  return base::format("{} ({}) and {}{}", std::string_view(definition.data(), where.front().end()),
                      std::string_view(where.front().end(), where.back().end()), condition(*alias),
                      rest);
}

}  // namespace

bool mentions_table(std::string_view statement, std::string_view table) {
  return std::ranges::count(sql_tokens(statement), table, &SqlToken::name) != 0;
}

std::vector<std::string> with_condition(std::string_view definition, std::string_view table,
                                        const RowCondition& condition) {
  const std::vector<SqlToken> tokens = sql_tokens(definition);
  std::vector<std::string> found;
  if (tokens.empty()) {
    return found;
  }
  if (auto longer = with_longer_where(definition, tokens, table, condition)) {
    found.push_back(*std::move(longer));
  }
  // Any other query can be filtered from outside, if it has the columns.
  const SqlTokens as = tokens.front().is_one_of("create") ? from_clause(tokens, "as") : SqlTokens();
  const char* const query = as.empty() ? definition.data() : as.front().end();
  found.push_back(base::format("{} select t.* from ({}) t where {}",
                               std::string_view(definition.data(), query),
                               std::string_view(query, tokens.back().end()), condition("t")));
  return found;
}

}  // namespace varve::database
