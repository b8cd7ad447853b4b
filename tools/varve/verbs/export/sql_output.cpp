// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/export/sql_output.hpp"

#include <algorithm>
#include <cmath>
#include <ranges>
#include <utility>

#include "base/json_writer.hpp"
#include "base/text_coding.hpp"
#include "encoders/text/csv.hpp"
#include "query/distinct_names.hpp"
#include "terminal/fitted_rows.hpp"
#include "terminal/numbers.hpp"
#include "terminal/printable_lines.hpp"

namespace varve::cli {

namespace {

using query::SqlBlob;
using query::SqlValue;

// SQLite makes no NaN, but infinities: digits beyond the range, which readers take for one.
void append_real(std::string& out, double value) {
  if (std::isinf(value)) {
    out += value < 0 ? "-1e999" : "1e999";
  } else {
    base::append_double(out, value);
  }
}

class JsonOutput final : public SqlOutput {
 public:
  JsonOutput(Session& session, output::ByteSink& out) : SqlOutput(session), out_(out) {}

  Result<void> columns(std::span<const std::string> names) override {
    for (const std::string& key : query::distinct_names(names)) {
      std::string text;
      // Bytes have a form of their own only as values.
      base::append_json_text(text, base::is_utf8(key) ? key : terminal::printable(key));
      keys_.push_back(std::move(text));
    }
    return {};
  }

  Result<bool> row(std::span<const SqlValue> values) override {
    line_.clear();
    for (std::size_t i = 0; i < values.size(); ++i) {
      line_ += i == 0 ? '{' : ',';
      line_ += keys_[i];
      line_ += ':';
      append(values[i]);
    }
    line_ += "}\n";
    return out_.write(line_);
  }

 private:
  void append(const SqlValue& value) {
    if (const auto* integer = std::get_if<std::int64_t>(&value)) {
      const char* quote = session_.int64_as_string() ? "\"" : "";
      line_ += quote;
      base::append_integer(line_, *integer);
      line_ += quote;
    } else if (const auto* real = std::get_if<double>(&value)) {
      append_real(line_, *real);
    } else if (const auto* text = std::get_if<std::string_view>(&value)) {
      base::append_json_text_or_bytes(line_, *text);
    } else if (const auto* blob = std::get_if<SqlBlob>(&value)) {
      base::append_json_bytes(line_, base::as_bytes(blob->bytes));
    } else {
      line_ += "null";
    }
  }

  output::ByteSink& out_;
  std::vector<std::string> keys_;
  std::string line_;
};

class CsvOutput final : public SqlOutput {
 public:
  CsvOutput(Session& session, output::ByteSink& out)
      : SqlOutput(session),
        printable_(session.out()),
        out_(&out == &session.out() ? printable_ : out),
        guard_(output::marked_fields(session.has("spreadsheet"), session.has("verbatim"))) {}

  Result<void> columns(std::span<const std::string> names) override {
    for (const std::string& name : names) {
      line_ += line_.empty() ? "" : ",";
      append_text(name);
    }
    line_ += "\r\n";
    VARVE_TRY(out_.write((session_.has("bom") ? output::k_csv_bom : "") + line_));
    return {};
  }
  Result<bool> row(std::span<const SqlValue> values) override {
    line_.clear();
    for (std::size_t i = 0; i < values.size(); ++i) {
      line_ += i == 0 ? "" : ",";
      append(values[i]);
    }
    output::end_csv_line(line_, 0);
    return out_.write(line_);
  }
  Result<void> finish() override {
    if (changed_fields_ != 0) {
      session_.out().flush();
      session_.warn_once(output::formula_notice(changed_fields_));
    }
    return {};
  }

 private:
  void append(const SqlValue& value) {
    if (const auto* integer = std::get_if<std::int64_t>(&value)) {
      base::append_integer(line_, *integer);
    } else if (const auto* real = std::get_if<double>(&value)) {
      append_real(line_, *real);
    } else if (const auto* text = std::get_if<std::string_view>(&value)) {
      append_text(*text);
    } else if (const auto* blob = std::get_if<SqlBlob>(&value)) {
      guard_.append_bytes(line_, blob->bytes);
    }
  }

  void append_text(std::string_view text) {
    guard_.append_text(line_, text);
    changed_fields_ += guard_.changes_unasked(text) ? 1U : 0U;
  }

  std::uint64_t changed_fields_ = 0;
  terminal::PrintableLines printable_;
  output::ByteSink& out_;
  output::FormulaGuard guard_;
  std::string line_;
};

// In a pipe, the widths are those of the first rows; what comes later and is wider moves its line.
// A terminal gets the rows in pages, each laid out to fit.
class TableOutput final : public SqlOutput {
 public:
  explicit TableOutput(Session& session)
      : SqlOutput(session),
        fitted_(terminal::is_terminal(session.context().output)),
        max_width_(session.width()) {}

  Result<void> columns(std::span<const std::string> names) override {
    for (const std::string& name : names) {
      header_.push_back(terminal::printable(name));
    }
    numeric_.assign(names.size(), true);
    return {};
  }

  void time_units(std::span<const std::int64_t> unit_us) override {
    if (fitted_) {
      unit_us_.assign(unit_us.begin(), unit_us.end());
    }
  }

  Result<bool> row(std::span<const SqlValue> values) override {
    std::vector<std::string> cells;
    for (std::size_t i = 0; i < values.size(); ++i) {
      cells.push_back(fitted_ ? terminal_cell(i, values[i]) : cell_of(values[i]));
      const bool number = std::holds_alternative<std::int64_t>(values[i]) ||
                          std::holds_alternative<double>(values[i]) ||
                          std::holds_alternative<std::monostate>(values[i]);
      if (widths_.empty()) {
        numeric_[i] = numeric_[i] && number;
      }
    }
    if (!widths_.empty()) {
      return write(cells);
    }
    held_.push_back(std::move(cells));
    return held_.size() < k_held_rows ? Result<bool>(true) : release();
  }

  Result<void> finish() override {
    if (widths_.empty() && !header_.empty()) {
      VARVE_TRY(release());
    }
    if (shortened_) {
      session_.out().flush();
      session_.message("very long values were cut; --json or --csv prints them in full");
    }
    return {};
  }

 private:
  static constexpr std::size_t k_held_rows = 1000;
  static constexpr std::size_t k_max_cell_width = 4000;  // about two screens

  // From 1973 to 9999. A smaller number stands for "never", or comes from another branch of a CASE.
  std::optional<std::string> date_of(std::size_t column, const SqlValue& value) const {
    constexpr std::int64_t k_first_us = 100'000'000'000'000;
    constexpr std::int64_t k_end_us = 253'402'300'800'000'000;
    const std::int64_t unit = column < unit_us_.size() ? unit_us_[column] : 0;
    const auto* const time = std::get_if<std::int64_t>(&value);
    if (unit == 0 || time == nullptr || *time < k_first_us / unit || *time >= k_end_us / unit) {
      return std::nullopt;
    }
    return terminal::rfc3339(*time * unit);
  }

  static std::string cell_of(const SqlValue& value) {
    std::string out;
    if (const auto* integer = std::get_if<std::int64_t>(&value)) {
      base::append_integer(out, *integer);
    } else if (const auto* real = std::get_if<double>(&value)) {
      append_real(out, *real);
    } else if (const auto* text = std::get_if<std::string_view>(&value)) {
      out = terminal::printable(*text);
    } else if (const auto* blob = std::get_if<SqlBlob>(&value)) {
      out = "x'";
      base::append_hex(out, base::as_bytes(blob->bytes));
      out += '\'';
    } else {
      out = "NULL";
    }
    return out;
  }

  std::string terminal_cell(std::size_t column, const SqlValue& value) {
    std::string cell;
    if (const auto* text = std::get_if<std::string_view>(&value)) {
      for (const char* separator = ""; const auto line : std::views::split(*text, '\n')) {
        cell += std::exchange(separator, "\n");
        cell += terminal::printable(std::string_view(line.begin(), line.end()));
      }
    } else {
      cell = date_of(column, value).value_or(cell_of(value));
    }
    std::string shown = terminal::shortened(cell, k_max_cell_width);
    shortened_ = shortened_ || shown != cell;
    return shown;
  }

  Result<bool> write_page() {
    const bool is_first = !std::exchange(has_page_, true);
    if (!is_first && held_.empty()) {
      return true;
    }
    return session_.out().write(
        (is_first ? "" : "\n") +
        terminal::fitted_rows(header_, std::exchange(held_, {}), numeric_, max_width_));
  }

  Result<bool> release() {
    if (fitted_) {
      return write_page();
    }
    for (const std::string& name : header_) {
      widths_.push_back(terminal::display_width(name));
    }
    for (const auto& cells : held_) {
      for (std::size_t i = 0; i < cells.size(); ++i) {
        widths_[i] = std::max(widths_[i], terminal::display_width(cells[i]));
      }
    }
    bool more = true;
    std::vector<std::string> rule;
    for (const std::size_t width : widths_) {
      rule.emplace_back(width, '-');
    }
    VARVE_ASSIGN(more, write(header_));
    VARVE_ASSIGN(more, write(rule));
    for (const auto& cells : held_) {
      VARVE_ASSIGN(more, write(cells));
      if (!more) {
        break;
      }
    }
    held_.clear();
    return more;
  }

  Result<bool> write(const std::vector<std::string>& cells) {
    line_.clear();
    for (std::size_t i = 0; i < widths_.size(); ++i) {
      line_ += i == 0 ? "" : "  ";
      const std::string& cell = cells[i];
      const std::size_t width = terminal::display_width(cell);
      const std::string padding(widths_[i] > width ? widths_[i] - width : 0, ' ');
      line_ += numeric_[i] ? padding + cell : cell + padding;
    }
    line_.erase(line_.find_last_not_of(' ') + 1);
    line_ += '\n';
    return session_.out().write(line_);
  }

  bool fitted_;
  std::vector<std::int64_t> unit_us_;  // of the columns that print as dates
  std::size_t max_width_;
  bool shortened_ = false;
  bool has_page_ = false;
  std::vector<std::string> header_;
  std::vector<bool> numeric_;  // of the held rows, or nothing else
  std::vector<std::vector<std::string>> held_;
  std::vector<std::size_t> widths_;  // empty while rows are held
  std::string line_;
};

}  // namespace

std::unique_ptr<SqlOutput> make_sql_text(Session& session, bool json, output::ByteSink& out) {
  if (json) {
    return std::make_unique<JsonOutput>(session, out);
  }
  return std::make_unique<CsvOutput>(session, out);
}

std::unique_ptr<SqlOutput> make_sql_output(Session& session) {
  if (session.json() || session.has("csv")) {
    return make_sql_text(session, session.json(), session.out());
  }
  return std::make_unique<TableOutput>(session);
}

}  // namespace varve::cli
