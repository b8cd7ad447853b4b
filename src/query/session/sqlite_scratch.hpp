// SPDX-License-Identifier: MIT OR Apache-2.0
// SQLite's temporary files, for sorting, grouping, DISTINCT and subqueries. SQLite itself either
// writes each of them to disk beyond 2 MB, or keeps all of them in memory without a limit.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "query/sqlite_api.hpp"

namespace varve::query {

struct ScratchHandle;

// A VFS for one connection to a database in memory, which it outlives. Its files share a budget of
// memory, and continue on disk where that ends.
//
// A sort reads and writes its file in order, so the disk costs it little. A set, as for DISTINCT or
// IN, is a B-tree, which would write a page for most rows. A set therefore takes memory from the
// sorts, and may use twice the budget.
struct SqliteScratch : sqlite3_vfs {
  explicit SqliteScratch(std::uint64_t memory_bytes);
  SqliteScratch(const SqliteScratch&) = delete;
  SqliteScratch& operator=(const SqliteScratch&) = delete;
  ~SqliteScratch() { sqlite3_vfs_unregister(this); }

  std::string name;  // for sqlite3_open_v2
  const std::uint64_t budget_bytes;
  std::uint64_t used_bytes = 0;
  bool set_thrashes = false;          // a set on disk has written many times its size
  std::vector<ScratchHandle*> sorts;  // the open files of sorts
};

}  // namespace varve::query
