// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/drivers/postgres_copy.hpp"

#include <algorithm>
#include <bit>
#include <cstring>

#include "encoders/column_traits.hpp"

namespace varve::database {

namespace {

template <class Integer>
Integer in_network_order(Integer value) {
  return std::endian::native == std::endian::big ? value : std::byteswap(value);
}

template <class Integer>
void append_network(std::string& out, Integer value) {
  value = in_network_order(value);
  out.append(reinterpret_cast<const char*>(&value), sizeof value);
}

// Appends the length of what `add` then appends.
template <class Add>
void append_sized(std::string& out, const Add& add) {
  append_network(out, std::uint32_t{0});
  const std::size_t start = out.size();
  add();
  const auto size = in_network_order(static_cast<std::uint32_t>(out.size() - start));
  std::memcpy(out.data() + start - sizeof size, &size, sizeof size);
}

}  // namespace

void PostgresEncoder::add_text(std::string_view text) {
  text = output::as_valid_utf8(text, scratch_);
  std::size_t zero = text.find('\0');
  replaced += zero != text.npos ? 1 : 0;
  for (; zero != text.npos; zero = text.find('\0')) {
    out_.append(text.substr(0, zero)).append("\uFFFD");
    text.remove_prefix(zero + 1);
  }
  out_ += text;
}

void PostgresEncoder::add_json(std::string_view json) {
  constexpr std::string_view k_zero = R"(\u0000)";
  out_ += '\1';  // the version of jsonb's format
  const std::size_t start = out_.size();
  out_ += json;
  bool has_zero = false;
  for (std::size_t at = json.find('\\'); at != json.npos; at = json.find('\\', at + 2)) {
    if (json.substr(at).starts_with(k_zero)) {
      out_.replace(start + at, k_zero.size(), R"(\ufffd)");
      has_zero = true;
    }
  }
  replaced += has_zero ? 1 : 0;
}

// | dimensions | has nulls | element type | length | lower bound | elements |
template <class Texts>
void PostgresEncoder::add_array(const Texts& elements) {
  constexpr std::uint32_t k_text_oid = 25;
  for (const auto word : {1U, 0U, k_text_oid, static_cast<std::uint32_t>(elements.size()), 1U}) {
    append_network(out_, word);
  }
  for (const std::string_view element : elements) {
    append_sized(out_, [&] { add_text(element); });
  }
}

void PostgresEncoder::add_value(SqlType type, const Column& column, std::size_t row) {
  constexpr std::int64_t k_epoch_us = 946'684'800'000'000;  // the year 2000
  switch (type) {
    case SqlType::key:
      out_ += stored_key(column.bytes(row), scratch_);
      return;
    case SqlType::text:
      return add_text(column.bytes(row));
    case SqlType::integer:
      return append_network(out_, column.value<std::uint64_t>(row));
    case SqlType::boolean:
      return append_network(out_, column.value<std::uint8_t>(row));
    case SqlType::time:
      return append_network(
          out_, std::max(column.value<std::int64_t>(row), INT64_MIN + k_epoch_us) - k_epoch_us);
    case SqlType::list:
      return add_array(lists_.elements(column.bytes(row)));
    case SqlType::json:
      return add_json(column.bytes(row));
  }
}

std::string_view PostgresEncoder::rows(const SqlTable& table, std::span<const SqlRow> chosen) {
  out_.clear();
  for (const SqlRow& one : chosen) {
    append_network(out_, static_cast<std::uint16_t>(table.columns.size()));
    for (const SqlColumn& column : table.columns) {
      const Column& values = one.batch->columns[column.field];
      if (values.is_null(one.row)) {
        append_network(out_, std::int32_t{-1});
      } else {
        append_sized(out_, [&] { add_value(column.type, values, one.row); });
      }
    }
  }
  return out_;
}

std::vector<std::string_view> PostgresEncoder::parameters(const SqlTable& table,
                                                          const SqlRow& row) {
  std::vector<std::string_view> values;
  for (auto rest = rows(table, {&row, 1}).substr(sizeof(std::uint16_t)); !rest.empty();) {
    std::int32_t size = 0;
    std::memcpy(&size, rest.data(), sizeof size);
    size = in_network_order(size);
    values.push_back(size < 0 ? std::string_view()
                              : rest.substr(sizeof size, static_cast<std::size_t>(size)));
    rest.remove_prefix(sizeof size + values.back().size());
  }
  return values;
}

std::string_view PostgresEncoder::array(std::span<const std::string> elements) {
  out_.clear();
  add_array(elements);
  return out_;
}

}  // namespace varve::database
