// SPDX-License-Identifier: MIT OR Apache-2.0
// Turns the keys that a plan demands of a table (duckdb_keys.hpp) into lookups.
//
// 1. Each scan of the table needs a condition whose columns can all be looked up, and whose values
//    are constants or come from tables of few rows.
// 2. Those tables are copied, so that the statement later sees the rows that gave the keys.
// 3. Each column of a condition becomes one lookup. The table then has few rows itself, and can
//    narrow a further one.

#include <algorithm>
#include <utility>

#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "query/duckdb_json.hpp"
#include "query/session/duckdb_session.hpp"

namespace varve::query {

namespace {

// A busy account can have millions of rows, which the statement may never need at once.
constexpr std::uint64_t k_max_rows_of_accounts = 10'000;

bool is_key_column(StoreTables& tables, const TableShape& shape, std::uint64_t place) {
  if (place >= shape.schema->fields.size()) {
    return false;
  }
  const TableColumn& column = shape.columns[place];
  return column.filter != nullptr && column.filter->name == "did" && tables.looks_up(column);
}

// Adds a lookup, as a part of an earlier one if one pass can serve both.
void add_lookup(StoreTables& tables, Predicate lookup, std::vector<Predicate>& lookups) {
  for (Predicate& earlier : lookups) {
    if (Predicate both = either(earlier, lookup); tables.is_lookup(both)) {
      earlier = std::move(both);
      return;
    }
  }
  lookups.push_back(std::move(lookup));
}

}  // namespace

bool DuckdbSession::Offered::has_few_rows() const {
  return copied || lookups || (enough_rows != 0 && enough_rows <= k_max_join_keys) ||
         tables->is_lookup(use->predicate);
}

Result<void> DuckdbSession::narrow_by_keys(KeySources allowed) {
  for (bool again = true; std::exchange(again, false);) {
    for (Offered* table : scanned_tables()) {
      if (!table->has_few_rows()) {
        VARVE_TRY(narrow_table(*table, allowed));
        again = again || table->has_few_rows();
      }
    }
  }
  return {};
}

Result<void> DuckdbSession::narrow_table(Offered& table, KeySources allowed) {
  std::vector<Predicate> lookups;
  for (const ScanUse& scan : table.use->scans) {
    VARVE_ASSIGN(auto of_scan, lookups_of_scan(table, scan, allowed));
    if (!of_scan) {
      return {};
    }
    for (Predicate& lookup : *of_scan) {
      add_lookup(*table.tables, std::move(lookup), lookups);
    }
  }
  if (lookups.size() == 1) {
    table.use->predicate = std::move(lookups.front());
    return {};
  }
  // Several lookups are united by seq, and would cost more than one scan if any of them scanned.
  const auto is_quick = [&](const Predicate& one) { return table.tables->is_quick_lookup(one); };
  if (lookups.empty() || (table.shape().order && table.tables->size().in_order &&
                          std::ranges::all_of(lookups, is_quick))) {
    table.lookups = std::move(lookups);
  }
  return {};
}

Result<std::optional<std::vector<Predicate>>> DuckdbSession::lookups_of_scan(Offered& table,
                                                                             const ScanUse& scan,
                                                                             KeySources allowed) {
  if (table.tables->is_lookup(scan.predicate)) {
    return std::vector{scan.predicate};
  }
  const auto is_known = [&](const auto& match) {
    return is_key_column(*table.tables, table.shape(), match.first) &&
           std::ranges::all_of(match.second.sources, [&](ScanColumn source) {
             return allowed == KeySources::tables && find_key_source(source) != nullptr;
           });
  };
  for (const KeyCondition& condition : conditions_) {
    if (condition.scan == scan.id && std::ranges::all_of(condition.by_column, is_known)) {
      VARVE_ASSIGN(auto lookups, lookups_of_condition(table, scan, condition));
      if (lookups) {
        return lookups;
      }
    }
  }
  return std::nullopt;
}

Result<std::optional<std::vector<Predicate>>> DuckdbSession::lookups_of_condition(
    Offered& table, const ScanUse& scan, const KeyCondition& condition) {
  std::vector<Predicate> lookups;
  for (const auto& [column, values] : condition.by_column) {
    std::set<std::string> keys;
    for (const ScanColumn source : values.sources) {
      VARVE_ASSIGN(const bool usable, add_keys(source, keys));
      if (!usable) {
        return std::nullopt;
      }
    }
    keys.insert(values.constants.begin(), values.constants.end());
    if (keys.empty()) {
      continue;  // a filter without values would pass every row
    }
    Predicate& lookup = lookups.emplace_back(scan.predicate);
    push_values(table.shape().columns[column], {keys.begin(), keys.end()}, lookup);
    if (!table.tables->is_lookup(lookup)) {
      return std::nullopt;  // a long list of references is not pushed down
    }
  }
  return lookups;
}

DuckdbSession::Offered* DuckdbSession::find_key_source(ScanColumn source) {
  for (Offered* table : scanned_tables()) {
    if (std::ranges::count(table->use->scans, source.scan, &ScanUse::id) != 0) {
      const bool is_usable = source.column < table->shape().schema->fields.size() &&
                             table->has_few_rows() && !table->has_too_many_rows;
      return is_usable ? table : nullptr;
    }
  }
  return nullptr;
}

// Leaves no copy if the rows turn out to be many.
Result<void> DuckdbSession::copy_few_rows(Offered& table) {
  if (table.enough_rows != 0) {  // the scan itself ends only with a batch
    const std::string order = table.use->leading->direction == 0 ? "" : order_by_seq(table);
    return copy_table(table, base::format("{} LIMIT {}", order, table.enough_rows));
  }
  // Any other lookup has done all its work before its first row, and must not do it twice.
  if (table.lookups ||
      std::ranges::count(table.use->predicate.terms, "did", &FilterTerm::name) == 0) {
    return copy_table(table);
  }
  VARVE_TRY(copy_table(table, base::format("LIMIT {}", k_max_rows_of_accounts)));
  VARVE_ASSIGN(const std::uint64_t count,
               single_count("SELECT count(*)::VARCHAR FROM " + base::in_quotes(table.name)));
  if (count != k_max_rows_of_accounts) {
    return {};
  }
  table.has_too_many_rows = true;
  table.copied = false;
  return database_->run("DROP TABLE temp.main." + base::in_quotes(table.name));
}

Result<bool> DuckdbSession::add_keys(ScanColumn source, std::set<std::string>& keys) {
  Offered* const table = find_key_source(source);
  if (table != nullptr && !table->copied) {
    VARVE_TRY(copy_few_rows(*table));
  }
  if (table == nullptr || !table->copied) {
    return false;
  }
  const Field& field = table->shape().schema->fields[source.column];
  VARVE_ASSIGN(const auto found,
               texts(base::format("SELECT DISTINCT k::VARCHAR FROM (SELECT {}({}) AS k FROM {}) "
                                  "WHERE k IS NOT NULL LIMIT {}",
                                  field.text_list ? "unnest" : "", base::in_quotes(field.name),
                                  base::in_quotes(table->name), k_max_join_keys + 1)));
  keys.insert(found.begin(), found.end());
  return keys.size() <= k_max_join_keys && std::ranges::none_of(found, stands_for_bytes);
}

}  // namespace varve::query
