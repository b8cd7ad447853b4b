// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/payload/schema2.hpp"

#include <algorithm>
#include <array>
#include <functional>
#include <initializer_list>

#include "tay/payload/map_fields.hpp"

namespace varve::tay {

namespace {

constexpr std::size_t k_first_schema2_type = 7;
constexpr std::array<std::string_view, 9> k_schema2_names = {"schedule_registered",
                                                             "schedule_advanced",
                                                             "schedule_cancelled",
                                                             "result",
                                                             "schedule_delivered",
                                                             "schedule_state",
                                                             "schedule_membership",
                                                             "succeeded",
                                                             "gate"};

std::string_view read_name(MapFields& in, std::string_view key) {
  const std::string_view name = in.text(key);
  in.require(is_name(name));
  return name;
}

std::string_view read_choice(MapFields& in, std::string_view key,
                             std::initializer_list<std::string_view> choices) {
  const std::string_view word = in.text(key);
  in.require(std::ranges::find(choices, word) != choices.end());
  return word;
}

void read_schedule_definition(MapFields& record, Schedule& out) {
  const ByteSpan bytes = record.map("definition");
  MapFields in(bytes, bytes.empty() ? nullptr : record.why());
  in.map("args");
  read_choice(in, "catch_up", {"latest", "all"});
  if (read_choice(in, "kind", {"cron", "every"}) == "cron") {
    read_name(in, "expression");
  } else {
    in.integer("expression", 1);
  }
  in.map("options");
  read_choice(in, "overlap", {"allow", "skip", "queue"});
  in.require(is_key(in.text("task")));
  if (!in.is_nil("timezone")) {
    read_name(in, "timezone");
  }
  ValueUse use;
  record.require(in.complete() && !check_value(bytes, k_no_budget, &use) && !use.opaque);
  out.definition.assign(bytes.begin(), bytes.end());
}

void read_active_job(MapFields& in, Schedule& out) {
  if (!in.is_nil("active_job_id")) {
    out.active_job_id = in.text("active_job_id");
  }
}

void read_advance(MapFields& in, Schema2Record& out) {
  out.due_at = in.time("due_at");
  out.schedule.next_at = in.time("next_at");
  in.require(out.due_at <= out.at && out.due_at < out.schedule.next_at);
}

void read_schedule_state(MapFields& in, Schedule& out) {
  read_active_job(in, out);
  read_schedule_definition(in, out);
  out.cancelled_at = in.is_nil("cancelled_at") ? k_nil : in.time("cancelled_at");
  out.last_at = in.is_nil("last_at") ? k_nil : in.time("last_at");
  out.next_at = in.time("next_at");
  out.registered_at = in.time("registered_at");
  out.revision = in.integer("revision", 1);
  in.require(out.last_at == k_nil || out.last_at < out.next_at);
}

void read_membership(MapFields& in, Schedule& out) {
  for (const ByteSpan item : in.list("active_job_ids")) {
    out.active_job_ids.emplace_back(in.text_of(item));
  }
  in.require(std::ranges::adjacent_find(out.active_job_ids, std::greater_equal<>()) ==
             out.active_job_ids.end());
  out.membership_complete = in.boolean("membership_complete");
}

void read_job_result(MapFields& in, const EventBudget& budget, Schema2Record& out) {
  in.opaque("job_id", out.job_id);
  out.result = in.value("result");
  ValueUse use;
  in.require(!is_zero(out.job_id) && out.expected_revision != 0 &&
             !check_value(out.result, budget, &use) && !use.opaque);
}

void read_gate(MapFields& in, Schema2Record& out) {
  out.availability_key = read_name(in, "availability_key");
  out.gate.retry_at = in.time("retry_at");
  out.gate.is_open = read_choice(in, "status", {"available", "unavailable"}) == "available";
  in.require(out.expected_revision == 0);
}

}  // namespace

bool is_member_id(std::string_view text) {
  return text.size() == 2 * k_id_bytes &&
         text.find_first_not_of("0123456789abcdef") == std::string_view::npos &&
         text.find_first_not_of('0') != std::string_view::npos;
}

bool has_valid_members(const Schedule& schedule) {
  return (!schedule.active_job_id || is_member_id(*schedule.active_job_id)) &&
         std::ranges::all_of(schedule.active_job_ids, is_member_id);
}

std::string_view schema2_name(std::uint8_t type) {
  const std::size_t index = type - k_first_schema2_type;
  return index < k_schema2_names.size() ? k_schema2_names[index] : std::string_view();
}

std::uint8_t schema2_type_of(std::string_view name) {
  for (std::size_t i = 0; i < k_schema2_names.size(); ++i) {
    if (k_schema2_names[i] == name) {
      return static_cast<std::uint8_t>(k_first_schema2_type + i);
    }
  }
  return 0;
}

std::optional<ValueFault> decode_schema2(Schema2Type type, ByteSpan payload,
                                         const EventBudget& budget, Schema2Record& out,
                                         std::string* why) {
  out = Schema2Record();
  out.type = type;
  if (auto fault = check_value(payload, budget)) {
    return fault;
  }
  MapFields in(payload, why);
  out.at = in.time("at");
  out.expected_revision = in.integer("expected_revision");
  if (type == Schema2Type::result || type == Schema2Type::succeeded) {
    read_job_result(in, budget, out);
  } else if (type != Schema2Type::gate) {
    out.schedule_id = read_name(in, "schedule_id");
  }
  switch (type) {
    case Schema2Type::schedule_registered:
      read_schedule_definition(in, out.schedule);
      out.schedule.next_at = in.time("next_at");
      break;
    case Schema2Type::schedule_delivered:
      read_active_job(in, out.schedule);
      [[fallthrough]];
    case Schema2Type::schedule_advanced:
      read_advance(in, out);
      break;
    case Schema2Type::schedule_membership:
      read_membership(in, out.schedule);
      [[fallthrough]];
    case Schema2Type::schedule_state:
      read_schedule_state(in, out.schedule);
      break;
    case Schema2Type::succeeded:
      out.execution_token = in.integer("execution_token", 1);
      break;
    case Schema2Type::gate:
      read_gate(in, out);
      break;
    case Schema2Type::schedule_cancelled:
    case Schema2Type::result:
      break;
  }
  if (!in.complete()) {
    return ValueFault{"invalid_event", false, 0};
  }
  return std::nullopt;
}

void encode_schedule_membership(std::string_view id, const Schedule& schedule, Bytes& out) {
  ValueWriter map(out);
  const auto time = [&map](std::string_view key, std::uint64_t value) {
    map.text(key);
    value == k_nil ? map.nil() : map.integer(value);
  };
  map.map(12);
  map.text("active_job_id");
  schedule.active_job_id ? map.text(*schedule.active_job_id) : map.nil();
  map.text("active_job_ids");
  map.list(static_cast<std::uint32_t>(schedule.active_job_ids.size()));
  for (const std::string& member : schedule.active_job_ids) {
    map.text(member);
  }
  time("at", schedule.registered_at);
  time("cancelled_at", schedule.cancelled_at);
  map.text("definition");
  map.encoded(schedule.definition);
  map.text("expected_revision"), map.integer(0);
  time("last_at", schedule.last_at);
  map.text("membership_complete"), map.boolean(schedule.membership_complete);
  time("next_at", schedule.next_at);
  time("registered_at", schedule.registered_at);
  map.text("revision"), map.integer(schedule.revision);
  map.text("schedule_id"), map.text(id);
}

void encode_gate(std::string_view key, const AvailabilityGate& gate, Bytes& out) {
  ValueWriter map(out);
  map.map(5);
  map.member("at", 0);
  map.text("availability_key");
  map.text(key);
  map.member("expected_revision", 0);
  map.member("retry_at", gate.retry_at);
  map.text("status");
  map.text(gate.status());
}

void encode_job_result(const Id& job_id, std::uint64_t revision, std::uint64_t at, ByteSpan result,
                       Bytes& out, std::uint64_t execution_token) {
  ValueWriter map(out);
  map.map(execution_token != 0 ? 5 : 4);
  map.text("at"), map.integer(at);
  if (execution_token != 0) {
    map.text("execution_token"), map.integer(execution_token);
  }
  map.text("expected_revision"), map.integer(revision);
  map.text("job_id"), map.opaque(job_id);
  map.text("result");
  map.encoded(result);
}

void set_schedule_revision(Bytes& payload, std::uint64_t expected) {
  MapFields in(payload);
  const auto set = [&](std::string_view key, std::uint64_t to) {
    if (const ByteSpan value = in.has(key) ? in.value(key) : ByteSpan();
        value.size() == 1 + sizeof to) {
      base::store_be(payload.data() + (value.data() - payload.data()) + 1, to);
    }
  };
  set("expected_revision", expected);
  set("revision", expected + 1);
}

}  // namespace varve::tay
