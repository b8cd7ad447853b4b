// SPDX-License-Identifier: MIT OR Apache-2.0
#include "encoders/parquet/duckdb_rows.hpp"

#include <algorithm>
#include <cstring>
#include <new>
#include <span>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "encoders/column_traits.hpp"
#include "encoders/parquet/duckdb_database.hpp"
#include "encoders/text_list.hpp"
#include "model/column_types.hpp"

namespace varve::output {

namespace {

// Consecutive values: number i is data[offsets[i], offsets[i + 1]).
struct PackedValues {
  const char* data;
  std::span<const std::uint32_t> offsets;

  std::string_view all() const {
    return {data + offsets.front(), offsets.back() - offsets.front()};
  }
};

// Copies the values into the memory of a vector with a single call, and sets `texts` to them. A
// call per value would cost more than decoding the block. Overwrites the vector's first row.
void store_packed(const PackedValues& values, DuckdbHandle vector, DuckdbText* texts) {
  std::string_view all = values.all();
  if (all.size() > sizeof texts->rest) {
    const auto unchecked = duckdb().unsafe_vector_assign_string_element_len;
    (unchecked != nullptr ? unchecked : duckdb().vector_assign_string_element_len)(
        vector, 0, all.data(), all.size());
    all = duckdb_text_at(vector, 0);
  }
  for (std::size_t i = 0; i + 1 < values.offsets.size(); ++i) {
    const char* const value = all.data() + (values.offsets[i] - values.offsets.front());
    DuckdbText& text = texts[i] = {values.offsets[i + 1] - values.offsets[i], {}};
    if (text.length <= sizeof text.rest) {
      base::copy_bytes(text.rest, value, text.length);
    } else {
      std::memcpy(text.rest, value, DuckdbText::k_prefix_bytes);
      std::memcpy(text.rest + DuckdbText::k_prefix_bytes, static_cast<const void*>(&value),
                  sizeof value);
    }
  }
}

DuckdbText* texts_of(DuckdbHandle vector) {
  return static_cast<DuckdbText*>(duckdb().vector_get_data(vector));
}

// False if the column has another layout, or text that is not UTF-8.
bool fill_packed(const Field& field, const Column& column, std::size_t first, std::size_t rows,
                 DuckdbHandle vector) {
  const bool has_codes = column.layout == Column::Layout::dictionary8 && column.validity == nullptr;
  if (rows == 0 || (!has_codes && column.layout != Column::Layout::variable)) {
    return false;
  }
  const PackedValues values =
      has_codes ? PackedValues{column.dictionary->data.data(), column.dictionary->offsets}
                : PackedValues{column.data, {column.offsets + first, rows + 1}};
  if (field.type == ColumnType::text &&
      !are_all_utf8(values.offsets.data(), values.offsets.size() - 1, values.data)) {
    return false;
  }
  DuckdbText* const texts = texts_of(vector);
  std::vector<DuckdbText> entries(has_codes ? column.dictionary->size() : 0);
  store_packed(values, vector, has_codes ? entries.data() : texts);
  for (std::size_t i = 0; has_codes && i < rows; ++i) {
    texts[i] = entries[column.value<std::uint8_t>(first + i)];
  }
  return true;
}

void fill_bytes(const Field& field, const Column& column, std::size_t first, std::size_t rows,
                DuckdbHandle vector) {
  if (fill_packed(field, column, first, rows, vector)) {
    return;
  }
  std::string replacement;
  for (std::size_t i = 0; i < rows; ++i) {
    if (column.is_null(first + i)) {
      continue;
    }
    std::string_view value = column.bytes(first + i);
    if (field.type == ColumnType::text) {
      value = as_valid_utf8(value, replacement);
    }
    duckdb().vector_assign_string_element_len(vector, i, value.data(), value.size());
  }
}

void fill_text_lists(const Column& column, std::size_t first, std::size_t rows,
                     DuckdbHandle vector) {
  TextListReader reader;
  Dictionary items;
  auto* const lists = static_cast<DuckdbListEntry*>(duckdb().vector_get_data(vector));
  for (std::size_t i = 0; i < rows; ++i) {
    const auto& elements = reader.elements(column.bytes(first + i));
    lists[i] = {items.size(), elements.size()};
    for (const std::string_view element : elements) {
      items.add(element);
    }
  }
  if (duckdb().list_vector_reserve(vector, items.size()) != 0 ||
      duckdb().list_vector_set_size(vector, items.size()) != 0) {
    throw std::bad_alloc();
  }
  DuckdbHandle child = duckdb().list_vector_get_child(vector);
  store_packed({items.data.data(), items.offsets}, child, texts_of(child));
}

}  // namespace

DuckdbType duckdb_type(ColumnType type) {
  switch (type) {
    case ColumnType::boolean:
      return k_duckdb_boolean;
    case ColumnType::uint8:
      return k_duckdb_uint8;
    case ColumnType::uint16:
      return k_duckdb_uint16;
    case ColumnType::uint32:
      return k_duckdb_uint32;
    case ColumnType::uint64:
      return k_duckdb_uint64;
    case ColumnType::int64:
      return k_duckdb_int64;
    case ColumnType::timestamp_us:
      return k_duckdb_timestamp_utc;
    case ColumnType::text:
      return k_duckdb_text;
    case ColumnType::bytes:
      break;
  }
  return k_duckdb_bytes;
}

void add_duckdb_column(DuckdbHandle bind_info, const Field& field, bool json_type) {
  DuckdbHandle type = duckdb().create_logical_type(duckdb_type(field.type));
  if (field.text_list) {
    DuckdbHandle element = std::exchange(type, duckdb().create_list_type(type));
    duckdb().destroy_logical_type(&element);
  } else if (json_type && is_json_column(field)) {
    duckdb().logical_type_set_alias(type, "JSON");
  }
  duckdb().bind_add_result_column(bind_info, field.name.c_str(), type);
  duckdb().destroy_logical_type(&type);
}

void fill_duckdb_vector(const Field& field, const Column& column, std::size_t first,
                        std::size_t rows, DuckdbHandle vector) {
  const bool no_zeros = zero_is_null(field);
  if (no_zeros || column.validity != nullptr || column.layout == Column::Layout::absent) {
    duckdb().vector_ensure_validity_writable(vector);
    std::uint64_t* valid = duckdb().vector_get_validity(vector);
    for (std::size_t i = 0; i < rows; ++i) {
      if (column.layout == Column::Layout::absent || column.is_null(first + i) ||
          (no_zeros && column.value<std::int64_t>(first + i) == 0)) {
        valid[i / 64] &= ~(std::uint64_t{1} << (i % 64));
      }
    }
  }
  if (column.layout == Column::Layout::absent) {
    return;
  }
  if (field.text_list) {
    fill_text_lists(column, first, rows, vector);
    return;
  }
  if (field.type == ColumnType::text || field.type == ColumnType::bytes) {
    fill_bytes(field, column, first, rows, vector);
    return;
  }
  const std::size_t width = model::width_of(field.type);
  base::copy_bytes(duckdb().vector_get_data(vector),
                   static_cast<const char*>(column.values) + first * width, rows * width);
}

}  // namespace varve::output
