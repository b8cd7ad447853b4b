// SPDX-License-Identifier: MIT OR Apache-2.0
// Thrift's compact protocol, one level at a time, as the metadata of Parquet files needs it: a
// struct is taken apart into fields whose values stay encoded, and put together again.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace varve::output {

// How a field's value is encoded. A truth value has no bytes: its type says it.
enum class ThriftType : std::uint8_t {
  yes = 1,
  no = 2,
  int8 = 3,
  int16 = 4,
  int32 = 5,
  int64 = 6,
  real = 7,
  bytes = 8,
  list = 9,
  structure = 12,
};

struct ThriftField {
  int id = 0;
  ThriftType type = ThriftType::structure;
  std::string value;  // encoded
};
// In the order of their ids.
using ThriftStruct = std::vector<ThriftField>;

// nullopt if the bytes are no struct, or more than one.
std::optional<ThriftStruct> decode_thrift(std::string_view bytes);
std::string encode_thrift(const ThriftStruct& fields);

// Lists of structs only.
std::optional<std::vector<std::string>> decode_thrift_list(std::string_view bytes);
// `items`: one after another.
std::string encode_thrift_list(std::size_t count, std::string_view items);

std::optional<std::int64_t> decode_thrift_integer(std::string_view bytes);
std::string encode_thrift_integer(std::int64_t value);
std::optional<std::string> decode_thrift_bytes(std::string_view bytes);
std::string encode_thrift_bytes(std::string_view value);

// The field of that id, or null.
ThriftField* find_field(ThriftStruct& fields, int id);
// Puts a field in its place, where one of that id may be.
void set_field(ThriftStruct& fields, ThriftField field);

}  // namespace varve::output
