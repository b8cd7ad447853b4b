// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/duckdb_table.hpp"

#include <algorithm>
#include <exception>
#include <mutex>
#include <optional>
#include <utility>

#include "encoders/parquet/duckdb_rows.hpp"
#include "io/unnamed_file.hpp"
#include "query/kept_batches.hpp"
#include "store/damage_advice.hpp"

namespace varve::query {

namespace {

using output::duckdb;
using output::DuckdbHandle;
using output::DuckdbIndex;

// What the scans of a recursive query share. DuckDB 2 starts each of them before it destroys the
// previous one, so this lives for one run of the statement.
struct RepeatedScans {
  base::Mutex mutex;
  std::shared_ptr<const KeptBatches> copy VARVE_GUARDED_BY(mutex);  // of a complete scan
};

struct BoundTable {
  DuckdbTable table;
  std::mutex mutex;  // guards table.opened and repeats
  std::weak_ptr<RepeatedScans> repeats;
};

// One scan in progress.
struct DuckdbScan {
  const DuckdbTable* table = nullptr;
  std::shared_ptr<StoreTables> tables;  // before the stream, which refers to them
  std::shared_ptr<TableStream> stream;
  std::shared_ptr<RepeatedScans> repeats;
  std::shared_ptr<KeptBatches> new_copy;    // of the stream so far; may be null
  std::shared_ptr<const KeptBatches> copy;  // if set, there is no stream
  std::size_t copy_position = 0;
  const Schema* schema = nullptr;
  std::vector<std::size_t> outputs;  // of the schema; its size and more: a column nobody reads
  std::optional<Batch> batch;
  std::size_t next_row = 0;
  std::uint64_t rows = 0;  // of all batches so far
};

template <class T>
void destroy_for_duckdb(void* pointer) {
  std::unique_ptr<T>(static_cast<T*>(pointer)).reset();
}

// Runs a callback's work and reports its failure, since no exception may reach DuckDB's C API.
template <class Work>
void report_failure(DuckdbHandle info, void (*set_error)(DuckdbHandle, const char*), Work work) {
  try {
    if (const Result<void> done = work(); !done) {
      set_error(info, store::text_with_advice(done.error()).c_str());
    }
  } catch (const std::exception& thrown) {
    set_error(info, thrown.what());
  }
}

void bind_duckdb_table(DuckdbHandle info) {
  report_failure(info, duckdb().bind_set_error, [&]() -> Result<void> {
    const auto& binder = *static_cast<const DuckdbBinder*>(duckdb().bind_get_extra_info(info));
    auto bound = std::make_unique<BoundTable>();
    VARVE_ASSIGN(bound->table, binder(info));
    for (const Field& field : bound->table.opened->shape(bound->table.kind).schema->fields) {
      output::add_duckdb_column(info, field, /*json_type=*/true);
    }
    const double rows =
        bound->table.opened->estimated_rows(bound->table.kind, bound->table.predicate);
    duckdb().bind_set_cardinality(info, static_cast<DuckdbIndex>(rows), false);
    duckdb().bind_set_bind_data(info, bound.release(), destroy_for_duckdb<BoundTable>);
    return {};
  });
}

// Most scans are not repeated, so the first one copies only what fits in memory.
void choose_copy(BoundTable& bound, const std::vector<bool>& columns, DuckdbScan& scan) {
  const std::scoped_lock lock(bound.mutex);
  scan.repeats = bound.repeats.lock();
  const bool repeated = scan.repeats != nullptr;
  if (!repeated) {
    bound.repeats = scan.repeats = std::make_shared<RepeatedScans>();
  }
  RepeatedScans& shared = *scan.repeats;
  const base::MutexLock copy_lock(shared.mutex);
  if (shared.copy && shared.copy->columns() == columns) {
    scan.copy = shared.copy;
  } else {
    scan.new_copy = std::make_shared<KeptBatches>(*scan.schema, columns,
                                                  repeated ? io::default_scratch_directory() : "");
  }
}

void start_duckdb_scan(DuckdbHandle info) {
  report_failure(info, duckdb().init_set_error, [&]() -> Result<void> {
    auto& bound = *static_cast<BoundTable*>(duckdb().init_get_bind_data(info));
    auto scan = std::make_unique<DuckdbScan>();
    scan->table = &bound.table;
    {
      const std::scoped_lock lock(bound.mutex);
      scan->tables = std::move(bound.table.opened);
    }
    if (scan->tables == nullptr) {
      VARVE_ASSIGN(scan->tables, bound.table.open());
    }
    const TableShape& shape = scan->tables->shape(bound.table.kind);
    scan->schema = shape.schema;
    TableRequest request;
    request.columns.resize(shape.columns.size());
    request.predicate = bound.table.predicate;
    request.terms_checked = bound.table.terms_checked;
    request.reverse = bound.table.reverse;
    request.expected_rows = bound.table.enough_rows;
    for (DuckdbIndex i = 0; i < duckdb().init_get_column_count(info); ++i) {
      const auto at = static_cast<std::size_t>(duckdb().init_get_column_index(info, i));
      scan->outputs.push_back(at);
      if (at < shape.schema->fields.size()) {
        request.columns[at] = true;
      }
    }
    if (bound.table.copies_rows) {
      choose_copy(bound, request.columns, *scan);
    }
    std::shared_ptr<TableStream>* const continued = bound.table.continued;
    if (continued != nullptr && *continued) {
      scan->stream = *continued;
    } else if (!scan->copy) {
      VARVE_ASSIGN(auto view, scan->tables->view());
      VARVE_ASSIGN(scan->stream, scan->tables->start(std::move(view), bound.table.kind, request));
    }
    if (continued != nullptr) {
      *continued = scan->stream;
    }
    duckdb().init_set_init_data(info, scan.release(), destroy_for_duckdb<DuckdbScan>);
    return {};
  });
}

Result<std::optional<Batch>> next_of_stream(DuckdbScan& scan) {
  JudgedFindings findings(scan.table->found);
  auto next = scan.stream->next(findings);
  VARVE_TRY(findings.outcome);
  VARVE_ASSIGN(auto batch, std::move(next));
  if (scan.new_copy && !batch) {
    RepeatedScans& shared = *scan.repeats;
    const base::MutexLock lock(shared.mutex);
    shared.copy = std::move(scan.new_copy);
  } else if (scan.new_copy && !scan.new_copy->add(*batch)) {
    scan.new_copy.reset();
  }
  return batch;
}

// False at the end of the scan.
Result<bool> advance_duckdb_scan(DuckdbScan& scan) {
  while (!scan.batch || scan.next_row == scan.batch->rows) {
    VARVE_ASSIGN(scan.batch,
                 scan.copy ? scan.copy->at(scan.copy_position++) : next_of_stream(scan));
    scan.next_row = 0;
    if (!scan.batch) {
      return false;
    }
    scan.rows += scan.batch->rows;
  }
  return true;
}

void fill_duckdb_chunk(DuckdbHandle info, DuckdbHandle chunk) {
  duckdb().data_chunk_set_size(chunk, 0);
  report_failure(info, duckdb().function_set_error, [&]() -> Result<void> {
    auto& scan = *static_cast<DuckdbScan*>(duckdb().function_get_init_data(info));
    if (scan.table->enough_rows != 0 && scan.rows >= scan.table->enough_rows &&
        scan.next_row == scan.batch->rows) {
      return {};
    }
    const Result<bool> more = advance_duckdb_scan(scan);
    if (!more.value_or(false)) {
      if (scan.table->ended && scan.stream) {
        scan.table->ended(more ? Result<Verdict>(scan.stream->verdict())
                               : std::unexpected(more.error()));
      }
      VARVE_TRY(more);
      return {};
    }
    const std::size_t rows =
        std::min(scan.batch->rows - scan.next_row, output::k_duckdb_chunk_rows);
    for (std::size_t i = 0; i < scan.outputs.size(); ++i) {
      const std::size_t at = scan.outputs[i];
      if (at < scan.schema->fields.size()) {
        output::fill_duckdb_vector(scan.schema->fields[at], scan.batch->columns[at], scan.next_row,
                                   rows, duckdb().data_chunk_get_vector(chunk, i));
      }
    }
    scan.next_row += rows;
    duckdb().data_chunk_set_size(chunk, rows);
    return {};
  });
}

}  // namespace

bool add_duckdb_table(DuckdbHandle connection, const std::string& name, DuckdbBinder binder,
                      const std::function<void(DuckdbHandle)>& declare) {
  auto owned = std::make_unique<DuckdbBinder>(std::move(binder));
  DuckdbHandle function = duckdb().create_table_function();
  duckdb().table_function_set_name(function, name.c_str());
  if (declare) {
    declare(function);
  }
  duckdb().table_function_set_extra_info(function, owned.release(),
                                         destroy_for_duckdb<DuckdbBinder>);
  duckdb().table_function_set_bind(function, bind_duckdb_table);
  duckdb().table_function_set_init(function, start_duckdb_scan);
  duckdb().table_function_set_function(function, fill_duckdb_chunk);
  duckdb().table_function_supports_projection_pushdown(function, true);
  const bool done = duckdb().register_table_function(connection, function) == 0;
  duckdb().destroy_table_function(&function);
  return done;
}

}  // namespace varve::query
