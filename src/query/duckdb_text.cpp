// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/duckdb_text.hpp"

#include <new>
#include <tuple>

#include "encoders/parquet/duckdb_database.hpp"
#include "query/text_search.hpp"

namespace varve::query {

namespace {

using output::duckdb;
using output::DuckdbHandle;

template <bool searches>
void fill_text_results(DuckdbHandle info, DuckdbHandle chunk, DuckdbHandle out) try {
  DuckdbHandle texts = duckdb().data_chunk_get_vector(chunk, 0);
  DuckdbHandle needles = duckdb().data_chunk_get_vector(chunk, searches ? 1 : 0);
  for (std::size_t row = 0, rows = duckdb().data_chunk_get_size(chunk); row < rows; ++row) {
    if (output::duckdb_is_null_at(texts, row) || output::duckdb_is_null_at(needles, row)) {
      duckdb().vector_ensure_validity_writable(out);
      duckdb().vector_get_validity(out)[row / 64] &= ~(std::uint64_t{1} << (row % 64));
    } else if (searches) {
      static_cast<bool*>(duckdb().vector_get_data(out))[row] =
          TextSearch(output::duckdb_text_at(needles, row))
              .found_in(output::duckdb_text_at(texts, row));
    } else {
      const std::string folded = casefold(output::duckdb_text_at(texts, row));
      duckdb().vector_assign_string_element_len(out, row, folded.data(), folded.size());
    }
  }
} catch (const std::bad_alloc&) {
  duckdb().scalar_function_set_error(info, "out of memory");
}

}  // namespace

void add_duckdb_text_functions(DuckdbHandle connection) {
  DuckdbHandle text = duckdb().create_logical_type(output::k_duckdb_text);
  DuckdbHandle boolean = duckdb().create_logical_type(output::k_duckdb_boolean);
  DuckdbHandle bytes = duckdb().create_logical_type(output::k_duckdb_bytes);
  for (const auto& [name, subject, searches] :
       {std::tuple("casefold", text, false), std::tuple("icontains", text, true),
        std::tuple("varve_icontains_blob", bytes, true)}) {
    DuckdbHandle function = duckdb().create_scalar_function();
    duckdb().scalar_function_set_name(function, name);
    duckdb().scalar_function_add_parameter(function, subject);
    if (searches) {
      duckdb().scalar_function_add_parameter(function, text);
    }
    duckdb().scalar_function_set_return_type(function, searches ? boolean : text);
    duckdb().scalar_function_set_function(
        function, searches ? fill_text_results<true> : fill_text_results<false>);
    duckdb().register_scalar_function(connection, function);
    duckdb().destroy_scalar_function(&function);
  }
  duckdb().destroy_logical_type(&bytes);
  duckdb().destroy_logical_type(&text);
  duckdb().destroy_logical_type(&boolean);
}

}  // namespace varve::query
