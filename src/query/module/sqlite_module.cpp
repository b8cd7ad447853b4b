// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/module/sqlite_module.hpp"

#include <algorithm>
#include <array>
#include <exception>
#include <new>
#include <utility>

#include "base/in_quotes.hpp"
#include "model/column_types.hpp"
#include "query/module/table_cursor.hpp"
#include "query/module/time_comparison.hpp"

namespace varve::query {

namespace {

// For the planner, in rows. Starting a scan is dear, and a lookup in a copy is cheap.
constexpr double k_start_cost = 1e4;
constexpr double k_keyed_start_cost = 1e3;  // so that a scan for each side of an OR is preferred
constexpr double k_lookup_cost = 20;
constexpr double k_rows_per_lookup = 10;

// What a connection's tables of one store share.
struct Host {
  StoreTables& tables;
  TableObserver& observer;
  TableKind kind;
};

// SQLite's mask of the used columns, in the order of the shape.
sqlite3_uint64 used_columns(const TableShape& shape, sqlite3_uint64 declared) {
  constexpr std::size_t k_last_bit = 63;  // stands for all further columns
  sqlite3_uint64 used = 0;
  for (std::size_t bit = 0; bit <= k_last_bit; ++bit) {
    used |= (declared >> bit & 1) << std::min(declared_column(shape, bit), k_last_bit);
  }
  return used;
}

std::string declaration(const TableShape& shape, bool with_key) {
  std::string out = "CREATE TABLE x(";
  for (std::size_t place = 0; place < shape.columns.size(); ++place) {
    const TableColumn& column = shape.columns[declared_column(shape, place)];
    out += out.ends_with('(') ? "" : ",";
    out += base::in_quotes(column.name) + " " + model::sqlite_type(column.type) +
           (column.hidden ? " HIDDEN" : "");
  }
  // The number of a row in a scan is no row id: it depends on what the scan leaves out.
  std::string key;
  for (const std::size_t at : shape.key) {
    key += (key.empty() ? "" : ",") + base::in_quotes(shape.columns[at].name);
  }
  return out + (key.empty() || !with_key ? ")" : ",PRIMARY KEY(" + key + ")) WITHOUT ROWID");
}

int connect(sqlite3* connection, void* host, int, const char* const*, sqlite3_vtab** out,
            char** error) {
  const auto& given = *static_cast<const Host*>(host);
  // Since 3.47, SQLite reports the key's columns as used, which would leave nothing to count. A key
  // serves only a statement that scans a table several times, and one that counts does not.
  const int rc =
      declare_table(connection, given.tables.shape(given.kind), error, !given.observer.row_weight);
  if (rc != SQLITE_OK) {
    return rc;
  }
  *out = new (std::nothrow) Table(connection, given.tables, given.observer, given.kind);
  return *out == nullptr ? SQLITE_NOMEM : SQLITE_OK;
}

// No exception may cross SQLite's frames.
template <auto callback>
struct Shielded;
template <class... Arguments, int (*callback)(Arguments...)>
struct Shielded<callback> {
  static int call(Arguments... arguments) noexcept {
    try {
      return callback(arguments...);
    } catch (const std::bad_alloc&) {
      return SQLITE_NOMEM;
    } catch (const std::exception&) {
      return SQLITE_INTERNAL;
    }
  }
};

int disconnect(sqlite3_vtab* table) {
  delete static_cast<Table*>(table);
  return SQLITE_OK;
}

// The operator that a condition has in a scan or in a lookup in a copy.
std::optional<Operator> operator_of(const TableColumn& column, int op) {
  const bool text = column.type == ColumnType::text || column.type == ColumnType::bytes;
  switch (op) {
    case SQLITE_INDEX_CONSTRAINT_EQ:
      return Operator::equal;
    case SQLITE_INDEX_CONSTRAINT_GLOB:
      return text && column.takes_prefix ? std::optional(Operator::glob) : std::nullopt;
    case SQLITE_INDEX_CONSTRAINT_GT:
      return text ? std::nullopt : std::optional(Operator::above);
    case SQLITE_INDEX_CONSTRAINT_GE:
      return text ? std::nullopt : std::optional(Operator::at_least);
    case SQLITE_INDEX_CONSTRAINT_LT:
      return text ? std::nullopt : std::optional(Operator::below);
    case SQLITE_INDEX_CONSTRAINT_LE:
      return text ? std::nullopt : std::optional(Operator::at_most);
    default:
      return std::nullopt;
  }
}

bool is_comparison(int op) {
  constexpr std::array k_comparisons{SQLITE_INDEX_CONSTRAINT_EQ, SQLITE_INDEX_CONSTRAINT_NE,
                                     SQLITE_INDEX_CONSTRAINT_GT, SQLITE_INDEX_CONSTRAINT_GE,
                                     SQLITE_INDEX_CONSTRAINT_LT, SQLITE_INDEX_CONSTRAINT_LE,
                                     SQLITE_INDEX_CONSTRAINT_IS, SQLITE_INDEX_CONSTRAINT_ISNOT};
  return std::ranges::find(k_comparisons, op) != k_comparisons.end();
}

// The value of a condition if it is a literal, else nullptr.
sqlite3_value* literal_of(sqlite3_index_info* info, int at) {
  sqlite3_value* value = nullptr;
#if SQLITE_VERSION_NUMBER >= 3038000
  if (sqlite3_libversion_number() >= 3038000) {
    sqlite3_vtab_rhs_value(info, at, &value);
  }
#endif
  (void)info, (void)at;
  return value;
}

bool asks_for(const ScanPlan& plan, std::size_t column) {
  return std::ranges::find(plan.constraints, column, &Constraint::column) != plan.constraints.end();
}

// Whether the condition compares bytes: another collation makes more texts equal.
bool is_binary(sqlite3_index_info* info, int at) {
  const char* collation = sqlite3_vtab_collation(info, at);
  return collation == nullptr || sqlite3_stricmp(collation, "BINARY") == 0;
}

// True if the condition is an IN whose values come all at once.
bool takes_list(sqlite3_index_info* info, int at) {
#if SQLITE_VERSION_NUMBER >= 3038000
  return sqlite3_libversion_number() >= 3038000 && sqlite3_vtab_in(info, at, 1) != 0;
#else
  (void)info, (void)at;
  return false;
#endif
}

// True if the condition has one value that may come from another table's row.
bool may_join(sqlite3_index_info* info, int at) {
#if SQLITE_VERSION_NUMBER >= 3038000
  return sqlite3_libversion_number() >= 3038000 && sqlite3_vtab_in(info, at, -1) == 0 &&
         literal_of(info, at) == nullptr;
#else
  (void)info, (void)at;
  return false;
#endif
}

// The statement's LIMIT plus its OFFSET, or 0. SQLite still applies both.
std::uint64_t limit_of([[maybe_unused]] sqlite3_index_info* info) {
  std::uint64_t rows = 0;
#if SQLITE_VERSION_NUMBER >= 3038000
  for (int i = 0; i < info->nConstraint; ++i) {
    const int op = info->aConstraint[i].op;
    if ((op == SQLITE_INDEX_CONSTRAINT_LIMIT || op == SQLITE_INDEX_CONSTRAINT_OFFSET) &&
        literal_of(info, i) != nullptr) {
      rows += static_cast<std::uint64_t>(sqlite3_value_int64(literal_of(info, i)));
    }
  }
#endif
  return rows;
}

// Takes an ORDER BY that the direction of the scan can serve. SQLite also asks so for min() and
// max(), and stops reading once it has its rows. No two rows tie, so further terms do not matter.
bool orders_rows(Table& table, sqlite3_index_info* info, ScanPlan& plan) {
  if (info->nOrderBy != 0 &&
      table.shape().order ==
          declared_column(table.shape(), static_cast<std::size_t>(info->aOrderBy[0].iColumn)) &&
      table.tables().size().in_order) {
    plan.direction = info->aOrderBy[0].desc != 0 ? -1 : 1;
  }
  if (info->nOrderBy == 0 || plan.direction != 0) {
    plan.expected_rows = std::max<std::uint64_t>(limit_of(info), plan.direction < 0 ? 1 : 0);
  }
  return plan.direction != 0;
}

bool is_unique(const TableColumn& column) {
  return column.pushdown == Pushdown::seq || column.pushdown == Pushdown::uri;
}

double share_of(Operator op, const TableColumn& column) {
  if (op == Operator::checked || op == Operator::checked_list) {
    return 1;
  }
  if (op == Operator::equal || op == Operator::one_of) {
    return is_unique(column) ? 1e-5 : column.pushdown == Pushdown::thread ? 1e-4 : 0.02;
  }
  return 0.3;
}

// A table that counts gives a row for each of the values that are used, so that it can give those
// of a GROUP BY in order, which makes it one pass. Adds the columns to the plan.
bool orders_groups(Table& table, sqlite3_index_info* info, ScanPlan& plan) {
#if SQLITE_VERSION_NUMBER >= 3038000
  if (!table.observer().row_weight || info->nOrderBy == 0 || sqlite3_vtab_distinct(info) > 1) {
    return false;
  }
  ScanPlan grouped = plan;
  for (int i = 0; i < info->nOrderBy; ++i) {
    const int column = info->aOrderBy[i].iColumn;
    if (column < 0 || column >= 64 || (plan.columns_used >> column & 1) == 0) {
      return false;
    }
    // SQLite gives the terms of a GROUP BY the directions of an ORDER BY with as many terms.
    grouped.ordered_by.push_back({static_cast<std::size_t>(column), info->aOrderBy[i].desc != 0});
  }
  if (!counted_columns(table.shape(), grouped)) {
    return false;
  }
  plan = std::move(grouped);
  return true;
#else
  (void)table, (void)info, (void)plan;
  return false;
#endif
}

bool names_an_argument(const TableShape& shape, sqlite3_uint64 used) {
  for (std::size_t at = 0; at < shape.columns.size(); ++at) {
    if (shape.columns[at].is_argument && (used >> std::min<std::size_t>(at, 63) & 1) != 0) {
      return true;
    }
  }
  return false;
}

int best_index(sqlite3_vtab* vtab, sqlite3_index_info* info) {
  Table& table = *static_cast<Table*>(vtab);
  const TableShape& shape = table.shape();
  ScanPlan plan;
  plan.columns_used = used_columns(shape, info->colUsed);
  double share = 1;
  double start_cost = k_start_cost;
  std::optional<double> looked_up;  // rows per lookup
  // After a scan for each side of an OR, SQLite tests the other conditions on the rows. An argument
  // has no value there, so such a plan must not look cheap.
  const bool may_split = !names_an_argument(shape, plan.columns_used);
  for (int i = 0; i < info->nConstraint; ++i) {
    const auto& constraint = info->aConstraint[i];
    if (constraint.iColumn < 0) {
      continue;
    }
    const auto at = declared_column(shape, static_cast<std::size_t>(constraint.iColumn));
    const TableColumn& column = shape.columns[at];
    const bool joins = !column.is_argument && may_join(info, i);
    auto op = joins || column.pushdown != Pushdown::nothing ? operator_of(column, constraint.op)
                                                            : std::nullopt;
    if (is_time_column(column) && is_comparison(constraint.op)) {
      // A literal is checked now, which also covers the sides of an OR that are not pushed down.
      sqlite3_value* const literal = literal_of(info, i);
      if (const auto checked = literal ? check_time_operand(column, literal) : Result<void>();
          !checked) {
        return table.fail(checked.error());
      }
      op = op.value_or(Operator::checked);
    }
    if (constraint.usable == 0) {
      if (column.is_argument && op == Operator::equal) {
        return SQLITE_CONSTRAINT;  // an argument must be there before the scan begins
      }
      continue;
    }
    if (!op || (column.type == ColumnType::text && !is_binary(info, i)) ||
        (shape.key.empty() && !column.is_argument && column.pushdown != Pushdown::nothing) ||
        (column.is_argument && asks_for(plan, at))) {
      continue;
    }
    // SQLite drops the collation of one column of `(a, b) IN (SELECT ...)` if a table takes it.
    if (column.type == ColumnType::text && !column.is_argument &&
        table.observer().names_collation && literal_of(info, i) == nullptr) {
      continue;
    }
    if (op == Operator::equal && column.filter != nullptr && takes_list(info, i)) {
      op = Operator::one_of;
    } else if (op == Operator::checked && takes_list(info, i)) {
      op = Operator::checked_list;
    }
    plan.constraints.push_back({at, *op, literal_of(info, i) != nullptr});
    info->aConstraintUsage[i].argvIndex = static_cast<int>(plan.constraints.size());
    info->aConstraintUsage[i].omit = column.is_argument ? 1 : 0;
    const bool is_thread = column.pushdown == Pushdown::thread;
    const bool is_reference = column.pushdown == Pushdown::reference;
    const bool is_found = is_reference && may_split && table.tables().looks_up(column);
    share *= (is_thread && !may_split) || (is_reference && !is_found && !joins)
                 ? 1
                 : share_of(*op, column);
    if (may_split && (is_thread || is_found || column.pushdown == Pushdown::uri)) {
      start_cost = k_keyed_start_cost;
    }
    if (joins && op == Operator::equal) {
      looked_up = is_unique(column) ? 1 : looked_up.value_or(k_rows_per_lookup);
    }
  }
  info->orderByConsumed =
      orders_groups(table, info, plan) || orders_rows(table, info, plan) ? 1 : 0;
  const double rows =
      share * std::max(k_start_cost, table.tables().estimated_rows(table.kind(), {}));
  // Of two lookups, the one with more conditions wins.
  info->estimatedCost = looked_up ? k_lookup_cost + *looked_up + share : start_cost + rows;
  info->estimatedRows = static_cast<sqlite3_int64>(std::max(1.0, looked_up.value_or(rows)));
  info->idxNum = table.number_plan();
  info->idxStr = sqlite3_mprintf("%s", plan.text().c_str());
  info->needToFreeIdxStr = 1;
  return info->idxStr == nullptr ? SQLITE_NOMEM : SQLITE_OK;
}

int open_cursor(sqlite3_vtab* vtab, sqlite3_vtab_cursor** out) {
  *out = new (std::nothrow) Cursor(*static_cast<Table*>(vtab));
  return *out == nullptr ? SQLITE_NOMEM : SQLITE_OK;
}
int close_cursor(sqlite3_vtab_cursor* cursor) {
  delete static_cast<Cursor*>(cursor);
  return SQLITE_OK;
}
int filter(sqlite3_vtab_cursor* cursor, int number, const char* plan, int, sqlite3_value** values) {
  return static_cast<Cursor*>(cursor)->filter(number, plan, values);
}
int next(sqlite3_vtab_cursor* cursor) { return static_cast<Cursor*>(cursor)->next(); }
int at_end(sqlite3_vtab_cursor* cursor) { return static_cast<Cursor*>(cursor)->at_end() ? 1 : 0; }
int column(sqlite3_vtab_cursor* cursor, sqlite3_context* context, int at) {
  const TableShape& shape = static_cast<Table*>(cursor->pVtab)->shape();
  return static_cast<Cursor*>(cursor)->column(context,
                                              declared_column(shape, static_cast<std::size_t>(at)));
}
int row_id(sqlite3_vtab_cursor* cursor, sqlite3_int64* out) {
  *out = static_cast<Cursor*>(cursor)->row_id();
  return SQLITE_OK;
}

}  // namespace

sqlite3_module table_callbacks() {
  sqlite3_module module{};
  module.iVersion = 1;
  module.xBestIndex = Shielded<best_index>::call;
  module.xDisconnect = disconnect;
  module.xDestroy = disconnect;
  module.xOpen = Shielded<open_cursor>::call;
  module.xClose = close_cursor;
  module.xFilter = Shielded<filter>::call;
  module.xNext = Shielded<next>::call;
  module.xEof = at_end;
  module.xColumn = Shielded<column>::call;
  module.xRowid = row_id;
  return module;
}

int declare_table(sqlite3* connection, const TableShape& shape, char** error, bool with_key) {
  const int rc = sqlite3_declare_vtab(connection, declaration(shape, with_key).c_str());
  if (rc != SQLITE_OK) {
    *error = sqlite3_mprintf("%s", sqlite3_errmsg(connection));
  }
  return rc;
}

int add_table(sqlite3* connection, const std::string& name, StoreTables& tables, TableKind kind,
              TableObserver& observer) {
  static const sqlite3_module module = [] {
    sqlite3_module callbacks = table_callbacks();
    callbacks.xConnect =
        Shielded<connect>::call;  // without xCreate: the table is there under the module's name
    return callbacks;
  }();
  return sqlite3_create_module_v2(connection, name.c_str(), &module,
                                  new Host{tables, observer, kind},
                                  [](void* host) { delete static_cast<Host*>(host); });
}

}  // namespace varve::query
