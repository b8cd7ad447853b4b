// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/drivers/foreign_keys.hpp"

#include "base/format.hpp"
#include "base/in_quotes.hpp"

namespace varve::database {

std::string ForeignKey::target() const {
  return base::format("{} ({}) for {} ({})", parent, base::join(parent_columns, ", "), child,
                      base::join(child_columns, ", "));
}

std::string ForeignKey::value_of(std::string_view alias,
                                 const std::vector<std::string>& columns) const {
  std::vector<std::string> values;
  for (const std::string& column : columns) {
    const std::string value = base::format("{}.{}", alias, base::in_quotes(column));
    // A cast would keep SQLite from using the index.
    values.push_back(is_text ? value : base::format("cast({} as text)", value));
  }
  return base::join(values, " || ', ' || ");
}

Result<std::vector<ForeignKey>> read_foreign_keys(Database& database) {
  VARVE_ASSIGN(const auto rows, database.query(std::string(database.dialect().foreign_keys)));
  std::vector<ForeignKey> keys;
  for (const Database::Texts& row : rows) {
    const ForeignKey key{row[0], row[1], row[2], row[3]};
    if (keys.empty() || keys.back().child != key.child || keys.back().name != key.name) {
      keys.push_back(key);
    }
    keys.back().child_columns.push_back(row[4]);
    keys.back().parent_columns.push_back(row[5]);
    keys.back().is_text &= row[6] == "1";
  }
  return keys;
}

}  // namespace varve::database
