// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/result_file.hpp"

#include <sqlite3.h>

#include "encoders/arrow/arrow_ipc.hpp"
#include "encoders/arrow/owned_array.hpp"
#include "encoders/parquet/parquet.hpp"
#include "encoders/parquet/parquet_file.hpp"
#include "encoders/sqlite/sqlite_file.hpp"
#include "exports/result_column.hpp"

namespace varve::exports {

namespace {

using ResultNotes = std::map<std::string, std::string>;

Result<void> write_arrow_result(const ResultTable& table, bool is_stream, const ResultNotes& notes,
                                StagedOutput& out) {
  ArrowSchema schema{};
  table.export_schema(&schema);
  const std::unique_ptr<ArrowSchema, void (*)(ArrowSchema*)> owned(&schema, schema.release);
  using enum output::ArrowIpcWriter::Form;
  output::ArrowIpcWriter writer(schema, notes, is_stream ? stream : file, out);
  VARVE_TRY(writer.begin());
  for (std::size_t number = 0; number < table.parts(); ++number) {
    output::OwnedArrowArray rows;
    VARVE_TRY(table.export_part(number, &rows.array));
    VARVE_TRY(writer.write(rows.array));
  }
  VARVE_TRY(writer.end());
  return {};
}

Batch typed_part(const ResultTable& table, const Batch& part, const Schema& schema) {
  BatchBuilder out(schema);
  std::string scratch;
  for (std::size_t row = 0; row < part.rows; ++row) {
    for (std::size_t i = 0; i < schema.fields.size(); ++i) {
      const query::SqlValue value = ResultTable::value(part.columns[i], row);
      if (is_null_as(table.type(i).kind, value)) {
        out.add_null(i);
      } else if (schema.fields[i].type == ColumnType::text) {
        out.add_bytes(i, result_text(value, scratch));
      } else if (const auto* const blob = std::get_if<query::SqlBlob>(&value)) {
        out.add_bytes(i, blob->bytes);
      } else {
        out.add_i64(i, fixed_bits(table.type(i).kind, value).value_or(0));
      }
    }
    out.end_row();
  }
  return out.finish();
}

// What a batch has no type for reaches DuckDB as text, with a cast.
Result<void> write_parquet_result(const ResultTable& table, unsigned threads,
                                  const ResultNotes& notes, StagedOutput& out) {
  Schema schema;
  output::ParquetRequest request{.schema = &schema, .layout = {}, .threads = threads};
  for (std::size_t i = 0; i < table.schema().fields.size(); ++i) {
    const auto [kind, depth] = table.type(i);
    schema.fields.push_back(
        {std::to_string(i), depth == 0 ? traits_of(kind).in_batch : ColumnType::text, true});
    output::ArrowNode node{table.schema().fields[i].name, static_cast<int>(i), {}};
    node.cast.append(depth == 0 ? "::" : "::JSON::").append(traits_of(kind).duckdb);
    for (unsigned level = 0; level < depth; ++level) {
      node.cast += "[]";
    }
    request.layout.children.push_back(std::move(node));
  }
  output::ParquetFile file(out);
  const auto add = [&](const output::RowGroup& group) { return file.add(group.file); };
  VARVE_ASSIGN(const auto writer, output::ParquetWriter::start(std::move(request), add));
  bool more = true;
  for (std::size_t number = 0; more && number < table.parts(); ++number) {
    VARVE_ASSIGN(const Batch part, table.part(number));
    VARVE_ASSIGN(more, writer->consume(typed_part(table, part, schema)));
  }
  VARVE_TRY(writer->finish());
  VARVE_TRY(file.finish(notes));
  return {};
}

struct BindResultValue {
  sqlite3_stmt* insert;
  int at;
  int operator()(std::monostate) const { return sqlite3_bind_null(insert, at); }
  int operator()(std::int64_t value) const { return sqlite3_bind_int64(insert, at, value); }
  int operator()(double value) const { return sqlite3_bind_double(insert, at, value); }
  int operator()(std::string_view text) const {
    return sqlite3_bind_text64(insert, at, text.data(), text.size(), SQLITE_STATIC, SQLITE_UTF8);
  }
  int operator()(query::SqlBlob blob) const {
    return sqlite3_bind_blob64(insert, at, blob.bytes.data(), blob.bytes.size(), SQLITE_STATIC);
  }
};

// The columns declare no type, because SQLite would convert values to it.
Result<void> write_sqlite_result(const ResultTable& table, const ResultNotes& notes,
                                 StagedOutput& out) {
  output::SqliteFileRequest request{&table.schema(), {}, out.path(), "result", {}};
  for (std::size_t i = 0; i < table.schema().fields.size(); ++i) {
    request.columns.push_back(i);
  }
  request.declares_types = false;
  request.bind = [](sqlite3_stmt* insert, int at, ColumnType, const Column& column,
                    std::size_t row) {
    return std::visit(BindResultValue{insert, at}, ResultTable::value(column, row));
  };
  VARVE_ASSIGN(const auto file, output::SqliteFile::open(std::move(request)));
  for (std::size_t number = 0; number < table.parts(); ++number) {
    VARVE_ASSIGN(Batch part, table.part(number));
    VARVE_TRY(file->consume(std::move(part)));
  }
  VARVE_TRY(file->finish(notes));
  return out.refuse_sqlite_journal();
}

}  // namespace

Result<void> write_result(const ResultTable& table, const std::string& form, unsigned threads,
                          const ResultNotes& metadata, StagedOutput& file) {
  return form == "parquet"  ? write_parquet_result(table, threads, metadata, file)
         : form == "sqlite" ? write_sqlite_result(table, metadata, file)
                            : write_arrow_result(table, form == "arrow", metadata, file);
}

Result<void> publish_result(const std::string& form, StagedOutput& file) {
  VARVE_TRY(file.flush());
  if (file.replaces()) {
    VARVE_TRY(form == "sqlite" ? output::SqliteFile::read_back(file.path()) : file.read_back());
  }
  return file.publish();
}

}  // namespace varve::exports
