// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/drivers/postgres_catalog.hpp"

#include <algorithm>
#include <cctype>
#include <utility>

#include "base/format.hpp"

namespace varve::database {

namespace {

// SqlDialect::foreign_keys. A parent in another schema is not the exporter's table of that name.
constexpr std::string_view k_postgres_foreign_keys =
    "select c.relname, k.conname, "
    "case n.nspname when current_schema then '' else n.nspname || '.' end || p.relname, "
    "k.confrelid::regclass, ca.attname, pa.attname, "
    "(pa.atttypid in ('text'::regtype, 'varchar'::regtype))::int "
    "from pg_constraint k join pg_class c on c.oid = k.conrelid "
    "join pg_class p on p.oid = k.confrelid join pg_namespace n on n.oid = p.relnamespace "
    "cross join unnest(k.conkey, k.confkey) with ordinality u (child, parent, place) "
    "join pg_attribute ca on ca.attrelid = c.oid and ca.attnum = u.child "
    "join pg_attribute pa on pa.attrelid = p.oid and pa.attnum = u.parent "
    "where k.contype = 'f' and has_schema_privilege(n.oid, 'usage') and "
    "has_table_privilege(p.oid, 'select') order by k.oid, u.place";

std::string_view postgres_type_name(SqlType type) {
  switch (type) {
    case SqlType::key:
    case SqlType::text:
      return "text";
    case SqlType::integer:
      return "bigint";
    case SqlType::boolean:
      return "boolean";
    case SqlType::time:
      return "timestamptz";
    case SqlType::list:
      return "text[]";
    case SqlType::json:
      return "jsonb";
  }
  std::unreachable();
}

constexpr SqlDialect k_postgres_dialect{
    .type = postgres_type_name,
    .is_key = "= any($1::text[])",
    .each_key = "unnest($1::text[])",
    .differs = "is distinct from",
    .any_length = "using hash",
    // A b-tree would refuse a long URI, and a hash index is slow if many rows name one subject.
    .repeated_texts = "using spgist",
    .parameter = "${0}::{1}",
    .foreign_keys = k_postgres_foreign_keys,
    .add_key = "alter table {0} add constraint {1} primary key (uri)",
    .columns_of =
        "select attname from pg_attribute where attnum > 0 and not attisdropped and "
        "attrelid = to_regclass(quote_ident(current_schema) || '.' || quote_ident($1)) order by "
        "attnum",
    // A start asks this many times for each table, and the view pg_indexes is slow to plan.
    .indexes_of =
        "select relname from pg_index join pg_class on oid = indexrelid where "
        "indrelid = to_regclass(quote_ident(current_schema) || '.' || quote_ident($1))",
    .indexed_columns =
        "select attname from pg_index join pg_attribute on attrelid = indrelid and "
        "attnum = indkey[0] where indisvalid and indpred is null and "
        "indrelid = to_regclass(quote_ident(current_schema) || '.' || quote_ident($1))",
    .table_of_index =
        "select tablename from pg_indexes where schemaname = current_schema and indexname = $1",
    .has_index =
        "select 1 where to_regclass(quote_ident(current_schema) || '.' || quote_ident($1)) "
        "is not null",
    .has_type =
        "select 1 from pg_attribute where attname = $2::text and atttypid = $3::text::regtype and "
        "attrelid = to_regclass(quote_ident(current_schema) || '.' || quote_ident($1))",
    .time_of = "timestamptz 'epoch' + interval '1 microsecond' * {0}",
    .micros_of = "(extract(epoch from {0}) * 1000000)::bigint",
    .notify = "select pg_notify($1::text, '')",
    .schemas_with =
        "select schemaname from pg_indexes where schemaname <> current_schema and indexname = $1",
    .lacks_identity =
        "select 1 from pg_class where relreplident = 'd' and pg_has_role(relowner, 'usage') and "
        "oid = to_regclass(quote_ident(current_schema) || '.' || quote_ident($1))",
    .readers_of =
        "select distinct case grantee when 0 then 'public' else grantee::regrole::text end "
        "from pg_class c join pg_attribute on attrelid = c.oid, "
        "aclexplode(coalesce(relacl, acldefault('r', relowner)) || attacl) "
        "where privilege_type = 'SELECT' and grantee <> quote_ident(current_user)::regrole and "
        "c.oid = to_regclass(quote_ident(current_schema) || '.' || quote_ident($1))",
    .row_version = "xmin::text",
    .changes_lock_readers = true,
    .replaces_views = true};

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

const SqlDialect& postgres_dialect() { return k_postgres_dialect; }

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
      database.run(base::format("select 1 from {} p where {} = $1 limit 1", key->quoted_parent,
                                key->value_of("p", key->parent_columns)),
                   {parent.key}));
  return found.empty() ? std::optional(parent) : std::nullopt;
}

}  // namespace varve::database
