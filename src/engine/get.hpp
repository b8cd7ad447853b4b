// SPDX-License-Identifier: MIT OR Apache-2.0
// What the formats share for `get`: keys, errors, and rows as JSON values.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "varve/store.hpp"

namespace varve::model {

// The error for a well-formed key that matches nothing.
std::unexpected<Error> nothing_under(const std::string& key, const std::string& path);

// The offset of a key "@OFFSET". ErrorCode::invalid_argument if it is not a number.
Result<std::uint64_t> offset_key(const std::string& key);

// Which accessors of Json return the numbers of a parsed line.
enum class JsonNumbers : std::uint8_t {
  verbatim,  // as_uint64() where possible, else as_int64(), else as_raw() with all digits
  typed,     // as_int64() where possible, else as_uint64(), else as_double()
};

// A rendered line as a value. A line that cannot be parsed becomes Json::raw().
Json parse_line(std::string_view line, JsonNumbers numbers);

// Collects the rows of a scan as values.
class JsonRowSink final : public BatchSink {
 public:
  // `view` outlives the sink.
  JsonRowSink(const StoreView& view, Face face, const RenderOptions& options, JsonNumbers numbers);
  Result<bool> consume(Batch batch) override;

  Json::Array& rows() { return rows_; }
  // A text or bytes value of the last row; there must be one.
  std::string last_bytes(std::size_t column) const {
    return std::string(last_.columns[column].bytes(last_.rows - 1));
  }

 private:
  const StoreView& view_;
  Face face_;
  RenderOptions options_;
  JsonNumbers numbers_;
  Json::Array rows_;
  Batch last_;
};

}  // namespace varve::model
