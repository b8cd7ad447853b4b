// SPDX-License-Identifier: MIT OR Apache-2.0
// A Parquet file is "PAR1", row groups, metadata (a struct of Thrift), its length in four bytes,
// "PAR1". Only places in the file tie a row group to where it stands. The numbers of the fields are
// those of parquet.thrift.
#include "encoders/parquet/parquet_file.hpp"

#include <initializer_list>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "base/reasons.hpp"

namespace varve::output {

namespace {

constexpr std::string_view k_magic = "PAR1";
constexpr std::size_t k_tail_bytes = 8;

enum FileField { k_file_rows = 3, k_file_groups = 4, k_file_pairs = 5 };
enum GroupField { k_group_columns = 1, k_group_sorting = 4, k_group_place = 5, k_group_number = 7 };
enum ChunkField {
  k_chunk_place = 2,
  k_chunk_metadata = 3,
  k_chunk_offset_index = 4,
  k_chunk_column_index = 6
};
enum ColumnField { k_data_page = 9, k_index_page = 10, k_dictionary_page = 11, k_bloom = 14 };
// Of a state.
enum StateField { k_state_written = 1, k_state_rows, k_state_groups, k_state_list, k_state_head };

std::unexpected<Error> not_parquet() {
  return fail(ErrorCode::io, reasons::k_duckdb, "DuckDB produced an invalid Parquet file");
}

ThriftField integer_field(int id, std::int64_t value) {
  return {id, ThriftType::int64, encode_thrift_integer(value)};
}
ThriftField bytes_field(int id, std::string_view value) {
  return {id, ThriftType::bytes, encode_thrift_bytes(value)};
}

// Moves places in the file. 0 is where writers put a place that they do not give.
bool move_places(ThriftStruct& fields, std::initializer_list<int> ids, std::int64_t by) {
  for (const int id : ids) {
    ThriftField* field = find_field(fields, id);
    if (field == nullptr) {
      continue;
    }
    const auto place = decode_thrift_integer(field->value);
    if (!place) {
      return false;
    }
    field->value = encode_thrift_integer(*place == 0 ? 0 : *place + by);
  }
  return true;
}

// The metadata of a column's part of a row group, with its places moved.
std::optional<std::string> moved_chunk(const std::string& encoded, std::int64_t by) {
  auto chunk = decode_thrift(encoded);
  ThriftField* metadata = chunk ? find_field(*chunk, k_chunk_metadata) : nullptr;
  auto column = metadata != nullptr ? decode_thrift(metadata->value) : std::nullopt;
  if (!column ||
      !move_places(*chunk, {k_chunk_place, k_chunk_offset_index, k_chunk_column_index}, by) ||
      !move_places(*column, {k_data_page, k_index_page, k_dictionary_page, k_bloom}, by)) {
    return std::nullopt;
  }
  metadata->value = encode_thrift(*column);
  return encode_thrift(*chunk);
}

// [{column, not descending, nulls last}]
std::string sorting_columns(int column) {
  return encode_thrift_list(1, encode_thrift({{1, ThriftType::int32, encode_thrift_integer(column)},
                                              {2, ThriftType::no, ""},
                                              {3, ThriftType::no, ""}}));
}

// The metadata of a row group, which gets that number in its new file.
std::optional<std::string> moved_group(const std::string& encoded, std::int64_t by,
                                       std::int64_t number, std::optional<int> sorted_by) {
  auto group = decode_thrift(encoded);
  ThriftField* columns = group ? find_field(*group, k_group_columns) : nullptr;
  const auto chunks = columns != nullptr ? decode_thrift_list(columns->value) : std::nullopt;
  if (!chunks || !move_places(*group, {k_group_place}, by)) {
    return std::nullopt;
  }
  std::string all;
  for (const std::string& chunk : *chunks) {
    const auto moved = moved_chunk(chunk, by);
    if (!moved) {
      return std::nullopt;
    }
    all += *moved;
  }
  columns->value = encode_thrift_list(chunks->size(), all);
  if (ThriftField* old_number = find_field(*group, k_group_number)) {
    old_number->value = encode_thrift_integer(number);
  }
  if (sorted_by) {
    set_field(*group, {k_group_sorting, ThriftType::list, sorting_columns(*sorted_by)});
  }
  return encode_thrift(*group);
}

// A whole file taken apart.
struct Parts {
  std::string_view row_groups;  // with what else stands before the metadata
  ThriftStruct head;            // the metadata without the two below
  std::vector<std::string> groups;
  std::int64_t rows = 0;
};

std::optional<Parts> take_apart(std::string_view file) {
  if (file.size() < k_magic.size() + k_tail_bytes || !file.starts_with(k_magic) ||
      !file.ends_with(k_magic)) {
    return std::nullopt;
  }
  const std::size_t tail = file.size() - k_tail_bytes;
  const std::size_t length = base::u32le(file.data() + tail);
  if (length > tail - k_magic.size()) {
    return std::nullopt;
  }
  auto head = decode_thrift(file.substr(tail - length, length));
  const ThriftField* list = head ? find_field(*head, k_file_groups) : nullptr;
  const ThriftField* rows = head ? find_field(*head, k_file_rows) : nullptr;
  auto groups = list != nullptr ? decode_thrift_list(list->value) : std::nullopt;
  const auto row_count = rows != nullptr ? decode_thrift_integer(rows->value) : std::nullopt;
  if (!groups || !row_count || list->type != ThriftType::list) {
    return std::nullopt;
  }
  std::erase_if(*head, [](const ThriftField& field) {
    return field.id == k_file_groups || field.id == k_file_rows;
  });
  return Parts{file.substr(k_magic.size(), tail - length - k_magic.size()), *std::move(head),
               *std::move(groups), *row_count};
}

}  // namespace

Result<bool> ParquetFile::write(std::string_view bytes) {
  written_ += bytes.size();
  return out_.write(bytes);
}

Result<bool> ParquetFile::add(std::string_view file, std::optional<int> sorted_by) {
  const auto parts = take_apart(file);
  if (!parts) {
    return not_parquet();
  }
  if (written_ == 0) {
    VARVE_TRY(write(k_magic));
    head_ = encode_thrift(parts->head);
  }
  const auto by = static_cast<std::int64_t>(written_ - k_magic.size());
  for (const std::string& group : parts->groups) {
    const auto moved = moved_group(group, by, groups_, sorted_by);
    if (!moved) {
      return not_parquet();
    }
    group_list_ += *moved;
    ++groups_;
  }
  rows_ += parts->rows;
  return write(parts->row_groups);
}

Result<bool> ParquetFile::finish(const std::map<std::string, std::string>& metadata) {
  auto fields = decode_thrift(head_);
  if (!fields) {
    return not_parquet();
  }
  std::string pairs;
  for (const auto& [key, value] : metadata) {
    pairs += encode_thrift({bytes_field(1, key), bytes_field(2, value)});
  }
  set_field(*fields, integer_field(k_file_rows, rows_));
  set_field(*fields, {k_file_groups, ThriftType::list,
                      encode_thrift_list(static_cast<std::size_t>(groups_), group_list_)});
  set_field(*fields, {k_file_pairs, ThriftType::list, encode_thrift_list(metadata.size(), pairs)});
  base::Bytes end;
  base::ByteWriter writer(end);
  writer.text(encode_thrift(*fields));
  if (end.size() > UINT32_MAX) {
    return fail(ErrorCode::limit, "parquet",
                "the file has too many row groups for a Parquet footer; raise --row-group");
  }
  writer.u32le(static_cast<std::uint32_t>(end.size()));
  writer.text(k_magic);
  return write(base::as_text(end));
}

std::string ParquetFile::state() const {
  return encode_thrift({integer_field(k_state_written, static_cast<std::int64_t>(written_)),
                        integer_field(k_state_rows, rows_), integer_field(k_state_groups, groups_),
                        bytes_field(k_state_list, group_list_), bytes_field(k_state_head, head_)});
}

bool ParquetFile::go_on_from(std::string_view state) {
  auto fields = decode_thrift(state);
  if (!fields || fields->size() != k_state_head) {
    return false;
  }
  const auto integer = [&](int id) {
    return decode_thrift_integer(fields->at(static_cast<std::size_t>(id - 1)).value).value_or(0);
  };
  const auto text = [&](int id) {
    return decode_thrift_bytes(fields->at(static_cast<std::size_t>(id - 1)).value).value_or("");
  };
  written_ = static_cast<std::uint64_t>(integer(k_state_written));
  rows_ = integer(k_state_rows);
  groups_ = integer(k_state_groups);
  group_list_ = text(k_state_list);
  head_ = text(k_state_head);
  return written_ != 0;
}

}  // namespace varve::output
