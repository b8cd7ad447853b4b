// SPDX-License-Identifier: MIT OR Apache-2.0
// The views that a person defines at the prompt. Each statement has a database of its own, so a
// view is kept as text, and put before the statements that name it as a common table expression.
// Pushdown and all warnings then apply to it as to any subquery.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "query/sql_text.hpp"
#include "query/store_tables.hpp"

namespace varve::query {

class TemporaryViews {
 public:
  // Fails if the engine would refuse the query. It must not read the rows.
  using Check = std::function<Result<void>(const std::string& query)>;

  explicit TemporaryViews(SqlEngine engine) : engine_(engine) {}

  // Carries out `create view` or `drop view`, and returns nullopt. Returns any other statement with
  // the views that it needs. After an error, the views are unchanged.
  Result<std::optional<std::string>> apply(const StoreSource& source, std::string_view statement,
                                           const Check& check);
  std::vector<std::string> names() const;

 private:
  struct Definition {
    std::string columns;  // in parentheses, or ""
    std::string query;
  };

  // `at` is the place after the word `view`.
  Result<void> create(const StoreSource& source, const SqlTokens& tokens, std::size_t at,
                      const Check& check);
  Result<void> drop(const SqlTokens& tokens, std::size_t at);
  std::string with_views(const std::string& query) const;

  SqlEngine engine_;
  std::map<std::string, Definition> views_;  // by the name in lower case
};

}  // namespace varve::query
