// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/result_column.hpp"

#include <simdjson.h>

#include <bit>

#include "base/format.hpp"
#include "base/json/json_parsed.hpp"
#include "base/time_text.hpp"
#include "base/whole_number.hpp"
#include "encoders/arrow/arrow_layout.hpp"
#include "encoders/column_traits.hpp"

namespace varve::exports {

namespace {

using query::ResultKind;
using query::SqlValue;

std::optional<std::int64_t> bits_of_integer(ResultKind kind, std::int64_t value) {
  constexpr std::int64_t k_exact = std::int64_t{1} << 53;
  const bool is_small = value >= -k_exact && value <= k_exact;
  if (kind == ResultKind::real && is_small) {
    return std::bit_cast<std::int64_t>(static_cast<double>(value));
  }
  if (kind == ResultKind::time_ms && is_small) {
    return value * 1000;
  }
  const bool fits = kind == ResultKind::integer || kind == ResultKind::time ||
                    kind == ResultKind::time_unless_zero ||
                    (kind == ResultKind::unsigned_integer && value >= 0) ||
                    (kind == ResultKind::boolean && (value == 0 || value == 1));
  return fits ? std::optional(value) : std::nullopt;
}

constexpr std::int64_t k_day_us = 86'400'000'000;

// DuckDB also prints "0001-12-31 (BC) 19:03:58" and "10000-01-01". The calendar repeats every 400
// years, so such a date is read in a year that the parser accepts, and then moved.
std::optional<std::int64_t> microseconds_of_text(std::string_view text) {
  constexpr std::string_view k_before_christ = " (BC)";
  constexpr std::int64_t k_cycle_us = 146'097 * k_day_us;
  constexpr std::int64_t k_max_year = 290'000;  // of 64 bits
  const std::size_t era = text.find(k_before_christ);
  const std::size_t dash = text.find('-');
  const auto year = base::whole_number<std::int64_t>(text.substr(0, dash));
  std::string moved(text);
  std::int64_t cycles = 0;
  if (year && dash != text.npos && *year <= k_max_year && (era != text.npos || *year > 9999)) {
    const std::int64_t counted = era != text.npos ? 1 - *year : *year;
    cycles = counted / 400 - 5;
    moved.erase(std::min(era, moved.size()), k_before_christ.size());
    moved.replace(0, dash, std::to_string(counted - 400 * cycles));
  }
  const auto time = base::parse_calendar_time(moved);
  return time ? std::optional(time->microseconds + cycles * k_cycle_us) : std::nullopt;
}

std::optional<std::int64_t> bits_of_text(ResultKind kind, std::string_view text) {
  if (kind == ResultKind::unsigned_integer) {
    const std::uint64_t number = base::whole_number<std::uint64_t>(text).value_or(0);
    return number > INT64_MAX ? std::optional(static_cast<std::int64_t>(number)) : std::nullopt;
  }
  const auto time = kind >= ResultKind::time ? microseconds_of_text(text) : std::nullopt;
  return time ? std::optional(*time / (kind == ResultKind::date ? k_day_us : 1)) : std::nullopt;
}

// As an engine would give it outside a list.
SqlValue list_element(simdjson::dom::element element, ResultKind kind, std::string& scratch) {
  if (element.is_null()) {
    return {};
  }
  if (element.is_string()) {
    return element.get_string().value_unsafe();
  }
  if (element.is_bool() && kind == ResultKind::boolean) {
    return std::int64_t{element.get_bool().value_unsafe()};
  }
  if (element.is_number() && kind == ResultKind::real) {
    return element.get_double().value_unsafe();
  }
  return element.is_int64() ? SqlValue(element.get_int64().value_unsafe())
                            : std::string_view(scratch = simdjson::minify(element));
}

void push_bit(std::vector<char>& bits, std::size_t number, bool value) {
  bits.resize(number / 8 + 1);
  bits.back() = static_cast<char>(bits.back() | int{value} << number % 8);
}

}  // namespace

const KindTraits& traits_of(ResultKind kind) {
  using enum ColumnType;
  static constexpr KindTraits k_traits[] = {{"l", "BIGINT", int64},
                                            {"g", "DOUBLE", text},
                                            {"z", "BLOB", bytes},
                                            {"u", "VARCHAR", text},
                                            {"b", "BOOLEAN", boolean},
                                            {"L", "UBIGINT", uint64},
                                            {"tsu:UTC", "TIMESTAMPTZ", timestamp_us},
                                            {"tsu:UTC", "TIMESTAMPTZ", timestamp_us},
                                            {"tsu:", "TIMESTAMP", text},
                                            {"tdD", "DATE", text},
                                            {"tsu:UTC", "TIMESTAMPTZ", timestamp_us}};
  return k_traits[static_cast<std::size_t>(kind)];
}

bool is_null_as(ResultKind kind, const SqlValue& value) {
  const auto* const integer = std::get_if<std::int64_t>(&value);
  return std::holds_alternative<std::monostate>(value) ||
         (kind == ResultKind::time_unless_zero && integer != nullptr && *integer == 0);
}

std::optional<std::int64_t> fixed_bits(ResultKind kind, const SqlValue& value) {
  if (const auto* const integer = std::get_if<std::int64_t>(&value)) {
    return bits_of_integer(kind, *integer);
  }
  if (const auto* const real = std::get_if<double>(&value); real && kind == ResultKind::real) {
    return std::bit_cast<std::int64_t>(*real);
  }
  const auto* const text = std::get_if<std::string_view>(&value);
  return text != nullptr ? bits_of_text(kind, *text) : std::nullopt;
}

std::string_view result_text(const SqlValue& value, std::string& scratch) {
  if (const auto* const integer = std::get_if<std::int64_t>(&value)) {
    return scratch = std::to_string(*integer);
  }
  if (const auto* const real = std::get_if<double>(&value)) {
    return scratch = base::decimal(*real);
  }
  const auto* const blob = std::get_if<query::SqlBlob>(&value);
  const auto* const text = std::get_if<std::string_view>(&value);
  return output::as_valid_utf8(blob != nullptr   ? blob->bytes
                               : text != nullptr ? *text
                                                 : "",
                               scratch);
}

void export_result_type(query::ResultType type, const std::string& name, ArrowSchema* out) {
  const bool is_list = type.list_depth != 0;
  output::make_arrow_schema(out, name, is_list ? "+l" : traits_of(type.kind).arrow,
                            is_list ? 1 : 0);
  if (is_list) {
    export_result_type({type.kind, type.list_depth - 1}, "item", out->children[0]);
  }
}

ResultColumn::ResultColumn(query::ResultType type) : type_(type) {
  data_.reserve(sizeof(std::int64_t));  // consumers take no null pointer
  if (type.list_depth != 0) {
    elements_ = std::make_shared<ResultColumn>(query::ResultType{type.kind, type.list_depth - 1});
  }
}

bool ResultColumn::add_list(std::string_view json) {
  simdjson::dom::parser parser;
  simdjson::dom::array list;
  if (base::parsed(parser.parse(json.data(), json.size()).get(list)) != simdjson::SUCCESS) {
    return false;
  }
  std::string scratch;
  return std::all_of(list.begin(), list.end(), [&](simdjson::dom::element element) {
    return elements_->add(list_element(element, type_.kind, scratch));
  });
}

bool ResultColumn::add(const SqlValue& value) {
  const bool is_null = is_null_as(type_.kind, value);
  push_bit(validity_, rows_++, !is_null);
  std::string scratch;
  if (elements_) {
    const bool fits = is_null || add_list(result_text(value, scratch));
    offsets_.push_back(static_cast<std::int32_t>(elements_->rows_));
    return fits;
  }
  if (type_.kind == ResultKind::text || type_.kind == ResultKind::bytes) {
    const auto* const blob =
        type_.kind == ResultKind::bytes ? std::get_if<query::SqlBlob>(&value) : nullptr;
    const std::string_view bytes = blob != nullptr ? blob->bytes : result_text(value, scratch);
    data_.insert(data_.end(), bytes.begin(), bytes.end());
    offsets_.push_back(static_cast<std::int32_t>(data_.size()));
    return is_null || blob != nullptr || type_.kind == ResultKind::text;
  }
  const auto bits = fixed_bits(type_.kind, value);
  const auto push = [this](auto number) {
    data_.resize(rows_ * sizeof number);
    base::copy_bytes(&data_[data_.size() - sizeof number], &number, sizeof number);
  };
  if (type_.kind == ResultKind::boolean) {
    push_bit(data_, rows_ - 1, bits == 1);
  } else if (type_.kind == ResultKind::date) {
    push(static_cast<std::int32_t>(bits.value_or(0)));
  } else {
    push(bits.value_or(0));
  }
  return is_null || bits;
}

void ResultColumn::export_array(ArrowArray* out) const {
  const auto owner = shared_from_this();
  if (elements_) {
    output::make_arrow_array(out, rows_, owner, {validity_.data(), offsets_.data()}, 1);
    elements_->export_array(out->children[0]);
  } else if (type_.kind == ResultKind::text || type_.kind == ResultKind::bytes) {
    output::make_arrow_array(out, rows_, owner, {validity_.data(), offsets_.data(), data_.data()},
                             0);
  } else {
    output::make_arrow_array(out, rows_, owner, {validity_.data(), data_.data()}, 0);
  }
}

}  // namespace varve::exports
