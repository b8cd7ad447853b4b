// SPDX-License-Identifier: MIT OR Apache-2.0
// Rows sorted into the partitions of a Hive-style dataset, and encoded as one Parquet file each.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "encoders/parquet/row_group_maker.hpp"
#include "varve/batch.hpp"

namespace varve::output {

// One level of directories.
struct PartitionKey {
  std::string name;
  std::size_t field = 0;      // a timestamp field is partitioned by its day in UTC
  bool empty_is_null = true;  // pandas and Dask cannot open a dataset with a null partition
};

// The directory of a row, such as "day=2026-07-02/collection=a.b.c". Values are percent-encoded;
// null and empty text become Hive's default partition or "_none". A name over 255 bytes is cut and
// ends in '~' and a hash; `shortened` is then set.
void partition_path(const std::vector<PartitionKey>& keys, const Batch& batch, std::size_t row,
                    std::string& path, bool& shortened);

// The percent-encoded value of the key `name` in such a directory; nullopt if it is not a key.
std::optional<std::string> partition_value(const std::vector<PartitionKey>& keys,
                                           std::string_view path, std::string_view name);

// The value for the metadata key "ARROW:schema" of files with these columns. With it Polars reads
// a JSON column as text instead of as bytes.
Result<std::string> encoded_arrow_schema(const Schema& source,
                                         const std::vector<std::size_t>& columns);

struct DatasetLayout {
  std::vector<PartitionKey> keys;
  std::vector<std::size_t> columns;  // the fields that the files contain
  std::size_t row_group_rows = 0;
  unsigned threads = 0;
  std::map<std::string, std::string> metadata;
};

// Buffers rows in memory. For one thread. load_duckdb must have succeeded.
class DatasetRows {
 public:
  using Take = std::function<Result<void>(const std::string& partition, std::string_view file)>;

  DatasetRows(const Schema& source, DatasetLayout layout);
  DatasetRows(const DatasetRows&) = delete;
  DatasetRows& operator=(const DatasetRows&) = delete;

  void add(const Batch& batch, std::size_t row);
  // Encodes the buffered rows on several threads, passes each file to `take` on the calling thread,
  // and empties the buffer.
  Result<void> flush(const Take& take);

  std::size_t rows() const { return rows_; }
  std::size_t memory_bytes() const { return memory_bytes_; }  // an estimate
  bool shortened_a_name() const { return shortened_; }

 private:
  struct Partition {
    explicit Partition(const Schema& schema) : builder(schema) {}
    BatchBuilder builder;
    std::vector<Batch> row_groups;
  };

  DatasetLayout layout_;
  Schema schema_;  // of the files
  std::map<std::string, Partition> partitions_;
  std::vector<std::unique_ptr<RowGroupMaker>> makers_;
  std::string path_;  // scratch
  std::size_t rows_ = 0;
  std::size_t memory_bytes_ = 0;
  bool shortened_ = false;
};

}  // namespace varve::output
