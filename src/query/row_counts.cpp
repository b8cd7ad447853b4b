// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/row_counts.hpp"

#include <algorithm>
#include <array>
#include <cstring>
#include <memory>

#include "base/bytes.hpp"
#include "base/text_coding.hpp"
#include "query/module/bytecode.hpp"

namespace varve::query {

namespace {

// More than this is counted row by row, with SQLite's sorter, which spills to disk.
constexpr std::size_t k_most_bytes = std::size_t{256} << 20;
constexpr std::size_t k_node_bytes = 96;  // about what a counted value takes besides its text
// From this many rows on there must be four for three values.
constexpr std::uint64_t k_rows_to_judge = 500'000;

// A key is the values of the columns one after another, so that keys are ordered as their values:
// null is 00 00; a text ends with 00 01, and a zero byte in it becomes 00 02.
constexpr std::string_view k_null{"\0\0", 2};
constexpr std::string_view k_end{"\0\1", 2};
constexpr std::string_view k_zero{"\0\2", 2};

void append_value(std::string& key, std::string_view value) {
  for (;;) {
    const std::size_t zero = value.find('\0');
    key += value.substr(0, zero);
    if (zero == value.npos) {
      break;
    }
    key += k_zero;
    value.remove_prefix(zero + 1);
  }
  key += k_end;
}

CountedValues values_of(std::string_view key) {
  CountedValues values;
  while (!key.empty()) {
    if (key.starts_with(k_null)) {
      values.emplace_back();
      key.remove_prefix(k_null.size());
      continue;
    }
    std::string value;
    for (std::size_t zero = key.find('\0');; zero = key.find('\0')) {
      value += key.substr(0, zero);
      const bool ended = key[zero + 1] == k_end[1];
      key.remove_prefix(zero + 2);
      if (ended) {
        break;
      }
      value += '\0';
    }
    values.emplace_back(std::move(value));
  }
  return values;
}

void append_count(std::string& out, std::string_view key, std::uint64_t count) {
  const auto size = static_cast<std::uint32_t>(key.size());
  out.append(reinterpret_cast<const char*>(&count), sizeof count);
  out.append(reinterpret_cast<const char*>(&size), sizeof size);
  out += key;
}
void append_count_of(std::string& out, std::string_view value, std::uint64_t count) {
  std::string key;
  append_value(key, value);
  append_count(out, key, count);
}

// The codes of a dictionary column.
template <class Code>
void count_codes(const Column& column, std::size_t rows, std::string& out) {
  std::vector<std::uint64_t> counts(column.dictionary->size());
  const auto* codes = static_cast<const Code*>(column.values);
  for (std::size_t row = 0; row < rows; ++row) {
    ++counts[codes[row]];
  }
  for (std::size_t code = 0; code < counts.size(); ++code) {
    if (counts[code] != 0) {
      append_count_of(out, column.dictionary->at(code), counts[code]);
    }
  }
}

// Counters of texts, with those used last at hand: most columns have few values.
class TextCounters {
 public:
  void count(std::string_view text) {
    Recent& recent = recent_[slot_of(text)];
    if (recent.counter == nullptr || recent.text != text) {
      recent = {text, &counts_[text]};
    }
    ++*recent.counter;
  }
  const std::unordered_map<std::string_view, std::uint64_t>& all() const { return counts_; }

 private:
  struct Recent {
    std::string_view text;
    std::uint64_t* counter = nullptr;
  };
  static constexpr unsigned k_slot_bits = 8;

  static std::size_t slot_of(std::string_view text) {
    std::uint64_t end = 0;
    const std::size_t size = std::min(text.size(), sizeof end);
    base::copy_bytes(&end, text.data() + text.size() - size, size);
    return ((end ^ text.size()) * 0x9E3779B97F4A7C15) >> (64 - k_slot_bits);
  }

  std::array<Recent, std::size_t{1} << k_slot_bits> recent_;
  std::unordered_map<std::string_view, std::uint64_t> counts_;
};

void count_texts(const Column& column, std::size_t rows, std::string& out) {
  TextCounters counters;
  for (std::size_t row = 0; row < rows; ++row) {
    counters.count(column.bytes(row));
  }
  for (const auto& [value, count] : counters.all()) {
    append_count_of(out, value, count);
  }
}

// Of several columns, or of one with nulls.
void count_keys(const Batch& batch, const std::vector<std::size_t>& columns, std::string& out) {
  // All keys, so that the counters may refer to them.
  std::string keys;
  std::vector<std::size_t> ends;
  for (std::size_t row = 0; row < batch.rows; ++row) {
    for (const std::size_t at : columns) {
      const Column& column = batch.columns[at];
      if (column.layout == Column::Layout::absent || column.is_null(row)) {
        keys += k_null;
      } else {
        append_value(keys, column.bytes(row));
      }
    }
    ends.push_back(keys.size());
  }
  TextCounters counters;
  std::size_t begin = 0;
  for (const std::size_t end : ends) {
    counters.count(std::string_view(keys).substr(begin, end - begin));
    begin = end;
  }
  for (const auto& [key, count] : counters.all()) {
    append_count(out, key, count);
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
  batch.mapped.clear();
  if (columns_.empty()) {
    append_count(batch.mapped, {}, batch.rows);
    return;
  }
  const Column& column = batch.columns[columns_.front()];
  if (columns_.size() > 1 || column.validity != nullptr) {
    count_keys(batch, columns_, batch.mapped);
    return;
  }
  switch (column.layout) {
    case Column::Layout::dictionary8:
      count_codes<std::uint8_t>(column, batch.rows, batch.mapped);
      break;
    case Column::Layout::dictionary32:
      count_codes<std::uint32_t>(column, batch.rows, batch.mapped);
      break;
    case Column::Layout::variable:
      count_texts(column, batch.rows, batch.mapped);
      break;
    default:
      count_keys(batch, columns_, batch.mapped);
      break;
  }
}

bool RowCounts::add(const Batch& batch) {
  std::string_view rest = batch.mapped;
  while (!rest.empty()) {
    std::uint64_t count = 0;
    std::uint32_t size = 0;
    std::memcpy(&count, rest.data(), sizeof count);
    std::memcpy(&size, rest.data() + sizeof count, sizeof size);
    const std::string_view key = rest.substr(sizeof count + sizeof size, size);
    rest.remove_prefix(sizeof count + sizeof size + size);
    auto at = counts_.find(key);
    if (at == counts_.end()) {
      bytes_ += key.size() + k_node_bytes;
      // The marks between values are ASCII.
      if (bytes_ > k_most_bytes || !base::is_utf8(key)) {
        return false;
      }
      at = counts_.emplace(key, 0).first;
    }
    at->second += static_cast<std::int64_t>(count);
  }
  rows_ += batch.rows;
  return rows_ < k_rows_to_judge || counts_.size() <= rows_ / 4 * 3;
}

std::vector<std::pair<CountedValues, std::int64_t>> RowCounts::take() {
  std::vector<std::pair<std::string_view, std::int64_t>> sorted(counts_.begin(), counts_.end());
  std::ranges::sort(sorted);
  std::vector<std::pair<CountedValues, std::int64_t>> out;
  out.reserve(sorted.size());
  for (const auto& [key, count] : sorted) {
    out.emplace_back(values_of(key), count);
  }
  counts_.clear();
  return out;
}

std::optional<std::vector<std::size_t>> counted_columns(const TableShape& shape,
                                                        const ScanPlan& plan) {
  std::vector<std::size_t> columns = plan.ordered_by;
  for (std::size_t i = 0; i < 64; ++i) {
    if ((plan.columns_used >> i & 1) == 0) {
      continue;
    }
    if (i == 63 || i >= shape.schema->fields.size() ||
        shape.schema->fields[i].type != ColumnType::text) {
      return std::nullopt;
    }
    if (std::ranges::find(columns, i) == columns.end()) {
      columns.push_back(i);
    }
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
