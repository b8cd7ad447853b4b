// SPDX-License-Identifier: MIT OR Apache-2.0
// One JSON line of CONTRACT section 5 as a row.
#pragma once

#include <simdjson.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.hpp"
#include "jss/payload/dag_cbor_encode.hpp"
#include "varve/jss_event.hpp"
#include "varve/result.hpp"

namespace varve::jss {

// Parses line after line into memory that is used again. One a thread.
class EventLineParser {
 public:
  // The row, whose views are good until the next call. An absent seq is 0. `cid` and `at` are
  // not stored. An unknown key is refused: a misspelt "record" would be lost. `witnessed_at` is
  // `default_time` where it is absent. A line that `cat` printed without its payload is refused.
  // ErrorCode::invalid_argument says what is wrong.
  Result<Event> parse(std::string_view line, std::int64_t default_time);
  // The rule of the atproto data model that the last row's "record" breaks, or nullptr. A payload
  // given as bytes is not checked. For a sample of the lines, it also reports a wrong `cid`.
  const char* breach() const { return breach_; }
  // Whether `cat` printed the last line, which thus copies a stored row.
  bool is_from_cat() const { return from_cat_; }

  void set_odd_values(OddValues odd) { odd_ = odd; }

  // The steps of parse(), for a caller that finds the members itself. take() returns what is wrong
  // with the member, or nullptr.
  using Value = simdjson::ondemand::value;
  void begin();
  const char* take(std::string_view key, Value value);
  void set_kind(std::uint8_t kind) {
    event_.kind = kind;
    has_kind_ = true;
  }
  Result<Event> end(std::int64_t default_time);

 private:
  const char* take_text(Value value, std::string& memory, std::string_view& out);
  const char* take_kind(Value value);
  using Decode = const char* (*)(Value, base::Bytes&);
  // Without `decode`, the value is a record.
  const char* take_payload(Value value, Decode decode);
  void sample_cid();

  simdjson::ondemand::parser parser_;
  std::string padded_;
  OddValues odd_ = OddValues::refuse;
  Event event_;
  const char* breach_ = nullptr;
  std::string where_;  // the path in the record of a value that was refused
  bool has_kind_ = false;
  bool has_did_ = false;
  bool has_payload_ = false;
  bool names_payload_ = false;  // has a key for it, be it null
  bool from_cat_ = false;       // has a key that only `cat` writes
  bool has_cid_ = false;        // not null
  std::string_view cid_token_;  // in the line, with its quotes
  std::uint64_t lines_with_cid_ = 0;
  std::optional<std::int64_t> witnessed_at_;
  std::string did_, collection_, rkey_, rev_;
  base::Bytes payload_;
};

}  // namespace varve::jss
