// SPDX-License-Identifier: MIT OR Apache-2.0
#include "encoders/parquet/row_group_maker.hpp"

#include <algorithm>
#include <utility>

#include "base/in_quotes.hpp"
#include "base/reasons.hpp"
#include "encoders/parquet/duckdb_rows.hpp"

namespace varve::output {

namespace {

// A column, or the struct of its members.
std::string expression(const Schema& schema, const ArrowNode& node) {
  if (node.field >= 0) {
    return base::in_quotes(schema.fields[static_cast<std::size_t>(node.field)].name, '"') +
           node.cast;
  }
  std::string members;
  for (const ArrowNode& child : node.children) {
    members += (members.empty() ? "" : ", ") + base::in_quotes(child.name, '\'') + ": " +
               expression(schema, child);
  }
  return "{" + members + "}";
}

void collect_fields(const ArrowNode& node, std::vector<std::size_t>& fields) {
  if (node.field >= 0) {
    fields.push_back(static_cast<std::size_t>(node.field));
  }
  for (const ArrowNode& child : node.children) {
    collect_fields(child, fields);
  }
}

std::string copy_statement(const Schema& schema, const ArrowNode& layout, const MemoryFile& file) {
  std::string columns;
  for (const ArrowNode& node : layout.children) {
    columns += (columns.empty() ? "" : ", ") + expression(schema, node) + " AS " +
               base::in_quotes(node.name, '"');
  }
  // More rows than a row group is ever given, so that there is one.
  return "COPY (SELECT " + columns + " FROM varve_rows()) TO " + file.literal() + " (" +
         k_parquet_options + ", ROW_GROUP_SIZE 1000000000000)";
}

}  // namespace

RowGroupMaker::RowGroupMaker(const Schema& schema, const ArrowNode& layout) : schema_(schema) {
  collect_fields(layout, fields_);
}

RowGroupMaker::~RowGroupMaker() = default;

Result<std::unique_ptr<RowGroupMaker>> RowGroupMaker::open(const Schema& schema,
                                                           const ArrowNode& layout,
                                                           bool json_type) {
  std::unique_ptr<RowGroupMaker> maker(new RowGroupMaker(schema, layout));
  maker->json_type_ = json_type;
  VARVE_ASSIGN(maker->memory_, MemoryFile::create());
  maker->copy_ = copy_statement(schema, layout, *maker->memory_);
  VARVE_TRY(maker->set_up());
  return maker;
}

Result<void> RowGroupMaker::set_up() {
  // One thread, and with it the order of the rows; others have databases of their own.
  VARVE_ASSIGN(database_, DuckdbDatabase::open(1));
  VARVE_TRY(database_->run(k_keep_columns_optional));
  DuckdbHandle function = duckdb().create_table_function();
  duckdb().table_function_set_name(function, "varve_rows");
  duckdb().table_function_set_extra_info(function, this, nullptr);
  duckdb().table_function_set_bind(function, bind_rows);
  duckdb().table_function_set_init(function, [](DuckdbHandle) {});
  duckdb().table_function_set_function(function, fill_rows);
  const bool failed = duckdb().register_table_function(database_->connection(), function) != 0;
  duckdb().destroy_table_function(&function);
  if (failed) {
    return fail(ErrorCode::io, reasons::k_duckdb, "DuckDB rejected the table function");
  }
  return {};
}

void RowGroupMaker::bind_rows(DuckdbHandle info) {
  const RowGroupMaker& maker = of(duckdb().bind_get_extra_info(info));
  for (const std::size_t field : maker.fields_) {
    add_duckdb_column(info, maker.schema_.fields[field], maker.json_type_);
  }
}

void RowGroupMaker::fill_rows(DuckdbHandle info, DuckdbHandle chunk) {
  RowGroupMaker& maker = of(duckdb().function_get_extra_info(info));
  const std::vector<Batch>& batches = *maker.batches_;
  while (maker.batch_ < batches.size() && maker.row_ == batches[maker.batch_].rows) {
    ++maker.batch_;
    maker.row_ = 0;
  }
  std::size_t rows = 0;
  if (maker.batch_ < batches.size()) {
    const Batch& batch = batches[maker.batch_];
    rows = std::min(batch.rows - maker.row_, k_duckdb_chunk_rows);
    for (std::size_t i = 0; i < maker.fields_.size(); ++i) {
      const std::size_t field = maker.fields_[i];
      fill_duckdb_vector(maker.schema_.fields[field], batch.columns[field], maker.row_, rows,
                         duckdb().data_chunk_get_vector(chunk, i));
    }
    maker.row_ += rows;
  }
  duckdb().data_chunk_set_size(chunk, rows);
}

Result<std::string> RowGroupMaker::make(const std::vector<Batch>& batches) {
  batches_ = &batches;
  batch_ = 0;
  row_ = 0;
  VARVE_TRY(database_->run(copy_));
  return memory_->content();  // DuckDB truncates the file before it writes
}

}  // namespace varve::output
