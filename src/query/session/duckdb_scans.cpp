// SPDX-License-Identifier: MIT OR Apache-2.0
// Step 5 of duckdb_session.hpp: reads less of the store than DuckDB would ask for.
//
// 1. A scan below a limit gets its end, or is read in parts until the statement has its rows.
// 2. Tables of few rows give their keys to the tables that they are joined with
//    (duckdb_lookups.cpp).
// 3. The mentions of a table that must scan it share one scan, and so do lookups by the same
// column.
//    A table that would be read repeatedly is copied.

#include <algorithm>
#include <span>
#include <utility>

#include "base/assert.hpp"
#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/whole_number.hpp"
#include "query/session/duckdb_session.hpp"

namespace varve::query {

namespace {

// Running a statement once more costs little beside reading this many rows.
constexpr std::uint64_t k_max_rows_of_part = 100'000;

void add_use(TableUse& use, const TableUse& more) {
  for (std::size_t i = 0; i < use.columns.size(); ++i) {
    use.columns[i] = use.columns[i] || more.columns[i];
  }
  use.predicate = either(use.predicate, more.predicate);
  use.scans.insert(use.scans.end(), more.scans.begin(), more.scans.end());
  use.in_recursion = use.in_recursion || more.in_recursion;
}

}  // namespace

std::vector<DuckdbSession::Offered*> DuckdbSession::scanned_tables() {
  std::vector<Offered*> scanned;
  for (Offered& table : offered_) {
    if (table.use && !table.counted) {
      scanned.push_back(&table);
    }
  }
  return scanned;
}

Result<void> DuckdbSession::reduce_scans() {
  for (Offered* table : scanned_tables()) {
    if (table->use->leading && !table->use->in_recursion && !table->lookups) {
      VARVE_TRY(end_early(*table));
    }
  }
  VARVE_TRY(narrow_by_keys(KeySources::tables));
  for (SharedScan& shared : shared_scans()) {
    Offered& first = *shared.mentions.front();
    // A second pass over a compressed log costs less than writing and reading a copy of it.
    const std::size_t max_scans = first.kind == TableKind::log && !first.has_few_rows() ? 2 : 1;
    if (!first.lookups && !shared.use.in_recursion && shared.use.scans.size() <= max_scans) {
      continue;
    }
    first.use = std::move(shared.use);
    VARVE_TRY(copy_table(first));
    for (const Offered* other : std::span(shared.mentions).subspan(1)) {
      VARVE_TRY(
          database_->run(base::format("CREATE TEMP VIEW {} AS FROM {}",
                                      base::in_quotes(other->name), base::in_quotes(first.name))));
    }
  }
  return {};
}

std::vector<DuckdbSession::SharedScan> DuckdbSession::shared_scans() {
  std::vector<SharedScan> scans;
  for (Offered* table : scanned_tables()) {
    if (table->copied) {
      continue;
    }
    const auto serves = [&](const SharedScan& scan) {
      const Offered& first = *scan.mentions.front();
      const auto is_quick = [&](const Predicate& one) {
        return first.tables->is_quick_lookup(one);
      };
      if (first.tables != table->tables || first.kind != table->kind || first.lookups ||
          table->lookups || first.enough_rows != 0 || table->enough_rows != 0) {
        return false;
      }
      return is_quick(either(scan.use.predicate, table->use->predicate)) ||
             (!is_quick(scan.use.predicate) && !is_quick(table->use->predicate));
    };
    if (const auto shared = std::ranges::find_if(scans, serves); shared != scans.end()) {
      shared->mentions.push_back(table);
      add_use(shared->use, *table->use);
    } else {
      scans.push_back({{table}, *table->use});
    }
  }
  return scans;
}

std::string DuckdbSession::used_rows(const Offered& table) {
  std::string columns;
  const std::vector<Field>& fields = table.tables->shape(table.kind).schema->fields;
  for (std::size_t i = 0; i < fields.size(); ++i) {
    columns += base::format("CASE WHEN {0} THEN {1} END AS {1}, ", bool{table.use->columns[i]},
                            base::in_quotes(fields[i].name));
  }
  return base::format("SELECT {} FROM {}", columns, call_of_table(table.name));
}

std::string DuckdbSession::order_by_seq(const Offered& table) {
  const TableShape& shape = table.shape();
  VARVE_ASSERT(shape.order.has_value());
  return base::format("ORDER BY {} {}", base::in_quotes(shape.columns[*shape.order].name),
                      table.reverse ? "DESC" : "ASC");
}

// A temporary table hides the view.
Result<void> DuckdbSession::copy_table(Offered& table, const std::string& clauses) {
  VARVE_ASSERT(!table.copied && (clauses.empty() || !table.lookups));
  table.copied = true;
  if (table.lookups && !table.lookups->empty()) {
    return copy_lookups(table);
  }
  return database_->run(base::format("CREATE TEMP TABLE {} AS {} {}", base::in_quotes(table.name),
                                     used_rows(table), table.lookups ? "LIMIT 0" : clauses));
}

// Several lookups may find the same row.
Result<void> DuckdbSession::copy_lookups(Offered& table) {
  const std::size_t seq = *table.shape().order;
  table.use->columns[seq] = true;
  VARVE_TRY(database_->run("CREATE TEMP TABLE varve_found AS " + used_rows(table) + " LIMIT 0"));
  for (const Predicate& lookup : *table.lookups) {
    table.use->predicate = lookup;
    VARVE_TRY(database_->run("INSERT INTO varve_found " + used_rows(table)));
  }
  VARVE_TRY(database_->run(
      base::format("CREATE TEMP TABLE {} AS SELECT DISTINCT ON ({}) * FROM varve_found {}",
                   base::in_quotes(table.name), base::in_quotes(table.shape().columns[seq].name),
                   order_by_seq(table))));
  return database_->run("DROP TABLE varve_found");
}

// DuckDB cannot stop a scan below a sort.
Result<void> DuckdbSession::end_early(Offered& table) {
  const LeadingRows& leading = *table.use->leading;
  const bool is_random = may_name(statement_, "random") || may_name(statement_, "uuid");
  if (leading.rows == 0 || is_random ||
      (leading.direction != 0 && !table.tables->size().in_order)) {
    return {};
  }
  table.reverse = leading.direction < 0;
  table.enough_rows = leading.rows;
  if (leading.count_found.empty() && leading.condition.empty()) {
    return {};
  }
  table.continued = std::make_unique<std::shared_ptr<TableStream>>();
  const Result<void> copied = copy_leading_rows(table);
  table.continued->reset();
  return copied;
}

Result<std::uint64_t> DuckdbSession::single_count(const std::string& query) {
  VARVE_ASSIGN(const std::string text, single_text(query));
  return base::whole_number<std::uint64_t>(text).value_or(0);
}

// The statement's conditions reject an unknown share of the rows. One scan is therefore read in
// growing parts, and the statement is tried on a view of the newest part and of the earlier ones
// that it needs. That view then answers it. If the conditions are known, the view applies them, and
// is tried instead of the statement.
Result<void> DuckdbSession::copy_leading_rows(Offered& table) {
  const LeadingRows& leading = *table.use->leading;
  const std::string view = base::in_quotes(table.name);
  const std::string part = base::in_quotes("varve_part_" + table.name);
  const std::string needed = base::in_quotes("varve_needed_" + table.name);
  const std::string read_part =
      base::format("CREATE OR REPLACE TEMP TABLE {} AS {}", part, used_rows(table));
  scan_ended_ = false;
  VARVE_TRY(database_->run(read_part));
  VARVE_TRY(database_->run(base::format("CREATE TEMP TABLE {} AS FROM {} LIMIT 0", needed, part)));
  std::string rows_so_far = base::format("FROM {} UNION ALL FROM {}", needed, part);
  std::string count_found = base::format("SELECT {}::VARCHAR FROM query({})", leading.count_found,
                                         base::in_quotes(runnable_, '\''));
  if (!leading.condition.empty()) {
    rows_so_far = base::format("FROM ({}) WHERE {} {} LIMIT {}", rows_so_far, leading.condition,
                               order_by_seq(table), leading.rows);
    count_found = "SELECT count(*)::VARCHAR FROM " + view;
  }
  VARVE_TRY(database_->run(base::format("CREATE TEMP VIEW {} AS {}", view, rows_so_far)));
  table.copied = true;
  std::uint64_t read_rows = 0;
  std::uint64_t needed_rows = 0;
  for (std::uint64_t found_before = 0; !scan_ended_;) {
    VARVE_ASSIGN(const std::uint64_t found, single_count(count_found));
    if (found + leading.skipped >= leading.rows) {
      break;
    }
    VARVE_ASSIGN(const std::uint64_t rows, single_count("SELECT count(*)::VARCHAR FROM " + part));
    read_rows += rows;
    // The count does not show the rows that an offset skips.
    if (found != std::exchange(found_before, found) || (found == 0 && leading.skipped != 0)) {
      VARVE_TRY(database_->run(base::format("INSERT INTO {} FROM {}", needed, part)));
      needed_rows += rows;
    }
    // A part is at least as large as what each attempt reads again.
    table.enough_rows = std::max(std::min(read_rows, k_max_rows_of_part), needed_rows);
    VARVE_TRY(database_->run(read_part));
  }
  return {};
}

}  // namespace varve::query
