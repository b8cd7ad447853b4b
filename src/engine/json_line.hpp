// SPDX-License-Identifier: MIT OR Apache-2.0
// Writes rows as JSON Lines, member by member. Inline, because `cat` calls it for every value.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/checksum.hpp"
#include "base/json_writer.hpp"
#include "base/text_coding.hpp"
#include "varve/scan.hpp"

namespace varve::model {

// Keys are written without escaping. Both arguments of the constructor outlive the object.
class JsonLine {
 public:
  // With `continues`, `out` ends in a member of an open object.
  JsonLine(std::string& out, const RenderOptions& options, bool continues = false)
      : out_(out), options_(options), separator_(continues ? ',' : '{') {}

  const RenderOptions& options() const { return options_; }

  // Starts a member; the caller appends its value to the result.
  std::string& key(std::string_view name) {
    const std::size_t before = out_.size();
    const std::size_t after = before + name.size() + 4;
    out_.resize_and_overwrite(after, [&](char* data, std::size_t) {
      data[before] = std::exchange(separator_, ',');
      data[before + 1] = '"';
      std::copy_n("\":", 2, std::copy_n(name.data(), name.size(), data + before + 2));
      return after;
    });
    return out_;
  }
  // The next member starts a new line.
  void end_line() {
    out_ += "}\n";
    separator_ = '{';
  }

  // A 64-bit integer becomes a string if the options ask for it.
  template <class Integer>
  void number(std::string_view name, Integer value) {
    const bool quoted = sizeof(Integer) == 8 && options_.int64_as_string;
    key(name);
    if (quoted) out_ += '"';
    base::append_integer(out_, value);
    if (quoted) out_ += '"';
  }
  // Text that is not UTF-8 becomes {"$bytes":...}.
  void text(std::string_view name, std::string_view value) {
    base::append_json_text_or_bytes(key(name), value);
  }
  void hex(std::string_view name, base::ByteSpan bytes) {
    base::append_hex(key(name) += '"', bytes);
    out_ += '"';
  }
  // Undecoded bytes in the requested form: base64 under `name`, "hex", "sha256", or nothing.
  void payload(std::string_view name, base::ByteSpan bytes) {
    if (options_.payload == PayloadForm::hex) {
      hex("hex", bytes);
    } else if (options_.payload == PayloadForm::sha256) {
      hex("sha256", base::sha256(bytes));
    } else if (options_.payload != PayloadForm::none) {
      base::append_json_bytes(key(name), bytes);
    }
  }
  // A value of a batch by its column's type, under the last component of the column's name. Bytes
  // become hex digits; an absent column is null.
  void column(const Batch& batch, std::size_t index, std::size_t row);
  // Columns `first` to `last`, inclusive.
  void columns(const Batch& batch, std::size_t first, std::size_t last, std::size_t row) {
    for (std::size_t index = first; index <= last; ++index) {
      column(batch, index, row);
    }
  }
  // The same columns as a nested object.
  void object(std::string_view name, const Batch& batch, std::size_t first, std::size_t last,
              std::size_t row) {
    key(name);
    separator_ = '{';
    columns(batch, first, last, row);
    out_ += '}';
  }

 private:
  std::string& out_;
  const RenderOptions& options_;
  char separator_;
};

inline void JsonLine::column(const Batch& batch, std::size_t index, std::size_t row) {
  const Field& field = batch.schema->fields[index];
  const Column& values = batch.columns[index];
  const std::string_view name = std::string_view(field.name).substr(field.name.find('.') + 1);
  if (values.layout == Column::Layout::absent || values.is_null(row)) {
    key(name) += "null";
    return;
  }
  switch (field.type) {
    case ColumnType::boolean:
      key(name) += values.value<std::uint8_t>(row) != 0 ? "true" : "false";
      return;
    case ColumnType::uint8:
      return number(name, values.value<std::uint8_t>(row));
    case ColumnType::uint16:
      return number(name, values.value<std::uint16_t>(row));
    case ColumnType::uint32:
      return number(name, values.value<std::uint32_t>(row));
    case ColumnType::uint64:
      return number(name, values.value<std::uint64_t>(row));
    case ColumnType::int64:
    case ColumnType::timestamp_us:
      return number(name, values.value<std::int64_t>(row));
    case ColumnType::text:
      return text(name, values.bytes(row));
    case ColumnType::bytes:
      return hex(name, base::as_bytes(values.bytes(row)));
  }
}

}  // namespace varve::model
