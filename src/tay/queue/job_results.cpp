// SPDX-License-Identifier: MIT OR Apache-2.0
// The results of a JobEngine's jobs, and why a job has none.
#include <algorithm>
#include <string>
#include <utility>

#include "tay/payload/v2_records.hpp"
#include "tay/payload/value_json.hpp"
#include "tay/queue/job_engine.hpp"

namespace varve::tay {

namespace {

// Of a result's JSON text, so that a reply with it fits in a frame.
constexpr std::size_t k_max_result_bytes = std::size_t{512} << 10;
constexpr std::size_t k_max_kept_reasons = 256;

std::unexpected<Error> no_result(std::string reason, std::string message) {
  return fail(ErrorCode::invalid_argument, std::move(reason), std::move(message));
}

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

Result<std::string> JobEngine::result_json(Index index) const {
  switch (const JobState state = job(index).state) {
    case JobState::completed:
      if (const ByteSpan value = epoch_.result_value(index); !value.empty()) {
        return value_json(value);
      }
      return no_result("result_missing", "the job completed without a stored result");
    case JobState::discarded: {
      const auto known =
          std::ranges::find(failure_reasons_, job(index).id, &std::pair<Id, std::string>::first);
      return no_result("task_failed",
                       "the job failed its last attempt" +
                           (known != failure_reasons_.end() ? ": " + known->second : ""));
    }
    case JobState::cancelled:
      return no_result("task_cancelled", "the job was cancelled");
    default:
      return no_result("result_not_ready", "the job is " + std::string(to_text(state)));
  }
}

void JobEngine::remember_failure(const Id& id, std::string reason) {
  failure_reasons_.emplace_front(id, std::move(reason));
  if (failure_reasons_.size() > k_max_kept_reasons) {
    failure_reasons_.pop_back();
  }
}

}  // namespace varve::tay
