// SPDX-License-Identifier: MIT OR Apache-2.0
// The loadable extension: the table functions varve_table('PATH', 'NAME'), varve_log('PATH'),
// varve_state, varve_units, varve_segments and varve_findings, all with the same named parameters.
#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/time_text.hpp"
#include "model/index_hints.hpp"
#include "model/table_options.hpp"
#include "query/duckdb_table.hpp"
#include "query/duckdb_text.hpp"
#include "query/named_tables.hpp"
#include "store/open.hpp"

namespace varve {

namespace {

using output::duckdb;
using output::DuckdbHandle;
using output::DuckdbIndex;
using query::StoreTables;
using query::TableKind;

constexpr const char* k_seq_first = "seq_first";          // inclusive
constexpr const char* k_seq_last = "seq_last";            // inclusive
constexpr const char* k_since = "since_us";               // inclusive, microseconds since 1970
constexpr const char* k_until = "until_us";               // exclusive
constexpr const char* k_filters = "filters";              // ['did=...', 'collection=...']
constexpr const char* k_skip_damage = "skip_damage";      // else damage ends the query
constexpr const char* k_allow_gap = "allow_gap";          // else an open gap ends it
constexpr const char* k_strict = "strict";                // as `varve sql --strict`
constexpr const char* k_lexicon = "lexicon";              // a file that defines further tables
constexpr const char* k_extra_columns = "extra_columns";  // 'mentions, record'
constexpr const char* k_active_only = "active_only";
constexpr const char* k_include_hidden = "include_hidden";

// A value of a parameter, given back when it goes.
class Value {
 public:
  explicit Value(DuckdbHandle handle) : handle_(handle) {}
  Value(const Value&) = delete;
  Value& operator=(const Value&) = delete;
  ~Value() {
    if (handle_ != nullptr) {
      duckdb().destroy_value(&handle_);
    }
  }
  // NULL, as an optional value of a prepared statement is, counts as not given.
  bool given() const { return handle_ != nullptr && !duckdb().is_null_value(handle_); }
  std::int64_t integer() const { return duckdb().get_int64(handle_); }
  std::string text() const {
    char* chars = given() ? duckdb().get_varchar(handle_) : nullptr;
    std::string out = chars != nullptr ? chars : "";
    duckdb().free(chars);
    return out;
  }
  DuckdbIndex list_size() const { return duckdb().get_list_size(handle_); }
  DuckdbHandle child(DuckdbIndex at) const { return duckdb().get_list_child(handle_, at); }

 private:
  DuckdbHandle handle_;
};

std::unexpected<Error> refuse(std::string message) {
  return fail(ErrorCode::invalid_argument, "parameter", std::move(message));
}

Result<FilterTerm> filter_term(const Format& format, const std::string& text) {
  const std::size_t equals = text.find('=');
  const std::string name = text.substr(0, equals);
  const auto known = [&](const FilterSpec& filter) { return filter.name == name; };
  if (equals == text.npos || !std::ranges::any_of(format.filters(), known)) {
    std::string names;
    for (const FilterSpec& filter : format.filters()) {
      names += (names.empty() ? "" : ", ") + std::string(filter.name);
    }
    return refuse("filters: '" + text + "' is not 'name=value' with one of these names: " + names);
  }
  return FilterTerm{name, text.substr(equals + 1)};
}

std::optional<std::int64_t> integer(DuckdbHandle info, const char* name) {
  const Value value(duckdb().bind_get_named_parameter(info, name));
  return value.given() ? std::optional(value.integer()) : std::nullopt;
}

// The time given as text under `name`, or else in microseconds under `name_us`.
Result<std::optional<std::int64_t>> time_parameter(DuckdbHandle info, const char* name,
                                                   const char* name_us) {
  const Value value(duckdb().bind_get_named_parameter(info, name));
  const auto microseconds = integer(info, name_us);
  if (!value.given()) {
    return microseconds;
  }
  if (microseconds) {
    return refuse(std::string("pass either ") + name + " or " + name_us);
  }
  const auto time = base::parse_typed_time(value.text(), io::system_environment().now_us());
  // An extension cannot warn, so an ambiguous time is an error.
  if (!time || !time->warning.empty()) {
    return refuse(std::string(name) + ": " +
                  (time ? time->warning : base::time_refusal(value.text())));
  }
  return time->microseconds;
}

// Nothing checks the rows of a filter again, and a lexicon's table would ignore this one.
bool has_reference(const query::DuckdbTable& bound, const std::string& name) {
  const query::TableShape& shape = bound.opened->shape(bound.kind);
  if (!model::is_reference_column(name) || shape.schema->find(name) < 0) {
    return false;
  }
  const auto view = bound.opened->view();
  const auto* const table =
      view ? dynamic_cast<const model::ReferringTable*>(view->get()) : nullptr;
  return table != nullptr && table->is_builtin();
}

// The filter `uri` or `thread`, or a reference's column, if `text` is one that the table has.
std::optional<FilterTerm> lookup_term(const query::DuckdbTable& bound, const std::string& table,
                                      const std::string& text) {
  const query::TableShape& shape = bound.opened->shape(bound.kind);
  const std::string name = text.substr(0, text.find('='));
  const bool applies = name == "uri"
                           ? std::ranges::count(shape.columns, query::Pushdown::uri,
                                                &query::TableColumn::pushdown) != 0
                           : name == "thread" && (table == "posts" || table == "posts_log");
  return (applies || has_reference(bound, name)) && name != text
             ? std::optional(FilterTerm{name, text.substr(name.size() + 1)})
             : std::nullopt;
}

Result<void> read_parameters(DuckdbHandle info, const Format& format, const std::string& table,
                             query::DuckdbTable& bound) {
  const auto seq = [&](const char* name) -> std::optional<std::uint64_t> {
    const auto value = integer(info, name);
    return value ? std::optional(static_cast<std::uint64_t>(std::max<std::int64_t>(*value, 0)))
                 : std::nullopt;
  };
  bound.predicate.seq_first = seq(k_seq_first);
  bound.predicate.seq_last = seq(k_seq_last);
  VARVE_ASSIGN(bound.predicate.since_us, time_parameter(info, "since", k_since));
  VARVE_ASSIGN(bound.predicate.until_us, time_parameter(info, "until", k_until));
  const Value filters(duckdb().bind_get_named_parameter(info, k_filters));
  const query::TableShape& shape = bound.opened->shape(bound.kind);
  std::vector<std::string> uris;
  for (DuckdbIndex i = 0; filters.given() && i < filters.list_size(); ++i) {
    if (const Value filter(filters.child(i)); filter.given()) {
      const auto lookup = lookup_term(bound, table, filter.text());
      VARVE_ASSIGN(FilterTerm term, lookup ? *lookup : filter_term(format, filter.text()));
      if (lookup && term.name == "uri") {
        uris.push_back(std::move(term.value));
      } else {
        bound.predicate.terms.push_back(std::move(term));
      }
    }
  }
  if (!uris.empty()) {  // last, because it adds their accounts unless some are given
    query::push_values(
        *std::ranges::find(shape.columns, query::Pushdown::uri, &query::TableColumn::pushdown),
        uris, bound.predicate);
  }
  if ((bound.predicate.seq_first || bound.predicate.seq_last) && !format.has_seq()) {
    return refuse(std::string(format.name()) + " records have no sequence numbers");
  }
  if ((bound.predicate.since_us || bound.predicate.until_us) && !format.has_time()) {
    return refuse(std::string(format.name()) + " records have no times");
  }
  if (!bound.predicate.empty() && bound.kind != TableKind::log && bound.kind != TableKind::state) {
    return refuse("only the log and the state can be filtered");
  }
  return {};
}

// Damage ends the query, unless it is to be skipped: nobody reads the host's stderr. A torn tail is
// what every store has while it is written. A strict scan ends there, however, perhaps before
// intact rows, so its query must fail.
Result<void> refuse_damage(const Finding& finding, bool strict) {
  const bool is_torn = finding.verdict == Verdict::torn;
  if (finding.severity != Severity::error || (is_torn && !strict)) {
    return {};
  }
  Error error = to_error(finding);
  if (is_torn) {
    error.message += " (strict := false reads the intact rows)";
  } else if (strict) {
    error.message += " (skip_damage := true instead of strict reads the intact rows)";
  } else {
    error.message += " (skip_damage := true reads the intact rows)";
  }
  return std::unexpected(std::move(error));
}

// `name` is empty for the function that takes it as its second parameter.
Result<query::DuckdbTable> bind_table(DuckdbHandle info, std::string name) {
  const std::string path = Value(duckdb().bind_get_parameter(info, 0)).text();
  name = name.empty() ? Value(duckdb().bind_get_parameter(info, 1)).text() : name;
  if (path.empty()) {
    return refuse("the path of the store must not be NULL or empty");
  }
  VARVE_ASSIGN(const store::Located located,
               store::locate(formats(), io::posix_file_system(), path));
  query::StoreSource source;
  source.format = located.format;
  source.files = &io::posix_file_system();
  source.path = located.path;
  const bool skip_damage = integer(info, k_skip_damage).value_or(0) != 0;
  const bool strict = integer(info, k_strict).value_or(0) != 0;
  if (skip_damage && strict) {
    return refuse("pass either skip_damage or strict");
  }
  source.request.partial = skip_damage;
  source.request.strict = strict;
  source.option_names = {"skip_damage := true", "allow_gap := true"};
  if (integer(info, k_allow_gap).value_or(0) != 0) {
    source.request.options[model::k_allow_gap_option] = "1";
  }
  if (const Value lexicon(duckdb().bind_get_named_parameter(info, k_lexicon)); lexicon.given()) {
    source.open.options[k_lexicon] = lexicon.text();
  }
  const std::string extra = Value(duckdb().bind_get_named_parameter(info, k_extra_columns)).text();
  const char* hiding = nullptr;  // the parameter that chooses it
  for (const auto& [parameter, option] :
       {std::pair(k_active_only, model::k_active_only_option),
        std::pair(k_include_hidden, model::k_include_hidden_option)}) {
    if (integer(info, parameter).value_or(0) != 0) {
      source.request.options[option] = "1";
      hiding = parameter;
    }
  }
  VARVE_ASSIGN(const query::NamedTable named,
               query::find_table(query::with_extra_columns(source, extra), name));
  if (hiding != nullptr &&
      ((named.kind != TableKind::log && named.kind != TableKind::state) ||
       std::ranges::count(source.format->options(), model::k_active_only_option,
                          &OptionSpec::name) == 0)) {
    return refuse(std::string(hiding) + " does not apply to this table");
  }
  query::DuckdbTable table;
  table.open = [from = named.source] { return StoreTables::open(from); };
  table.kind = named.kind;
  // DuckDB 1 does not show whether two scans belong to one run of a prepared statement.
  table.copies_rows = !std::string_view(duckdb().library_version()).starts_with("v1.");
  table.found = [skip_damage, strict](const Finding& finding) {
    return skip_damage ? Result<void>() : refuse_damage(finding, strict);
  };
  VARVE_ASSIGN(table.opened, table.open());
  if (!extra.empty() &&
      std::ranges::none_of(table.opened->shape(table.kind).schema->fields, &Field::on_request)) {
    return refuse("extra_columns: the table has none of these columns: " + extra);
  }
  VARVE_TRY(read_parameters(info, *source.format, name, table));
  return table;
}

void add_parameter(DuckdbHandle function, const char* name, std::uint32_t type) {
  DuckdbHandle handle = duckdb().create_logical_type(type);
  duckdb().table_function_add_named_parameter(function, name, handle);
  duckdb().destroy_logical_type(&handle);
}

// `table`: as for bind_table().
bool register_table(DuckdbHandle connection, const std::string& table) {
  const auto declare = [&](DuckdbHandle function) {
    DuckdbHandle text = duckdb().create_logical_type(output::k_duckdb_text);
    DuckdbHandle texts = duckdb().create_list_type(text);
    duckdb().table_function_add_parameter(function, text);
    if (table.empty()) {
      duckdb().table_function_add_parameter(function, text);
    }
    for (const char* parameter : {k_seq_first, k_seq_last, k_since, k_until}) {
      add_parameter(function, parameter, output::k_duckdb_int64);
    }
    for (const char* parameter : {"since", "until", k_lexicon, k_extra_columns}) {
      add_parameter(function, parameter, output::k_duckdb_text);
    }
    for (const char* parameter :
         {k_skip_damage, k_allow_gap, k_strict, k_active_only, k_include_hidden}) {
      add_parameter(function, parameter, output::k_duckdb_boolean);
    }
    duckdb().table_function_add_named_parameter(function, k_filters, texts);
    duckdb().destroy_logical_type(&texts);
    duckdb().destroy_logical_type(&text);
  };
  return query::add_duckdb_table(
      connection, "varve_" + (table.empty() ? "table" : table),
      [table](DuckdbHandle info) { return bind_table(info, table); }, declare);
}

// duckdb_extension_access
struct ExtensionAccess {
  void (*set_error)(DuckdbHandle info, const char* error);
  DuckdbHandle* (*get_database)(DuckdbHandle info);
  const void* (*get_api)(DuckdbHandle info, const char* version);
};

bool load(DuckdbHandle info, const ExtensionAccess& access) {
  const auto* functions = static_cast<void* const*>(access.get_api(info, "v1.2.0"));
  if (functions == nullptr) {
    return false;  // DuckDB has said why
  }
  output::DuckdbApi api;
#define VARVE_DUCKDB_TAKE(place, result, name, ...) \
  api.name = reinterpret_cast<decltype(api.name)>(functions[place]);
  VARVE_DUCKDB_FUNCTIONS(VARVE_DUCKDB_TAKE)
#undef VARVE_DUCKDB_TAKE
  output::set_duckdb(api);
  DuckdbHandle connection = nullptr;
  if (duckdb().connect(*access.get_database(info), &connection) != 0) {
    access.set_error(info, "varve: cannot connect to the database");
    return false;
  }
  const bool done = register_table(connection, "") &&
                    std::ranges::all_of(query::k_table_kinds, [&](TableKind kind) {
                      return register_table(connection, std::string(query::to_text(kind)));
                    });
  query::add_duckdb_text_functions(connection);
  duckdb().disconnect(&connection);
  if (!done) {
    access.set_error(info, "varve: the database rejected the table functions");
  }
  return done;
}

}  // namespace

}  // namespace varve

extern "C" __attribute__((visibility("default"))) bool varve_init_c_api(
    varve::output::DuckdbHandle info, const varve::ExtensionAccess* access);

extern "C" bool varve_init_c_api(varve::output::DuckdbHandle info,
                                 const varve::ExtensionAccess* access) {
  return varve::load(info, *access);
}
