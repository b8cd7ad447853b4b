// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/drivers/postgres_catalog.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

namespace varve::database {

namespace {

// Where `text` has the whole identifier. Some languages put no space around it.
std::size_t find_identifier(std::string_view text, std::string_view name) {
  const auto continues_name = [&](std::size_t at) {
    return at < text.size() && (std::isalnum(static_cast<unsigned char>(text[at])) != 0 ||
                                text[at] == '_' || text[at] == '$');
  };
  std::size_t at = text.find(name);
  while (at != text.npos && ((at != 0 && (continues_name(at - 1) || text[at - 1] == '.')) ||
                             continues_name(at + name.size()))) {
    at = text.find(name, at + 1);
  }
  return at;
}

}  // namespace

Result<std::string> find_triggers_in(Database& database, const std::string& context) {
  VARVE_ASSIGN(const auto functions,
               database.query("select tgfoid::regprocedure, string_agg(tgname || ' on ' "
                              "|| tgrelid::regclass, ' or ' order by tgname) from pg_trigger "
                              "where not tgisinternal group by tgfoid"));
  std::size_t innermost = context.npos;
  std::string triggers;
  for (const Database::Texts& row : functions) {
    if (const std::size_t at = find_identifier(context, row[0]); at < innermost) {
      innermost = at;
      triggers = row[1];
    }
  }
  return triggers;
}

Result<std::optional<MissingParent>> PostgresViolation::find_missing_parent(
    Database& database, std::span<const ForeignKey> keys) const {
  const auto key = std::ranges::find_if(
      keys, [&](const ForeignKey& one) { return one.child == table && one.name == constraint; });
  const std::size_t middle = detail.find(")=(");
  const std::size_t end = detail.rfind(')');
  if (key == keys.end() || middle == detail.npos || end < middle + 3) {
    return std::nullopt;
  }
  const MissingParent parent{key->target(), detail.substr(middle + 3, end - middle - 3)};
  const std::string words = detail.substr(0, detail.find('(')) + ' ' + detail.substr(end + 1);
  const std::string own_name = key->parent.substr(key->parent.find('.') + 1);  // without a schema
  const bool names_parent = find_identifier(words, own_name) != words.npos;
  const bool names_child = find_identifier(words, key->child) != words.npos;
  // The application may insert the parent at any moment, so a query decides only a doubtful case.
  if (names_parent != names_child) {
    return names_parent ? std::optional(parent) : std::nullopt;
  }
  VARVE_ASSIGN(
      const auto found,
      database.run(fmt::format("select 1 from {} p where {} = $1 limit 1", key->quoted_parent,
                               key->value_of("p", key->parent_columns)),
                   {parent.key}));
  return found.empty() ? std::optional(parent) : std::nullopt;
}

}  // namespace varve::database
