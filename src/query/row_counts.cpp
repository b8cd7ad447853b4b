// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/row_counts.hpp"

#include <algorithm>
#include <array>
#include <span>
#include <string>
#include <unordered_map>

#include "base/bytes.hpp"
#include "query/module/bytecode.hpp"
#include "query/module/group_counts.hpp"

namespace varve::query {

namespace {

// Counting a batch pays if it has few values, or several rows per value.
constexpr std::size_t k_few_values = 64;
constexpr std::size_t k_min_rows_per_value = 4;
constexpr int k_batches_between_attempts = 31;
// Batch::mapped is either this, or an array of CountedRow.
constexpr std::string_view k_uncounted = "-";

// The codes of a dictionary column.
template <class Code>
std::vector<CountedRow> count_codes(const Column& column, std::size_t rows) {
  std::vector<CountedRow> counts(column.dictionary->size());
  const auto* codes = static_cast<const Code*>(column.values);
  for (std::size_t row = rows; row-- > 0;) {
    CountedRow& counted = counts[codes[row]];
    counted = {row, counted.count + 1};
  }
  std::erase_if(counts, [](const CountedRow& counted) { return counted.count == 0; });
  std::ranges::sort(counts, {}, &CountedRow::row);
  return counts;
}

// Counters of texts, with those used last at hand: most columns have few values.
class TextCounters {
 public:
  void count(std::string_view text, std::size_t row) {
    Recent& recent = recent_[slot_of(text)];
    if (recent.place == k_no_place || recent.text != text) {
      recent = {text, places_.try_emplace(text, counts.size()).first->second};
      if (recent.place == counts.size()) {
        counts.push_back({row, 0});
      }
    }
    ++counts[recent.place].count;
  }

  std::vector<CountedRow> counts;

 private:
  static constexpr std::size_t k_no_place = SIZE_MAX;
  static constexpr unsigned k_slot_bits = 8;
  struct Recent {
    std::string_view text;
    std::size_t place = k_no_place;  // in `counts`
  };

  static std::size_t slot_of(std::string_view text) {
    std::uint64_t end = 0;
    const std::size_t size = std::min(text.size(), sizeof end);
    base::copy_bytes(&end, text.data() + text.size() - size, size);
    return ((end ^ text.size()) * 0x9E3779B97F4A7C15) >> (64 - k_slot_bits);
  }

  std::array<Recent, std::size_t{1} << k_slot_bits> recent_;
  std::unordered_map<std::string_view, std::size_t> places_;
};

std::vector<CountedRow> count_texts(const Column& column, std::size_t rows) {
  TextCounters counters;
  for (std::size_t row = 0; row < rows; ++row) {
    counters.count(column.bytes(row), row);
  }
  return std::move(counters.counts);
}

// Of several columns, or of one with nulls.
std::vector<CountedRow> count_keys(const Batch& batch, std::span<const OrderTerm> columns) {
  // All keys, so that the counters may refer to them.
  std::string keys;
  std::vector<std::size_t> ends;
  for (std::size_t row = 0; row < batch.rows; ++row) {
    append_group_key(keys, batch, row, columns);
    ends.push_back(keys.size());
  }
  TextCounters counters;
  for (std::size_t row = 0, begin = 0; row < batch.rows; begin = ends[row++]) {
    counters.count(std::string_view(keys).substr(begin, ends[row] - begin), row);
  }
  return std::move(counters.counts);
}

std::vector<CountedRow> count_rows(const Batch& batch, std::span<const OrderTerm> columns) {
  if (columns.empty()) {
    return {{0, static_cast<std::int64_t>(batch.rows)}};
  }
  const Column& column = batch.columns[columns.front().column];
  if (columns.size() > 1 || column.validity != nullptr) {
    return count_keys(batch, columns);
  }
  switch (column.layout) {
    case Column::Layout::dictionary8:
      return count_codes<std::uint8_t>(column, batch.rows);
    case Column::Layout::dictionary32:
      return count_codes<std::uint32_t>(column, batch.rows);
    case Column::Layout::variable:
      return count_texts(column, batch.rows);
    default:
      return count_keys(batch, columns);
  }
}

// The opcodes that a loop which only counts is made of.
bool belongs_to_counting(std::string_view opcode) {
  constexpr std::array k_opcodes{"VFilter", "VColumn", "VNext",   "AggStep",   "Compare", "Jump",
                                 "Move",    "Gosub",   "IfPos",   "If",        "IfNot",   "Integer",
                                 "Null",    "Copy",    "SCopy",   "Goto",      "Eq",      "Ne",
                                 "Lt",      "Le",      "Gt",      "Ge",        "IsNull",  "NotNull",
                                 "String8", "Noop",    "CollSeq", "ReleaseReg"};
  return std::ranges::find(k_opcodes, opcode) != k_opcodes.end();
}

}  // namespace

void CountMapper::map(Batch& batch) const {
  batch.mapped = k_uncounted;
  if (batch.rows == 0) {
    return;
  }
  if (uncounted_batches_ > 0) {
    --uncounted_batches_;
    return;
  }
  const std::vector<CountedRow> counts = count_rows(batch, columns_);
  if (counts.size() > k_few_values && counts.size() * k_min_rows_per_value > batch.rows) {
    uncounted_batches_ = k_batches_between_attempts;
  }
  batch.mapped = base::as_text(std::as_bytes(std::span(counts)));
}

std::vector<CountedRow> CountMapper::counts_of(const Batch& batch) {
  if (batch.mapped == k_uncounted) {
    std::vector<CountedRow> rows(batch.rows);
    for (std::size_t row = 0; row < batch.rows; ++row) {
      rows[row] = {row, 1};
    }
    return rows;
  }
  std::vector<CountedRow> counts(batch.mapped.size() / sizeof(CountedRow));
  base::copy_bytes(counts.data(), batch.mapped.data(), batch.mapped.size());
  return counts;
}

std::optional<std::vector<OrderTerm>> counted_columns(const TableShape& shape,
                                                      const ScanPlan& plan) {
  std::vector<OrderTerm> columns = plan.ordered_by;
  for (std::size_t i = 0; i < 64; ++i) {
    if ((plan.columns_used >> i & 1) == 0) {
      continue;
    }
    if (i == 63 || i >= shape.schema->fields.size() ||
        shape.schema->fields[i].type != ColumnType::text) {
      return std::nullopt;
    }
    if (std::ranges::count(columns, i, &OrderTerm::column) != 0) {
      continue;
    }
    const bool is_filter = shape.columns[i].pushdown != Pushdown::nothing &&
                           std::ranges::count(plan.constraints, i, &Constraint::column) != 0;
    if (!plan.ordered_by.empty() && !shape.schema->fields[i].repeated_text && !is_filter) {
      return std::nullopt;
    }
    columns.push_back({i});
  }
  return columns;
}

bool only_counts(sqlite3* connection, std::string_view statement) {
  int loops = 0;  // begun: 1 within the one, 2 behind it
  int steps = 0;
  int tables = 0;
  for (const Instruction& now : program_of(connection, statement)) {
    const std::string& opcode = now.opcode;
    if (opcode == "VFilter" && ++loops != 1) {
      return false;
    }
    if (opcode == "VOpen" && ++tables != 1) {
      return false;
    }
    if (opcode == "AggStep" && (loops != 1 || now.p4 != "count(0)" || ++steps == 0)) {
      return false;
    }
    if (opcode == "OpenRead" || opcode == "OpenWrite" || opcode == "InitCoroutine" ||
        opcode == "Program" || opcode == "AggStep1" || opcode == "AggInverse" ||
        (loops == 1 && !belongs_to_counting(opcode))) {
      return false;
    }
    loops += opcode == "VNext" ? 1 : 0;
  }
  return loops == 2 && steps > 0;
}

int add_weighted_count(sqlite3* connection, const std::int64_t* weight) {
  return sqlite3_create_function_v2(
      connection, "count", 0, SQLITE_UTF8, const_cast<std::int64_t*>(weight), nullptr,
      [](sqlite3_context* context, int, sqlite3_value**) {
        auto* sum = static_cast<std::int64_t*>(
            sqlite3_aggregate_context(context, static_cast<int>(sizeof(std::int64_t))));
        if (sum != nullptr) {
          *sum += *static_cast<const std::int64_t*>(sqlite3_user_data(context));
        } else {
          sqlite3_result_error_nomem(context);
        }
      },
      [](sqlite3_context* context) {
        const auto* sum = static_cast<const std::int64_t*>(sqlite3_aggregate_context(context, 0));
        sqlite3_result_int64(context, sum == nullptr ? 0 : *sum);
      },
      nullptr);
}

}  // namespace varve::query
