// SPDX-License-Identifier: MIT OR Apache-2.0
// Between definitions and jobs as a program sees them and as they are stored.
#include <algorithm>
#include <utility>

#include "tay/payload/value_json.hpp"
#include "tay/queue/engine/job_engine.hpp"

namespace varve::tay {

namespace {

// More than a definition needs besides its arguments, its worker and its queue.
constexpr std::size_t k_definition_frame_bytes = 480;

std::optional<std::uint64_t> time_of(std::uint64_t time) {
  return time == k_nil ? std::nullopt : std::optional(time);
}

template <class T>
std::optional<T> unless_zero(T value) {
  return value == 0 ? std::nullopt : std::optional(value);
}

std::unexpected<Error> bad_definition(std::string message) {
  return bad_call("invalid_definition", std::move(message));
}

// The budget is for the whole event, in which the arguments are at the third level.
std::string exceeded_by_args(std::string_view limit, const EventBudget& budget) {
  if (limit == "depth") {
    return "the arguments are too deep: the limit is " +
           std::to_string(std::max<std::uint64_t>(budget.depth, 2) - 2) + " levels";
  }
  const std::uint64_t nodes =
      budget.nodes == k_served_limits.nodes ? k_served_argument_nodes : budget.nodes;
  return "the arguments are too large: the limit for a job is " +
         (limit == "output_nodes" ? std::to_string(nodes) + " values and keys"
                                  : std::to_string(budget.bytes) + " bytes of text") +
         "; store the data elsewhere, and pass a reference to it";
}

}  // namespace

Result<Bytes> encode_job_definition(const JobDefinition& definition, const Predecessors& after) {
  Bytes args;
  args.reserve(2 * definition.args_json.size() + k_counted_head_bytes);
  if (auto encoded = encode_json(definition.args_json, false, args); !encoded) {
    auto refused = bad_definition("args: " + encoded.error().message);
    refused.error().unit = encoded.error().unit;
    return refused;
  }
  if (base::u8(args.front()) != k_tag_map) {
    return bad_definition("args must be an object");
  }
  if (!is_key(definition.worker_key) || !is_key(definition.queue_key)) {
    return bad_definition("a worker or queue key must be 1 to 255 bytes of UTF-8 without U+0000");
  }
  if (!definition.availability_key.empty() && !is_name(definition.availability_key)) {
    return bad_definition("an availability key must be 1 to 128 bytes of UTF-8 without U+0000");
  }
  DefinitionFields fields;
  fields.args = args;
  fields.worker_key = definition.worker_key;
  fields.queue_key = definition.queue_key;
  fields.max_attempts = definition.retries_forever ? k_max_attempt : definition.max_attempts;
  fields.retries_forever = definition.retries_forever;
  fields.availability_key = definition.availability_key;
  fields.timeout_ms = definition.timeout_ms;
  fields.scheduled_at = definition.scheduled_at_ms.value_or(k_nil);
  if (fields.max_attempts == 0 || fields.max_attempts > k_max_attempt || fields.timeout_ms == 0 ||
      fields.timeout_ms > k_max_timeout_ms ||
      (fields.scheduled_at > k_time_max && fields.scheduled_at != k_nil)) {
    return bad_definition(
        "max_attempts must be 1..65535, timeout_ms 1..86400000, and scheduled_at at most 2^63-1");
  }
  Bytes out;
  out.reserve(k_definition_frame_bytes + args.size() + fields.worker_key.size() +
              fields.queue_key.size());
  VARVE_TRY(encode_dependent(fields, after, out));
  return out;
}

NewJob JobEngine::prepare(const Id& id, ByteSpan definition) const {
  NewJob out;
  out.definition = definition;
  out.event.job_id = id;
  out.refusal = make_insertion(out);
  return out;
}

Result<void> JobEngine::make_insertion(NewJob& out) const {
  Event& event = out.event;
  if (is_zero(event.job_id)) {
    return bad_call("job_id", "a job id must not be all zeros");
  }
  const EventBudget& replay = writer_.options().budgets.event;
  const EventBudget budget{std::min(limits_.depth, replay.depth),
                           std::min(limits_.nodes, replay.nodes), replay.bytes};
  const EventBudget rest{budget.depth, budget.nodes - std::min(budget.nodes, k_insertion_nodes),
                         budget.bytes - std::min(budget.bytes, k_insertion_text_bytes)};
  const auto fitting = decode_definition(out.definition, rest, 2);
  const auto view = fitting ? fitting : decode_definition(out.definition);
  if (!view) {
    return bad_definition("the bytes are not a job definition");
  }
  event.at = now_ms();
  event.definition = *view;
  event.due_at = view->due_at(event.at);
  if (fitting) {
    return {};
  }
  // The refusal names the limit that a replay of the whole event would meet first.
  Bytes payload;
  encode_event(event, payload);
  const char* const limit = check_value(payload, budget).value().word;
  return fail(ErrorCode::limit, limit, exceeded_by_args(limit, budget));
}

JobInfo job_info(const Job& job, const DefinitionView& definition) {
  JobInfo out;
  out.id = job.id;
  out.state = job.state;
  out.definition.worker_key = definition.worker_key;
  out.definition.queue_key = definition.queue_key;
  out.definition.args_json = value_json(definition.args);
  out.definition.max_attempts = job.max_attempts;
  out.definition.timeout_ms = definition.timeout_ms;
  out.definition.scheduled_at_ms = time_of(definition.scheduled_at);
  out.definition.retries_forever = definition.retries_forever;
  out.definition.availability_key = definition.availability_key;
  out.revision = job.revision;
  out.attempt = job.attempt;
  out.next_attempt = unless_zero(job.next_attempt);
  out.cycle = job.cycle;
  out.execution = unless_zero(job.execution);
  out.eligible_at_ms = time_of(job.eligible_at);
  out.available_order = unless_zero(job.available_sequence);
  out.inserted_at_ms = job.inserted_at;
  out.attempted_at_ms = time_of(job.attempted_at);
  out.completed_at_ms = time_of(job.completed_at);
  out.diagnostic = unless_zero(job.diagnostic);
  return out;
}

}  // namespace varve::tay
