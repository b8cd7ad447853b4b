// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/drivers/sqlite_orphans.hpp"

#include <sqlite3.h>

#include <algorithm>

#include "base/format.hpp"
#include "base/in_quotes.hpp"

namespace varve::database {

namespace {

// `rows`: a condition on the child `c`.
Result<std::optional<MissingParent>> orphan_among(Database& database, const ForeignKey& key,
                                                  const std::string& rows) {
  std::vector<std::string> equal;
  for (std::size_t i = 0; i < key.child_columns.size(); ++i) {
    equal.push_back(base::format("p.{} = c.{}", base::in_quotes(key.parent_columns[i]),
                                 base::in_quotes(key.child_columns[i])));
  }
  VARVE_ASSIGN(
      const auto values,
      database.run(base::format("select {0} from {1} c where {2} and ({0}) is not null and not "
                                "exists (select 1 from {3} p where {4}) limit 1",
                                key.value_of("c", key.child_columns), base::in_quotes(key.child),
                                rows, key.quoted_parent, base::join(equal, " and "))));
  return values.empty() ? std::nullopt : std::optional<MissingParent>({key.target(), values[0]});
}

}  // namespace

Result<std::optional<MissingParent>> find_sqlite_orphan(Database& database,
                                                        std::span<const ForeignKey> keys,
                                                        const WrittenRows& written) {
  std::optional<MissingParent> parent;
  for (const ForeignKey& key : keys) {
    const auto rows = std::ranges::find_if(written, [&](const auto& table) {
      return sqlite3_stricmp(table.first.c_str(), key.child.c_str()) == 0;
    });
    if (!parent && rows != written.end()) {
      const std::string condition =
          base::format("c._rowid_ in ({})", base::join(rows->second, ", "));
      VARVE_ASSIGN(parent, orphan_among(database, key, condition));
    }
  }
  for (auto key = keys.begin(); key != keys.end() && !parent; ++key) {
    VARVE_ASSIGN(const auto lacks_rowid,
                 database.run("select 1 from pragma_index_list($1) i where origin = 'pk' and not "
                              "exists (select 1 from pragma_index_xinfo(i.name) where cid = -1)",
                              {key->child}));
    if (!lacks_rowid.empty()) {
      VARVE_ASSIGN(parent, orphan_among(database, *key, "1"));
    }
  }
  return parent;
}

}  // namespace varve::database
