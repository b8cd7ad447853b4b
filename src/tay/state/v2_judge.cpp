// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/state/v2_judge.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "tay/payload/v2_records.hpp"
#include "tay/read/refusal.hpp"

namespace varve::tay {

namespace {

Refusal rejected(const char* word, std::string message) {
  return semantic_refusal(RefusalKind::consumer_rejected, word, std::move(message));
}

}  // namespace

std::optional<Refusal> V2Judge::enter(std::uint64_t segment_id,
                                      const std::optional<SegmentHeader>& header) {
  foreign_ = header && plan_.store_id && header->store_id != *plan_.store_id;
  return plan_.base_segments && segment_id > *plan_.base_segments ? finish() : std::nullopt;
}

std::optional<Refusal> V2Judge::judge(const RecordHeader& header, SegmentPlace place,
                                      ByteSpan payload) {
  applied_ = false;
  if (foreign_ || (plan_.end && place >= *plan_.end)) {
    certain_ = false;
    return std::nullopt;
  }
  const bool known_type = !schema2_name(header.type).empty();
  if (known_type && header.schema == k_schema2) {
    return schema2(header, place, payload);
  }
  const bool is_snapshot = header.type == k_type_snapshot;
  if (header.schema != k_event_schema || (!is_snapshot && header.type != k_type_mutation)) {
    certain_ = false;
    return semantic_refusal(RefusalKind::unsupported_semantics,
                            known_type ? "unsupported_payload_schema" : "unknown_event_type",
                            "the record has a type or schema that this build does not know");
  }
  if (plan_.base_segments && is_snapshot == base_done_) {
    certain_ = false;
    return rejected(is_snapshot ? "snapshot_in_tail" : "mutation_in_base",
                    "snapshots belong in base segments, and mutations in tail segments");
  }
  return is_snapshot ? snapshot(header, place, payload) : mutation(header, place, payload);
}

// Order numbers may have gaps. The tail continues after the frontier, or else after the highest.
std::optional<Refusal> V2Judge::finish() {
  if (std::exchange(base_done_, true)) {
    return std::nullopt;
  }
  std::vector<std::uint64_t> orders;
  for (std::size_t i = 0; i < jobs_.size(); ++i) {
    if (const std::uint64_t order = jobs_.jobs()[i].available_sequence; order != 0) {
      orders.push_back(order);
    }
  }
  std::ranges::sort(orders);
  const std::uint64_t highest = orders.empty() ? 0 : orders.back();
  state_.set_last_order(plan_.availability_frontier.value_or(highest));
  if (std::ranges::adjacent_find(orders) != orders.end()) {
    return not_allowed("availability_order", "two jobs of the base have the same order number");
  }
  if (state_.last_order() < highest) {
    return not_allowed("availability_frontier",
                       "a job of the base has an order number above the manifest's frontier");
  }
  return std::nullopt;
}

std::optional<Refusal> V2Judge::undecodable(Refusal refusal) {
  certain_ = false;
  return refusal;
}

std::optional<Refusal> V2Judge::not_allowed(const char* word, const char* message) {
  return std::exchange(certain_, false) ? std::optional(rejected(word, message)) : std::nullopt;
}

std::optional<Refusal> V2Judge::snapshot(const RecordHeader& header, SegmentPlace place,
                                         ByteSpan payload) {
  V2Snapshot found;
  if (const auto fault = decode_snapshot(payload, budget_, found)) {
    return undecodable(epoch_payload_refusal(*fault, header, payload));
  }
  if (plan_.checkpoint && plan_.certain) {
    return std::nullopt;
  }
  const bool ascending = previous_ < found.job.id;
  previous_ = found.job.id;
  applied_ = add_snapshot(found, place, jobs_);
  if (!plan_.checkpoint && plan_.base_segments && (!applied_ || !ascending)) {
    return rejected("snapshot_order", "the snapshots are not in ascending order of job id");
  }
  return std::nullopt;
}

std::optional<Refusal> V2Judge::mutation(const RecordHeader& header, SegmentPlace place,
                                         ByteSpan payload) {
  V2Mutation found;
  if (const auto fault = decode_mutation(payload, budget_, found)) {
    return undecodable(epoch_payload_refusal(*fault, header, payload));
  }
  const std::uint64_t order = found.availability_order;
  const bool order_fits = makes_available(found.event)
                              ? order != 0 && (!certain_ || order == state_.last_order() + 1)
                              : order == 0;
  EventPlace where;
  where.revision = found.new_revision;
  where.order = order;
  where.segment = place.segment;
  where.definition_offset =
      static_cast<std::uint32_t>(place.offset + k_record_header_bytes + found.definition_at);
  applied_ = order_fits && jobs_.apply(found.event, where);
  if (!applied_) {
    return not_allowed(order_fits ? "invalid_transition" : "availability_order",
                       "the job's state does not allow the mutation");
  }
  state_.set_last_order(std::max(state_.last_order(), order));
  return std::nullopt;
}

std::optional<Refusal> V2Judge::schema2(const RecordHeader& header, SegmentPlace place,
                                        ByteSpan payload) {
  Schema2Record record;
  if (const auto fault = decode_schema2(Schema2Type{header.type}, payload, budget_, record)) {
    return undecodable(epoch_payload_refusal(*fault, header, payload));
  }
  if (plan_.checkpoint && plan_.certain && !base_done_) {
    return std::nullopt;
  }
  applied_ = state_.apply(record, header.sequence, place, payload, jobs_);
  if (!applied_ && record.type == Schema2Type::gate) {
    return not_allowed("duplicate_availability_checkpoint", "the record's key has a gate already");
  }
  return applied_ ? std::nullopt
                  : not_allowed("invalid_transition",
                                "the state of its job or schedule does not allow the record");
}

bool add_snapshot(const V2Snapshot& snapshot, SegmentPlace place, JobTable& jobs) {
  Job job = snapshot.job;
  job.definition_segment = place.segment;
  job.definition_offset =
      static_cast<std::uint32_t>(place.offset + k_record_header_bytes + snapshot.definition_at);
  return jobs.add(job, snapshot.definition, snapshot.queue_key, snapshot.worker_key);
}

}  // namespace varve::tay
