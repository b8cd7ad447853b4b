// SPDX-License-Identifier: MIT OR Apache-2.0
#include "encoders/parquet/thrift.hpp"

#include <algorithm>
#include <utility>

#include "base/cursor.hpp"
#include "encoders/varint.hpp"

namespace varve::output {

namespace {

using base::ByteCursor;

constexpr int k_deepest = 16;
constexpr std::uint8_t k_stop = 0;
constexpr std::uint8_t k_long_list = 15;  // its size stands behind the first byte

std::int64_t unfold(std::uint64_t folded) {
  return static_cast<std::int64_t>(folded >> 1) ^ -static_cast<std::int64_t>(folded & 1);
}
std::uint64_t fold(std::int64_t value) {
  return (static_cast<std::uint64_t>(value) << 1) ^ static_cast<std::uint64_t>(value >> 63);
}

bool is_known(std::uint8_t type) { return (type >= 1 && type <= 9) || type == 12; }

struct ListHead {
  std::uint64_t size = 0;
  ThriftType type = ThriftType::structure;
};
std::optional<ListHead> take_list_head(ByteCursor& cursor) {
  const auto first = cursor.u8();
  if (!first || !is_known(*first & 15)) {
    return std::nullopt;
  }
  ListHead head{static_cast<std::uint64_t>(*first >> 4), static_cast<ThriftType>(*first & 15)};
  if (head.size == k_long_list) {
    const auto size = cursor.varint();
    if (!size) {
      return std::nullopt;
    }
    head.size = *size;
  }
  return head;
}

// The next field's id and type; a stop has the type 0.
struct FieldHead {
  int id = 0;
  std::uint8_t type = k_stop;
};
std::optional<FieldHead> take_field_head(ByteCursor& cursor, int last_id) {
  const auto first = cursor.u8();
  if (!first || (*first != k_stop && !is_known(*first & 15))) {
    return std::nullopt;
  }
  if (*first == k_stop) {
    return FieldHead{};
  }
  int id = last_id + (*first >> 4);
  if (*first >> 4 == 0) {
    const auto written = cursor.varint(3);
    if (!written) {
      return std::nullopt;
    }
    id = static_cast<int>(unfold(*written));
  }
  return FieldHead{id, static_cast<std::uint8_t>(*first & 15)};
}

// False if there is no such value.
bool skip(ByteCursor& cursor, ThriftType type, int depth, bool in_list = false) {
  if (depth == k_deepest) {
    return false;
  }
  switch (type) {
    case ThriftType::yes:
    case ThriftType::no:
      return !in_list || cursor.skip(1);
    case ThriftType::int8:
      return cursor.skip(1);
    case ThriftType::int16:
    case ThriftType::int32:
    case ThriftType::int64:
      return cursor.varint().has_value();
    case ThriftType::real:
      return cursor.skip(8);
    case ThriftType::bytes: {
      const auto size = cursor.varint();
      return size && cursor.skip(*size);
    }
    case ThriftType::list: {
      const auto head = take_list_head(cursor);
      for (std::uint64_t i = 0; head && i < head->size; ++i) {
        if (!skip(cursor, head->type, depth + 1, true)) {
          return false;
        }
      }
      return head.has_value();
    }
    case ThriftType::structure:
      for (int id = 0;;) {
        const auto head = take_field_head(cursor, id);
        if (!head || head->type == k_stop) {
          return head.has_value();
        }
        id = head->id;
        if (!skip(cursor, static_cast<ThriftType>(head->type), depth + 1)) {
          return false;
        }
      }
  }
  return false;
}

// The encoded value that begins at the cursor.
std::optional<std::string> take_value(ByteCursor& cursor, ThriftType type) {
  const base::ByteSpan from = cursor.rest();
  const std::size_t begin = cursor.position();
  if (!skip(cursor, type, 0)) {
    return std::nullopt;
  }
  return std::string(base::as_text(from.first(cursor.position() - begin)));
}

}  // namespace

std::optional<ThriftStruct> decode_thrift(std::string_view bytes) {
  ByteCursor cursor(base::as_bytes(bytes));
  ThriftStruct fields;
  for (int id = 0;;) {
    const auto head = take_field_head(cursor, id);
    if (!head) {
      return std::nullopt;
    }
    if (head->type == k_stop) {
      return cursor.at_end() ? std::optional(std::move(fields)) : std::nullopt;
    }
    const auto type = static_cast<ThriftType>(head->type);
    auto value = take_value(cursor, type);
    if (!value || (!fields.empty() && head->id <= id)) {
      return std::nullopt;
    }
    id = head->id;
    fields.push_back({id, type, *std::move(value)});
  }
}

std::string encode_thrift(const ThriftStruct& fields) {
  std::string out;
  int last_id = 0;
  for (const ThriftField& field : fields) {
    const auto type = static_cast<int>(field.type);
    const int step = field.id - last_id;
    if (step >= 1 && step <= 15) {
      out += static_cast<char>(step << 4 | type);
    } else {
      out += static_cast<char>(type);
      append_varint(out, fold(field.id));
    }
    out += field.value;
    last_id = field.id;
  }
  return out + '\0';
}

std::optional<std::vector<std::string>> decode_thrift_list(std::string_view bytes) {
  ByteCursor cursor(base::as_bytes(bytes));
  const auto head = take_list_head(cursor);
  if (!head || (head->type != ThriftType::structure && head->size != 0)) {
    return std::nullopt;
  }
  std::vector<std::string> items;
  for (std::uint64_t i = 0; i < head->size; ++i) {
    auto item = take_value(cursor, ThriftType::structure);
    if (!item) {
      return std::nullopt;
    }
    items.push_back(*std::move(item));
  }
  return cursor.at_end() ? std::optional(std::move(items)) : std::nullopt;
}

std::string encode_thrift_list(std::size_t count, std::string_view items) {
  const auto type = static_cast<unsigned>(ThriftType::structure);
  std::string out;
  if (count < k_long_list) {
    out += static_cast<char>(count << 4 | type);
  } else {
    out += static_cast<char>(k_long_list << 4 | type);
    append_varint(out, count);
  }
  out += items;
  return out;
}

std::optional<std::int64_t> decode_thrift_integer(std::string_view bytes) {
  ByteCursor cursor(base::as_bytes(bytes));
  const auto folded = cursor.varint();
  return folded && cursor.at_end() ? std::optional(unfold(*folded)) : std::nullopt;
}

std::string encode_thrift_integer(std::int64_t value) {
  std::string out;
  append_varint(out, fold(value));
  return out;
}

std::optional<std::string> decode_thrift_bytes(std::string_view bytes) {
  ByteCursor cursor(base::as_bytes(bytes));
  const auto size = cursor.varint();
  return size && *size == cursor.remaining()
             ? std::optional(std::string(base::as_text(cursor.rest())))
             : std::nullopt;
}

std::string encode_thrift_bytes(std::string_view value) {
  std::string out;
  append_varint(out, value.size());
  out += value;
  return out;
}

ThriftField* find_field(ThriftStruct& fields, int id) {
  const auto at = std::ranges::find(fields, id, &ThriftField::id);
  return at == fields.end() ? nullptr : &*at;
}

void set_field(ThriftStruct& fields, ThriftField field) {
  const auto at = std::ranges::lower_bound(fields, field.id, {}, &ThriftField::id);
  if (at != fields.end() && at->id == field.id) {
    *at = std::move(field);
  } else {
    fields.insert(at, std::move(field));
  }
}

}  // namespace varve::output
