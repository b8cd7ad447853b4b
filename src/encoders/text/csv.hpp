// SPDX-License-Identifier: MIT OR Apache-2.0
// Rows as CSV (RFC 4180): rendered on the threads that decoded them.
#pragma once

#include <atomic>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "varve/scan.hpp"

namespace varve::output {

// Writes fields, and watches for those that a spreadsheet would evaluate: they start with =, +, -,
// @, a tab or a carriage return. Thread-safe.
class FormulaGuard {
 public:
  // With `defuse`, such fields get an apostrophe in front, which keeps them text.
  explicit FormulaGuard(bool defuse) : defuse_(defuse) {}

  // A field of text, in quotes where it needs them or is empty.
  void append_text(std::string& out, std::string_view text) const;
  // A field of bytes: base64, `""` for none.
  void append_bytes(std::string& out, std::string_view bytes) const;
  // Whether such a field was written as it is.
  bool wrote_formula() const { return wrote_formula_; }

  // The same into memory with space for max_field_bytes(). They return the end of the field.
  char* write_text(char* to, std::string_view text) const;
  char* write_bytes(char* to, std::string_view bytes) const;
  static constexpr std::size_t max_field_bytes(std::size_t bytes) { return 2 * bytes + 24; }

 private:
  bool defuse_;
  mutable std::atomic<bool> wrote_formula_{false};
};
inline constexpr const char* k_formula_warning =
    "the CSV has text that a spreadsheet would run as a formula; --spreadsheet keeps it as text";

// Excel reads a file as UTF-8 only after this byte order mark.
inline constexpr const char* k_csv_bom = "\xef\xbb\xbf";

// Ends the line that begins at `begin`. One that holds a single null would be empty, and readers
// skip empty lines: it gets `""`, so that the row is not lost.
void end_csv_line(std::string& out, std::size_t begin);

// Renders the chosen columns of each batch into Batch::mapped. Lines end in CR LF. A null is an
// empty field and an empty text is `""`, so that the two stay apart; bytes are base64 (standard
// alphabet, no padding), times microseconds since 1970, booleans `true` and `false`.
class CsvRenderer final : public BatchMapper {
 public:
  // `columns` are indexes into the schema's fields; the schema outlives this.
  CsvRenderer(const Schema& schema, std::vector<std::size_t> columns, bool spreadsheet = false)
      : schema_(schema), columns_(std::move(columns)), guard_(spreadsheet) {}
  // Writes this column of bytes as text. A value that is not UTF-8 becomes {"$bytes":"<base64>"}.
  void write_as_text(std::size_t column) { text_column_ = column; }
  void map(Batch& batch) const override;
  // The line of column names.
  std::string header() const;
  bool wrote_formula() const { return guard_.wrote_formula(); }

 private:
  const Schema& schema_;
  std::vector<std::size_t> columns_;
  std::optional<std::size_t> text_column_;
  FormulaGuard guard_;
};

}  // namespace varve::output
