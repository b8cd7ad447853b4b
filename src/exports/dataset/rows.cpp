// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/dataset/rows.hpp"

#include <algorithm>
#include <ctime>
#include <iterator>
#include <optional>
#include <utility>

#include "base/checksum.hpp"
#include "base/format.hpp"
#include "base/ordered_work.hpp"
#include "base/text_coding.hpp"
#include "encoders/arrow/arrow_ipc.hpp"
#include "encoders/column_traits.hpp"
#include "encoders/parquet/parquet_file.hpp"
#include "model/column_types.hpp"

namespace varve::output {

namespace {

constexpr std::size_t k_max_name_bytes = 255;
constexpr std::size_t k_partition_overhead_bytes = 4096;
constexpr unsigned k_max_encoders = 8;

// Any fixed-width value; a signed one keeps its bit pattern.
std::uint64_t fixed_value(ColumnType type, const Column& column, std::size_t row) {
  switch (model::width_of(type)) {
    case 1:
      return column.value<std::uint8_t>(row);
    case 2:
      return column.value<std::uint16_t>(row);
    case 4:
      return column.value<std::uint32_t>(row);
    default:
      return column.value<std::uint64_t>(row);
  }
}

void append_day(std::string& out, std::int64_t microseconds) {
  const std::time_t seconds = microseconds / 1'000'000 - (microseconds % 1'000'000 < 0 ? 1 : 0);
  std::tm date{};
  ::gmtime_r(&seconds, &date);
  out += base::format("{:04}-{:02}-{:02}", date.tm_year + 1900, date.tm_mon + 1, date.tm_mday);
}

// Appends whole characters while `out` has at most `max_size` bytes. False if some were left out.
bool append_percent_encoded(std::string& out, std::string_view utf8, std::size_t max_size) {
  std::size_t character_start = out.size();
  for (const char c : utf8) {
    const auto byte = static_cast<unsigned char>(c);
    if ((byte & 0xC0U) != 0x80U) {
      character_start = out.size();
    }
    if ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
        c == '-' || c == '_') {
      out += c;
    } else {
      out += base::format("%{:02X}", byte);
    }
    if (out.size() > max_size) {
      out.resize(character_start);
      return false;
    }
  }
  return true;
}

// False if the value had to be shortened.
bool append_partition_text(std::string& out, std::string_view value, std::size_t max_size) {
  std::string scratch;
  const std::string_view text = as_valid_utf8(value, scratch);
  const std::size_t start = out.size();
  if (append_percent_encoded(out, text, max_size)) {
    return true;
  }
  const std::string hash = base::format("~{:016x}", base::xxh3_64(base::as_bytes(value)));
  out.resize(start);
  append_percent_encoded(out, text, max_size - hash.size());
  out += hash;
  return false;
}

struct FileInMemory {
  StringSink out;
  ParquetFile parquet{out};
};

struct PendingRowGroup {
  const std::string* partition = nullptr;
  std::vector<Batch> batches;
  bool ends_file = false;
};

}  // namespace

void partition_path(const std::vector<PartitionKey>& keys, const Batch& batch, std::size_t row,
                    std::string& path, bool& shortened) {
  path.clear();
  for (const PartitionKey& key : keys) {
    const ColumnType type = batch.schema->fields[key.field].type;
    const Column& column = batch.columns[key.field];
    path += path.empty() ? "" : "/";
    const std::size_t max_size = path.size() + k_max_name_bytes;
    path += key.name;
    path += '=';
    if (column.is_null(row) || (type == ColumnType::text && column.bytes(row).empty())) {
      path += key.empty_is_null ? "__HIVE_DEFAULT_PARTITION__" : "_none";
    } else if (type == ColumnType::text) {
      shortened = !append_partition_text(path, column.bytes(row), max_size) || shortened;
    } else if (type == ColumnType::timestamp_us) {
      append_day(path, column.value<std::int64_t>(row));
    } else if (type == ColumnType::int64) {
      base::append_integer(path, column.value<std::int64_t>(row));
    } else {
      base::append_integer(path, fixed_value(type, column, row));
    }
  }
}

std::optional<std::string> partition_value(const std::vector<PartitionKey>& keys,
                                           std::string_view path, std::string_view name) {
  for (const PartitionKey& key : keys) {
    const std::string_view level = path.substr(0, path.find('/'));
    if (key.name == name) {
      return std::string(level.substr(level.find('=') + 1));
    }
    path.remove_prefix(std::min(level.size() + 1, path.size()));
  }
  return std::nullopt;
}

Result<std::string> encoded_arrow_schema(const Schema& source,
                                         const std::vector<std::size_t>& columns) {
  Schema stored;
  for (const std::size_t column : columns) {
    Field& field = stored.fields.emplace_back(source.fields[column]);
    field.computed = false;
    field.nullable = true;  // as DuckDB writes every column
  }
  VARVE_ASSIGN(const ArrowNode layout, arrow_layout(stored, {}, ArrowText::plain));
  ArrowSchema schema{};
  export_arrow_schema(stored, layout, &schema);
  const std::unique_ptr<ArrowSchema, void (*)(ArrowSchema*)> release(&schema, schema.release);
  StringSink message;
  VARVE_TRY(ArrowIpcWriter(schema, {}, ArrowIpcWriter::Form::stream, message).begin());
  std::string text = base::to_base64(base::as_bytes(message.content));
  text.append((4 - text.size() % 4) % 4, '=');
  return text;
}

DatasetRows::DatasetRows(const Schema& source, DatasetLayout layout) : layout_(std::move(layout)) {
  for (const std::size_t field : layout_.columns) {
    schema_.fields.push_back(source.fields[field]);
    schema_.fields.back().computed = false;
  }
}

void DatasetRows::add(const Batch& batch, std::size_t row) {
  partition_path(layout_.keys, batch, row, path_, shortened_);
  const auto [entry, is_new] = partitions_.try_emplace(path_, schema_);
  BatchBuilder& builder = entry->second.builder;
  const std::size_t bytes_before = builder.data_bytes();
  for (std::size_t i = 0; i < layout_.columns.size(); ++i) {
    const Column& column = batch.columns[layout_.columns[i]];
    const ColumnType type = schema_.fields[i].type;
    if (column.layout == Column::Layout::absent || column.is_null(row)) {
      builder.add_null(i);
    } else if (model::width_of(type) == 0) {
      builder.add_bytes(i, column.bytes(row));
    } else {
      builder.add_u64(i, fixed_value(type, column, row));
    }
  }
  builder.end_row();
  ++rows_;
  memory_bytes_ += builder.data_bytes() - bytes_before + 8 * layout_.columns.size() +
                   (is_new ? k_partition_overhead_bytes : 0);
  if (builder.rows() >= layout_.row_group_rows) {
    entry->second.row_groups.push_back(builder.finish());
  }
}

Result<void> DatasetRows::flush(const Take& take) {
  std::vector<PendingRowGroup> groups;
  for (auto& [path, partition] : partitions_) {
    if (partition.builder.rows() != 0) {
      partition.row_groups.push_back(partition.builder.finish());
    }
    for (Batch& batch : std::exchange(partition.row_groups, {})) {
      groups.push_back({&path, {std::move(batch)}});
    }
    groups.back().ends_file = true;
  }
  const unsigned threads = std::min(base::thread_count(layout_.threads), k_max_encoders);
  VARVE_ASSIGN(const ArrowNode columns, arrow_layout(schema_, {}));
  while (makers_.size() < threads) {
    VARVE_ASSIGN(auto maker, RowGroupMaker::open(schema_, columns, /*json_type=*/true));
    makers_.push_back(std::move(maker));
  }
  auto file = std::make_unique<FileInMemory>();
  const auto encode = [&](std::string& encoded, std::size_t at, unsigned worker) -> Result<void> {
    VARVE_ASSIGN(encoded, makers_[worker]->make(groups[at].batches));
    groups[at].batches.clear();
    return {};
  };
  const auto append = [&](const std::string& encoded, std::size_t at) -> Result<bool> {
    const PendingRowGroup& group = groups[at];
    VARVE_TRY(file->parquet.add(encoded));
    if (group.ends_file) {
      VARVE_TRY(file->parquet.finish(layout_.metadata));
      VARVE_TRY(take(*group.partition, file->out.content));
      file = std::make_unique<FileInMemory>();
    }
    return true;
  };
  Result<void> outcome =
      base::work_in_order<std::string>(groups.size(), threads, 2 * threads, encode, append);
  partitions_.clear();
  rows_ = 0;
  memory_bytes_ = 0;
  return outcome;
}

}  // namespace varve::output
