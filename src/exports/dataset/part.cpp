// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/dataset/part.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "base/bytes.hpp"
#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/interrupt.hpp"
#include "base/reasons.hpp"
#include "encoders/parquet/parquet_file.hpp"

namespace varve::exports {

namespace {

// In SQL: a row's URI, seq and number, and whether it is known to be a deletion.
std::string key_expressions(const Schema& schema, const output::DatasetLayout& layout,
                            const std::string& partition) {
  // A column that partitions the dataset is a constant of the file.
  const auto column = [&](const std::string& name) {
    const auto value = output::partition_value(layout.keys, partition, name);
    return value ? base::format("url_decode({})", base::in_quotes(*value, '\'')) : name;
  };
  std::vector<std::string> parts = uri_columns(schema);
  std::ranges::transform(parts, parts.begin(), column);
  return base::format("coalesce({}{}, ''), seq::UBIGINT, file_row_number::UBIGINT, {} = 'delete'",
                      parts.size() == 1 ? "" : "'at://' || ", base::join(parts, " || '/' || "),
                      in_dataset(schema, layout, "kind") ? column("kind") : "''");
}

template <class Value>
const Value* chunk_values(output::DuckdbHandle chunk, std::size_t column) {
  return static_cast<const Value*>(
      output::duckdb().vector_get_data(output::duckdb().data_chunk_get_vector(chunk, column)));
}

// Calls visit(chunk, rows) for the result of a query.
template <class Visit>
Result<void> for_each_chunk(output::DuckdbDatabase& database, const std::string& query,
                            const Visit& visit) {
  output::DuckdbRows rows;
  VARVE_TRY(database.start(query, rows));
  for (;;) {
    VARVE_ASSIGN(output::DuckdbHandle chunk, rows.next_chunk());
    if (chunk == nullptr) {
      return {};
    }
    visit(chunk, output::duckdb().data_chunk_get_size(chunk));
  }
}

}  // namespace

Result<std::unique_ptr<output::DuckdbDatabase>> open_part_database() {
  VARVE_ASSIGN(auto database, output::DuckdbDatabase::open(1));
  VARVE_TRY(database->run(output::k_keep_columns_optional));
  // Successive files have the same name.
  VARVE_TRY(database->run("SET enable_external_file_cache = false"));
  return database;
}

std::vector<std::string> uri_columns(const Schema& schema) {
  if (schema.find("uri") >= 0) {
    return {"uri"};
  }
  return {"did", "collection", "rkey"};
}

bool in_dataset(const Schema& schema, const output::DatasetLayout& layout,
                const std::string& name) {
  return std::ranges::count(layout.columns, static_cast<std::size_t>(schema.find(name))) != 0 ||
         std::ranges::count(layout.keys, name, &output::PartitionKey::name) != 0;
}

std::string is_among(std::string_view expression, const std::vector<std::uint64_t>& numbers) {
  return base::format("{}::UBIGINT IN (SELECT unnest('[{}]'::UBIGINT[]))", expression,
                      base::join(numbers, ","));
}

Result<std::string> encode_part(output::DuckdbDatabase& database, const std::string& query,
                                std::uint64_t rows, const output::DatasetLayout& layout) {
  VARVE_ASSIGN(const auto copy, output::MemoryFile::create());
  VARVE_TRY(
      database.run(base::format("COPY ({}) TO {} ({}, ROW_GROUP_SIZE {})", query, copy->literal(),
                                output::k_parquet_options, layout.row_group_rows)));
  VARVE_ASSIGN(const std::string encoded, copy->content());
  output::StringSink out;
  output::ParquetFile file(out);
  VARVE_TRY(file.add(encoded));
  if (file.rows() != rows) {
    return fail(ErrorCode::io, reasons::k_duckdb,
                "the rewritten file has the wrong number of rows, so the old one was kept");
  }
  VARVE_TRY(file.finish(layout.metadata));
  return std::move(out.content);
}

// Loads the metadata. DuckDB reports a file that is malformed.
Result<DatasetPart> DatasetPart::open(output::DuckdbDatabase& database,
                                      Result<std::unique_ptr<io::File>> file) {
  base::interruption_point();
  DatasetPart part;
  part.database_ = &database;
  VARVE_ASSIGN(part.file_, std::move(file));
  VARVE_ASSIGN(part.memory_, output::MemoryFile::create());
  VARVE_ASSIGN(const io::FileIdentity identity, part.file_->identity());
  const auto last = [&](std::uint64_t bytes) {
    return identity.size_bytes - std::min(bytes, identity.size_bytes);
  };
  std::array<std::byte, 8> end{};  // | metadata size (4) | magic (4) |
  VARVE_TRY(part.file_->read_at(end, last(end.size())));
  const std::uint64_t footer_bytes = end.size() + base::u32le(end.data());
  VARVE_TRY(part.load(0, sizeof(std::uint32_t)));  // the magic
  VARVE_TRY(part.load(last(footer_bytes), footer_bytes));
  return part;
}

// Copies a range to the same place in memory, as far as the file has it.
Result<void> DatasetPart::load(std::uint64_t offset, std::uint64_t length) {
  constexpr std::uint64_t k_piece_bytes = 256 << 10;
  base::Bytes piece;
  for (; length != 0; offset += piece.size(), length -= piece.size()) {
    piece.resize(std::min(length, k_piece_bytes));
    VARVE_ASSIGN(const std::size_t got, file_->read_at(piece, offset));
    VARVE_TRY(memory_->write_at(base::as_text(piece).substr(0, got), offset));
    if (got < piece.size()) {
      break;
    }
  }
  return {};
}

Result<void> DatasetPart::load_columns(const std::vector<std::string>& names) {
  const std::string ranges = base::format(
      "SELECT coalesce(nullif(dictionary_page_offset, 0), data_page_offset, 0)::UBIGINT, "
      "coalesce(total_compressed_size, 0)::UBIGINT FROM parquet_metadata({}) "
      "WHERE path_in_schema IN ('{}')",
      memory_->literal(), base::join(names, "', '"));
  Result<void> loaded;
  VARVE_TRY(for_each_chunk(*database_, ranges, [&](output::DuckdbHandle chunk, std::size_t rows) {
    for (std::size_t row = 0; row < rows && loaded; ++row) {
      loaded = load(chunk_values<std::uint64_t>(chunk, 0)[row],
                    chunk_values<std::uint64_t>(chunk, 1)[row]);
    }
  }));
  return loaded;
}

std::string DatasetPart::source() const {
  return base::format("read_parquet({}, hive_partitioning = false)", memory_->literal());
}

Result<std::string> DatasetPart::table() {
  VARVE_TRY(load(0, UINT64_MAX));
  return source();
}

Result<std::vector<std::string>> DatasetPart::columns() {
  std::vector<std::string> names;
  const auto add = [&](output::DuckdbHandle chunk, std::size_t rows) {
    for (std::size_t row = 0; row < rows; ++row) {
      names.emplace_back(
          output::duckdb_text_at(output::duckdb().data_chunk_get_vector(chunk, 0), row));
    }
  };
  VARVE_TRY(for_each_chunk(*database_, "DESCRIBE FROM " + source(), add));
  return names;
}

Result<std::vector<std::uint64_t>> DatasetPart::seqs() {
  VARVE_TRY(load_columns({"seq"}));
  std::vector<std::uint64_t> found;
  const auto add = [&](output::DuckdbHandle chunk, std::size_t rows) {
    std::copy_n(chunk_values<std::uint64_t>(chunk, 0), rows, std::back_inserter(found));
  };
  VARVE_TRY(for_each_chunk(*database_, "SELECT seq::UBIGINT FROM " + source(), add));
  return found;
}

Result<DatasetPart::Selection> DatasetPart::select(const Schema& schema,
                                                   const output::DatasetLayout& layout,
                                                   const std::string& partition,
                                                   const Selects& selects) {
  std::vector<std::string> names = uri_columns(schema);
  names.insert(names.end(), {"seq", "kind"});
  VARVE_TRY(load_columns(names));
  Selection found;
  const auto add = [&](output::DuckdbHandle chunk, std::size_t rows) {
    output::DuckdbHandle uris = output::duckdb().data_chunk_get_vector(chunk, 0);
    const auto* seq = chunk_values<std::uint64_t>(chunk, 1);
    const auto* numbers = chunk_values<std::uint64_t>(chunk, 2);
    const auto* is_delete = chunk_values<bool>(chunk, 3);
    for (std::size_t row = 0; row < rows; ++row, ++found.all) {
      if (selects(output::duckdb_text_at(uris, row), seq[row], is_delete[row])) {
        found.rows.push_back(numbers[row]);
      }
    }
  };
  VARVE_TRY(for_each_chunk(
      *database_,
      base::format("SELECT {} FROM {}", key_expressions(schema, layout, partition), source()),
      add));
  return found;
}

Result<void> DatasetPart::drop(const Selection& selected, const output::DatasetLayout& layout,
                               output::DatasetDirectory& directory,
                               const output::DatasetFile& name) {
  if (selected.rows.size() == selected.all) {
    return directory.remove(name);
  }
  VARVE_ASSIGN(const std::string whole, table());
  const std::string query = base::format("SELECT * FROM {} WHERE NOT {} ORDER BY file_row_number",
                                         whole, is_among("file_row_number", selected.rows));
  VARVE_ASSIGN(const std::string rest,
               encode_part(*database_, query, selected.all - selected.rows.size(), layout));
  return directory.replace(name, rest);
}

}  // namespace varve::exports
