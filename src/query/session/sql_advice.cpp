// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/session/sql_advice.hpp"

#include <set>

#include "base/allocated.hpp"
#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/text_coding.hpp"
#include "base/words.hpp"
#include "model/column_types.hpp"
#include "query/module/time_comparison.hpp"
#include "query/session/compared_texts.hpp"
#include "query/session/sql_connection.hpp"
#include "query/text_search.hpp"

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
    columns.push_back(
        {base::allocated(sqlite3_column_name(view.get(), i)), type != nullptr ? type : "", ""});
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

std::string doubt_of_bytes(const std::string& name, const Schema& schema) {
  std::string as_text = base::format("cast({} as text), or with the row's JSON in line", name);
  if (schema.find(name + "_json") >= 0) {
    as_text = name + "_json";
  } else if (name == "payload" && schema.find("record") >= 0) {
    as_text = "record";
  }
  return base::format("{} has encoded bytes; compare text with {}", name, as_text);
}

// The warning for a comparison of that column with the text, or "".
std::string doubt_of_column(const std::string& name, const std::string& text, bool is_pattern,
                            const Schema& schema) {
  if (schema.find(name) < 0) {
    return "";
  }
  const Field& field = schema.fields[static_cast<std::size_t>(schema.find(name))];
  if (name == "kind" && text == "commit" && schema.find("did") >= 0) {
    return "no row has the kind 'commit'; write kind in ('create', 'update', 'delete', "
           "'create_resync')";
  }
  if (field.text_list && !is_pattern && !text.starts_with('[')) {
    return base::format("{0} is a list; write '{1}' in (select value from json_each({0}))", name,
                        text);
  }
  return field.type == ColumnType::bytes ? doubt_of_bytes(name, schema) : "";
}

// The values that a column of this name can have in any of the tables; "" if it can have others.
std::string_view choices_of(const std::string& name, const std::vector<const TableShape*>& tables) {
  std::string_view choices;
  for (const TableShape* table : tables) {
    const auto column = std::ranges::find(table->columns, name, &TableColumn::name);
    if (column == table->columns.end() || column->is_argument) {
      continue;
    }
    if (column->filter == nullptr || column->filter->choices.empty()) {
      return "";
    }
    choices = column->filter->choices;
  }
  return choices;
}

// Whether the statement may add a row with a text that it compares, as `union select 'total'` does.
bool may_add_value(const SqlTokens& tokens, const std::string& text) {
  std::size_t uses = 0;
  for (std::size_t at = 0; at < tokens.size(); ++at) {
    uses += tokens[at].kind == SqlToken::Kind::text && tokens[at].value == text ? 1U : 0U;
  }
  return uses > 1 && (tokens.has_name("union") || tokens.has_name("values"));
}

// The warning for a statement that searches text and knows only one apostrophe, or "".
std::string doubt_of_apostrophe(const SqlTokens& tokens) {
  bool searches = false;
  bool in_search = false;  // or in a list of values, which may be the words to search for
  bool seeks_apostrophe = false;
  bool has_plain = false;
  bool has_curly = false;
  for (std::size_t at = 0; at < tokens.size(); ++at) {
    const bool begins_search = tokens[at].is(
        {"icontains", "contains", "instr", "strpos", "like", "ilike", "glob", "regexp_matches"});
    searches = searches || begins_search;
    in_search = begins_search || tokens[at].is({"values", "json_each", "unnest"}) ||
                (in_search && !tokens[at].is({"and", "or", "then", "select", "from", "where",
                                              "group", "order"}));
    std::string text = tokens[at].kind == SqlToken::Kind::text ? tokens[at].value : "";
    if (tokens.before(at, 2).is({"unhex"})) {  // see take_text_constant()
      text = base::as_text(base::from_hex(text).value_or(base::Bytes()));
    }
    const bool is_code = tokens.before(at, 2).is({"char", "chr"});
    const bool is_plain = text.contains(k_plain_apostrophe) || (is_code && tokens[at].is({"39"}));
    const bool is_curly = text.contains(k_curly_apostrophe) || (is_code && tokens[at].is({"8217"}));
    has_plain = has_plain || is_plain;
    has_curly = has_curly || is_curly;
    seeks_apostrophe = seeks_apostrophe || (in_search && (is_plain || is_curly));
  }
  if (!searches || !seeks_apostrophe || has_plain == has_curly) {
    return "";
  }
  return base::format(
      "phones write the apostrophe as {} and keyboards as {}, and this search finds only one of "
      "them; to find both, search replace(text, '{}', '{}')",
      k_curly_apostrophe, k_plain_apostrophe, has_plain ? k_curly_apostrophe : "''",
      has_plain ? "''" : k_curly_apostrophe);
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
    return base::format("with t(name) as (values ({})) select * from t", base::join(rows, "), ("));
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
    rows.push_back(base::format("{}, '{}', '{}'", base::in_quotes(column.name, '\''), column.type,
                                column.note));
  }
  return base::format("with t(name, type, note) as (values ({})) select * from t",
                      base::join(rows, "), ("));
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
  const std::set<std::string> aliases = aliases_in(tokens);
  bool any_cased = false;  // stands for a pattern that is computed
  for (std::size_t at = 0; at < tokens.size(); ++at) {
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
        (engine == SqlEngine::sqlite || tokens[at].is({"kind"}))) {
      const ComparedTexts compared = compared_texts(tokens, at);
      for (const TableShape* table : tables) {
        for (const std::string& text : compared.texts) {
          std::string doubt =
              doubt_of_column(tokens[at].value, text, compared.is_pattern, *table->schema);
          if (!doubt.empty()) {
            doubts.insert(std::move(doubt));
            break;  // one warning is enough for a list
          }
        }
      }
    }
  }
  // Only an archive is known to have what people typed.
  if (std::ranges::any_of(
          tables, [](const TableShape* table) { return table->schema->find("did") >= 0; })) {
    doubts.insert(doubt_of_apostrophe(tokens));
  }
  doubts.erase("");
  return {doubts.begin(), doubts.end()};
}

std::vector<std::string> impossible_values(std::string_view statement, SqlEngine engine,
                                           const std::vector<const TableShape*>& tables) {
  const SqlTokens tokens(statement, engine);
  const std::set<std::string> aliases = aliases_in(tokens);
  std::set<std::string> doubts;
  for (std::size_t at = 0; at < tokens.size(); ++at) {
    const std::string& name = tokens[at].value;
    const std::string_view choices =
        tokens[at].is_name() && !aliases.contains(name) ? choices_of(name, tables) : "";
    if (choices.empty()) {
      continue;
    }
    const ComparedTexts compared = compared_texts(tokens, at);
    const auto odd = std::ranges::find_if(compared.texts, [&](const std::string& text) {
      return !base::lists_word(choices, text) && !may_add_value(tokens, text);
    });
    if (odd != compared.texts.end() && !compared.is_pattern) {
      auto values = base::split_words(choices);
      std::erase(values, "commit");  // only the filter takes it, which doubt_of_column() explains
      doubts.insert(base::format("no row has the {} '{}'; its values are {}", name, *odd,
                                 base::join(values, ", ")));
    }
  }
  return {doubts.begin(), doubts.end()};
}

bool depends_on_case_mapping(std::string_view statement) {
  const SqlTokens tokens(statement, SqlEngine::sqlite);
  for (std::size_t at = 0; at < tokens.size(); ++at) {
    if (!tokens[at].is({"lower", "upper"}) || !tokens[at + 1].is({"("})) {
      continue;
    }
    const bool is_searched = tokens.before(at, 2).is({"instr"});
    at = tokens.closing(at + 1) + 1;
    at += tokens[at].is({"not"}) ? 1U : 0U;
    const SqlToken* const text = sole_text(tokens, at + 1);
    if (!(is_searched || tokens[at].is({"=", "like", "glob"})) || !text || has_other_case(*text)) {
      return true;
    }
  }
  return false;
}

}  // namespace varve::query
