// SPDX-License-Identifier: MIT OR Apache-2.0
// The definitions and results of a JobEngine's jobs, and why a job has no result.
#include <algorithm>
#include <string>
#include <utility>

#include "tay/payload/v2_records.hpp"
#include "tay/payload/value_json.hpp"
#include "tay/queue/engine/job_engine.hpp"

namespace varve::tay {

namespace {

// Of a result's JSON text, so that a reply with it fits in a frame.
constexpr std::size_t k_max_result_bytes = std::size_t{512} << 10;

}  // namespace

Result<void> JobEngine::complete(Index index, std::uint64_t execution, ByteSpan result) {
  VARVE_TRY(require_store_v2("results"));
  VARVE_TRY(check_run(index, execution));
  const Job& now = job(index);
  EventBudget budget = writer_.options().budgets.event;
  budget.depth = std::min(budget.depth, limits_.depth + 1);
  Bytes payload;
  encode_job_result(now.id, now.revision, now_ms(), result, payload, now.execution);
  Schema2Record record;
  if (decode_schema2(Schema2Type::succeeded, payload, budget, record) ||
      value_json(result).size() > k_max_result_bytes) {
    return fail(ErrorCode::limit, "result_bytes",
                "the result is too large: the limits are 512 KiB of JSON, " +
                    std::to_string(budget.nodes) + " values and a depth of " +
                    std::to_string(budget.depth - 1));
  }
  VARVE_TRY(take(record, payload));
  return {};
}

SegmentPlace JobEngine::place_of(const RecordPlace& record) {
  if (written_segments_.empty() || written_segments_.rbegin()->second != record.segment_id) {
    written_segments_.emplace(values_.next_number(), record.segment_id);
    values_.add(writer_.segments_path() + '/' + segment_name(record.segment_id));
  }
  return {written_segments_.rbegin()->first, static_cast<std::uint32_t>(record.offset)};
}

Result<ByteSpan> JobEngine::read_value(const Id& id, SegmentPlace place,
                                       std::uint32_t length) const {
  if (const auto own = written_segments_.find(place.segment); own != written_segments_.end()) {
    if (const ByteSpan waiting = writer_.waiting_from(own->second, place.offset);
        !waiting.empty()) {
      return waiting.first(length);
    }
  }
  return values_.read(id, place, length);
}

Result<ByteSpan> JobEngine::definition(Index index) const {
  if (const Job& one = job(index); one.id != cached_id_) {
    VARVE_ASSIGN(
        const ByteSpan bytes,
        read_value(one.id, {one.definition_segment, one.definition_offset}, one.definition_length));
    cached_definition_.assign(bytes.begin(), bytes.end());
    cached_id_ = one.id;
  }
  return ByteSpan(cached_definition_);
}

Result<ByteSpan> JobEngine::load(Index index) {
  auto stored = definition(index);
  if (!stored && stored.error().code == ErrorCode::damaged) {
    set_in_use(job(index).id, true);
  }
  return stored;
}

Job JobEngine::shown(Index index) const {
  Job out = job(index);
  out.state = jobs_.shown_state(out);
  out.execution = run_name(out);
  out.eligible_at = due_ms(out);
  return out;
}

Result<JobCopy> JobEngine::copy(Index index) const {
  VARVE_ASSIGN(const ByteSpan bytes, definition(index));
  return JobCopy{shown(index), job(index).is_dependent
                                   ? plain_definition(decode_definition(bytes).value())
                                   : Bytes(bytes.begin(), bytes.end())};
}

Result<ByteSpan> JobEngine::result(Index index) const {
  const auto reason = [&](const char* lead) {
    const auto error = last_error(index);
    return error ? lead + error->message : std::string();
  };
  switch (const JobState state = jobs_.shown_state(job(index))) {
    case JobState::completed:
      if (const StoredResult stored = epoch_.result(index); stored.length != 0) {
        return read_value(job(index).id, stored.place, stored.length);
      }
      return bad_call("result_missing", "the job completed without a stored result");
    case JobState::discarded:
      return bad_call("task_failed", "the job failed its last attempt" + reason(": "));
    case JobState::cancelled:
      return bad_call("task_cancelled", "the job was cancelled");
    default:
      return bad_call("result_not_ready", "the job is " + std::string(to_text(state)) +
                                              reason("; an earlier run failed: "));
  }
}

}  // namespace varve::tay
