// SPDX-License-Identifier: MIT OR Apache-2.0
// SQLite's temporary files, for sorting, grouping, DISTINCT and subqueries. SQLite itself either
// writes each of them to disk beyond 2 MB, or keeps all of them in memory without a limit.
#pragma once

#include <cstdint>
#include <string>

#include "query/sqlite_api.hpp"

namespace varve::query {

// A VFS for one connection to a database in memory, which it outlives. Its files share a budget of
// memory, and continue on disk where that ends.
struct SqliteScratch : sqlite3_vfs {
  explicit SqliteScratch(std::uint64_t memory_bytes);
  SqliteScratch(const SqliteScratch&) = delete;
  SqliteScratch& operator=(const SqliteScratch&) = delete;
  ~SqliteScratch() { sqlite3_vfs_unregister(this); }

  std::string name;  // for sqlite3_open_v2
  std::uint64_t free_bytes;
};

}  // namespace varve::query
