// SPDX-License-Identifier: MIT OR Apache-2.0
// Turns rows of the log into rows of a typed table.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "engine/row_batcher.hpp"
#include "jss/payload/table_spec.hpp"

namespace varve::jss {

// uri, did, seq, witnessed_at and the table's own columns; for the log also kind; then the
// columns on request.
Schema table_schema(const TableSpec& table, Face face);

// Thread-safe. All arguments of the constructor outlive the object.
class TableRowMaker {
 public:
  // `columns`: the names to fill; empty for all.
  TableRowMaker(const TableSpec& table, const Schema& schema,
                const std::vector<std::string>& columns);

  // The columns of the log that make() reads.
  std::vector<std::string> log_columns() const;
  // Whether a row of the log is a version of one of the table's records.
  bool is_version(const Batch& log, std::size_t row) const;
  // The same, or the row ends records: a delete in the collection, or the end of an account.
  // `with_statuses` also admits a row that hides or shows an account.
  bool changes_table(const Batch& log, std::size_t row, bool with_statuses) const;
  Batch make(const Batch& log, std::span<const std::uint32_t> rows) const;

 private:
  // Null for a column that is not a field of the record.
  const FieldColumn* field_at(std::size_t column) const;

  const TableSpec& table_;
  const Schema& schema_;
  model::Projection wanted_;
};

}  // namespace varve::jss
