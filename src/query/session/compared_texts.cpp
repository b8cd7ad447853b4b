// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/session/compared_texts.hpp"

#include <simdjson.h>

#include <algorithm>

#include "base/bytes.hpp"
#include "base/text_coding.hpp"
#include "query/duckdb_json.hpp"

namespace varve::query {

namespace {

using Texts = std::vector<std::string>;

// Bounds the recursion through nested lists and subqueries.
constexpr int k_max_list_depth = 16;

bool begins_operand(const SqlToken& before) {
  return before.is({"(", ",", "select", "where", "having", "on", "when", "and", "or", "not"});
}

// As take_text_constant(), without parentheses.
std::optional<std::string> take_plain_text(const SqlTokens& tokens, std::size_t& at) {
  std::optional<std::string> text;
  if (tokens[at].kind == SqlToken::Kind::text) {
    text = tokens[at++].value;
  } else if (tokens[at].is({"decode"}) && tokens[at + 2].is({"unhex"})) {
    constexpr std::size_t k_tokens_before_digits = 4;  // decode(unhex(
    if (const auto bytes = base::from_hex(tokens[at + k_tokens_before_digits].value)) {
      text = base::as_text(*bytes);
    }
    at = tokens.closing(at + 1) + 1;
  }
  return text;
}

bool is_equality_sign(const SqlToken& token) { return token.is({"=", "!", "is", "not", "in"}); }

// `column = 'a'`, `column not like 'a%'`, `column in ('a', 'b')` and so on.
ComparedTexts texts_after(const SqlTokens& tokens, std::size_t column) {
  ComparedTexts compared;
  std::size_t at = column + 1;
  if (tokens[at].is({"<"}) && tokens[at + 1].is({">"})) {
    at += 2;
  }
  for (; is_equality_sign(tokens[at]) || tokens[at].is({"like", "glob"}); ++at) {
    compared.is_pattern = tokens[at].is({"like", "glob"});
  }
  const bool is_list = tokens.before(at).is({"in"}) && tokens[at].is({"("});
  at += is_list ? 1U : 0U;
  for (bool more = at != column + 1; more;) {
    const auto text = take_text_constant(tokens, at);
    if (text) {
      compared.texts.push_back(*text);
    }
    more = text && is_list && tokens[at++].is({","});
  }
  return compared;
}

// Whether the name ends a result column that lacks its AS, as in `select 'post' kind from`.
bool is_bare_alias(const SqlTokens& tokens, std::size_t at) {
  const SqlToken& previous = tokens.before(at);
  return tokens[at + 1].is({",", ")", "from", "union"}) &&
         (previous.kind != SqlToken::Kind::sign || previous.is({")"})) &&
         !previous.is({"select", "distinct", "all", "by", "from", "join", "is", "not", "in"});
}

void append_texts(Texts& to, const Texts& more) { to.insert(to.end(), more.begin(), more.end()); }

// The place after the parenthesis or bracket that closes the one at `open`.
std::size_t after_group(const SqlTokens& tokens, std::size_t open) {
  int depth = 0;
  do {
    depth += int{tokens[open].is({"(", "["})} - int{tokens[open].is({")", "]"})};
  } while (++open < tokens.size() && depth > 0);
  return open;
}

// The place of the parenthesis or bracket that encloses the token at `at`, or else size().
std::size_t enclosing_group(const SqlTokens& tokens, std::size_t at) {
  for (int depth = 0; at-- > 0;) {
    depth += int{tokens[at].is({")", "]"})} - int{tokens[at].is({"(", "["})};
    if (depth < 0) {
      return at;
    }
  }
  return tokens.size();
}

// Where each element of the group at `open` begins.
std::vector<std::size_t> elements_of(const SqlTokens& tokens, std::size_t open) {
  std::vector<std::size_t> starts{open + 1};
  const std::size_t end = after_group(tokens, open);
  for (std::size_t at = open + 1; at < end; at = after_group(tokens, at)) {
    if (tokens[at].is({","})) {
      starts.push_back(at + 1);
    }
  }
  return starts;
}

// The place of the last name in `a.b.c`.
std::size_t last_of_name(const SqlTokens& tokens, std::size_t at) {
  while (tokens[at + 1].is({"."})) {
    at += 2;
  }
  return at;
}

// SQLite gets a list as JSON. Any other text stands for itself.
Texts elements_of_json(const std::string& text) {
  simdjson::dom::parser parser;
  Texts texts;
  if (!text.starts_with('[')) {
    return {text};
  }
  for (const PlanNode element : plan_list(parser.parse(text.data(), text.size()))) {
    texts.emplace_back(plan_text(PlanNode(element)));
  }
  return texts;
}

// The text of constants that are joined with ||, of which there may be only one.
std::optional<std::string> joined_text(const SqlTokens& tokens, std::size_t at) {
  for (std::string joined;; at += 2) {
    std::size_t open = 0;  // a parameter's value is in parentheses
    while (tokens[at + open].is({"("})) {
      ++open;
    }
    at += open;
    const auto part = take_plain_text(tokens, at);
    for (; open != 0 && tokens[at].is({")"}); --open) {
      ++at;
    }
    if (!part || open != 0 || tokens[at].is({"collate"})) {
      return std::nullopt;
    }
    joined += *part;
    if (!tokens[at].is({"|"})) {
      return joined;
    }
  }
}

// For string_split(text, separator), whose parenthesis is at `open`.
Texts parts_of_split(const SqlTokens& tokens, std::size_t open) {
  const std::vector<std::size_t> arguments = elements_of(tokens, open);
  const auto text = joined_text(tokens, arguments.front());
  const auto separator = joined_text(tokens, arguments.back());
  Texts parts;
  for (std::size_t at = 0; text && separator && !separator->empty() && at <= text->size();) {
    const std::size_t end = std::min(text->find(*separator, at), text->size());
    parts.push_back(text->substr(at, end - at));
    at = end + separator->size();
  }
  return parts;
}

// The texts of the operand at that place, if it is a constant, a list, a subquery of constants, or
// a name in `constants`, which may be null.
Texts operand_texts(const SqlTokens& tokens, std::size_t at, const ConstantColumns* constants,
                    int depth = 0) {
  if (depth == k_max_list_depth) {
    return {};
  }
  const auto inner = [&](std::size_t place) {
    return operand_texts(tokens, place, constants, depth + 1);
  };
  if (const auto text = joined_text(tokens, at)) {
    return elements_of_json(*text);
  }
  if (tokens[at].is({"string_split", "str_split", "split"}) && tokens[at + 1].is({"("})) {
    return parts_of_split(tokens, at + 1);
  }
  // None of these turns a handle into a DID.
  if (tokens[at].is({"any", "all", "some", "select", "distinct", "values", "array", "unnest",
                     "list_value", "json", "json_each", "json_array", "from", "cast", "lower"}) ||
      (tokens[at].is({"trim"}) && elements_of(tokens, at + 1).size() == 1)) {
    return inner(at + 1);
  }
  if (tokens[at].is({"*"}) && tokens[at + 1].is({"from"})) {
    return inner(at + 2);
  }
  Texts texts;
  if (tokens[at].is({"(", "["}) && !tokens[after_group(tokens, at)].is({"|", "collate"})) {
    const std::size_t end = after_group(tokens, at);
    for (const std::size_t element : elements_of(tokens, at)) {
      append_texts(texts, inner(element));
      if (tokens[element].is({"select", "from"})) {
        break;  // later commas are the subquery's own
      }
    }
    for (std::size_t next = at + 1; next < end; next = after_group(tokens, next)) {
      if (tokens[next].is({"union"})) {
        append_texts(texts, inner(next + 1));
      }
    }
  } else if (const std::size_t last = last_of_name(tokens, at);
             constants != nullptr && tokens[last].is_name() &&
             !tokens[last + 1].is({"(", "|", "[", "collate"})) {
    texts = constants->texts_of(tokens[last].value);
  }
  return texts;
}

// Where the operand begins that ends before `end`.
std::size_t start_of_operand(const SqlTokens& tokens, std::size_t end) {
  std::size_t at = end - 1;
  if (tokens[at].is({")", "]"})) {
    at = enclosing_group(tokens, at);
    at -= tokens.before(at).is_name() && !begins_operand(tokens.before(at)) ? 1U : 0U;
  }
  while (tokens.before(at).is({"."}) && at >= 2) {
    at -= 2;
  }
  return at;
}

bool searches_a_list(const SqlToken& function) {
  return function.is({"list_contains", "list_has", "array_contains", "array_has", "list_has_any",
                      "list_position"});
}

// The other arguments of such a function, or the operand before `in (..., column, ...)` or
// `in (select value from json_each(column))`. The column's name begins at `first`.
Texts texts_around_group(const SqlTokens& tokens, std::size_t first,
                         const ConstantColumns& constants) {
  std::size_t open = enclosing_group(tokens, first);
  Texts texts;
  if (searches_a_list(tokens.before(open))) {
    for (const std::size_t argument : elements_of(tokens, open)) {
      append_texts(texts, operand_texts(tokens, argument, &constants));
    }
    return texts;
  }
  if (tokens.before(open).is({"json_each", "unnest"})) {
    open = enclosing_group(tokens, open);
  }
  const std::size_t in = open - (tokens.before(open, 2).is({"not"}) ? 2 : 1);
  if (open >= tokens.size() || !tokens.before(open).is({"in"}) || in == 0) {
    return {};
  }
  const std::size_t start = start_of_operand(tokens, in);
  return begins_operand(tokens.before(start)) ? operand_texts(tokens, start, &constants) : Texts();
}

}  // namespace

std::optional<std::string> take_text_constant(const SqlTokens& tokens, std::size_t& at) {
  std::size_t open = 0;
  while (tokens[at].is({"("})) {
    ++open;
    ++at;
  }
  std::optional<std::string> text = take_plain_text(tokens, at);
  for (; open != 0 && tokens[at].is({")"}); --open) {
    ++at;
  }
  return tokens[at].is({"|", "collate"}) ? std::nullopt : text;
}

ComparedTexts compared_texts(const SqlTokens& tokens, std::size_t column) {
  std::size_t at = column - (tokens.before(column).is({"."}) && column >= 2 ? 2 : 0);
  if (tokens.before(at).is({"|"})) {
    return {};
  }
  ComparedTexts compared = texts_after(tokens, column);
  if (tokens[column + 1].is({"|", "-", "[", "(", ".", "collate"})) {
    return compared;  // the operand continues
  }
  at -= tokens.before(at).is({"("}) && tokens[column + 1].is({")"}) ? 1U : 0U;
  const std::size_t operand = at;
  while (is_equality_sign(tokens.before(at))) {
    --at;
  }
  // A parameter's value is in parentheses.
  const bool enclosed = tokens.before(at).is({")"}) && tokens.before(at, 3).is({"("});
  const SqlToken& text = tokens.before(at, enclosed ? 2 : 1);
  const SqlToken& outside = tokens.before(at, enclosed ? 4 : 2);
  if (at != operand && text.kind == SqlToken::Kind::text && begins_operand(outside)) {
    compared.texts.push_back(text.value);
  }
  return compared;
}

std::set<std::string> aliases_in(const SqlTokens& tokens) {
  std::set<std::string> aliases;
  for (std::size_t at = 0; at < tokens.size(); ++at) {
    if (tokens.before(at).is({"as"}) || is_bare_alias(tokens, at)) {
      aliases.insert(tokens[at].value);
    }
    // with t(kind, n) as (...)
    if (tokens[at].is({")"}) && tokens[at + 1].is({"as"}) &&
        tokens[at + 2].is({"(", "not", "materialized"})) {
      for (std::size_t back = 1; back <= at && !tokens.before(at, back).is({"("}); ++back) {
        aliases.insert(tokens.before(at, back).value);
      }
    }
  }
  return aliases;
}

std::map<std::string, std::string> renamed_columns(const SqlTokens& tokens) {
  std::map<std::string, std::string> renamed;
  for (std::size_t at = 0; at < tokens.size(); ++at) {
    const bool is_list = tokens[at].is({"unnest", "json_each"}) && tokens[at + 1].is({"("});
    const std::size_t column = last_of_name(tokens, is_list ? at + 2 : at);
    if (!tokens[column].is_name() ||
        (is_list ? !tokens[column + 1].is({")"})
                 : !tokens.before(at).is({"select", "distinct", ","}))) {
      continue;
    }
    std::size_t name = column + (is_list ? 2 : 1);
    const bool has_as = tokens[name].is({"as"});
    name += has_as ? 1U : 0U;
    if (is_list && tokens[at].is({"json_each"})) {
      renamed["value"] = tokens[column].value;
    } else if (is_list && tokens[name + 1].is({"("})) {  // unnest(list) t(name)
      renamed[tokens[name + 2].value] = tokens[column].value;
    } else if (tokens[name].is_name() && (has_as || is_bare_alias(tokens, name))) {
      renamed[tokens[name].value] = tokens[column].value;
    }
  }
  return renamed;
}

ConstantColumns::ConstantColumns(const SqlTokens& tokens) {
  for (std::size_t at = 0; at < tokens.size(); ++at) {
    std::vector<Texts> columns;
    std::size_t end = at + 1;
    if (tokens[at].is({"values"})) {
      for (bool more = tokens[end].is({"("}); more;) {
        const std::vector<std::size_t> row = elements_of(tokens, end);
        columns.resize(std::max(columns.size(), row.size()));
        for (std::size_t i = 0; i < row.size(); ++i) {
          append_texts(columns[i], operand_texts(tokens, row[i], nullptr));
        }
        end = after_group(tokens, end);
        more = tokens[end].is({","}) && tokens[end + 1].is({"("});
        end += more ? 1U : 0U;
      }
    } else if (tokens[at].is({"unnest", "json_each"}) && tokens[at + 1].is({"("})) {
      columns = {operand_texts(tokens, at, nullptr)};
      add(tokens[at].is({"unnest"}) ? "unnest" : "value", columns.front());
      end = after_group(tokens, at + 1);
    } else if (tokens[at].is({"select"})) {  // its first column, and those of a union
      columns = {operand_texts(tokens, tokens.before(at).is({"("}) ? at - 1 : at, nullptr)};
      end = after_group(tokens, at + (tokens[at + 2].is({"("}) ? 2 : 1));
    }
    add_table(tokens, at, end, columns);
  }
}

void ConstantColumns::add(const std::string& name, const std::vector<std::string>& texts) {
  if (!texts.empty()) {
    append_texts(texts_[name], texts);
  }
}

void ConstantColumns::add_table(const SqlTokens& tokens, std::size_t first, std::size_t end,
                                const std::vector<Texts>& columns) {
  if (columns.empty() || std::ranges::all_of(columns, &Texts::empty)) {
    return;
  }
  // `name` is followed by the names of its columns, if it has any.
  const auto add_names = [&](std::size_t name) {
    if (!tokens[name].is_name()) {
      return;
    }
    add(tokens[name].value, columns.front());
    if (tokens[name + 1].is({"("})) {
      const std::vector<std::size_t> names = elements_of(tokens, name + 1);
      for (std::size_t i = 0; i < std::min(names.size(), columns.size()); ++i) {
        add(tokens[names[i]].value, columns[i]);
      }
    }
  };
  const auto add_alias = [&](std::size_t at) { add_names(at + (tokens[at].is({"as"}) ? 1 : 0)); };
  add_alias(end);
  for (std::size_t i = 0; tokens[first].is({"values"}) && i < columns.size(); ++i) {
    add("column" + std::to_string(i + 1), columns[i]);  // SQLite's name
    add("col" + std::to_string(i), columns[i]);         // DuckDB's
  }
  if (!tokens.before(first).is({"("})) {
    return;
  }
  std::size_t before = first - 1;
  while (tokens.before(before).is({"not", "materialized"})) {
    --before;
  }
  if (tokens.before(before).is({"as"}) && before >= 2) {  // with name(a, b) as (...)
    add_names(start_of_operand(tokens, before - 1));
  } else if (tokens.before(before).is({"from", "join", ","})) {
    add_alias(after_group(tokens, first - 1));
  }
}

std::vector<std::string> ConstantColumns::texts_of(const std::string& name) const {
  const auto found = texts_.find(name);
  return found == texts_.end() ? Texts() : found->second;
}

std::vector<std::string> texts_matched_with(const SqlTokens& tokens, std::size_t column,
                                            const ConstantColumns& constants) {
  std::size_t first = start_of_operand(tokens, column + 1);
  std::size_t end = column + 1;
  if (const std::size_t open = enclosing_group(tokens, first);
      tokens.before(open).is({"coalesce", "ifnull"}) && tokens.before(first).is({"(", ","}) &&
      tokens[end].is({",", ")"})) {
    first = open - 1;
    end = after_group(tokens, open);
  }
  if (!begins_operand(tokens.before(first)) && !is_equality_sign(tokens.before(first)) &&
      !tokens.before(first).is({">", "case"})) {
    return {};
  }
  const auto is_comparison = [&](std::size_t at) {
    return is_equality_sign(tokens[at]) || (tokens[at].is({"<"}) && tokens[at + 1].is({">"})) ||
           (tokens[at].is({">"}) && tokens.before(at).is({"<"}));
  };
  std::size_t after = end;
  while (is_comparison(after) || tokens[after].is({"like", "ilike"})) {
    ++after;
  }
  if (after != end) {
    return operand_texts(tokens, after, &constants);
  }
  if (tokens[after].is({"|", "-", "[", "(", ".", "collate"})) {
    return {};  // the operand continues
  }
  std::size_t sign = first;
  while (sign > 0 && is_comparison(sign - 1)) {
    --sign;
  }
  if (sign != first && sign != 0) {
    const std::size_t start = start_of_operand(tokens, sign);
    return begins_operand(tokens.before(start)) ? operand_texts(tokens, start, &constants)
                                                : Texts();
  }
  if (!tokens.before(first).is({"(", ","}) || !tokens[after].is({")", ","})) {
    return {};
  }
  return tokens.before(enclosing_group(tokens, first)).is({"using"})
             ? constants.texts_of(tokens[column].value)
             : texts_around_group(tokens, first, constants);
}

}  // namespace varve::query
