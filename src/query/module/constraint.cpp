// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/module/constraint.hpp"

#include <algorithm>
#include <bit>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <limits>
#include <utility>

#include "base/allocated.hpp"
#include "base/in_quotes.hpp"
#include "query/module/time_comparison.hpp"
#include "query/sql_text.hpp"

namespace varve::query {

namespace {

constexpr std::int64_t k_lowest = std::numeric_limits<std::int64_t>::min();
constexpr std::int64_t k_highest = std::numeric_limits<std::int64_t>::max();
// A range of ids no longer than this is asked for id by id.
constexpr std::uint64_t k_most_ids = 256;

bool is_integer(ColumnType type) {
  return type != ColumnType::text && type != ColumnType::bytes && type != ColumnType::boolean;
}

// The whole numbers that a column may still have.
struct Range {
  std::int64_t first = k_lowest;
  std::int64_t last = k_highest;
  bool bounded_below = false;
  bool bounded_above = false;
  bool empty = false;

  void at_least(std::int64_t value) {
    first = std::max(first, value);
    bounded_below = true;
  }
  void at_most(std::int64_t value) {
    last = std::min(last, value);
    bounded_above = true;
  }
};

void narrow_by_integer(Range& range, Operator op, std::int64_t value) {
  switch (op) {
    case Operator::above:
      // A number beyond 63 bits comes as text, which is greater than any number.
      range.at_least(value == k_highest ? value : value + 1);
      break;
    case Operator::at_least:
      range.at_least(value);
      break;
    case Operator::below:
      if (value == k_lowest) {
        range.empty = true;
      } else {
        range.at_most(value - 1);
      }
      break;
    case Operator::at_most:
      range.at_most(value);
      break;
    case Operator::equal:
      range.at_least(value);
      range.at_most(value);
      break;
    default:
      break;
  }
}

// Doubles from here on are no longer told apart from their whole neighbours.
constexpr double k_exact = 9007199254740992.0;

// Compares with the integer next to a number; what cannot be used is left to SQLite.
void narrow_by_double(Range& range, Operator op, double value) {
  if (!(std::fabs(value) < k_exact)) {
    return;
  }
  const auto below = static_cast<std::int64_t>(std::floor(value));
  const auto above = static_cast<std::int64_t>(std::ceil(value));
  if (op == Operator::equal) {
    range.at_least(above);
    range.at_most(below);
  } else {
    narrow_by_integer(range, op, op == Operator::above || op == Operator::at_most ? below : above);
  }
}

void narrow(Range& range, Operator op, sqlite3_value* value) {
  switch (sqlite3_value_numeric_type(value)) {
    case SQLITE_INTEGER:
      narrow_by_integer(range, op, sqlite3_value_int64(value));
      break;
    case SQLITE_FLOAT:
      narrow_by_double(range, op, sqlite3_value_double(value));
      break;
    case SQLITE_NULL:
      range.empty = true;  // a comparison with NULL is never true
      break;
    default:
      break;  // text and blobs: SQLite knows how they compare
  }
}

// "app.bsky.*": the rest of the pattern has no meaning of its own.
bool is_plain_prefix(const std::string& pattern) {
  return pattern.ends_with(".*") && pattern.find_first_of("*?[") == pattern.size() - 1;
}

// Calls `visit` with the value of a comparison, or each value of an IN, until it returns false.
template <class Visit>
bool all_values(Operator op, sqlite3_value* value, Visit visit) {
  if (op != Operator::one_of && op != Operator::checked_list) {
    return visit(value);
  }
#if SQLITE_VERSION_NUMBER >= 3038000
  sqlite3_value* one = nullptr;
  for (int rc = sqlite3_vtab_in_first(value, &one); rc == SQLITE_OK && one != nullptr;
       rc = sqlite3_vtab_in_next(value, &one)) {
    if (!visit(one)) {
      return false;
    }
  }
#endif
  return true;
}

// The names of the connection's databases; nullopt if SQLite is too old to list them.
std::optional<std::vector<std::string>> database_names(sqlite3* connection) {
#if SQLITE_VERSION_NUMBER >= 3039000
  if (sqlite3_libversion_number() >= 3039000) {
    std::vector<std::string> names;
    for (int i = 0; sqlite3_db_name(connection, i) != nullptr; ++i) {
      names.emplace_back(sqlite3_db_name(connection, i));
    }
    return names;
  }
#endif
  (void)connection;
  return std::nullopt;
}

// SQLite reports BINARY as the collation of an IN that it derived from an OR, or whose collation
// is named in its subquery. Any other collation is named in a running statement or in a schema.
bool may_use_collation(sqlite3* connection) {
  for (sqlite3_stmt* statement = sqlite3_next_stmt(connection, nullptr); statement != nullptr;
       statement = sqlite3_next_stmt(connection, statement)) {
    const char* const text = sqlite3_sql(statement);
    if (sqlite3_stmt_busy(statement) != 0 &&
        (text == nullptr ||
         (sqlite3_strlike("%collate%", text, 0) == 0 && hidden_collations(text).in_lists))) {
      return true;
    }
  }
  const auto databases = database_names(connection);
  return !databases || std::ranges::any_of(*databases, [&](const std::string& name) {
    const std::string query = "select 1 from " + base::in_quotes(name) +
                              ".sqlite_master where lower(sql) glob '*collate*'";
    const auto stop = [](void*, int, char**, char**) { return 1; };
    return sqlite3_exec(connection, query.c_str(), stop, nullptr, nullptr) != SQLITE_OK;
  });
}

// Collects what the conditions say, column by column.
class Compiler {
 public:
  explicit Compiler(const TableShape& shape) : shape_(shape), ranges_(shape.columns.size()) {}

  // False: nothing can match.
  bool take(const Constraint& constraint, sqlite3_value* value) {
    const TableColumn& column = shape_.columns[constraint.column];
    if (column.filter != nullptr && !is_integer(column.type)) {
      return take_text(column, constraint.op, value);
    }
    if (constraint.op == Operator::one_of) {
      if (std::vector<std::string> values; values_of(column, constraint.op, value, values)) {
        push_values(column, values, predicate_);
      }
      return true;
    }
    Range& range = ranges_[constraint.column];
    narrow(range, constraint.op, value);
    return !range.empty && range.first <= range.last;
  }

  std::optional<Predicate> finish() {
    for (std::size_t i = 0; i < ranges_.size(); ++i) {
      if (!finish_range(shape_.columns[i], ranges_[i])) {
        return std::nullopt;
      }
    }
    return std::move(predicate_);
  }

 private:
  // The values of an IN, or the one of a comparison, as text. False if one of them is neither NULL
  // nor of the column's type: a blob can equal text that is not UTF-8, and the number 7 can equal
  // '07'. An argument takes any value as text.
  static bool values_of(const TableColumn& column, Operator op, sqlite3_value* value,
                        std::vector<std::string>& out) {
    return all_values(op, value, [&](sqlite3_value* one) {
      const int type = sqlite3_value_type(one);
      if (type != SQLITE_NULL) {
        out.push_back(text_of(one));
      }
      return type == SQLITE_NULL || column.is_argument ||
             type == (is_integer(column.type) ? SQLITE_INTEGER : SQLITE_TEXT);
    });
  }

  bool take_text(const TableColumn& column, Operator op, sqlite3_value* value) {
    std::vector<std::string> values;
    if (!values_of(column, op, value, values)) {
      return true;
    }
    if (values.empty()) {
      return false;
    }
    if (op == Operator::glob && !is_plain_prefix(values.front())) {
      return true;
    }
    push_values(column, values, predicate_);
    return true;
  }

  bool finish_range(const TableColumn& column, const Range& range) {
    if (!range.bounded_below && !range.bounded_above) {
      return true;
    }
    switch (column.pushdown) {
      case Pushdown::seq:
        if (range.bounded_above && range.last < 0) {
          return false;
        }
        if (range.bounded_below && range.first > 0) {
          predicate_.seq_first = static_cast<std::uint64_t>(range.first);
        }
        if (range.bounded_above) {
          predicate_.seq_last = static_cast<std::uint64_t>(range.last);
        }
        return true;
      case Pushdown::time:
        if (range.bounded_below) {
          predicate_.since_us = range.first;
        }
        if (range.bounded_above && range.last < k_highest) {
          predicate_.until_us = range.last + 1;
        }
        return true;
      case Pushdown::filter:
        if (takes_ranges(column)) {
          push_range(column, range.first, range.last, predicate_);
        } else {
          add_ids(column, range);
        }
        return true;
      case Pushdown::uri:
      case Pushdown::thread:
      case Pushdown::reference:
      case Pushdown::nothing:
        return true;
    }
    return true;
  }

  void add_ids(const TableColumn& column, const Range& range) {
    if (!range.bounded_below || !range.bounded_above ||
        static_cast<std::uint64_t>(range.last) - static_cast<std::uint64_t>(range.first) >=
            k_most_ids) {
      return;
    }
    std::vector<std::string> ids;
    for (std::int64_t id = range.first; id <= range.last; ++id) {
      ids.push_back(std::to_string(id));
      if (id == k_highest) {
        break;
      }
    }
    push_values(column, ids, predicate_);
  }

  const TableShape& shape_;
  std::vector<Range> ranges_;
  Predicate predicate_;
};

}  // namespace

std::string text_of(sqlite3_value* value) {
  if (sqlite3_value_type(value) == SQLITE_NULL) {
    return {};
  }
  const auto* text = reinterpret_cast<const char*>(base::allocated(sqlite3_value_text(value)));
  return {text, static_cast<std::size_t>(sqlite3_value_bytes(value))};
}

std::string ScanPlan::text() const {
  std::string out = std::to_string(columns_used) + ',' + std::to_string(direction) + ',' +
                    std::to_string(expected_rows);
  for (const Constraint& constraint : constraints) {
    out += ';' + std::to_string(constraint.column) + static_cast<char>(constraint.op) +
           (constraint.literal ? '!' : '?');
  }
  for (const OrderTerm& term : ordered_by) {
    out += '#' + std::to_string(term.column) + (term.descends ? '-' : '+');
  }
  return out;
}

ScanPlan ScanPlan::parse(std::string_view text) {
  ScanPlan plan;
  const char* at = text.data();
  const char* end = at + text.size();
  at = std::from_chars(at, end, plan.columns_used).ptr;
  at = std::from_chars(at + 1, end, plan.direction).ptr;
  at = std::from_chars(at + 1, end, plan.expected_rows).ptr;
  while (at != end && *at == ';') {
    Constraint constraint;
    at = std::from_chars(at + 1, end, constraint.column).ptr;
    constraint.op = static_cast<Operator>(*at++);
    constraint.literal = *at++ == '!';
    plan.constraints.push_back(constraint);
  }
  while (at != end && *at == '#') {
    OrderTerm& term = plan.ordered_by.emplace_back();
    at = std::from_chars(at + 1, end, term.column).ptr;
    term.descends = *at++ == '-';
  }
  return plan;
}

std::optional<std::string> operand_signature(Operator op, sqlite3_value* value) {
  constexpr std::size_t k_max_list_bytes = 4096;
  std::string out;
  const bool complete = all_values(op, value, [&](sqlite3_value* one) {
    const int type = sqlite3_value_type(one);
    const std::string text =
        type == SQLITE_INTEGER ? std::to_string(sqlite3_value_int64(one))
        : type == SQLITE_FLOAT
            ? std::to_string(std::bit_cast<std::int64_t>(sqlite3_value_double(one)))
        : type == SQLITE_TEXT ? text_of(one)
                              : "";  // a blob is never pushed down
    out += std::to_string(type) + std::to_string(text.size()) + ':' + text;
    return out.size() <= k_max_list_bytes;
  });
  return complete ? std::optional(out) : std::nullopt;
}

Result<void> check_time_operands(const TableShape& shape, const ScanPlan& plan,
                                 sqlite3_value** values) {
  for (std::size_t i = 0; i < plan.constraints.size(); ++i) {
    const TableColumn& column = shape.columns[plan.constraints[i].column];
    Result<void> checked;
    if (is_time_column(column)) {
      all_values(plan.constraints[i].op, values[i], [&](sqlite3_value* one) {
        checked = check_time_operand(column, one);
        return checked.has_value();
      });
    }
    VARVE_TRY(checked);
  }
  return {};
}

std::optional<TableRequest> table_request(sqlite3* connection, const TableShape& shape,
                                          const ScanPlan& plan, sqlite3_value** values) {
  TableRequest request;
  request.reverse = plan.direction < 0;
  request.expected_rows = plan.expected_rows;
  for (std::size_t i = 0; i < shape.columns.size(); ++i) {
    const unsigned bit = i < 63 ? static_cast<unsigned>(i) : 63;
    request.columns.push_back(((plan.columns_used >> bit) & 1) != 0);
  }
  Compiler compiler(shape);
  request.terms_checked = true;
  request.keyed = true;  // SQLite counts the key among no columns that are used, and asks for it
  for (std::size_t i = 0; i < plan.constraints.size(); ++i) {
    const TableColumn& column = shape.columns[plan.constraints[i].column];
    const Operator op = plan.constraints[i].op;
    if (column.is_argument) {
      request.terms_checked = false;
    } else if (column.pushdown == Pushdown::nothing || op == Operator::checked ||
               op == Operator::checked_list ||
               (op == Operator::one_of && column.type == ColumnType::text &&
                may_use_collation(connection))) {
      continue;
    }
    if (!compiler.take(plan.constraints[i], values[i])) {
      return std::nullopt;
    }
  }
  auto predicate = compiler.finish();
  if (!predicate) {
    return std::nullopt;
  }
  request.predicate = *std::move(predicate);
  return request;
}

}  // namespace varve::query
