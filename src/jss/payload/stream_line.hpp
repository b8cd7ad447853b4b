// SPDX-License-Identifier: MIT OR Apache-2.0
// A line of the legacy (v1) or the v2 stream as a row: the inverse of render_streams.hpp.
//
//   v1  {"did","time_us","kind","cursor"?, KIND: {...}}
//   v2  {"$type":"message","payload":{"$type":"...#KIND","did","seq","time","witnessedAt"?, ...}}
//
// Members may come in any order. They are read in one pass and handed to EventLineParser under the
// names that `cat` prints.
#pragma once

#include <simdjson.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "jss/codec/layout.hpp"
#include "jss/payload/cid.hpp"
#include "jss/payload/event_line.hpp"

namespace varve::jss {

// One per thread.
class StreamLineParser {
 public:
  enum class UnknownKeys : std::uint8_t { refuse, ignore };
  // Views that are valid until the next call of recognizes().
  struct Notice {
    bool is_error = false;  // an error frame, after which the server closes; otherwise an #info
    std::string_view name;
    std::string_view message;
  };

  explicit StreamLineParser(UnknownKeys unknown_keys = UnknownKeys::refuse,
                            OddValues odd = OddValues::refuse)
      : unknown_keys_(unknown_keys), odd_(odd) {}

  // Whether the line is an object with a key that only streams have. It must precede take().
  bool recognizes(std::string_view line);
  // The row of the recognized line, valid until the next call; nullopt for an #info or error frame.
  // ErrorCode::invalid_argument for an unknown key or kind, a create or update without a record,
  // and a cid that does not match the record. If `deferred` is given, the cid is added to it
  // instead. The caller must then discard the rows unless all match, and parse them again without.
  Result<std::optional<Event>> take(CidChecks* deferred = nullptr);

  // After take() returned nullopt.
  const Notice& notice() const { return notice_; }
  // The first key outside the record that the last take() did not know.
  std::optional<std::string_view> unknown_key() const { return seen_.unknown_key; }

 private:
  using Value = simdjson::ondemand::value;
  using Object = simdjson::ondemand::object;
  enum class Level : std::uint8_t { v1_event, v1_commit, v2_frame, v2_payload };

  struct Seen {
    std::string_view frame;   // "$type" of a v2 frame
    std::string_view kind;    // the public kind, or "info"
    std::string_view marker;  // the key of a marker's object
    bool has_commit_members = false;
    bool cid_differs = false;
    std::optional<Kind> operation;
    std::string_view cid;
    std::optional<std::string_view> unknown_key;
    std::optional<std::int64_t> time;
    std::optional<std::int64_t> witnessed_at;
  };

  Result<std::optional<Event>> take_as(OddValues odd, CidChecks* deferred);
  Result<void> take_members(Object members, Level level);
  // These return what is wrong with the member, or nullptr.
  const char* take_frame_member(std::string_view key, Value value);
  const char* take_event_member(std::string_view key, Value value, bool v2);
  const char* take_commit_member(std::string_view key, Value value);
  const char* take_time(Value value, std::optional<std::int64_t>& out);
  Result<Event> finish(CidChecks* deferred);

  UnknownKeys unknown_keys_;
  OddValues odd_;
  simdjson::ondemand::parser json_;
  simdjson::ondemand::document document_;
  std::string padded_;
  bool v2_ = false;
  Seen seen_;
  Notice notice_;
  EventLineParser rows_;
  std::string computed_cid_;
  std::string second_;  // the last time that was parsed in full, without its fraction
  std::int64_t second_us_ = 0;
};

}  // namespace varve::jss
