// SPDX-License-Identifier: MIT OR Apache-2.0
// The maps of events and definitions, each described once for reading and for writing. A
// description is a function that names the members in ascending order of their keys. Given a
// FieldReader it fills a structure; given a FieldWriter it encodes one.
#pragma once

#include "tay/payload/event_matcher.hpp"

namespace varve::tay {

// The values of an integer member.
struct FieldRange {
  std::uint64_t minimum = 0;
  std::uint64_t maximum = 0;
  std::optional<std::uint64_t> nil = std::nullopt;  // what stands for nil, if that is allowed
};
inline constexpr FieldRange k_times{0, k_time_max};
inline constexpr FieldRange k_times_or_nil{0, k_time_max, k_nil};
inline constexpr FieldRange k_counters{1, k_u64_max};
inline constexpr FieldRange k_counters_or_nil{1, k_u64_max, 0};
inline constexpr FieldRange k_attempts{1, k_max_attempt};
inline constexpr FieldRange k_attempts_or_nil{1, k_max_attempt, 0};
inline constexpr auto k_max_outcome = static_cast<std::uint8_t>(Outcome::dependency_unavailable);
inline constexpr std::uint32_t k_definition_pairs = 8;  // in version 1

// Its calls are inlined, so that keys and ranges are constants in the code.
struct FieldReader {
  EventMatcher& in;

  [[gnu::always_inline]] void map(std::uint32_t pairs) { in.map(pairs); }
  template <class Integer>
  [[gnu::always_inline]] void integer(std::string_view key, Integer& value, FieldRange range) {
    in.key(key);
    value = static_cast<Integer>(range.nil && in.nil() ? *range.nil
                                                       : in.integer(range.minimum, range.maximum));
  }
  [[gnu::always_inline]] void constant(std::string_view key, std::uint64_t value) {
    integer(key, value, {value, value});
  }
  [[gnu::always_inline]] void name(std::string_view key, std::string_view& value) {
    in.key(key);
    value = in.key_text();
  }
  [[gnu::always_inline]] void id(std::string_view key, Id& value) {
    in.key(key);
    value = in.id();
  }
  // The key of a member whose value is described next.
  [[gnu::always_inline]] void key(std::string_view text) { in.key(text); }
  // Whether the value is nil. `is_nil` is the writer's answer.
  [[gnu::always_inline]] bool nil(bool /*is_nil*/) { return in.nil(); }
  void args(ByteSpan& value, std::uint64_t depth) { value = in.plain_map(depth); }
  void definition(DefinitionView& value) { in.definition(value, 2); }
  // The head of a definition's map. Returns the version, which the number of pairs implies.
  std::uint8_t definition_map(DefinitionView& value) {
    const std::uint32_t pairs = in.any_map();
    in.require(pairs == k_definition_pairs || pairs == k_definition_pairs + 1);
    value.version = pairs == k_definition_pairs ? 1 : 2;
    return value.version;
  }
  void name_or_nil(std::string_view key, std::string_view& value) {
    in.key(key);
    if (!in.nil()) {
      value = in.key_text();
      in.require(value.size() <= k_max_name_bytes);
    }
  }
  void attempt_limit(DefinitionView& value) {
    in.key("max_attempts");
    value.retries_forever = value.version == 2 && in.peek_tag() == k_tag_text;
    in.require(!value.retries_forever || in.key_text() == k_infinity);
    value.max_attempts = value.retries_forever
                             ? k_max_attempt
                             : static_cast<std::uint32_t>(in.integer(1, k_max_attempt));
  }
};

// It does not check the ranges.
struct FieldWriter {
  ValueWriter out;

  void map(std::uint32_t pairs) { out.map(pairs); }
  [[gnu::always_inline]] void integer(std::string_view text, std::uint64_t value,
                                      FieldRange range) {
    if (value == range.nil) {
      out.text(text);
      out.nil();
    } else {
      out.member(text, value);
    }
  }
  [[gnu::always_inline]] void constant(std::string_view text, std::uint64_t value) {
    out.member(text, value);
  }
  void name(std::string_view text, std::string_view value) {
    out.text(text);
    out.text(value);
  }
  void id(std::string_view text, const Id& value) {
    out.text(text);
    out.opaque(value);
  }
  void key(std::string_view text) { out.text(text); }
  bool nil(bool is_nil) {
    if (is_nil) {
      out.nil();
    }
    return is_nil;
  }
  void args(ByteSpan value, std::uint64_t /*depth*/) { out.encoded(value); }
  void definition(const DefinitionView& value) { out.encoded(value.bytes); }
  std::uint8_t definition_map(const DefinitionFields& value) {
    const bool is_first_version = value.availability_key.empty() && !value.retries_forever;
    out.map(is_first_version ? k_definition_pairs : k_definition_pairs + 1);
    return is_first_version ? 1 : 2;
  }
  void name_or_nil(std::string_view text, std::string_view value) {
    out.text(text);
    value.empty() ? out.nil() : out.text(value);
  }
  void attempt_limit(const DefinitionFields& value) {
    out.text("max_attempts");
    value.retries_forever ? out.text(k_infinity) : out.integer(value.max_attempts);
  }
};

// Sections 14.1 and 20.2. The map lies at `depth`.
template <class Fields, class Definition>
void definition_fields(Fields fields, Definition& definition, std::uint64_t depth) {
  const std::uint8_t version = fields.definition_map(definition);
  fields.key("args");
  fields.args(definition.args, depth + 1);
  if (version == 2) {
    fields.name_or_nil("availability_key", definition.availability_key);
  }
  fields.constant("definition_version", version);
  fields.attempt_limit(definition);
  fields.name("queue_key", definition.queue_key);
  fields.key("retry_policy");
  fields.map(4);
  fields.constant("base_ms", k_retry_base_ms);
  fields.constant("cap_ms", k_retry_cap_ms);
  fields.constant("jitter_divisor", k_retry_jitter_divisor);
  fields.constant("version", 1);
  fields.integer("scheduled_at", definition.scheduled_at, k_times_or_nil);
  fields.integer("timeout_ms", definition.timeout_ms, {1, k_max_timeout_ms});
  fields.name("worker_key", definition.worker_key);
}

template <class Fields, class Code>
void diagnostic_field(Fields fields, Code& code) {
  fields.key("diagnostic");
  if (!fields.nil(code == 0)) {
    fields.map(2);
    fields.integer("code", code, {1, k_code_unavailable});
    fields.constant("version", 1);
  }
}

// Sections 14 and 20. In a Store v1 the map also has the time, the job and its revision, and
// `order` is not used. A Store v2 has those three before the map, and adds the availability order.
template <unsigned version, class Fields, class AnyEvent, class Order>
void event_fields(Fields fields, AnyEvent& event, Order& order) {
  const auto begin = [&](std::uint32_t own_pairs, bool has_order) {
    if constexpr (version == 1) {
      fields.map(own_pairs + 3);
      fields.integer("at", event.at, k_times);
    } else if (has_order) {
      fields.map(own_pairs + 1);
      fields.integer("availability_order", order, k_counters_or_nil);
    } else {
      fields.map(own_pairs);
    }
  };
  const auto job = [&] {
    if constexpr (version == 1) {
      fields.integer("expected_revision", event.expected_revision, {0, k_u64_max});
      fields.id("job_id", event.job_id);
    }
  };
  switch (event.type) {
    case EventType::inserted:
      begin(2, true);
      fields.key("definition");
      fields.definition(event.definition);
      fields.integer("eligible_at", event.due_at, k_times);
      job();
      break;
    case EventType::available:
      begin(1, true);
      fields.integer("due_at", event.due_at, k_times);
      job();
      break;
    case EventType::started:
      begin(2, false);
      fields.integer("attempt", event.attempt, k_attempts);
      fields.integer("cycle_token", event.token, k_counters);
      job();
      break;
    case EventType::finished:
      begin(6, false);
      diagnostic_field(fields, event.diagnostic);
      fields.integer("disposition", event.disposition, {0, 2});
      fields.integer("execution_token", event.token, k_counters);
      job();
      fields.integer("next_attempt", event.attempt, k_attempts_or_nil);
      fields.integer("next_due_at", event.due_at, k_times_or_nil);
      fields.integer("outcome", event.outcome, {0, k_max_outcome});
      break;
    case EventType::cancelled:
      begin(1, false);
      fields.integer("execution_token", event.token, k_counters_or_nil);
      job();
      break;
    case EventType::retried:
      begin(2, true);
      job();
      fields.integer("mode", event.mode, {0, 1});
      fields.integer("new_due_at", event.due_at, k_times);
      break;
  }
}

// The rules between the members of one event.
inline bool fields_agree(const Event& event) {
  if ((event.type == EventType::inserted) != (event.expected_revision == 0)) {
    return false;
  }
  switch (event.type) {
    case EventType::inserted:
      return event.due_at == event.definition.due_at(event.at);
    case EventType::available:
      return event.due_at <= event.at;
    case EventType::finished:
      return is_legal_finish(event);
    case EventType::retried:
      return event.due_at == event.at;
    default:
      return true;
  }
}

// Why `map` is not that of a legal record. What section 13 says about it comes first.
inline ValueFault map_fault(ByteSpan map, const EventBudget& budget) {
  return check_value(map, budget).value_or(ValueFault{"invalid_event", false, 0});
}

}  // namespace varve::tay
