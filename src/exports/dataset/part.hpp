// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads and rewrites the Parquet files of a dataset with DuckDB, which sees only copies in memory.
#pragma once

#include <functional>

#include "exports/dataset/directory.hpp"
#include "exports/dataset/rows.hpp"

namespace varve::exports {

Result<std::unique_ptr<output::DuckdbDatabase>> open_part_database();

// The columns that make up a row's URI.
std::vector<std::string> uri_columns(const Schema& schema);
bool in_dataset(const Schema& schema, const output::DatasetLayout& layout, const std::string& name);

// An SQL condition: `expression` is one of the numbers.
std::string is_among(std::string_view expression, const std::vector<std::uint64_t>& numbers);

// The file of a query's rows. It fails unless there are `rows` of them.
Result<std::string> encode_part(output::DuckdbDatabase& database, const std::string& query,
                                std::uint64_t rows, const output::DatasetLayout& layout);

// One file, of which only the needed parts are read. The database outlives it.
class DatasetPart {
 public:
  using Selects = std::function<bool(std::string_view uri, std::uint64_t seq, bool is_delete)>;
  struct Selection {
    std::uint64_t all = 0;
    std::vector<std::uint64_t> rows;  // their numbers in the file
  };

  static Result<DatasetPart> open(output::DuckdbDatabase& database,
                                  Result<std::unique_ptr<io::File>> file);

  // A struct counts as one column.
  Result<std::vector<std::string>> columns();
  // Of each row, in order.
  Result<std::vector<std::uint64_t>> seqs();
  Result<Selection> select(const Schema& schema, const output::DatasetLayout& layout,
                           const std::string& partition, const Selects& selects);
  // Reads the rest, and returns the file as a table of SQL, which also has `file_row_number`.
  Result<std::string> table();
  // Replaces this file by one without the selected rows, or removes it if none is left.
  Result<void> drop(const Selection& selected, const output::DatasetLayout& layout,
                    output::DatasetDirectory& directory, const output::DatasetFile& name);

 private:
  std::string source() const;
  Result<void> load(std::uint64_t offset, std::uint64_t length);
  Result<void> load_columns(const std::vector<std::string>& names);

  output::DuckdbDatabase* database_ = nullptr;
  std::unique_ptr<io::File> file_;
  std::unique_ptr<output::MemoryFile> memory_;
};

}  // namespace varve::exports
