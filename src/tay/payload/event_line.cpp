// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/payload/event_line.hpp"

#include <string>

#include "base/text_coding.hpp"
#include "engine/line_fields.hpp"
#include "tay/payload/event.hpp"
#include "tay/payload/json_encoder.hpp"
#include "tay/payload/value_json.hpp"

namespace varve::tay {

namespace {

using model::bad_line;
using simdjson::dom::element;

template <class Integer>
Result<Integer> integer(std::string_view key, element value) {
  const auto number = model::line_integer<Integer>(value);
  if (!number) {
    return bad_line("\"" + std::string(key) + "\" is no number that fits");
  }
  return *number;
}

Result<std::uint8_t> type_of(element value) {
  std::string_view name;
  if (value.get_string().get(name) != simdjson::SUCCESS) {
    return integer<std::uint8_t>("type", value);
  }
  const std::uint8_t type = event_type_of(name);
  if (type == 0) {
    return bad_line("no event type has the name " + model::quoted_key(name));
  }
  return type;
}

// The bytes of {"$bytes":"<base64>"}.
Result<Bytes> bytes_of(element value) {
  std::string_view text;
  simdjson::dom::object members;
  if (value.get_object().get(members) == simdjson::SUCCESS && members.size() == 1 &&
      members["$bytes"].get_string().get(text) == simdjson::SUCCESS) {
    if (auto bytes = base::from_base64(text)) {
      return *std::move(bytes);
    }
  }
  return bad_line("\"payload\" is not {\"$bytes\":\"<base64>\"}");
}

Result<Bytes> hex_bytes_of(element value) {
  std::string_view text;
  auto bytes = value.get(text) == simdjson::SUCCESS ? base::from_hex(text) : std::nullopt;
  if (!bytes) {
    return bad_line("\"hex\" is not a string of hex digit pairs");
  }
  return *std::move(bytes);
}

}  // namespace

Result<void> EventLineParser::take(std::string_view key, element value, EventLine& out) {
  if (key == "seq") {
    VARVE_ASSIGN(out.sequence, integer<std::uint64_t>(key, value));
  } else if (key == "type") {
    VARVE_ASSIGN(out.type, type_of(value));
  } else if (key == "schema") {
    VARVE_ASSIGN(out.schema, integer<std::uint8_t>(key, value));
  } else if (key == "event" || key == "payload" || key == "hex") {
    if (value.is_null()) {
      return {};
    }
    if (key == "event" ? !event_.empty() : has_payload_) {
      return bad_line("a record has an event or a payload, not both");
    }
    if (key == "event") {
      JsonEncoder encoder(event_, true);
      VARVE_TRY(encoder.element(value, true));
      ambiguous_ = encoder.ambiguous();
      return {};
    }
    has_payload_ = true;
    VARVE_ASSIGN(payload_, key == "hex" ? hex_bytes_of(value) : bytes_of(value));
  } else if (key != "at") {
    return bad_line("no key " + model::quoted_key(key) + " is known");
  }
  return {};
}

// `cat --int64 string` may print both. The bytes are used, so an edit of the event would be lost.
Result<void> EventLineParser::check_agreement() {
  Bytes expected;
  element shown;
  if (check_value(payload_, Budgets{}.event) ||
      parser_.parse(value_json(payload_, true)).get(shown) != simdjson::SUCCESS ||
      !JsonEncoder(expected, true).element(shown, true) || expected != event_) {
    return bad_line("\"event\" and \"payload\" disagree; remove one of them");
  }
  return {};
}

Result<EventLine> EventLineParser::parse(std::string_view json) {
  EventLine out;
  event_.clear();
  has_payload_ = false;
  simdjson::dom::object members;
  element root;
  if (const auto error = parser_.parse(json.data(), json.size()).get(root)) {
    return bad_line(std::string("no JSON that can be taken: ") + simdjson::error_message(error));
  }
  if (root.get_object().get(members) != simdjson::SUCCESS) {
    return bad_line("no JSON object");
  }
  bool has_type = false;
  for (const auto [key, value] : members) {
    has_type = has_type || key == "type";
    VARVE_TRY(take(key, value, out));
  }
  const bool has_event = !event_.empty();
  if (!has_type || !(has_payload_ || has_event)) {
    return bad_line(has_type ? "no \"event\" and no \"payload\"" : "no \"type\"");
  }
  if (has_event && out.type > k_event_types) {
    return bad_line("the fields of this type are not known; give its \"payload\" as bytes");
  }
  if (has_event && has_payload_) {
    VARVE_TRY(check_agreement());
  } else if (has_event && ambiguous_) {
    return bad_line(
        "the event's integers are strings, so a string of digits in \"args\" may be text or an "
        "integer; write all integers as numbers, or keep the line's \"payload\"");
  }
  out.payload = has_payload_ ? payload_ : event_;
  return out;
}

}  // namespace varve::tay
