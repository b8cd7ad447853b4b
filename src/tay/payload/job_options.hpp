// SPDX-License-Identifier: MIT OR Apache-2.0
// Jobs and schedules as Tay's executor protocol and the records of schedules describe them. All
// errors are ErrorCode::invalid_argument.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "tay/payload/event.hpp"
#include "tay/payload/map_fields.hpp"
#include "tay/payload/predecessors.hpp"
#include "tay/payload/schema2.hpp"
#include "varve/json.hpp"
#include "varve/result.hpp"
#include "varve/tay_schedule.hpp"

namespace varve::tay {

// Whether the map has this key with a value other than nil.
inline bool is_given(MapFields& in, std::string_view key) { return in.has(key) && !in.is_nil(key); }
// The value of an optional member; false or empty if it is not given.
inline bool is_set(MapFields& in, std::string_view key) {
  return is_given(in, key) && in.boolean(key);
}
inline std::vector<ByteSpan> given_list(MapFields& in, std::string_view key) {
  return is_given(in, key) ? in.list(key) : std::vector<ByteSpan>();
}

// A number that is not negative, in units of `unit_ms`, rounded to milliseconds.
std::uint64_t duration_ms(MapFields& in, std::string_view key, std::uint64_t unit_ms);

// Whether a list or map in the checked value has more items than Tay's SDK decodes on a socket.
inline constexpr std::uint32_t k_max_sdk_items = 10'000;
bool has_long_collection(ByteSpan value);

// The id of 32 hex digits, not all zero.
std::optional<JobId> job_id_of(std::string_view digits);
// The id that stands for `name`. Equal names of different kinds give different ids.
JobId derived_job_id(std::string_view kind, std::string_view name);

// The SDK allows longer ids than a record can store.
std::string storable_schedule_id(std::string_view id);

// The attempts of a job whose options have no `retries`.
inline constexpr std::uint32_t k_tay_attempts = 1;
inline constexpr std::uint32_t k_varve_attempts = 10;

// The options for which the format's job has no room. Times are k_nil if they are not given.
struct JobTerms {
  std::string lock = {};
  std::uint64_t expires_at_ms = k_nil;
  std::uint64_t expires_after_ms = k_nil;  // from the due time; a stored job has only the former
  bool has_own_timeout = false;            // the job's timeout replaces its task's
  bool has_expired = false;
  // So many cancelled and missing predecessors do not stop the job, since the operator released it.
  std::uint16_t waived_cancelled = 0;
  std::uint16_t waived_missing = 0;

  bool operator==(const JobTerms&) const = default;
  bool empty() const { return *this == JobTerms(); }
};

struct JobRequest {
  JobDefinition definition;
  JobTerms terms;
  Predecessors after;
  std::optional<JobId> id;
  std::optional<std::uint64_t> delay_ms;
};
// Reads the members `task`, `args` and `options`. Refuses an unknown option.
Result<JobRequest> read_job_request(MapFields& in, std::uint32_t default_attempts);
// Those three members. `definition.args_json` is valid JSON.
Json job_request_json(const JobDefinition& definition, const std::optional<JobId>& id,
                      const JobTerms& terms = {},
                      std::optional<std::uint64_t> delay_ms = std::nullopt,
                      const Predecessors& after = {});

// From a request `schedule`, which arrived at `now`.
Result<ScheduleDefinition> read_schedule_request(MapFields& in, std::uint64_t now,
                                                 std::uint32_t default_attempts = k_varve_attempts);

// Between a definition and the map that a record stores. Neither checks the cron expression.
Result<Bytes> encode_schedule_definition(const ScheduleDefinition& definition);
// If the options cannot be read, `problem` says why, and the definition lacks the job.
ScheduleInfo stored_schedule_info(const std::string& id, const Schedule& stored);

}  // namespace varve::tay
