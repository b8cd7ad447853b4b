// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/payload/v2_records.hpp"

#include "base/cursor.hpp"
#include "tay/payload/event_fields.hpp"
#include "tay/payload/schema2.hpp"

namespace varve::tay {

namespace {

constexpr std::size_t k_snapshot_prefix = k_snapshot_flag_at + 1;
constexpr std::size_t k_mutation_prefix = k_id_bytes + 1 + 24;

// "A snapshot must be a state that events could have produced."
bool could_be(const Job& job, std::uint64_t scheduled_at) {
  const bool terminal = is_terminal(job.state);
  const bool attempted = job.attempted_at != k_nil;
  if (job.cycle > job.revision || job.execution > job.revision || job.cycle == 0 ||
      terminal != (job.terminal_at != k_nil) || terminal != (job.next_attempt == 0) ||
      (job.state == JobState::available) != (job.available_sequence != 0) ||
      (job.state == JobState::executing) != (job.execution != 0) ||
      (job.state == JobState::completed) != (job.completed_at != k_nil) ||
      (terminal || job.state == JobState::executing) != (job.eligible_at == k_nil) ||
      (job.attempt != 0) != attempted || job.attempt > job.max_attempts ||
      job.next_attempt > job.max_attempts || (job.revision == 1 && job.diagnostic != 0) ||
      (job.diagnostic == k_code_unavailable && !job.has_availability_key) ||
      (!terminal && job.next_attempt != job.attempt && job.next_attempt != job.attempt + 1)) {
    return false;
  }
  const std::uint64_t events = job.revision - job.cycle;  // since the cycle began
  switch (job.state) {
    case JobState::scheduled:
      return job.revision == 1 && !attempted && job.next_attempt == 1 &&
             job.eligible_at == scheduled_at && job.eligible_at > job.inserted_at;
    case JobState::available:
      return attempted || job.next_attempt == 1;
    case JobState::executing:
      return job.execution == job.revision && job.next_attempt == job.attempt && attempted &&
             events >= 1;
    case JobState::retryable:
    case JobState::discarded:
      return job.diagnostic != 0 && attempted && events >= 2;
    case JobState::completed:
      return job.completed_at == job.terminal_at && attempted && events >= 2;
    case JobState::cancelled:
      return true;
  }
  return false;
}

template <class Fields, class AnyJob>
void snapshot_fields(Fields fields, AnyJob& job, DefinitionView& definition,
                     std::string_view& state) {
  fields.map(11);
  fields.integer("attempt", job.attempt, {0, k_max_attempt});
  fields.integer("attempted_at", job.attempted_at, k_times_or_nil);
  fields.integer("availability_order", job.available_sequence, k_counters_or_nil);
  fields.integer("completed_at", job.completed_at, k_times_or_nil);
  fields.key("definition");
  fields.definition(definition);
  diagnostic_field(fields, job.diagnostic);
  fields.integer("eligible_at", job.eligible_at, k_times_or_nil);
  fields.integer("inserted_at", job.inserted_at, k_times);
  fields.integer("next_attempt", job.next_attempt, k_attempts_or_nil);
  fields.name("state", state);
  fields.integer("terminal_at", job.terminal_at, k_times_or_nil);
}

}  // namespace

std::size_t v2_prefix_bytes(std::uint8_t type, ByteSpan payload) {
  std::size_t size = k_mutation_prefix;
  if (type == k_type_snapshot) {
    if (payload.size() < k_snapshot_prefix) {
      return 0;
    }
    size = k_snapshot_prefix + (base::u8(payload[k_snapshot_flag_at]) == 1 ? 8 : 0);
  }
  return payload.size() < size ? 0 : size;
}

std::optional<ValueFault> decode_snapshot(ByteSpan payload, const EventBudget& budget,
                                          V2Snapshot& out) {
  out = V2Snapshot();
  const std::size_t prefix = v2_prefix_bytes(k_type_snapshot, payload);
  if (prefix == 0) {
    return ValueFault{"truncated_value", false, payload.size()};
  }
  Job& job = out.job;
  job.id = load_id(payload.data());
  job.revision = base::u64be(payload.data() + k_id_bytes);
  job.cycle = base::u64be(payload.data() + k_id_bytes + 8);
  const std::uint8_t flag = base::u8(payload[k_snapshot_flag_at]);
  job.execution = prefix > k_snapshot_prefix ? base::u64be(payload.data() + k_snapshot_prefix) : 0;
  const ByteSpan map = payload.subspan(prefix);
  EventMatcher in(map, budget);
  DefinitionView definition;
  std::string_view state_name;
  snapshot_fields(FieldReader{in}, job, definition, state_name);
  const auto state = job_state_of(state_name);
  if (!in.good() || !in.at_end() || !in.within_budget(4) || !state) {
    return map_fault(map, budget);
  }
  job.state = *state;
  job.take_from(definition);
  out.definition = definition.bytes;
  out.queue_key = definition.queue_key;
  out.worker_key = definition.worker_key;
  out.definition_at = static_cast<std::size_t>(definition.bytes.data() - payload.data());
  const bool token_fits = flag <= 1 && (flag == 1) == (job.execution != 0);
  if (!token_fits || is_zero(job.id) || job.revision == 0 ||
      !could_be(job, definition.scheduled_at)) {
    return ValueFault{"invalid_event", false, 0};
  }
  return std::nullopt;
}

void encode_snapshot(const Job& job, ByteSpan definition, Bytes& out) {
  base::ByteWriter prefix(out);
  prefix.bytes(job.id);
  prefix.u64be(job.revision);
  prefix.u64be(job.cycle);
  prefix.u8(job.execution != 0 ? 1 : 0);
  if (job.execution != 0) {
    prefix.u64be(job.execution);
  }
  DefinitionView encoded;
  encoded.bytes = definition;
  std::string_view state = to_text(job.state);
  snapshot_fields(FieldWriter{ValueWriter(out)}, job, encoded, state);
}

std::optional<ValueFault> decode_mutation(ByteSpan payload, const EventBudget& budget,
                                          V2Mutation& out) {
  out = V2Mutation();
  if (payload.size() < k_mutation_prefix) {
    return ValueFault{"truncated_value", false, payload.size()};
  }
  const std::byte* numbers = payload.data() + k_id_bytes + 1;
  const std::uint8_t kind = base::u8(payload[k_id_bytes]);
  Event& event = out.event;
  event.job_id = load_id(payload.data());
  event.expected_revision = base::u64be(numbers);
  out.new_revision = base::u64be(numbers + 8);
  event.at = base::u64be(numbers + 16);
  const ByteSpan map = payload.subspan(k_mutation_prefix);
  if (kind == 0 || kind > k_event_types) {
    return map_fault(map, budget);
  }
  event.type = EventType{kind};
  EventMatcher in(map, budget);
  event_fields<2>(FieldReader{in}, event, out.availability_order);
  const bool first = event.type == EventType::inserted;
  if (!in.good() || !in.at_end() || !in.within_budget(first ? 4 : 2)) {
    return map_fault(map, budget);
  }
  if (is_zero(event.job_id) || event.at > k_time_max || !fields_agree(event) ||
      event.expected_revision == k_u64_max || out.new_revision != event.expected_revision + 1) {
    return ValueFault{"invalid_event", false, 0};
  }
  if (first) {
    out.definition_at = static_cast<std::size_t>(event.definition.bytes.data() - payload.data());
  }
  return std::nullopt;
}

void encode_mutation(const V2Mutation& mutation, Bytes& out) {
  const Event& event = mutation.event;
  base::ByteWriter prefix(out);
  prefix.bytes(event.job_id);
  prefix.u8(static_cast<std::uint8_t>(event.type));
  prefix.u64be(event.expected_revision);
  prefix.u64be(mutation.new_revision);
  prefix.u64be(event.at);
  event_fields<2>(FieldWriter{ValueWriter(out)}, event, mutation.availability_order);
}

bool read_v2_facts(const RecordHeader& header, ByteSpan payload, const EventBudget& budget,
                   Event& out) {
  if (header.schema == k_schema2 && !schema2_name(header.type).empty()) {
    Schema2Record record;
    const bool decodes = !decode_schema2(Schema2Type{header.type}, payload, budget, record);
    out.job_id = record.job_id;
    out.at = record.at;
    return decodes;
  }
  if (header.schema != k_event_schema) {
    return false;
  }
  if (header.type == k_type_snapshot) {
    V2Snapshot snapshot;
    if (decode_snapshot(payload, budget, snapshot)) {
      return false;
    }
    out.job_id = snapshot.job.id;
    out.at = k_nil;
    return true;
  }
  V2Mutation mutation;
  if (header.type != k_type_mutation || decode_mutation(payload, budget, mutation)) {
    return false;
  }
  out = mutation.event;
  return true;
}

}  // namespace varve::tay
