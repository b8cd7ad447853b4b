// SPDX-License-Identifier: MIT OR Apache-2.0
#include "encoders/text/csv.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cstring>
#include <string_view>

#if defined(__x86_64__)
#include <tmmintrin.h>
#endif

#include "base/bytes.hpp"
#include "base/escaped_text.hpp"
#include "base/format.hpp"
#include "base/json_writer.hpp"
#include "base/text_coding.hpp"
#include "model/column_types.hpp"

namespace varve::output {

namespace {

bool is_formula_sign(char c) { return c == '=' || c == '+' || c == '-' || c == '@'; }

bool is_white_space(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }

// LibreOffice also splits a line at semicolons and tabs, except inside quotes.
bool needs_quotes(char c) {
  return c == ',' || c == '"' || c == '\r' || c == '\n' || c == ';' || c == '\t';
}

// Copies `text` unless it needs quotes; then it returns false, and what was copied means nothing.
bool copy_unquoted(char* to, std::string_view text) {
  using base::detail::load;
  using base::detail::TwoWords;
  const auto plain = [](TwoWords words) {
    const auto c = reinterpret_cast<base::detail::SixteenBytes>(words);
    return base::detail::all_set(
        ~((c == ',') | (c == '"') | (c == '\r') | (c == '\n') | (c == ';') | (c == '\t')));
  };
  const char* const from = text.data();
  const std::size_t size = text.size();
  if (size < 8) {
    return std::ranges::none_of(text, [&](char c) { return needs_quotes(*to++ = c); });
  }
  if (size < 16) {
    const TwoWords words = {load<std::uint64_t>(from), load<std::uint64_t>(from + size - 8)};
    base::detail::store(to, words[0]);
    base::detail::store(to + size - 8, words[1]);
    return plain(words);
  }
  for (std::size_t next = 0; next < size; next += 16) {
    const std::size_t at = std::min(next, size - 16);  // the last piece overlaps
    const auto words = load<TwoWords>(from + at);
    base::detail::store(to + at, words);
    if (!plain(words)) {
      return false;
    }
  }
  return true;
}

#if defined(__x86_64__)
// For each set of quotes among eight bytes: the shuffle that doubles them, and its length.
struct QuoteShuffles {
  std::array<std::array<std::uint8_t, 16>, 256> sources{};
  std::array<std::uint8_t, 256> lengths{};
};
constexpr QuoteShuffles k_quote_shuffles = [] {
  QuoteShuffles table;
  for (std::size_t quotes = 0; quotes < 256; ++quotes) {
    for (std::uint8_t i = 0; i < 8; ++i) {
      for (std::size_t copy = 0; copy <= ((quotes >> i) & 1); ++copy) {
        table.sources[quotes][table.lengths[quotes]++] = i;
      }
    }
  }
  return table;
}();

// JSON has a quote every few bytes, so this does not branch on them. Leaves the rest in `text`.
__attribute__((target("ssse3"))) char* double_quotes_in_vectors(char* to, std::string_view& text) {
  const char* from = text.data();
  for (std::size_t words = text.size() / 8; words > 0; --words, from += 8) {
    const __m128i word = _mm_loadl_epi64(reinterpret_cast<const __m128i*>(from));
    const auto quotes =
        static_cast<std::size_t>(_mm_movemask_epi8(_mm_cmpeq_epi8(word, _mm_set1_epi8('"'))));
    const __m128i sources =
        _mm_loadu_si128(reinterpret_cast<const __m128i*>(k_quote_shuffles.sources[quotes].data()));
    _mm_storeu_si128(reinterpret_cast<__m128i*>(to), _mm_shuffle_epi8(word, sources));
    to += k_quote_shuffles.lengths[quotes];
  }
  text.remove_prefix(text.size() / 8 * 8);
  return to;
}
#endif

char* double_quotes(char* to, std::string_view text) {
#if defined(__x86_64__)
  if (__builtin_cpu_supports("ssse3") != 0) {
    to = double_quotes_in_vectors(to, text);
  }
#endif
  for (const char c : text) {
    to[0] = to[1] = c;
    to += c == '"' ? 2 : 1;
  }
  return to;
}

// write(to) writes at most `most` bytes and returns their end.
template <class Write>
void append_written(std::string& out, std::size_t most, Write write) {
  const std::size_t before = out.size();
  out.resize_and_overwrite(before + most, [&](char* data, std::size_t) {
    return static_cast<std::size_t>(write(data + before) - data);
  });
}

}  // namespace

bool FormulaGuard::marks(std::string_view text) const {
  const auto first = std::ranges::find_if_not(text, is_white_space);
  const bool has_sign = first != text.end() && is_formula_sign(*first);
  if (marked_ == MarkedFields::signs) {
    return has_sign || text.starts_with('\t') || text.starts_with('\r');
  }
  return has_sign && marked_ == MarkedFields::formulas &&
         (*first == '=' || text.find_first_of("(|") != std::string_view::npos);
}

bool FormulaGuard::changes_unasked(std::string_view text) const {
  return marked_ == MarkedFields::formulas && marks(text);
}

std::string formula_notice(std::uint64_t fields) {
  return base::format(
      "{} {} an apostrophe in front, so that no spreadsheet runs {} as a formula; --verbatim "
      "writes the exact text",
      fields, fields == 1 ? "cell has" : "cells have", fields == 1 ? "it" : "one");
}

char* FormulaGuard::write_text(char* to, std::string_view text) const {
  const std::size_t apostrophes = marks(text) ? 1 : 0;
  if (apostrophes != 0 && !has_marked_) {
    has_marked_ = true;
  }
  *to = '\'';
  if (!text.empty() && copy_unquoted(to + apostrophes, text)) {
    return to + apostrophes + text.size();
  }
  to[0] = '"';
  to[1] = '\'';
  to = double_quotes(to + 1 + apostrophes, text);
  *to = '"';
  return to + 1;
}

char* FormulaGuard::write_bytes(char* to, std::string_view bytes) const {
  if (bytes.empty()) {
    return write_text(to, bytes);
  }
  // Base64 may start with '+', its digit 62, but cannot call anything.
  if (marked_ == MarkedFields::signs && static_cast<unsigned char>(bytes.front()) >> 2 == 62) {
    *to++ = '\'';
  }
  return base::write_base64(to, base::as_bytes(bytes));
}

void FormulaGuard::append_text(std::string& out, std::string_view text) const {
  append_written(out, max_field_bytes(text.size()), [&](char* to) { return write_text(to, text); });
}

void FormulaGuard::append_bytes(std::string& out, std::string_view bytes) const {
  append_written(out, max_field_bytes(bytes.size()),
                 [&](char* to) { return write_bytes(to, bytes); });
}

void end_csv_line(std::string& out, std::size_t begin) {
  out += out.size() == begin ? "\"\"\r\n" : "\r\n";
}

namespace {

template <class T>
char* write_csv_number(char* to, const Column& column, std::size_t row) {
  return std::to_chars(to, to + 21, column.value<T>(row)).ptr;
}

char* write_csv_value(char* to, ColumnType type, const Column& column, std::size_t row,
                      const FormulaGuard& guard) {
  if (column.layout == Column::Layout::absent || column.is_null(row)) {
    return to;
  }
  switch (type) {
    case ColumnType::boolean:
      return guard.write_text(to, column.value<std::uint8_t>(row) != 0 ? "true" : "false");
    case ColumnType::uint8:
      return write_csv_number<std::uint8_t>(to, column, row);
    case ColumnType::uint16:
      return write_csv_number<std::uint16_t>(to, column, row);
    case ColumnType::uint32:
      return write_csv_number<std::uint32_t>(to, column, row);
    case ColumnType::uint64:
      return write_csv_number<std::uint64_t>(to, column, row);
    case ColumnType::int64:
    case ColumnType::timestamp_us:
      return write_csv_number<std::int64_t>(to, column, row);
    case ColumnType::text:
      return guard.write_text(to, column.bytes(row));
    case ColumnType::bytes:
      return guard.write_bytes(to, column.bytes(row));
  }
  return to;
}

// Only `--payload text` comes here, so the other exports do not pay for it.
[[gnu::noinline]] char* write_csv_payload(char* to, const Column& column, std::size_t row,
                                          const FormulaGuard& guard) {
  if (column.layout == Column::Layout::absent || column.is_null(row)) {
    return to;
  }
  // A field has no type, so text that looks like the form for bytes has to take that form too.
  if (base::is_utf8(column.bytes(row)) && !column.bytes(row).starts_with(R"({"$bytes":)")) {
    return guard.write_text(to, column.bytes(row));
  }
  std::string marked;
  base::append_json_bytes(marked, base::as_bytes(column.bytes(row)));
  return guard.write_text(to, marked);
}

// The digits of a number below 100,000,000 as eight bytes, the first in the lowest. Each step
// halves the lanes, and divides all of them by one multiplication.
[[gnu::always_inline]] inline std::uint64_t eight_digits(std::uint64_t number) {
  const std::uint64_t fours = number / 10'000 | number % 10'000 << 32;
  const std::uint64_t hundreds = (fours * 10'486 >> 20) & 0x0000007F0000007F;
  const std::uint64_t twos = hundreds | (fours - 100 * hundreds) << 16;
  const std::uint64_t tens = (twos * 103 >> 10) & 0x000F000F000F000F;
  return tens | (twos - 10 * tens) << 8;
}

// Whether none of these values needs quotes or can start a formula. One pass over all of them costs
// far less than a check of each.
bool is_plain_text(const std::uint32_t* offsets, std::size_t count, const char* data) {
  const std::string_view all(data + offsets[0], offsets[count] - offsets[0]);
  return std::ranges::none_of(std::string_view("\",\r\n;\t"),
                              [&](char c) { return all.contains(c); }) &&
         std::none_of(offsets, offsets + count, [&](std::uint32_t at) {
           return at != offsets[count] && (is_formula_sign(data[at]) || is_white_space(data[at]));
         });
}

constexpr std::size_t k_tile_rows = 64;
// A copy of a fixed size needs no call and no branch, so a field is copied with what follows it.
constexpr std::size_t k_short_field_bytes = 64;
constexpr std::array<char, k_short_field_bytes> k_empty_text = {'"', '"'};

// The short fields of one column, for a tile of rows. A loop over one column runs several times as
// fast as one that meets another type at each step.
class ShortFields {
 public:
  ShortFields(ColumnType type, const Column& column, std::size_t rows)
      : type_(type), column_(column) {
    if (type != ColumnType::text) {
      return;
    }
    if (column.layout == Column::Layout::dictionary8 && column.validity == nullptr) {
      const Dictionary& values = *column.dictionary;
      padded_ = values.data + std::string(k_short_field_bytes, ' ');
      is_plain_ = is_plain_text(values.offsets.data(), values.size(), padded_.data());
    } else if (column.layout == Column::Layout::variable) {
      end_ = column.offsets[rows];
      is_plain_ = is_plain_text(column.offsets, rows, column.data);
    }
  }

  void prepare(std::size_t first, std::size_t count) {
    if (is_plain_) {
      prepare_texts(first, count);
    } else if (column_.layout == Column::Layout::fixed && model::width_of(type_) == 8) {
      prepare_numbers<std::uint64_t>(first, count);
    } else if (column_.layout == Column::Layout::fixed && type_ == ColumnType::uint32) {
      prepare_numbers<std::uint32_t>(first, count);
    }
    for (std::size_t i = 0; column_.validity != nullptr && i < count; ++i) {
      fields_[i] = column_.is_null(first + i) ? std::string_view() : fields_[i];
    }
  }
  // The field as CSV, at the start of k_short_field_bytes that can be read. Empty if it is not
  // short.
  std::string_view operator[](std::size_t i) const { return fields_[i]; }
  ColumnType type() const { return type_; }
  const Column& column() const { return column_; }

 private:
  void prepare_texts(std::size_t first, std::size_t count) {
    const bool has_codes = column_.layout == Column::Layout::dictionary8;
    const auto* const codes = static_cast<const std::uint8_t*>(column_.values);
    const std::uint32_t* offsets = has_codes ? column_.dictionary->offsets.data() : column_.offsets;
    const char* const data = has_codes ? padded_.data() : column_.data;
    const std::size_t end = has_codes ? padded_.size() : end_;
    for (std::size_t i = 0; i < count; ++i) {
      const std::size_t at = has_codes ? codes[first + i] : first + i;
      const std::size_t size = offsets[at + 1] - offsets[at];
      const bool is_short = size <= k_short_field_bytes && offsets[at] + k_short_field_bytes <= end;
      fields_[i] = size == 0 ? std::string_view(k_empty_text.data(), 2)
                             : std::string_view(data + offsets[at], is_short ? size : 0);
    }
  }

  // A number of more than 16 digits is not short, and neither is a negative one.
  template <class T>
  void prepare_numbers(std::size_t first, std::size_t count) {
    constexpr std::uint64_t k_group = 100'000'000;
    constexpr std::uint64_t k_zero_digits = 0x3030303030303030;
    const T* const numbers = static_cast<const T*>(column_.values) + first;
    for (std::size_t i = 0; i < count; ++i) {
      const std::uint64_t number = numbers[i];
      if (i != 0 && number == numbers[i - 1]) {
        fields_[i] = fields_[i - 1];
        continue;
      }
      char* const digits = digits_.data() + 16 * i;
      const std::uint64_t low = eight_digits(number % k_group);
      base::store_le(digits + 8, low | k_zero_digits);
      int leading_zeros = 8 + std::countr_zero(low | std::uint64_t{1} << 56) / 8;
      if (number >= k_group) {
        const std::uint64_t high = eight_digits(number / k_group % k_group);
        base::store_le(digits, high | k_zero_digits);
        leading_zeros = number < k_group * k_group ? std::countr_zero(high) / 8 : 16;
      }
      fields_[i] = {digits + leading_zeros, digits + 16};
    }
  }

  std::array<std::string_view, k_tile_rows> fields_;
  std::array<char, 16 * k_tile_rows + k_short_field_bytes> digits_{};
  ColumnType type_;
  const Column& column_;
  bool is_plain_ = false;
  std::size_t end_ = 0;  // of the column's data
  std::string padded_;   // the data of its dictionary
};

// Enough for all fields of a column, each with its separator.
std::size_t max_column_bytes(const Column& column, std::size_t rows) {
  std::size_t bytes = 0;
  if (column.layout == Column::Layout::variable) {
    bytes = column.offsets[rows] - column.offsets[0];
  } else if (column.dictionary != nullptr) {
    for (std::size_t row = 0; row < rows; ++row) {
      bytes += column.is_null(row) ? 0 : column.bytes(row).size();
    }
  }
  return FormulaGuard::max_field_bytes(bytes) + rows * FormulaGuard::max_field_bytes(0);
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

std::uint64_t CsvRenderer::count_changed_fields(const Batch& batch) const {
  std::uint64_t count = 0;
  for (const std::size_t at : columns_) {
    const Column& column = batch.columns[at];
    const bool is_text = schema_.fields[at].type == ColumnType::text;
    if (!guard_.has_marked() || column.layout == Column::Layout::absent ||
        (!is_text && at != text_column_)) {
      continue;
    }
    for (std::size_t row = 0; row < batch.rows; ++row) {
      if (!column.is_null(row) && guard_.changes_unasked(column.bytes(row)) &&
          (is_text || base::is_utf8(column.bytes(row)))) {
        ++count;
      }
    }
  }
  return count;
}

void CsvRenderer::map(Batch& batch) const {
  std::size_t most = 4 * batch.rows + k_short_field_bytes;
  std::vector<ShortFields> tile;
  tile.reserve(columns_.size());
  for (const std::size_t at : columns_) {
    tile.emplace_back(schema_.fields[at].type, batch.columns[at], batch.rows);
    most += max_column_bytes(batch.columns[at], batch.rows);
  }
  const Column* const as_text = text_column_ ? &batch.columns[*text_column_] : nullptr;
  batch.mapped.clear();
  append_written(batch.mapped, most, [&](char* to) {
    for (std::size_t row = 0; row < batch.rows; ++row) {
      for (std::size_t i = 0; row % k_tile_rows == 0 && i < tile.size(); ++i) {
        tile[i].prepare(row, std::min(k_tile_rows, batch.rows - row));
      }
      const char* const begin = to;
      for (const ShortFields& fields : tile) {
        if (const std::string_view field = fields[row % k_tile_rows]; !field.empty()) {
          constexpr std::size_t k_half = k_short_field_bytes / 2;
          std::memcpy(to, field.data(), k_half);
          if (field.size() > k_half) {
            std::memcpy(to + k_half, field.data() + k_half, k_half);
          }
          to += field.size();
        } else if (&fields.column() == as_text) {
          to = write_csv_payload(to, fields.column(), row, guard_);
        } else {
          to = write_csv_value(to, fields.type(), fields.column(), row, guard_);
        }
        *to++ = ',';
      }
      to -= columns_.empty() ? 0 : 1;
      if (to == begin) {
        to = guard_.write_text(to, {});  // see end_csv_line()
      }
      to = std::copy_n("\r\n", 2, to);
    }
    return to;
  });
}

}  // namespace varve::output
