// SPDX-License-Identifier: MIT OR Apache-2.0
// The frames of Tay's executor protocol, version 1: a big-endian u32 length and a JSON object with
// `version`, `type` and `request_id`.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "tay/payload/map_fields.hpp"
#include "varve/json.hpp"
#include "varve/result.hpp"

namespace varve::tay {

// Of the JSON text, as in Tay's SDK.
inline constexpr std::size_t k_max_frame_bytes = std::size_t{1} << 20;

// Appends a frame with the members of the object `fields`; returns the size of its JSON text.
std::size_t append_frame(std::string& out, std::string_view type, std::string_view request_id,
                         Json fields);

// Removes the first frame from `input` and returns its JSON text; unset if it is incomplete.
// ErrorCode::limit for a length of 0 or above `max_bytes`.
Result<std::optional<std::string_view>> take_frame(std::string_view& input, std::size_t max_bytes);

struct WireMessage {
  Bytes value;  // the whole object, as a canonical value
  std::string type;
  std::string request_id;
  // It has an integer beyond 64 bits, and `value` has 0 for each of its long numbers.
  bool has_huge_integer = false;
};
// Any JSON text, without `type` and `request_id`. ErrorCode::invalid_argument if it is not JSON.
Result<WireMessage> decode_wire_value(std::string_view text);
// ErrorCode::invalid_argument unless the text is a message of version 1.
Result<WireMessage> decode_message(std::string_view text);

// The longest start of a peer's text that has at most `max_bytes` and ends with a whole character.
std::string cut_text(std::string_view text, std::size_t max_bytes);

// The member `error` of a reply, and back. Besides the protocol's `code` and `message` it has the
// members `kind` and `reason`, from which Varve's own clients rebuild the Error.
Json error_json(const Error& error);
Error error_from_reply(MapFields& reply);

}  // namespace varve::tay
