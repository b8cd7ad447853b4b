// SPDX-License-Identifier: MIT OR Apache-2.0
// PostgreSQL's dialect, and what its catalogue and errors say about triggers and foreign keys.
// The server translates its messages, so only the identifiers in them count.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "database/drivers/foreign_keys.hpp"

namespace varve::database {

const SqlDialect& postgres_dialect();

// A row if one of the tables $1 has a trigger or a foreign key, or a child that has a trigger or
// children of its own. The cascades into any other child do not depend on the order. Foreign keys
// are internal triggers, and bit 8 of a type means `on delete`.
inline constexpr std::string_view k_postgres_observers =
    "select 1 from pg_trigger g left join pg_constraint k on k.oid = g.tgconstraint "
    "where g.tgrelid = any(array(select to_regclass(quote_ident(current_schema) || '.' || "
    "quote_ident(name))::oid from unnest($1::text[]) name)) and "
    "(not g.tgisinternal or k.contype = 'f' and (k.conrelid = g.tgrelid or "
    "exists (select 1 from pg_trigger o where o.tgrelid = k.conrelid and "
    "(not o.tgisinternal or o.tgtype & 8 <> 0)))) limit 1";

// The triggers, as for blame_trigger(), whose function is the innermost one in an error's context.
// Empty if there is none.
Result<std::string> find_triggers_in(Database& database, const std::string& context);

// The fields of an error that a foreign key has caused.
struct PostgresViolation {
  std::string table;
  std::string constraint;
  // In every language, it has "(COLUMNS)=(VALUES)" and one table's name: the parent's if that lacks
  // the row, and the child's if a trigger has removed a row that is still needed. It lacks the
  // values if the role may not read them.
  std::string detail;

  // Call it after the rollback.
  Result<std::optional<MissingParent>> find_missing_parent(Database& database,
                                                           std::span<const ForeignKey> keys) const;
};

}  // namespace varve::database
