// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/session/temporary_views.hpp"

#include <algorithm>
#include <utility>

#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "query/named_tables.hpp"
#include "query/session/sql_advice.hpp"

namespace varve::query {

namespace {

std::unexpected<Error> refuse_view(const std::string& message) {
  return fail(ErrorCode::invalid_argument, "sql", "sql: " + message);
}

// The number of tokens without a final semicolon.
std::size_t statement_end(const SqlTokens& tokens) {
  return tokens.size() - (tokens.before(tokens.size()).is({";"}) ? 1 : 0);
}

std::string text_of_tokens(const SqlTokens& tokens, std::size_t begin, std::size_t end) {
  end = std::min(end, tokens.size());
  return begin < end ? std::string(tokens[begin].source.begin(), tokens[end - 1].source.end()) : "";
}

// Moves `at` past these keywords if all of them follow.
bool skip_keywords(const SqlTokens& tokens, std::size_t& at,
                   std::initializer_list<std::string_view> words) {
  std::size_t next = at;
  for (const std::string_view word : words) {
    if (!tokens[next++].is({word})) {
      return false;
    }
  }
  at = next;
  return true;
}

}  // namespace

Result<std::optional<std::string>> TemporaryViews::apply(const StoreSource& source,
                                                         std::string_view statement,
                                                         const Check& check) {
  const SqlTokens tokens(statement, engine_);
  const std::size_t end = statement_end(tokens);
  std::size_t at = 0;
  if (skip_keywords(tokens, at, {"drop", "view"})) {
    VARVE_TRY(drop(tokens, at));
    return std::nullopt;
  }
  if (skip_keywords(tokens, at, {"create"})) {
    skip_keywords(tokens, at, {"or", "replace"});
    at += tokens[at].is({"temp", "temporary"}) ? 1U : 0U;
    if (!skip_keywords(tokens, at, {"view"})) {
      return refuse_view("only read-only statements and `create view` are supported");
    }
    VARVE_TRY(create(source, tokens, at, check));
    return std::nullopt;
  }
  if (!views_.empty() && end == 2 && tokens[0].is({".", "show"}) && tokens[1].is({"tables"})) {
    VARVE_ASSIGN(std::string listing, expand_listing(source, ".tables", engine_));
    for (const std::string& name : names()) {
      listing += " union all select " + base::in_quotes(name, '\'');
    }
    return listing;
  }
  if (std::ranges::none_of(views_, [&](const auto& view) { return tokens.has_name(view.first); })) {
    return std::string(statement);
  }
  while (at + 1 < end && tokens[at].is({"explain", "query", "plan", "analyze", "summarize",
                                        "describe", "desc", "show", ".", "schema"})) {
    ++at;
  }
  std::string query = text_of_tokens(tokens, at, end);
  if (const auto view = views_.find(tokens[at].value);
      at != 0 && at + 1 == end && view != views_.end()) {
    if (engine_ == SqlEngine::sqlite || tokens[0].is({"."})) {
      return "select " + base::in_quotes(view->second.query, '\'') + " as definition";
    }
    query = "from " + query;
  }
  return text_of_tokens(tokens, 0, at) + ' ' + with_views(query);
}

std::vector<std::string> TemporaryViews::names() const {
  std::vector<std::string> out;
  for (const auto& [name, definition] : views_) {
    out.push_back(name);
  }
  return out;
}

Result<void> TemporaryViews::create(const StoreSource& source, const SqlTokens& tokens,
                                    std::size_t at, const Check& check) {
  const bool replaces = tokens[1].is({"or"});
  const bool may_exist = skip_keywords(tokens, at, {"if", "not", "exists"});
  const SqlToken& name = tokens[at++];
  const std::size_t as = tokens[at].is({"("}) ? tokens.closing(at) + 1 : at;
  if (!name.is_name() || !tokens[as].is({"as"})) {
    return refuse_view("write `create view NAME as select ...`");
  }
  VARVE_ASSIGN(const auto named, named_tables(source));
  if (std::ranges::count(table_list(source, named), name.value) != 0) {
    return refuse_view(name.value + " is a table; give the view another name");
  }
  if (views_.contains(name.value) && !replaces) {
    if (may_exist) {
      return {};
    }
    return refuse_view("the view " + name.value + " exists; write `create or replace view`");
  }
  TemporaryViews changed = *this;
  changed.views_[name.value] = {text_of_tokens(tokens, at, as),
                                text_of_tokens(tokens, as + 1, statement_end(tokens))};
  VARVE_TRY(check(changed.with_views("select * from " + base::in_quotes(name.value) + " limit 0")));
  *this = std::move(changed);
  return {};
}

Result<void> TemporaryViews::drop(const SqlTokens& tokens, std::size_t at) {
  const bool may_be_absent = skip_keywords(tokens, at, {"if", "exists"});
  if (at + 1 != statement_end(tokens)) {
    return refuse_view("write `drop view NAME`");
  }
  if (views_.erase(tokens[at].value) == 0 && !may_be_absent) {
    return refuse_view("no such view: " + tokens[at].value);
  }
  return {};
}

std::string TemporaryViews::with_views(const std::string& query) const {
  const SqlTokens tokens(query, engine_);
  std::vector<std::string> needed;
  for (const auto& [name, definition] : views_) {
    if (tokens.has_name(name)) {
      TemporaryViews others = *this;
      others.views_.erase(name);  // so that a cycle ends, and the engine refuses it
      needed.push_back(base::format("{}{} as not materialized ({})", base::in_quotes(name),
                                    definition.columns, others.with_views(definition.query)));
    }
  }
  if (needed.empty()) {
    return query;
  }
  // The query's own WITH gets an inner scope, where its names cannot change what a view means.
  return base::format("with {} {}", base::join(needed, ", "),
                      tokens[0].is({"with"}) ? "select * from (" + query + ")" : query);
}

}  // namespace varve::query
