// SPDX-License-Identifier: MIT OR Apache-2.0
// A Parquet file put together from others that have the same columns: their row groups are taken
// over as they are, and the metadata behind them is written anew.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "encoders/byte_sink.hpp"
#include "encoders/parquet/thrift.hpp"

namespace varve::output {

class ParquetFile {
 public:
  explicit ParquetFile(ByteSink& out) : out_(out) {}

  // Adds the row groups of a whole file. `sorted_by`: the column that their rows ascend by, counted
  // as Parquet does (members of structs, not structs). False when nobody reads any more.
  Result<bool> add(std::string_view file, std::optional<int> sorted_by = std::nullopt);
  // Writes the metadata. Called once, after at least one file, which may have no rows.
  Result<bool> finish(const std::map<std::string, std::string>& metadata);

  std::uint64_t rows() const { return static_cast<std::uint64_t>(rows_); }

  // What another object needs to go on behind the row groups so far, in the same file.
  std::string state() const;
  // False if that is no such state.
  bool go_on_from(std::string_view state);

 private:
  Result<bool> write(std::string_view bytes);

  ByteSink& out_;
  std::uint64_t written_ = 0;  // bytes
  std::int64_t rows_ = 0;
  std::int64_t groups_ = 0;
  std::string group_list_;  // their metadata, encoded, one after another
  std::string head_;        // the rest of the metadata, of the first file, encoded
};

}  // namespace varve::output
