// SPDX-License-Identifier: MIT OR Apache-2.0
// Step 5 of duckdb_session.hpp: reads less of the store than DuckDB would ask for.
//
// 1. A scan below a limit gets its end, or is read in parts until the statement has its rows.
// 2. If a join takes its keys from a scan of few rows, those rows are copied first, and their keys
//    become the filter of the other table. That table can then narrow a third.
// 3. A table that would be read repeatedly is copied.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/in_quotes.hpp"
#include "base/whole_number.hpp"
#include "query/session/duckdb_session.hpp"

namespace varve::query {

namespace {

// More accounts than this occur in most blocks.
constexpr std::uint64_t k_max_join_keys = 256;
// A busy account can have millions of rows, which the statement may never need at once.
constexpr std::uint64_t k_max_rows_with_keys = 10'000;
// Running a statement once more costs little beside reading this many rows.
constexpr std::uint64_t k_max_rows_of_part = 100'000;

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

std::string DuckdbSession::used_rows(const Offered& table) {
  std::string columns;
  const std::vector<Field>& fields = table.tables->shape(table.kind).schema->fields;
  for (std::size_t i = 0; i < fields.size(); ++i) {
    columns += fmt::format("CASE WHEN {0} THEN {1} END AS {1}, ", bool{table.use->columns[i]},
                           base::in_quotes(fields[i].name));
  }
  return fmt::format("SELECT {} FROM {}", columns, call_of_table(table.name));
}

// A temporary table hides the view.
Result<void> DuckdbSession::copy_table(Offered& table, const std::string& clauses) {
  table.copied = true;
  return database_->run(fmt::format("CREATE TEMP TABLE {} AS {} {}", base::in_quotes(table.name),
                                    used_rows(table), clauses));
}

Result<void> DuckdbSession::drop_copy(Offered& table) {
  table.copied = false;
  return database_->run("DROP TABLE temp.main." + base::in_quotes(table.name));
}

// DuckDB cannot stop a scan below a sort.
Result<void> DuckdbSession::end_early(Offered& table, std::string_view statement) {
  const LeadingRows& leading = *table.use->leading;
  const bool is_random = may_name(statement, "random") || may_name(statement, "uuid");
  if (leading.rows == 0 || is_random ||
      (leading.direction != 0 && !table.tables->size().in_order)) {
    return {};
  }
  table.reverse = leading.direction < 0;
  table.enough_rows = leading.rows;
  if (leading.count_found.empty()) {
    return {};
  }
  table.continued = std::make_unique<std::shared_ptr<TableStream>>();
  const Result<void> copied = copy_leading_rows(table, statement);
  table.continued->reset();
  return copied;
}

Result<std::uint64_t> DuckdbSession::single_count(const std::string& query) {
  VARVE_ASSIGN(const std::string text, single_text(query));
  return base::whole_number<std::uint64_t>(text).value_or(0);
}

// The statement's conditions reject an unknown share of the rows. One scan is therefore read in
// growing parts, and the statement is tried on a view of the newest part and of the earlier ones
// that it needs. That view then answers it.
Result<void> DuckdbSession::copy_leading_rows(Offered& table, std::string_view statement) {
  const LeadingRows& leading = *table.use->leading;
  const std::string read_part = "CREATE OR REPLACE TEMP TABLE varve_part AS " + used_rows(table);
  VARVE_TRY(database_->run(read_part));
  VARVE_TRY(database_->run("CREATE TEMP TABLE varve_needed AS FROM varve_part LIMIT 0"));
  VARVE_TRY(database_->run("CREATE TEMP VIEW " + base::in_quotes(table.name) +
                           " AS FROM varve_needed UNION ALL FROM varve_part"));
  table.copied = true;
  const std::string count_found = fmt::format(
      "SELECT {}::VARCHAR FROM query({})", leading.count_found, base::in_quotes(statement, '\''));
  std::uint64_t read_rows = 0;
  std::uint64_t needed_rows = 0;
  for (std::uint64_t found_before = 0; !scan_ended_;) {
    VARVE_ASSIGN(const std::uint64_t found, single_count(count_found));
    if (found + leading.skipped >= leading.rows) {
      break;
    }
    VARVE_ASSIGN(const std::uint64_t rows,
                 single_count("SELECT count(*)::VARCHAR FROM varve_part"));
    read_rows += rows;
    // The count does not show the rows that an offset skips.
    if (found != std::exchange(found_before, found) || (found == 0 && leading.skipped != 0)) {
      VARVE_TRY(database_->run("INSERT INTO varve_needed FROM varve_part"));
      needed_rows += rows;
    }
    // A part is at least as large as what each attempt reads again.
    table.enough_rows = std::max(std::min(read_rows, k_max_rows_of_part), needed_rows);
    VARVE_TRY(database_->run(read_part));
  }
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
