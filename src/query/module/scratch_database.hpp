// SPDX-License-Identifier: MIT OR Apache-2.0
// A temporary SQLite database, which moves to an unnamed file when it outgrows its cache.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "query/module/constraint.hpp"

namespace varve::query {

// Errors: io, with the reason "scratch".
class ScratchDatabase {
 public:
  // `content` completes "cannot keep ..." in a message, and outlives the object.
  explicit ScratchDatabase(const char* content) : content_(content) {}

  // Begins a transaction that is never committed.
  Result<void> open(std::uint64_t cache_bytes);
  // Null before open().
  sqlite3* get() const { return database_.get(); }

  // Takes the result code of a call on this database.
  Result<void> check(int code) const;
  Result<Statement> prepare(const std::string& text) const;
  Result<void> execute(const std::string& text) const;

 private:
  struct CloseDatabase {
    void operator()(sqlite3* database) const { sqlite3_close_v2(database); }
  };

  const char* content_;
  std::unique_ptr<sqlite3, CloseDatabase> database_;
};

}  // namespace varve::query
