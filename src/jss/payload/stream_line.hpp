// SPDX-License-Identifier: MIT OR Apache-2.0
// A line of the legacy (v1) or the v2 stream as a row: the inverse of render_streams.hpp.
//
//   v1  {"did","time_us","kind","cursor"?, KIND: {...}}
//   v2  {"$type":"message","payload":{"$type":"...#KIND","did","seq","time","witnessedAt"?, ...}}
//
// The line is rewritten into the form that `cat` prints, which EventLineParser then checks.
#pragma once

#include <simdjson.h>

#include <optional>
#include <string>
#include <string_view>

#include "jss/payload/event_line.hpp"

namespace varve::jss {

// One per thread.
class StreamLineParser {
 public:
  // Whether the line is an object with a key that only streams have. It must precede take().
  bool recognizes(std::string_view line);
  // The row of the recognized line, valid until the next call; nullopt for an #info or error frame.
  // ErrorCode::invalid_argument for an unknown key or kind, a create or update without a record,
  // and a cid that does not match the record.
  Result<std::optional<Event>> take();

 private:
  using Element = simdjson::dom::element;
  using Object = simdjson::dom::object;

  Result<void> take_members(Object members, std::string_view kind, bool v2);
  Result<void> take_commit_member(std::string_view key, Element value);
  Result<void> take_time(std::string_view key, Element value);
  void add(std::string_view key, Element value);
  Result<Event> finish();

  simdjson::dom::parser json_;
  Object top_;
  EventLineParser rows_;
  std::string row_;  // the rewritten line
  std::optional<std::string_view> cid_;
  std::optional<std::int64_t> time_;
  std::optional<std::int64_t> witnessed_at_;
};

}  // namespace varve::jss
