// SPDX-License-Identifier: MIT OR Apache-2.0
#include "output/text/csv.hpp"

#include <string_view>

#include "base/bytes.hpp"
#include "base/in_quotes.hpp"
#include "base/json_writer.hpp"
#include "base/text_coding.hpp"

namespace varve::output {

// `at`: where the field's content starts in `out`.
void FormulaGuard::guard(std::string& out, std::size_t at) const {
  const char first = out[at];
  if (first != '=' && first != '+' && first != '-' && first != '@' && first != '\t' &&
      first != '\r') {
    return;
  }
  if (defuse_) {
    out.insert(at, 1, '\'');
  } else if (!wrote_formula_) {
    wrote_formula_ = true;
  }
}

void FormulaGuard::append_text(std::string& out, std::string_view text) const {
  const std::size_t begin = out.size();
  // To the end, whatever is found: the compiler takes many characters at once then.
  int special = text.empty() ? 1 : 0;
  for (const char c : text) {
    special |= (c == ',' ? 1 : 0) | (c == '"' ? 1 : 0) | (c == '\r' ? 1 : 0) | (c == '\n' ? 1 : 0);
  }
  if (special == 0) {
    out += text;
    guard(out, begin);
    return;
  }
  base::append_in_quotes(out, text);
  guard(out, begin + 1);
}

void FormulaGuard::append_bytes(std::string& out, std::string_view bytes) const {
  if (bytes.empty()) {
    out += "\"\"";
    return;
  }
  const std::size_t begin = out.size();
  base::append_base64(out, base::as_bytes(bytes));
  if (defuse_) {
    guard(out, begin);  // base64 may start with '+', but cannot call anything: no warning
  }
}

void end_csv_line(std::string& out, std::size_t begin) {
  out += out.size() == begin ? "\"\"\r\n" : "\r\n";
}

namespace {

template <class T>
void append_number(std::string& out, const Column& column, std::size_t row) {
  base::append_integer(out, column.value<T>(row));
}

void append_value(std::string& out, ColumnType type, const Column& column, std::size_t row,
                  const FormulaGuard& guard) {
  if (column.layout == Column::Layout::absent || column.is_null(row)) {
    return;
  }
  switch (type) {
    case ColumnType::boolean:
      out += column.value<std::uint8_t>(row) != 0 ? "true" : "false";
      break;
    case ColumnType::uint8:
      append_number<std::uint8_t>(out, column, row);
      break;
    case ColumnType::uint16:
      append_number<std::uint16_t>(out, column, row);
      break;
    case ColumnType::uint32:
      append_number<std::uint32_t>(out, column, row);
      break;
    case ColumnType::uint64:
      append_number<std::uint64_t>(out, column, row);
      break;
    case ColumnType::int64:
    case ColumnType::timestamp_us:
      append_number<std::int64_t>(out, column, row);
      break;
    case ColumnType::text:
      guard.append_text(out, column.bytes(row));
      break;
    case ColumnType::bytes:
      guard.append_bytes(out, column.bytes(row));
      break;
  }
}

}  // namespace

std::string CsvRenderer::header() const {
  std::string out;
  for (const std::size_t at : columns_) {
    if (!out.empty()) {
      out += ',';
    }
    guard_.append_text(out, schema_.fields[at].name);
  }
  return out + "\r\n";
}

void CsvRenderer::map(Batch& batch) const {
  batch.mapped.clear();
  for (std::size_t row = 0; row < batch.rows; ++row) {
    const std::size_t begin = batch.mapped.size();
    bool first = true;
    for (const std::size_t at : columns_) {
      if (!first) {
        batch.mapped += ',';
      }
      first = false;
      append_value(batch.mapped, schema_.fields[at].type, batch.columns[at], row, guard_);
    }
    end_csv_line(batch.mapped, begin);
  }
}

}  // namespace varve::output
