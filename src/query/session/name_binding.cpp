// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/session/name_binding.hpp"

#include <set>

#include "base/format.hpp"
#include "base/in_quotes.hpp"

namespace varve::query {

namespace {

// The search for a spelling only improves a warning, so it must not delay a long statement.
constexpr std::size_t k_max_tried_spellings = 2000;

// One place in the statement, with a table's name or alias put before it.
struct Spelling {
  const WithheldColumn* column = nullptr;
  std::string_view place;
  std::string_view qualifier;

  std::string in(std::string_view statement, Naming naming) const {
    const auto offset = static_cast<std::size_t>(place.data() - statement.data());
    return base::format("{}{}.{}{}", statement.substr(0, offset), qualifier, column->quoted(naming),
                        statement.substr(offset + place.size()));
  }
};

// The spellings under which a place can reach a withheld column. Any name may be an alias.
std::vector<Spelling> reachable_spellings(std::string_view statement, const SqlTokens& tokens,
                                          const std::vector<WithheldColumn>& withheld,
                                          const CompileNamed& compile) {
  std::set<std::string_view> names;
  for (std::size_t at = 0; at < tokens.size(); ++at) {
    // A number is a word too, and `1.cid` compiles as a number with an alias.
    if (tokens[at].is_name() &&
        !std::string_view("0123456789").contains(tokens[at].source.front())) {
      names.insert(tokens[at].source);
    }
  }
  std::vector<Spelling> found;
  std::size_t tried = 0;
  for (std::size_t at = 0; at < tokens.size(); ++at) {
    for (const WithheldColumn& column : withheld) {
      if (!tokens[at].is_name() || tokens[at].value != column.name) {
        continue;
      }
      for (const std::string_view name : names) {
        const Spelling spelling{&column, tokens[at].source, name};
        if (++tried <= k_max_tried_spellings &&
            compile(spelling.in(statement, Naming::as_run), Naming::as_run)) {
          found.push_back(spelling);
        }
      }
    }
  }
  return found;
}

}  // namespace

std::string WithheldColumn::quoted(Naming naming) const {
  return base::in_quotes(naming == Naming::plain ? name : name + " withheld from " + table);
}

Result<void> add_withheld_columns(const NamedTable& table, const Schema& offered,
                                  std::vector<WithheldColumn>& out) {
  VARVE_ASSIGN(const auto whole, StoreTables::open(table.source));
  for (const Field& field : whole->shape(table.kind).schema->fields) {
    if (offered.find(field.name) < 0) {
      out.push_back({table.name, field.name});
    }
  }
  return {};
}

bool may_miss_column(const SqlTokens& tokens, const std::vector<WithheldColumn>& withheld) {
  return std::ranges::any_of(withheld, [&](const WithheldColumn& column) {
    return tokens.has_name(column.name) || tokens.has_name("natural");
  });
}

std::string binding_warning(std::string_view statement, SqlEngine engine,
                            const std::vector<WithheldColumn>& withheld,
                            const CompileNamed& compile) {
  const SqlTokens tokens(statement, engine);
  if (!may_miss_column(tokens, withheld)) {
    return "";
  }
  const auto as_run = compile(statement, Naming::as_run);
  const auto plain = as_run ? compile(statement, Naming::plain) : std::nullopt;
  if (plain == as_run) {
    return "";
  }
  for (const Spelling& one : reachable_spellings(statement, tokens, withheld, compile)) {
    // Plain SQL refuses a name that is ambiguous. Otherwise the meant spelling changes nothing.
    if (!plain || compile(one.in(statement, Naming::plain), Naming::plain) == plain) {
      return base::format(
          "{0} is not the column of {1} here, because that column is only on request and `*` "
          "leaves "
          "it out; write {2}.{0} to use it, or else qualify or rename this {0}",
          one.column->name, one.column->table, one.qualifier);
    }
  }
  const auto named = std::ranges::find_if(
      withheld, [&](const WithheldColumn& column) { return tokens.has_name(column.name); });
  return tokens.has_name("natural")
             ? "a natural join leaves out the columns on request, such as cid; name the columns to "
               "join with `using (...)`"
             : base::format(
                   "{0} is not the column of {1} here, because that column is only on request and "
                   "`*` leaves it out; select {1}.{0} by name to use it",
                   named->name, named->table);
}

}  // namespace varve::query
