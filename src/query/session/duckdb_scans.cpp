// SPDX-License-Identifier: MIT OR Apache-2.0
// Step 5 of duckdb_session.hpp: reads less of the store than DuckDB would ask for.
//
// 1. A scan below a limit gets its end.
// 2. If a join takes its keys from a scan of few rows, those rows are copied first, and their keys
//    become the filter of the other table. That table can then narrow a third.
// 3. A table that would be read repeatedly is copied.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/in_quotes.hpp"
#include "query/session/duckdb_session.hpp"

namespace varve::query {

namespace {

// More accounts than this occur in most blocks.
constexpr std::uint64_t k_max_join_keys = 256;
// A busy account can have millions of rows, which the statement may never need at once.
constexpr std::uint64_t k_max_rows_with_keys = 10'000;

bool is_lookup_column(const TableColumn& column) {
  return column.filter != nullptr && column.filter->name == "did";
}

}  // namespace

Result<void> DuckdbSession::reduce_scans(std::string_view statement) {
  std::vector<Offered*> scanned;
  for (Offered& table : offered_) {
    if (table.use && !table.counted) {
      scanned.push_back(&table);
    }
  }
  for (Offered* table : scanned) {
    if (table->use->leading && !table->use->in_recursion) {
      VARVE_TRY(end_early(*table, statement));
    }
  }
  const std::vector<JoinKey> joins = join_keys(plan_);
  for (bool again = !joins.empty(); std::exchange(again, false);) {
    for (Offered* table : scanned) {
      VARVE_ASSIGN(const bool narrowed, narrow_by_joins(*table, joins));
      again = again || narrowed;
    }
  }
  for (Offered* table : scanned) {
    // A second pass over a compressed log costs less than writing and reading a copy of it.
    const std::size_t max_scans = table->kind == TableKind::log ? 2 : 1;
    if (!table->copied && (table->use->in_recursion || table->use->scans.size() > max_scans)) {
      VARVE_TRY(copy_table(*table));
    }
  }
  return {};
}

// A temporary table hides the view. Columns that the statement does not use are null.
Result<void> DuckdbSession::copy_table(Offered& table, const std::string& clauses) {
  std::string columns;
  const std::vector<Field>& fields = table.tables->shape(table.kind).schema->fields;
  for (std::size_t i = 0; i < fields.size(); ++i) {
    columns += fmt::format("CASE WHEN {0} THEN {1} END AS {1}, ", bool{table.use->columns[i]},
                           base::in_quotes(fields[i].name));
  }
  table.copied = true;
  return database_->run(fmt::format("CREATE TEMP TABLE {} AS SELECT {} FROM {} {}",
                                    base::in_quotes(table.name), columns, call_of_table(table.name),
                                    clauses));
}

Result<void> DuckdbSession::drop_copy(Offered& table) {
  table.copied = false;
  return database_->run("DROP TABLE temp.main." + base::in_quotes(table.name));
}

// DuckDB cannot stop a scan below a sort. If conditions reject an unknown share of the rows, the
// statement is tried on growing numbers of them. The copy that suffices then answers it.
Result<void> DuckdbSession::end_early(Offered& table, std::string_view statement) {
  constexpr std::uint64_t k_max_tried_rows = 100'000;
  constexpr std::uint64_t k_growth = 32;
  const LeadingRows& leading = *table.use->leading;
  const bool is_random = may_name(statement, "random") || may_name(statement, "uuid");
  if (leading.rows == 0 || is_random ||
      (leading.direction != 0 && !table.tables->size().in_order)) {
    return {};
  }
  table.reverse = leading.direction < 0;
  table.enough_rows = leading.rows;
  if (leading.are_enough.empty()) {
    return {};
  }
  for (; table.enough_rows <= k_max_tried_rows; table.enough_rows *= k_growth) {
    VARVE_TRY(copy_table(table));
    VARVE_ASSIGN(const std::string enough,
                 single_text(fmt::format("SELECT ({})::VARCHAR FROM query({})", leading.are_enough,
                                         base::in_quotes(statement, '\''))));
    if (enough == "true" || scan_ended_) {
      return {};
    }
    VARVE_TRY(drop_copy(table));
  }
  table.reverse = false;
  table.enough_rows = 0;
  return {};
}

bool DuckdbSession::Offered::has_few_rows() const {
  return copied || (enough_rows != 0 && enough_rows <= k_max_join_keys) ||
         tables->is_lookup(use->predicate);
}

std::optional<DuckdbSession::KeySource> DuckdbSession::find_key_source(
    ScanColumn target, const std::vector<JoinKey>& joins) {
  // Keys that are read apart from their table's other rows must be of the same version.
  bool has_one_version = false;
  if (source_.snapshot) {
    StatementSnapshot& shared = *source_.snapshot;
    const base::MutexLock lock(shared.mutex);
    has_one_version = shared.files != nullptr;
  }
  for (const JoinKey& join : joins) {
    for (Offered& table : offered_) {
      if (join.target != target || !table.use || table.has_too_many_rows) {
        continue;
      }
      const std::vector<Field>& fields = table.tables->shape(table.kind).schema->fields;
      const auto scan = std::ranges::find(table.use->scans, join.source.scan, &ScanUse::id);
      if (scan != table.use->scans.end() && join.source.column < fields.size() &&
          (table.has_few_rows() || (has_one_version && table.tables->is_lookup(scan->predicate)))) {
        return KeySource{&table, &*scan, fields[join.source.column].name};
      }
    }
  }
  return std::nullopt;
}

// Leaves no copy if the rows turn out to be many.
Result<void> DuckdbSession::copy_few_rows(Offered& table) {
  if (table.enough_rows != 0) {  // the scan itself ends only with a batch
    const TableShape& shape = table.tables->shape(table.kind);
    const std::string order =
        table.use->leading->direction == 0
            ? ""
            : fmt::format("ORDER BY {} {}", base::in_quotes(shape.columns[*shape.order].name),
                          table.reverse ? "DESC" : "ASC");
    return copy_table(table, fmt::format("{} LIMIT {}", order, table.enough_rows));
  }
  VARVE_TRY(copy_table(table, fmt::format("LIMIT {}", k_max_rows_with_keys)));
  VARVE_ASSIGN(const std::string count,
               single_text("SELECT count(*)::VARCHAR FROM " + base::in_quotes(table.name)));
  if (count != std::to_string(k_max_rows_with_keys)) {
    return {};
  }
  table.has_too_many_rows = true;
  return drop_copy(table);
}

Result<bool> DuckdbSession::add_keys(const KeySource& from, std::set<std::string>& keys) {
  Offered& table = *from.table;
  const bool serves_all_scans = table.has_few_rows();
  if (!table.copied) {
    Predicate of_table = table.use->predicate;
    if (!serves_all_scans) {
      table.use->predicate = from.scan->predicate;
    }
    VARVE_TRY(copy_few_rows(table));
    table.use->predicate = std::move(of_table);
  }
  if (!table.copied) {
    return false;
  }
  VARVE_ASSIGN(const auto found,
               texts(fmt::format("SELECT DISTINCT {}::VARCHAR FROM {}",
                                 base::in_quotes(from.column), base::in_quotes(table.name))));
  if (!serves_all_scans) {
    VARVE_TRY(drop_copy(table));
  }
  keys.insert(found.begin(), found.end());
  return keys.size() <= k_max_join_keys && std::ranges::none_of(found, stands_for_bytes);
}

Result<std::optional<std::set<std::string>>> DuckdbSession::joined_values(
    const TableUse& use, std::size_t column, const std::vector<JoinKey>& joins) {
  std::set<std::string> keys;
  std::vector<KeySource> sources;
  for (const ScanUse& scan : use.scans) {
    if (const auto& named = scan.values[column]) {
      keys.insert(named->begin(), named->end());
    } else if (auto from = find_key_source({scan.id, column}, joins)) {
      sources.push_back(*std::move(from));
    } else {
      return std::nullopt;
    }
  }
  for (const KeySource& from : sources) {
    VARVE_ASSIGN(const bool usable, add_keys(from, keys));
    if (!usable) {
      return std::nullopt;
    }
  }
  return keys;
}

Result<bool> DuckdbSession::narrow_by_joins(Offered& table, const std::vector<JoinKey>& joins) {
  if (table.has_few_rows()) {
    return false;
  }
  const TableShape& shape = table.tables->shape(table.kind);
  for (std::size_t column = 0; column < shape.schema->fields.size(); ++column) {
    if (!is_lookup_column(shape.columns[column]) ||
        !table.tables->looks_up(shape.columns[column])) {
      continue;
    }
    VARVE_ASSIGN(const auto keys, joined_values(*table.use, column, joins));
    if (!keys) {
      continue;
    }
    if (keys->empty()) {  // a filter without values would pass every row
      VARVE_TRY(copy_table(table, "LIMIT 0"));
    }
    push_values(shape.columns[column], {keys->begin(), keys->end()}, table.use->predicate);
    if (table.has_few_rows()) {  // a long list of references is not pushed down
      return true;
    }
  }
  return false;
}

}  // namespace varve::query
