// SPDX-License-Identifier: MIT OR Apache-2.0
// Rows as CSV (RFC 4180): rendered on the threads that decoded them.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "varve/scan.hpp"

namespace varve::output {

// Which fields get an apostrophe in front, so that a spreadsheet keeps them as text. An import can
// trim a field, so white space does not hide the sign after it.
enum class MarkedFields : std::uint8_t {
  none,
  // Those that can call something: they start with =, or with +, - or @ and contain ( or |. No
  // number and no plain @mention is among them.
  formulas,
  signs,  // all that start with =, +, -, @, a tab or a carriage return
};

// By the options --spreadsheet and --verbatim.
inline MarkedFields marked_fields(bool spreadsheet, bool verbatim) {
  if (spreadsheet) {
    return MarkedFields::signs;
  }
  return verbatim ? MarkedFields::none : MarkedFields::formulas;
}

// Writes fields. Thread-safe.
class FormulaGuard {
 public:
  explicit FormulaGuard(MarkedFields marked) : marked_(marked) {}

  // A field of text, in quotes where it needs them or is empty.
  void append_text(std::string& out, std::string_view text) const;
  // A field of bytes: base64, `""` for none.
  void append_bytes(std::string& out, std::string_view bytes) const;
  // Whether the text gets an apostrophe that the user has not asked for.
  bool changes_unasked(std::string_view text) const;
  // False as long as no field was written with an apostrophe.
  bool has_marked() const { return has_marked_; }

  // The same into memory with space for max_field_bytes(). They return the end of the field.
  char* write_text(char* to, std::string_view text) const;
  char* write_bytes(char* to, std::string_view bytes) const;
  static constexpr std::size_t max_field_bytes(std::size_t bytes) { return 2 * bytes + 24; }

 private:
  bool marks(std::string_view text) const;

  MarkedFields marked_;
  mutable std::atomic<bool> has_marked_{false};
};

// What to tell the user about so many fields of FormulaGuard::changes_unasked().
std::string formula_notice(std::uint64_t fields);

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
  CsvRenderer(const Schema& schema, std::vector<std::size_t> columns,
              MarkedFields marked = MarkedFields::formulas)
      : schema_(schema), columns_(std::move(columns)), guard_(marked) {}
  // Writes this column of bytes as text. A value that is not UTF-8 becomes {"$bytes":"<base64>"}.
  void write_as_text(std::size_t column) { text_column_ = column; }
  void map(Batch& batch) const override;
  // The line of column names.
  std::string header() const;
  // The fields of a mapped batch that FormulaGuard::changes_unasked(). A scan may map rows that it
  // never delivers, so map() cannot count them.
  std::uint64_t count_changed_fields(const Batch& batch) const;

 private:
  const Schema& schema_;
  std::vector<std::size_t> columns_;
  std::optional<std::size_t> text_column_;
  FormulaGuard guard_;
};

}  // namespace varve::output
