// SPDX-License-Identifier: MIT OR Apache-2.0
// People know a post by its link and an account by its handle, but the tables have URIs and DIDs.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "query/sql_text.hpp"
#include "query/store_tables.hpp"

namespace varve::query {

// Warnings about a column of URIs or DIDs that is compared with a link, a handle, or the other kind
// of identifier. `tables` include those that the statement reads.
std::vector<std::string> mistaken_identifiers(std::string_view statement, SqlEngine engine,
                                              const std::vector<const TableShape*>& tables);

}  // namespace varve::query
