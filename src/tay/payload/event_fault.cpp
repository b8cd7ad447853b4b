// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/payload/event_fault.hpp"

#include <simdjson.h>

#include <algorithm>
#include <array>

#include "base/format.hpp"
#include "base/json/json_parsed.hpp"
#include "base/words.hpp"
#include "engine/line_fields.hpp"
#include "tay/codec/layout.hpp"
#include "tay/payload/value_json.hpp"

namespace varve::tay {

namespace {

struct FieldRule {
  enum Kind : std::uint8_t { integer, attempt_limit, time, name, id, object, any_object };

  std::string_view parents;  // event types, or keys of objects
  std::string_view key;
  Kind kind = integer;
  std::uint64_t min = 0;
  std::uint64_t max = k_time_max;
  bool nullable = false;
  unsigned store_version = 0;  // the only one with this rule; 0 for both
};

constexpr std::string_view k_every_event = "inserted available started finished cancelled retried";
constexpr std::string_view k_every_definition = "definition definition2";  // by its version
constexpr std::array k_field_rules{
    FieldRule{k_every_event, "at", FieldRule::time},
    FieldRule{k_every_event, "job_id", FieldRule::id},
    FieldRule{"inserted", "expected_revision", FieldRule::integer, 0, 0},
    FieldRule{"available started finished cancelled retried", "expected_revision",
              FieldRule::integer, 1, k_u64_max},
    FieldRule{"inserted", "definition", FieldRule::object},
    FieldRule{"inserted", "eligible_at", FieldRule::time},
    FieldRule{"available", "due_at", FieldRule::time},
    FieldRule{"started", "attempt", FieldRule::integer, 1, k_max_attempt},
    FieldRule{"started", "cycle_token", FieldRule::integer, 1, k_u64_max},
    FieldRule{"finished", "diagnostic", FieldRule::object, 0, 0, true},
    FieldRule{"finished", "disposition", FieldRule::integer, 0, 2},
    FieldRule{"finished", "execution_token", FieldRule::integer, 1, k_u64_max},
    FieldRule{"finished", "next_attempt", FieldRule::integer, 1, k_max_attempt, true},
    FieldRule{"finished", "next_due_at", FieldRule::time, 0, k_time_max, true},
    FieldRule{"finished", "outcome", FieldRule::integer, 0, 3, false, 1},
    FieldRule{"finished", "outcome", FieldRule::integer, 0, 4, false, 2},
    FieldRule{"cancelled", "execution_token", FieldRule::integer, 1, k_u64_max, true},
    FieldRule{"retried", "mode", FieldRule::integer, 0, 1},
    FieldRule{"retried", "new_due_at", FieldRule::time},
    FieldRule{k_every_definition, "args", FieldRule::any_object},
    FieldRule{"definition2", "availability_key", FieldRule::name, 1, k_max_name_bytes, true},
    FieldRule{k_every_definition, "definition_version", FieldRule::integer, 1, 1, false, 1},
    FieldRule{k_every_definition, "definition_version", FieldRule::integer, 1, 2, false, 2},
    FieldRule{"definition", "max_attempts", FieldRule::integer, 1, k_max_attempt},
    FieldRule{"definition2", "max_attempts", FieldRule::attempt_limit, 1, k_max_attempt},
    FieldRule{k_every_definition, "queue_key", FieldRule::name, 1, k_max_key_bytes},
    FieldRule{k_every_definition, "retry_policy", FieldRule::object},
    FieldRule{k_every_definition, "scheduled_at", FieldRule::time, 0, k_time_max, true},
    FieldRule{k_every_definition, "timeout_ms", FieldRule::integer, 1, k_max_timeout_ms},
    FieldRule{k_every_definition, "worker_key", FieldRule::name, 1, k_max_key_bytes},
    FieldRule{"retry_policy", "base_ms", FieldRule::integer, k_retry_base_ms, k_retry_base_ms},
    FieldRule{"retry_policy", "cap_ms", FieldRule::integer, k_retry_cap_ms, k_retry_cap_ms},
    FieldRule{"retry_policy", "jitter_divisor", FieldRule::integer, k_retry_jitter_divisor,
              k_retry_jitter_divisor},
    FieldRule{"retry_policy diagnostic", "version", FieldRule::integer, 1, 1},
    FieldRule{"diagnostic", "code", FieldRule::integer, 1, k_code_interrupted, false, 1},
    FieldRule{"diagnostic", "code", FieldRule::integer, 1, k_code_unavailable, false, 2},
};

// What the value must be, or "" if it is that.
std::string unmet_requirement(const FieldRule& rule, simdjson::dom::element value) {
  std::string_view text;
  std::uint64_t number = 0;
  const bool is_text = value.get(text) == simdjson::SUCCESS;
  const bool in_range =
      value.get(number) == simdjson::SUCCESS && number >= rule.min && number <= rule.max;
  switch (rule.kind) {
    case FieldRule::integer:
      return in_range               ? ""
             : rule.min == rule.max ? std::to_string(rule.min)
                                    : base::format("an integer from {} to {}", rule.min, rule.max);
    case FieldRule::attempt_limit:
      return in_range || text == k_infinity ? "" : "an integer from 1 to 65535 or \"infinity\"";
    case FieldRule::time:
      return in_range ? "" : "milliseconds since 1970 or a time such as 2026-07-04T12:00:00Z";
    case FieldRule::name:
      return is_text && is_key(text) && text.size() <= rule.max
                 ? ""
                 : base::format("a string of 1 to {} bytes without U+0000", rule.max);
    case FieldRule::id:
      return text.size() == 2 * k_id_bytes && text.find_first_not_of('0') != text.npos
                 ? ""
                 : "32 hex digits, not all zero";
    case FieldRule::object:
    case FieldRule::any_object:
      break;
  }
  return value.is_object() ? "" : "an object";
}

// The first field of `object` that is unknown, missing or out of range, or "".
std::string field_fault(simdjson::dom::object object, std::string_view parent,
                        const std::string& path, unsigned store_version) {
  if (std::uint64_t version = 0; store_version == 2 && parent == "definition" &&
                                 object["definition_version"].get(version) == simdjson::SUCCESS &&
                                 version == 2) {
    parent = "definition2";
  }
  const auto belongs = [&](const FieldRule& rule) {
    return base::lists_word(rule.parents, parent) &&
           (rule.store_version == 0 || rule.store_version == store_version);
  };
  std::vector<std::string_view> keys;
  for (const FieldRule& rule : k_field_rules) {
    if (belongs(rule)) {
      keys.push_back(rule.key);
    }
  }
  for (const auto member : object) {
    if (std::ranges::count(keys, member.key) == 0) {
      return base::format("{} is not a field of \"{}\"", model::quoted_key(member.key), path) +
             model::accepted("keys", keys);
    }
  }
  for (const FieldRule& rule : k_field_rules) {
    if (!belongs(rule)) {
      continue;
    }
    const std::string name = base::format("{}.{}", path, rule.key);
    simdjson::dom::element value;
    if (object[rule.key].get(value) != simdjson::SUCCESS) {
      return base::format("\"{}\" is missing{}", name, rule.nullable ? " (it may be null)" : "") +
             model::accepted("keys", keys);
    }
    if (rule.nullable && value.is_null()) {
      continue;
    }
    if (const std::string wanted = unmet_requirement(rule, value); !wanted.empty()) {
      return base::format("\"{}\" must be {}{}", name, rule.nullable ? "null or " : "", wanted);
    }
    if (rule.kind == FieldRule::object) {
      std::string inner =
          field_fault(value.get_object().value_unsafe(), rule.key, name, store_version);
      if (!inner.empty()) {
        return inner;
      }
    }
  }
  return {};
}

}  // namespace

std::string describe_invalid_event(EventType type, ByteSpan payload, unsigned store_version) {
  simdjson::dom::parser parser;
  simdjson::dom::object event;
  if (base::parsed(parser.parse(value_json(payload, false)).get(event)) != simdjson::SUCCESS) {
    return "\"event\" must be an object";
  }
  std::string fault =
      field_fault(event, event_name(static_cast<std::uint8_t>(type)), "event", store_version);
  if (!fault.empty()) {
    return fault;
  }
  switch (type) {
    case EventType::inserted:
      return "\"eligible_at\" must equal \"scheduled_at\", or \"at\" where that is null, and "
             "\"args\" cannot contain opaque bytes";
    case EventType::available:
      return "\"due_at\" must not be after \"at\"";
    case EventType::finished:
      return "\"outcome\", \"disposition\", \"diagnostic\", \"next_attempt\" and \"next_due_at\" "
             "are not a valid combination";
    case EventType::retried:
      return "\"new_due_at\" must equal \"at\"";
    case EventType::started:
    case EventType::cancelled:
      break;
  }
  return "\"job_id\" must be stored as opaque bytes";
}

}  // namespace varve::tay
