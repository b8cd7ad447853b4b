// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/database/validity_changes.hpp"

#include <fmt/format.h>

#include <string>
#include <vector>

#include "base/in_quotes.hpp"

namespace varve::exports {

Result<Database::Texts> count_validity_changes(DatabaseSession& session,
                                               std::span<const DatabaseLayout::Need> needs,
                                               const std::function<Result<void>()>& load) {
  Database& database = session.database;
  const std::vector<DatabaseLayout::Table>& tables = session.run.layout.tables;
  const auto uris = [&](std::size_t at, const char* condition) {
    return fmt::format("select uri from {} where {} {}", base::in_quotes(tables[at].name),
                       base::in_quotes(tables[at].validation.column), condition);
  };
  std::vector<std::size_t> checked;
  for (std::size_t at = 0; at < needs.size(); ++at) {
    if (needs[at] == DatabaseLayout::Need::new_columns && tables[at].validation.hides) {
      checked.push_back(at);
      VARVE_TRY(database.run(fmt::format("create temporary table varve_invalid_{} as {}", at,
                                         uris(at, "is not null"))));
    }
  }
  VARVE_TRY(load());
  Database::Texts messages;
  for (const std::size_t at : checked) {
    const auto count = [&](const char* condition, const char* operation) {
      return database.run(
          fmt::format("select count(*) from ({} {} select uri from varve_invalid_{}) t",
                      uris(at, condition), operation, at));
    };
    VARVE_ASSIGN(const auto hidden, count("is not null", "except"));
    VARVE_ASSIGN(const auto shown, count("is null", "intersect"));
    VARVE_TRY(database.run(fmt::format("drop table varve_invalid_{}", at)));
    messages.push_back(fmt::format(
        "checked the rows of {} that the archive still has against the lexicon: {} hides {} more "
        "row(s), and shows {} again",
        tables[at].name, tables[at].view, hidden.front(), shown.front()));
  }
  return messages;
}

}  // namespace varve::exports
