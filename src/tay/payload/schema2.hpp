// SPDX-License-Identifier: MIT OR Apache-2.0
// The records of payload schema 2 in a Store v2: schedules, gates and the results of jobs. Each
// payload is one map with exactly the keys of its type.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tay/codec/record.hpp"
#include "tay/payload/event.hpp"

namespace varve::tay {

inline constexpr std::uint8_t k_schema2 = 2;

enum class Schema2Type : std::uint8_t {
  schedule_registered = 7,
  schedule_advanced = 8,
  schedule_cancelled = 9,
  result = 10,
  schedule_delivered = 11,
  schedule_state = 12,
  schedule_membership = 13,
  succeeded = 14,
  gate = 15,
};

// "schedule_registered"...; empty if schema 2 has no such type.
std::string_view schema2_name(std::uint8_t type);
// The type of that name, or 0.
std::uint8_t schema2_type_of(std::string_view name);

// A recurring job. Absent times are k_nil. Job ids are text, as they are stored.
struct Schedule {
  Bytes definition;  // the canonical map
  std::uint64_t revision = 0;
  std::uint64_t registered_at = 0;
  std::uint64_t next_at = 0;
  std::uint64_t last_at = k_nil;
  std::uint64_t cancelled_at = k_nil;
  std::optional<std::string> active_job_id;
  std::vector<std::string> active_job_ids;  // sorted and unique
  bool membership_complete = false;

  friend bool operator==(const Schedule&, const Schedule&) = default;
};

// Whether the original engine accepts the text as a job's id: 32 lowercase hex digits, not all
// zero.
bool is_member_id(std::string_view text);
bool has_valid_members(const Schedule& schedule);

// Whether the jobs of an availability key may start freely (section 20.2).
struct AvailabilityGate {
  bool is_open = true;
  std::uint64_t retry_at = 0;

  std::string_view status() const { return is_open ? "available" : "unavailable"; }
  friend bool operator==(const AvailabilityGate&, const AvailabilityGate&) = default;
};
using AvailabilityGates = std::map<std::string, AvailabilityGate, std::less<>>;

// One decoded record. The type decides which fields are set. Views point into the payload.
struct Schema2Record {
  Schema2Type type = Schema2Type::result;
  std::uint64_t at = 0;
  std::uint64_t expected_revision = 0;

  Id job_id{};  // all zeros in the record of a schedule or a gate
  std::uint64_t execution_token = 0;
  ByteSpan result;  // one encoded value

  std::string_view schedule_id;
  std::uint64_t due_at = 0;
  Schedule schedule;  // the fields that the record carries

  std::string_view availability_key;
  AvailabilityGate gate;
};

// Fails with what is wrong with the value itself, or else with `invalid_event`.
// `why` receives the name of a missing or unknown key.
std::optional<ValueFault> decode_schema2(Schema2Type type, ByteSpan payload,
                                         const EventBudget& budget, Schema2Record& out,
                                         std::string* why = nullptr);

// Append the payloads that a base segment holds for a schedule, a gate and a result. With an
// `execution_token`, the result is a record of the type `succeeded`.
void encode_schedule_membership(std::string_view id, const Schedule& schedule, Bytes& out);
void encode_gate(std::string_view key, const AvailabilityGate& gate, Bytes& out);
void encode_job_result(const Id& job_id, std::uint64_t revision, std::uint64_t at, ByteSpan result,
                       Bytes& out, std::uint64_t execution_token = 0);

inline bool is_schedule_record(const RecordHeader& header) {
  return header.schema == k_schema2 && Schema2Type{header.type} != Schema2Type::result &&
         Schema2Type{header.type} != Schema2Type::succeeded &&
         Schema2Type{header.type} != Schema2Type::gate;
}
// Makes the record of a schedule follow the revision `expected`. `payload` is a checked value.
void set_schedule_revision(Bytes& payload, std::uint64_t expected);

}  // namespace varve::tay
