// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/payload/event_line.hpp"

#include <string>

#include "base/json/json_parsed.hpp"
#include "base/json/json_path.hpp"
#include "base/text_coding.hpp"
#include "engine/line_fields.hpp"
#include "tay/payload/event.hpp"
#include "tay/payload/event_fault.hpp"
#include "tay/payload/json_encoder.hpp"
#include "tay/payload/map_fields.hpp"
#include "tay/payload/schema2.hpp"
#include "tay/payload/v2_records.hpp"
#include "tay/payload/value_json.hpp"

namespace varve::tay {

namespace {

using model::bad_line;
using simdjson::dom::element;

template <class Integer>
Result<Integer> integer(std::string_view key, element value) {
  const auto number = model::line_integer<Integer>(value);
  if (!number) {
    return bad_line("\"" + std::string(key) + "\" is not an integer in the allowed range");
  }
  return *number;
}

// The name of a schema 2 type also sets the schema.
Result<std::uint8_t> type_of(element value, std::uint8_t& schema) {
  std::string_view name;
  if (value.get_string().get(name) != simdjson::SUCCESS) {
    return integer<std::uint8_t>("type", value);
  }
  if (const std::uint8_t second = schema2_type_of(name); second != 0) {
    schema = k_schema2;
    return second;
  }
  const std::uint8_t type = event_type_of(name);
  if (type == 0) {
    std::vector<std::string_view> names;
    for (std::uint8_t known = 1; known != 0; ++known) {
      names.insert(names.end(), {event_name(known), schema2_name(known)});
    }
    std::erase(names, "");
    return bad_line("unknown event type " + model::quoted_key(name) +
                    model::accepted("types", names));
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

// A mutation is printed as the event of its kind with up to three more members.
Result<Bytes> mutation_payload(ByteSpan map) {
  if (check_value(map, k_no_budget)) {
    return bad_line("\"event\" is not a valid value");
  }
  MapFields fields(map);
  V2Mutation mutation;
  const std::uint8_t kind = event_type_of(fields.text("kind"));
  mutation.new_revision = fields.integer("new_revision");
  if (fields.has("availability_order") && !fields.is_nil("availability_order")) {
    mutation.availability_order = fields.integer("availability_order", 1);
  }
  if (!fields.good() || kind == 0 || kind > k_event_types) {
    return bad_line(
        "a mutation needs the name of an event as \"kind\", an integer \"new_revision\" and, if "
        "present, a positive or null \"availability_order\"");
  }
  Bytes event;
  fields.encode_unread(event);
  if (decode_event(EventType{kind}, event, k_no_budget, mutation.event, 2)) {
    return bad_line("the mutation is invalid: " +
                    describe_invalid_event(EventType{kind}, event, 2));
  }
  Bytes payload;
  encode_mutation(mutation, payload);
  return payload;
}

}  // namespace

Result<void> EventLineParser::take(std::string_view key, element value, EventLine& out) {
  if (key == "seq") {
    VARVE_ASSIGN(out.sequence, integer<std::uint64_t>(key, value));
  } else if (key == "type") {
    VARVE_ASSIGN(out.type, type_of(value, out.schema));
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
    return bad_line("unknown key " + model::quoted_key(key) +
                    "; accepted keys: seq, type, schema, event, payload, hex");
  }
  return {};
}

// `cat --int64 string` may print both. The bytes are used, so an edit of the event would be lost.
Result<void> EventLineParser::check_agreement() {
  Bytes expected;
  element shown;
  if (check_value(payload_, Budgets{}.event) ||
      base::parsed(parser_.parse(value_json(payload_, true)).get(shown)) != simdjson::SUCCESS ||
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
  if (const auto error = base::parsed(parser_.parse(json.data(), json.size()).get(root))) {
    return bad_line(std::string("invalid JSON: ") + simdjson::error_message(error) +
                    base::place_of_invalid_scalar(json));
  }
  if (root.get_object().get(members) != simdjson::SUCCESS) {
    return bad_line("not a JSON object");
  }
  bool has_type = false;
  for (const auto [key, value] : members) {
    has_type = has_type || key == "type";
    VARVE_TRY(take(key, value, out));
  }
  const bool has_event = !event_.empty();
  if (!has_type || !(has_payload_ || has_event)) {
    return bad_line(has_type ? "\"event\" or \"payload\" is required" : "\"type\" is missing");
  }
  const bool is_mutation = out.type == k_type_mutation && out.schema == k_event_schema;
  const bool is_schema2 = out.schema == k_schema2 && !schema2_name(out.type).empty();
  if (has_event && out.type == k_type_snapshot && out.schema == k_event_schema) {
    return bad_line("only a compaction writes snapshots; copy a Store v2 with `varve backup`");
  }
  if (has_event && out.type > k_event_types && !is_mutation && !is_schema2) {
    return bad_line("the fields of this type are not known; give its \"payload\" as bytes");
  }
  if (has_event && has_payload_) {
    VARVE_TRY(check_agreement());
  } else if (has_event && ambiguous_) {
    return bad_line(
        "the event's integers are strings, so a string of digits in \"args\" may be text or an "
        "integer; write all integers as numbers, or keep the line's \"payload\"");
  }
  if (is_mutation && !has_payload_) {
    VARVE_ASSIGN(event_, mutation_payload(event_));
  }
  out.payload = has_payload_ ? payload_ : event_;
  return out;
}

}  // namespace varve::tay
