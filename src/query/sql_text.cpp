// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/sql_text.hpp"

#include <cctype>

namespace varve::query {

namespace {

bool is_name_byte(char c) {
  const auto byte = static_cast<unsigned char>(c);
  return byte >= 0x80 || std::isalnum(byte) != 0 || c == '_';
}

std::size_t end_of_name(std::string_view text, bool with_dollars) {
  std::size_t at = 1;
  while (at < text.size() && (is_name_byte(text[at]) || (with_dollars && text[at] == '$'))) {
    ++at;
  }
  return at;
}

// The length of the space or comment that `text` begins with. DuckDB's comments nest.
std::size_t blank_length(std::string_view text, bool duckdb) {
  if (text.starts_with("--")) {
    return std::min(text.find_first_of(duckdb ? "\n\r" : "\n"), text.size());
  }
  if (!text.starts_with("/*")) {
    return std::isspace(static_cast<unsigned char>(text[0])) != 0 ? 1 : 0;
  }
  std::size_t at = 2;
  for (int depth = 1; depth != 0 && at < text.size();) {
    const int step = int{duckdb && text.substr(at, 2) == "/*"} - int{text.substr(at, 2) == "*/"};
    depth += step;
    at += step != 0 ? 2 : 1;
  }
  return at;
}

SqlToken quoted_token(std::string_view text, std::size_t open_bytes, std::string_view close) {
  const bool has_escapes = is_name_byte(text[0]);
  const bool doubles = close.size() == 1 && close != "]";
  std::size_t at = open_bytes;
  for (; at < text.size(); ++at) {
    const bool closes = text.substr(at).starts_with(close);
    if (closes && !(doubles && text.substr(at + 1).starts_with(close))) {
      break;
    }
    at += closes || (has_escapes && text[at] == '\\') ? 1U : 0U;
  }
  return {close == "'" || close[0] == '$' ? SqlToken::Kind::text : SqlToken::Kind::quoted_name,
          text.substr(0, at + close.size()), std::string(text.substr(open_bytes, at - open_bytes))};
}

SqlToken first_token(std::string_view text, char before, bool duckdb) {
  const char first = text[0];
  if (std::string_view(duckdb ? "'\"" : "'\"`[").contains(first)) {
    return quoted_token(text, 1, first == '[' ? "]" : text.substr(0, 1));
  }
  if (duckdb && (text.starts_with("e'") || text.starts_with("E'"))) {
    return quoted_token(text, 2, "'");
  }
  const std::string_view word = text.substr(0, end_of_name(text, is_name_byte(first)));
  if (duckdb && first == '$' && text.substr(word.size()).starts_with('$')) {
    return quoted_token(text, word.size() + 1, text.substr(0, word.size() + 1));
  }
  // DuckDB has colons in casts, slices and structs too.
  const bool follows_value = is_name_byte(before) || std::string_view(":'\")]").contains(before);
  const bool names_parameter = first == '$' || (first == ':' && !follows_value);
  if (first == '?' || (names_parameter && word.size() > 1)) {
    return {SqlToken::Kind::parameter, word, std::string(word.substr(1))};
  }
  return is_name_byte(first) ? SqlToken{SqlToken::Kind::word, word, std::string(word)}
                             : SqlToken{SqlToken::Kind::sign, text.substr(0, 1), {first}};
}

// What is known within one pair of parentheses.
struct Parenthesis {
  bool is_call = false;
  bool is_row = false;
  bool in_subquery_result = false;
  bool in_ordering = false;
};

}  // namespace

SqlTokens::SqlTokens(std::string_view statement, SqlEngine engine) {
  const bool duckdb = engine == SqlEngine::duckdb;
  for (std::size_t at = 0; at < statement.size();) {
    if (const std::size_t blank = blank_length(statement.substr(at), duckdb); blank != 0) {
      at += blank;
      continue;
    }
    SqlToken& token = tokens_.emplace_back(
        first_token(statement.substr(at), at == 0 ? ' ' : statement[at - 1], duckdb));
    at += token.source.size();
    if (token.is_name()) {
      std::ranges::transform(token.value, token.value.begin(),
                             [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
    }
  }
}

bool SqlTokens::has_name(std::string_view name) const {
  return std::ranges::any_of(
      tokens_, [&](const SqlToken& token) { return token.is_name() && token.value == name; });
}

std::size_t SqlTokens::closing(std::size_t open) const {
  int depth = 0;
  for (std::size_t at = open; at < size(); ++at) {
    depth += int{tokens_[at].is({"("})} - int{tokens_[at].is({")"})};
    if (depth == 0) {
      return at;
    }
  }
  return size();
}

HiddenCollations hidden_collations(std::string_view statement) {
  const SqlTokens tokens(statement, SqlEngine::sqlite);
  std::vector<Parenthesis> open(1);
  bool compares = false;  // a collation does more than sort or group
  bool in_result = false;
  bool has_row_list = false;
  for (std::size_t at = 0; at < tokens.size(); ++at) {
    const SqlToken& token = tokens[at];
    Parenthesis& here = open.back();
    if (token.is({"("})) {
      const bool is_call =
          tokens.before(at).is_name() && !tokens.before(at).is({"where", "on", "having", "and",
                                                                "or", "select", "distinct", "all"});
      open.push_back({is_call, false, here.in_subquery_result, here.in_ordering});
    } else if (token.is({")"}) && open.size() > 1) {
      const bool is_row = here.is_row && !here.is_call;
      open.pop_back();
      open.back().is_row |= is_row;
      has_row_list |= is_row && tokens[at + 1].is({"in"});
    } else if (token.is({"select", "values", "where", "having", "order", "group"})) {
      here.in_ordering = token.is({"order", "group"});
      here.in_subquery_result = token.is({"select", "values"}) && open.size() > 1;
    } else if (token.is({"collate"}) && !here.in_ordering) {
      compares = true;
      in_result |= here.in_subquery_result;
    } else {
      here.is_row |= token.is({","});
    }
  }
  return {in_result || (compares && tokens.has_name("or")), compares && has_row_list};
}

std::string with_thread_condition(std::string_view statement, SqlEngine engine) {
  const SqlTokens tokens(statement, engine);
  std::string out(statement);
  if (tokens.has_name("between") || tokens.has_name("collate")) {
    return out;  // they change what an AND or a comparison means
  }
  int depth = 0;
  bool in_where = false;
  for (std::size_t at = 0; at < tokens.size(); ++at) {
    depth += int{tokens[at].is({"(", "case"})} - int{tokens[at].is({")", "end"})};
    if (depth == 0 && tokens[at].is({"where", "select"})) {
      in_where = tokens[at].is({"where"});
    }
    if (depth != 0 || !in_where || !tokens[at].is({"where", "and"})) {
      continue;
    }
    std::size_t next = at + 1;
    const SqlToken& root = tokens[next++];
    const auto take = [&](std::string_view value) { return tokens[next++].is({value}); };
    const bool repeatable = root.kind == SqlToken::Kind::text ||
                            (root.kind == SqlToken::Kind::parameter && root.source != "?");
    if (repeatable && take("in") && take("(") && take("uri") && take(",") &&
        take("reply_root_uri") && take(")") &&
        (next == tokens.size() || tokens[next].is({";", "and", "order", "group", "limit"}))) {
      const std::string value(root.source);
      return out.insert(static_cast<std::size_t>(root.source.data() - statement.data()),
                        " (uri = " + value + " or reply_root_uri = " + value + ") and ");
    }
  }
  return out;
}

}  // namespace varve::query
