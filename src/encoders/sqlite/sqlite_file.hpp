// SPDX-License-Identifier: MIT OR Apache-2.0
// Rows as a table of a SQLite database. SQLite writes the file itself.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "varve/scan.hpp"

struct sqlite3_stmt;

namespace varve::output {

// Binds a value as SqliteFile stores it, and returns SQLite's code. Text is borrowed, not copied.
int bind_sqlite_value(sqlite3_stmt* statement, int at, ColumnType type, const Column& column,
                      std::size_t row);

struct SqliteFileRequest {
  const Schema* schema = nullptr;    // outlives the file
  std::vector<std::size_t> columns;  // of the schema, in the table's order
  std::string path;                  // an empty file, or one that an interrupted run has left
  std::string table;                 // "log"
  std::vector<std::string> indexed;  // columns that get an index in the end
  // Whether each transaction is to survive a crash of the machine; else only finish() is.
  bool durable = false;
  // For values that a batch has no type for.
  bool declares_types = true;
  decltype(&bind_sqlite_value) bind = bind_sqlite_value;
};

// Integers, times and booleans become INTEGER, text TEXT, bytes BLOB; an integer above 2^63-1
// becomes the text of its digits, and text that is not UTF-8 a blob, as in `varve sql`. Beside the
// table stands `varve_export` (name, value): where the rows come from, and while rows are still
// being added, how many there are.
class SqliteFile final : public BatchSink {
 public:
  static Result<std::unique_ptr<SqliteFile>> open(SqliteFileRequest request);
  // Reads every page of a finished file, which no other process may be writing.
  static Result<void> read_back(const std::string& path);
  SqliteFile(const SqliteFile&) = delete;
  SqliteFile& operator=(const SqliteFile&) = delete;
  ~SqliteFile() override;

  // What stands in `varve_export`: of an interrupted run, after open().
  const std::map<std::string, std::string>& notes() const;
  // Adds the rows; begins a transaction if none is open.
  Result<bool> consume(Batch batch) override;
  // Commits the rows so far together with the notes.
  Result<void> commit(const std::map<std::string, std::string>& notes);
  // Makes the indexes, keeps these notes alone, commits and closes the file.
  // A `view` that is not empty becomes a second name of the table.
  Result<void> finish(const std::map<std::string, std::string>& notes,
                      const std::string& view = {});

 private:
  struct Impl;
  explicit SqliteFile(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::output
