// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/module/table_copy.hpp"

#include <algorithm>

#include "base/format.hpp"
#include "model/column_types.hpp"

namespace varve::query {

namespace {

// Null for a condition that an index does not serve.
const char* comparison_text(Operator op) {
  switch (op) {
    case Operator::equal:
      return "=";
    case Operator::above:
      return ">";
    case Operator::at_least:
      return ">=";
    case Operator::below:
      return "<";
    case Operator::at_most:
      return "<=";
    default:
      return nullptr;
  }
}

}  // namespace

bool TableCopy::is_number(std::size_t column) const {
  return model::width_of(shape_.columns[column].type) != 0;
}

// The columns have no affinity, so that values come back unchanged. The cast compares as the
// table's own column does.
std::string TableCopy::key_of(std::size_t column) const {
  return is_number(column) ? base::format("cast(c{} as numeric)", column)
                           : base::format("c{}", column);
}

Result<void> TableCopy::begin(std::uint64_t memory_bytes, Cell cell) {
  cell_ = std::move(cell);
  VARVE_TRY(database_.open(memory_bytes));
  const auto call_cell = [](sqlite3_context* result, int, sqlite3_value** column) {
    try {
      (*static_cast<Cell*>(sqlite3_user_data(result)))(
          result, static_cast<std::size_t>(sqlite3_value_int(*column)));
    } catch (const std::bad_alloc&) {
      sqlite3_result_error_nomem(result);
    }
  };
  VARVE_TRY(database_.check(sqlite3_create_function(database_.get(), "cell", 1, SQLITE_UTF8, &cell_,
                                                    call_cell, nullptr, nullptr)));
  std::string names = "id integer primary key";
  std::string cells = "null";
  places_.resize(shape_.columns.size());
  int place = 0;
  for (std::size_t i = 0; i < places_.size(); ++i) {
    const bool used = (plan_.columns_used >> std::min<std::size_t>(i, 63) & 1) != 0;
    if (!shape_.columns[i].is_argument && (used || std::ranges::count(shape_.key, i) != 0)) {
      places_[i] = ++place;
      names += base::format(", c{}", i);
      cells += base::format(", cell({})", i);
    }
  }
  VARVE_TRY(database_.execute("create table t(" + names + ")"));
  VARVE_ASSIGN(insert_, database_.prepare("insert into t values (" + cells + ")"));
  return {};
}

Result<void> TableCopy::add_row() {
  sqlite3_step(insert_.get());
  return database_.check(sqlite3_reset(insert_.get()));
}

Result<void> TableCopy::build_index() {
  cell_ = nullptr;
  std::string equal;
  std::string ranged;
  for (std::size_t i = 0; i < keys_.size(); ++i) {
    const Constraint& condition = plan_.constraints[i];
    keys_[i] = keys_[i] && comparison_text(condition.op) != nullptr;
    if (keys_[i] && condition.op == Operator::equal) {
      equal += "," + key_of(condition.column);
    } else if (keys_[i]) {
      ranged = "," + key_of(condition.column);
    }
  }
  const std::string key = equal + (plan_.direction != 0 ? "," + key_of(*shape_.order) : ranged);
  indexed_ = !key.empty();
  if (!indexed_) {
    return {};
  }
  return database_.execute("create index i on t(" + key.substr(1) + ")");
}

Result<void> TableCopy::find(sqlite3_value** values) {
  std::vector<bool> applied = keys_;
  for (std::size_t i = 0; i < applied.size(); ++i) {
    // Whether the number 7 equals the text '07' depends on an affinity that is not known here.
    const int type = sqlite3_value_type(values[i]);
    applied[i] = applied[i] && (is_number(plan_.constraints[i].column) ||
                                (type != SQLITE_INTEGER && type != SQLITE_FLOAT));
  }
  Statement& select = selects_[applied];
  if (!select) {
    std::string text = indexed_ && applied == keys_ ? "select * from t indexed by i where 1"
                                                    : "select * from t where 1";
    for (std::size_t i = 0; i < applied.size(); ++i) {
      if (applied[i]) {
        text += base::format(" and {} {} ?{}", key_of(plan_.constraints[i].column),
                             comparison_text(plan_.constraints[i].op), i + 1);
      }
    }
    if (plan_.direction != 0) {
      text += " order by " + key_of(*shape_.order) + (plan_.direction < 0 ? " desc" : "");
    }
    VARVE_ASSIGN(select, database_.prepare(text));
  }
  found_ = select.get();
  sqlite3_reset(found_);
  for (std::size_t i = 0; i < applied.size(); ++i) {
    if (applied[i]) {
      VARVE_TRY(database_.check(sqlite3_bind_value(found_, static_cast<int>(i + 1), values[i])));
    }
  }
  return {};
}

Result<bool> TableCopy::next() {
  const int code = sqlite3_step(found_);
  VARVE_TRY(database_.check(code));
  return code == SQLITE_ROW;
}

void TableCopy::give(sqlite3_context* result, std::size_t column) const {
  if (places_[column] != 0) {
    sqlite3_result_value(result, sqlite3_column_value(found_, places_[column]));
  }
}

}  // namespace varve::query
