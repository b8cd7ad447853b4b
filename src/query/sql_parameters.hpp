// SPDX-License-Identifier: MIT OR Apache-2.0
// The parameters of a statement. They become constants before an engine sees the statement, because
// only constants are pushed down by DuckDB and have their units checked in SQLite.
#pragma once

#include <map>
#include <variant>

#include "query/sql_text.hpp"
#include "varve/result.hpp"

namespace varve::query {

struct SqlParameter {
  struct Bytes {
    std::string bytes;
  };
  struct Time {
    std::int64_t microseconds;
  };
  using List = std::vector<SqlParameter>;
  std::variant<std::monostate, bool, std::int64_t, double, std::string, Bytes, Time, List> value;
};

// By name, for :name and $name. Each ? is named by its number, from 1.
using SqlParameters = std::map<std::string, SqlParameter>;

// Errors: invalid_argument if a parameter has no value, or a numbered value no parameter.
Result<std::string> bind_parameters(std::string_view statement, SqlEngine engine,
                                    const SqlParameters& parameters);

}  // namespace varve::query
