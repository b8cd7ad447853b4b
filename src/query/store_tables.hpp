// SPDX-License-Identifier: MIT OR Apache-2.0
// A store as tables: what columns they have, and streams of their rows. Knows nothing of SQL.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.hpp"
#include "model/snapshot.hpp"
#include "store/complete_scan.hpp"
#include "store/row_stream.hpp"
#include "store/view_pool.hpp"
#include "varve/store.hpp"

namespace varve::query {

enum class TableKind : std::uint8_t { log, state, units, segments, findings };
inline constexpr TableKind k_table_kinds[] = {TableKind::log, TableKind::state, TableKind::units,
                                              TableKind::segments, TableKind::findings};
std::string_view to_text(TableKind kind);

// What a condition on a column can be turned into. A record's `uri` names its account, and a
// post's `reply_root_uri` its thread. For references, see model/index_hints.hpp.
enum class Pushdown : std::uint8_t { nothing, seq, time, filter, uri, thread, reference };

// A column of a table. Those of the schema come first, in its order; then, hidden, one for each
// filter of the format that no column stands for (a condition on it is that filter), and in the log
// and the state `line`: the row as `cat` prints it.
struct TableColumn {
  std::string name;
  ColumnType type = ColumnType::text;
  bool hidden = false;
  bool is_line = false;
  bool is_argument = false;  // a hidden filter
  Pushdown pushdown = Pushdown::nothing;
  const FilterSpec* filter = nullptr;  // if pushdown is filter, uri, thread or reference
  bool takes_prefix = false;           // the filter takes "text.*"
};

struct TableShape {
  const Schema* schema = nullptr;
  std::vector<TableColumn> columns;
  // Columns that together tell rows apart, whatever a scan leaves out: by them SQLite knows a row
  // again that several scans for one OR give. Without them SQLite pushes nothing down.
  std::vector<std::size_t> key;
  std::optional<std::size_t> order = {};  // the column that ascends in a scan
};

// Adds the terms that pass the rows in which the column has one of `values`. Terms of one name are
// alternatives, so of two conditions on one filter only the first is pushed down.
void push_values(const TableColumn& column, const std::vector<std::string>& values,
                 Predicate& predicate);

// A predicate that passes the rows of both, and perhaps more.
Predicate either(const Predicate& a, const Predicate& b);

// Whether the column's filter also takes ranges.
bool takes_ranges(const TableColumn& column);
// Adds the term that passes `first` to `last`, inclusive, or at least those. The column takes
// ranges.
void push_range(const TableColumn& column, std::int64_t first, std::int64_t last,
                Predicate& predicate);

// The index in the shape of the column that SQLite has at this place. SQLite binds the arguments of
// `log('id')` to the hidden columns in their order, so the newer `number` is declared last.
std::size_t declared_column(const TableShape& shape, std::size_t place);

// The version of a store that all tables of one statement read.
struct StatementSnapshot {
  base::Mutex mutex;
  model::Snapshot files VARVE_GUARDED_BY(mutex);
};

// What the headers of a store tell a planner. The defaults are for a format without indexes.
struct StoreSize {
  double rows = 1e6;        // of the log, estimated
  std::uint64_t bytes = 0;  // 0: unknown
  bool in_order = false;    // a scan in either direction follows TableShape::order, batch by batch
};

// The shape of `log` or `state`; the schema outlives it.
TableShape face_shape(const Format& format, Face face, const Schema& schema);

// Where the rows come from.
struct StoreSource : store::ViewSource {
  // What every scan is asked for: format options, threads, memory, filters of the command line.
  ScanRequest request;
  std::shared_ptr<StatementSnapshot> snapshot;  // null: each scan reads its own version
  std::vector<std::string> readable_paths;      // what a statement on DuckDB may read besides
  bool takes_filters = true;  // false: those of `request` are for the statement's other tables
  store::OptionNames option_names;  // for the error of an incomplete answer
  // 0 is DuckDB's default. Without a value, a changed limit of `request` applies to DuckDB too.
  std::optional<std::uint64_t> duckdb_memory_bytes;
};

// What one scan of a table is asked for besides.
struct TableRequest {
  std::vector<bool> columns;  // as TableShape::columns: those to fill
  bool keyed = false;         // fill those of the key too
  Predicate predicate;        // on top of the source's own; log and state only
  // Whether the caller checks the predicate's terms itself, row by row, so that a term which the
  // format finds malformed (a DID that is none) can be dropped.
  bool terms_checked = false;
  const BatchMapper* mapper = nullptr;
  bool reverse = false;
  // Not 0: the caller will probably stop after this many rows, so the scan does not run ahead.
  std::uint64_t expected_rows = 0;
};

// Passes findings to `judge` until it refuses one, and keeps that refusal.
struct JudgedFindings final : FindingSink {
  explicit JudgedFindings(std::function<Result<void>(Finding)> call) : judge(std::move(call)) {}
  void add(Finding finding) override {
    if (outcome) {
      outcome = judge(std::move(finding));
    }
  }

  std::function<Result<void>(Finding)> judge;
  Result<void> outcome;
};

class StoreTables;

// The rows of one table, pulled.
class TableStream {
 public:
  explicit TableStream(std::shared_ptr<StoreView> view) : view_(std::move(view)) {}
  TableStream(const TableStream&) = delete;
  TableStream& operator=(const TableStream&) = delete;

  // The next batch, mapped, or nullopt at the end; see RowStream.
  Result<std::optional<Batch>> next(FindingSink& findings);
  Verdict verdict() const { return rows_->verdict(); }

 private:
  friend class StoreTables;
  std::shared_ptr<StoreView> view_;
  std::unique_ptr<BatchMapper> lines_;  // if `line` was asked for
  ScanRequest request_;
  std::optional<store::RowStream> rows_;  // last: it uses the others
};

class StoreTables {
 public:
  // Opens the first view, so that a path that is no store is told here. If the source has the
  // option model::k_extra_columns_option, the tables have only the columns on request that it
  // names.
  static Result<std::unique_ptr<StoreTables>> open(StoreSource source);

  const TableShape& shape(TableKind kind) const;
  const StoreSource& source() const { return source_; }
  // What streams read, one at a time: those of one view see the store as it was at one moment.
  Result<std::shared_ptr<StoreView>> view();
  const StoreSize& size();
  // Whether naming a value of the column spares most of a scan. A reference does only with an
  // index.
  bool looks_up(const TableColumn& column);
  // Whether the predicate names accounts, records, threads, such references or a few seqs.
  bool is_lookup(const Predicate& predicate);
  // As is_lookup(), except for a thread without an index, whose few rows take a scan to find.
  bool is_quick_lookup(const Predicate& predicate);
  // About how many rows of the table pass the predicate. Reads nothing from a remote store.
  double estimated_rows(TableKind kind, const Predicate& predicate);
  // The stream must not outlive the tables, nor the request's mapper the stream.
  Result<std::unique_ptr<TableStream>> start(std::shared_ptr<StoreView> view, TableKind kind,
                                             const TableRequest& request);
  // What the scan would read; null where the format or table has no plan.
  Result<Json> plan(TableKind kind, const TableRequest& request);
  // Whether that plan has more than half of the store. False without a plan: the scan itself then
  // reports any fault.
  bool reads_most_bytes(TableKind kind, const TableRequest& request);

 private:
  explicit StoreTables(StoreSource source) : source_(std::move(source)), views_(source_) {}
  bool finds_references();
  Predicate own_predicate(Face face) const;
  void warn_of_unused_filters(TableKind kind, FindingSink& findings) const;
  Result<ScanRequest> scan_request(TableKind kind, const TableRequest& request) const;

  StoreSource source_;
  store::ViewPool views_;
  // Copies, because a view may own its schemas, and is closed once a live store has changed.
  Schema log_schema_;  // without a column on request that is withheld
  Schema state_schema_;
  std::vector<TableShape> shapes_;  // by TableKind
  std::once_flag measured_;
  StoreSize size_;
  std::once_flag asked_for_references_;
  bool finds_references_ = false;
};

}  // namespace varve::query
