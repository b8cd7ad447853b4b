// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/sql_advice.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <set>

#include "base/in_quotes.hpp"
#include "model/column_types.hpp"
#include "query/sql_connection.hpp"
#include "query/text_search.hpp"
#include "query/time_comparison.hpp"

namespace varve::query {

namespace {

struct DescribedColumn {
  std::string name;
  std::string type;
  std::string note;
  bool hidden = false;
  bool is_argument = false;
};

std::string note_on(const TableColumn& column, const Field* field) {
  std::string note = column.type == ColumnType::timestamp_us ? "time in microseconds"
                     : is_time_column(column)                ? "time in milliseconds"
                     : column.is_argument                    ? "filter"
                     : field != nullptr && field->text_list  ? "list as JSON"
                                                             : "";
  return note + (!column.hidden ? "" : note.empty() ? "on request" : ", on request");
}

Result<std::vector<DescribedColumn>> describe_table(const StoreSource& source,
                                                    const std::string& name, SqlEngine engine) {
  const auto table = find_table(source, name);
  VARVE_ASSIGN(const auto tables, StoreTables::open(table ? table->source : source));
  std::vector<DescribedColumn> columns;
  if (table) {
    const TableShape& shape = tables->shape(table->kind);
    const std::vector<Field>& fields = shape.schema->fields;
    const std::size_t count = engine == SqlEngine::sqlite ? shape.columns.size() : fields.size();
    for (std::size_t i = 0; i < count; ++i) {
      const TableColumn& column = shape.columns[i];
      columns.push_back({column.name, model::sqlite_type(column.type),
                         note_on(column, i < fields.size() ? &fields[i] : nullptr), column.hidden,
                         column.is_argument});
    }
    return columns;
  }
  FindingList ignored(0);
  SqlObserver observer(ignored, nullptr);
  VARVE_ASSIGN(const auto connection, SqlConnection::open(*tables, observer));
  VARVE_ASSIGN(const Statement view, connection->prepare("select * from " + base::in_quotes(name)));
  for (int i = 0; i < sqlite3_column_count(view.get()); ++i) {
    const char* const type = sqlite3_column_decltype(view.get(), i);
    columns.push_back({sqlite3_column_name(view.get(), i), type != nullptr ? type : "", ""});
  }
  return columns;
}

bool has_other_case(const SqlToken& token) {
  return token.kind == SqlToken::Kind::text &&
         (has_non_ascii_letter(token.value, true) || has_non_ascii_letter(token.value, false));
}

// The text constant that begins at that place, unless it is part of a concatenation; else null.
const SqlToken* sole_text(const SqlTokens& tokens, std::size_t at) {
  const std::size_t enclosed = tokens[at].is({"("}) ? 1 : 0;
  at += enclosed;
  return tokens[at].kind == SqlToken::Kind::text && !tokens[at + 1].is({"|"}) &&
                 !tokens[at + 1 + enclosed].is({"|"})
             ? &tokens[at]
             : nullptr;
}

// The warning for `column = 'text'` or `column like 'text'` at that place, or "".
std::string doubt_of_column(const SqlTokens& tokens, std::size_t at, const Schema& schema) {
  const std::string& name = tokens[at].value;
  const SqlToken* const text = sole_text(tokens, at + 2);
  if (!tokens[at + 1].is({"=", "like", "in"}) || text == nullptr || schema.find(name) < 0) {
    return "";
  }
  const Field& field = schema.fields[static_cast<std::size_t>(schema.find(name))];
  if (name == "kind" && text->value == "commit" && schema.find("did") >= 0) {
    return "no row has the kind 'commit'; write kind in ('create', 'update', 'delete', "
           "'create_resync')";
  }
  if (name == "did" && !tokens[at + 1].is({"like"}) && text->value.contains('.') &&
      !text->value.contains(':')) {
    return fmt::format("{} looks like a handle, not a DID; see docs/archives/recipes.md#handles",
                       text->source);
  }
  if (field.text_list && !tokens[at + 1].is({"like"}) && !text->value.starts_with('[')) {
    return fmt::format("{0} is a list; write {1} in (select value from json_each({0}))", name,
                       text->source);
  }
  return field.type == ColumnType::bytes && schema.find(name + "_json") >= 0
             ? fmt::format("{0} has encoded bytes; compare text with {0}_json", name)
             : "";
}

}  // namespace

Result<std::string> expand_listing(const StoreSource& source, std::string_view statement,
                                   SqlEngine engine) {
  const SqlTokens tokens(statement, engine);
  const std::size_t count = tokens.size() - (tokens.before(tokens.size()).is({";"}) ? 1 : 0);
  const bool dotted = tokens[0].is({"."});
  if (!dotted && (engine == SqlEngine::duckdb || !tokens[0].is({"show", "describe", "desc"}))) {
    return std::string(statement);
  }
  std::vector<std::string> rows;
  if (count == 2 && tokens[1].is({"tables"})) {
    VARVE_ASSIGN(const auto named, named_tables(source));
    for (const std::string& name : table_list(source, named)) {
      rows.push_back(base::in_quotes(name, '\''));
    }
    return fmt::format("with t(name) as (values ({})) select * from t", fmt::join(rows, "), ("));
  }
  if (dotted ? count != 3 || !tokens[1].is({"schema"}) : count != 2) {
    return fail(ErrorCode::invalid_argument, "sql",
                "sql: `.tables` lists the tables, and `describe TABLE` the columns of one");
  }
  if (engine == SqlEngine::duckdb) {
    return "describe " + base::in_quotes(tokens[2].value);
  }
  VARVE_ASSIGN(const auto columns, describe_table(source, tokens[count - 1].value, engine));
  for (const DescribedColumn& column : columns) {
    rows.push_back(fmt::format("{}, '{}', '{}'", base::in_quotes(column.name, '\''), column.type,
                               column.note));
  }
  return fmt::format("with t(name, type, note) as (values ({})) select * from t",
                     fmt::join(rows, "), ("));
}

std::string known_columns(const StoreSource& source, std::string_view statement, SqlEngine engine) {
  const SqlTokens tokens(statement, engine);
  std::string out;
  for (const std::string& table :
       table_list(source, named_tables(source).value_or(std::vector<NamedTable>()))) {
    const auto columns = tokens.has_name(table) ? describe_table(source, table, engine)
                                                : std::vector<DescribedColumn>();
    bool hidden = false;
    for (std::size_t i = 0; columns && i < columns->size(); ++i) {
      const DescribedColumn& column = (*columns)[i];
      if (!column.is_argument) {
        out += i == 0 ? "; " + table + " has " : ", ";
        out += column.hidden && !std::exchange(hidden, true) ? "and outside `*`, " : "";
        out += column.name;
      }
    }
  }
  return out;
}

std::vector<std::string> known_names(const StoreSource& source, std::string_view statement,
                                     SqlEngine engine) {
  const SqlTokens tokens(statement, engine);
  const auto tables = table_list(source, named_tables(source).value_or(std::vector<NamedTable>()));
  const bool names_a_table =
      std::ranges::any_of(tables, [&](const std::string& table) { return tokens.has_name(table); });
  std::set<std::string> names(tables.begin(), tables.end());
  for (const std::string& table : tables) {
    if (tokens.has_name(table) || !names_a_table) {
      for (const DescribedColumn& column :
           describe_table(source, table, engine).value_or(std::vector<DescribedColumn>())) {
        names.insert(column.name);
      }
    }
  }
  return {names.begin(), names.end()};
}

std::vector<std::string> misleading_comparisons(std::string_view statement, SqlEngine engine,
                                                const std::vector<const TableShape*>& tables) {
  const SqlTokens tokens(statement, engine);
  std::set<std::string> aliases;
  bool any_cased = false;  // stands for a pattern that is computed
  for (std::size_t at = 0; at < tokens.size(); ++at) {
    aliases.insert(tokens.before(at).is({"as"}) ? tokens[at].value : "");
    any_cased = any_cased || has_other_case(tokens[at]);
  }
  const bool ascii_like = engine == SqlEngine::sqlite && !tokens.has_name("casefold");
  std::set<std::string> doubts;
  for (std::size_t at = 0; at < tokens.size(); ++at) {
    const SqlToken* const pattern = sole_text(tokens, at + 1);
    if (ascii_like && tokens[at].is({"like", "nocase"}) &&
        (pattern ? has_other_case(*pattern) : any_cased)) {
      doubts.emplace(k_ascii_case_warning);
    }
    // DuckDB refuses the other mistakes itself.
    if (tokens[at].is_name() && !aliases.contains(tokens[at].value) &&
        (engine == SqlEngine::sqlite || tokens[at].is({"kind", "did"}))) {
      for (const TableShape* table : tables) {
        doubts.insert(doubt_of_column(tokens, at, *table->schema));
      }
    }
  }
  doubts.erase("");
  return {doubts.begin(), doubts.end()};
}

bool depends_on_case_mapping(std::string_view statement) {
  const SqlTokens tokens(statement, SqlEngine::sqlite);
  for (std::size_t at = 0; at < tokens.size(); ++at) {
    if (!tokens[at].is({"lower", "upper"}) || !tokens[at + 1].is({"("})) {
      continue;
    }
    const bool is_searched = tokens.before(at, 2).is({"instr"});
    at += 2;
    for (int depth = 1; depth != 0 && at < tokens.size(); ++at) {
      depth += int{tokens[at].is({"("})} - int{tokens[at].is({")"})};
    }
    at += tokens[at].is({"not"}) ? 1U : 0U;
    const SqlToken* const text = sole_text(tokens, at + 1);
    if (!(is_searched || tokens[at].is({"=", "like", "glob"})) || !text || has_other_case(*text)) {
      return true;
    }
  }
  return false;
}

}  // namespace varve::query
