// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/state/epoch_state.hpp"

#include <algorithm>
#include <utility>

#include "base/text_coding.hpp"
#include "tay/codec/record.hpp"

namespace varve::tay {

namespace {

bool complete_job(const Schema2Record& record, JobTable& jobs) {
  Event event;
  event.type = EventType::finished;
  event.job_id = record.job_id;
  event.at = record.at;
  event.expected_revision = record.expected_revision;
  event.token = record.execution_token;
  EventPlace place;
  place.revision = record.expected_revision + 1;
  return jobs.apply(event, place);
}

bool is_live_job(const std::string& digits, const JobTable& jobs) {
  const auto bytes = base::from_hex(digits);
  const Job* job =
      bytes && bytes->size() == k_id_bytes ? jobs.find(load_id(bytes->data())) : nullptr;
  return job != nullptr && !is_terminal(job->state);
}

void deliver(const std::optional<std::string>& job_id, const JobTable& jobs, Schedule& schedule) {
  std::vector<std::string>& members = schedule.active_job_ids;
  schedule.active_job_id = job_id;
  if (job_id && !std::ranges::binary_search(members, *job_id)) {
    members.insert(std::ranges::lower_bound(members, *job_id), *job_id);
  }
  std::erase_if(members, [&jobs](const std::string& id) { return !is_live_job(id, jobs); });
}

}  // namespace

bool EpochState::apply(const Schema2Record& record, std::uint64_t sequence, SegmentPlace place,
                       ByteSpan payload, JobTable& jobs) {
  if (record.type == Schema2Type::gate) {
    return jobs.add_gate(record.availability_key, record.gate);
  }
  if (is_zero(record.job_id)) {
    if (invalid_member_sequence_ == 0 && !has_valid_members(record.schedule)) {
      invalid_member_sequence_ = sequence;
    }
    return apply_to_schedule(record, sequence, jobs);
  }
  const std::optional<std::uint32_t> index = jobs.index_of(record.job_id);
  if (!index) {
    return false;
  }
  const Job& job = jobs.jobs()[*index];
  const bool allowed =
      record.type == Schema2Type::succeeded
          ? complete_job(record, jobs)
          : job.state == JobState::completed && job.revision == record.expected_revision;
  if (!allowed) {
    return false;
  }
  if (!has_result(*index)) {
    result_of_.resize(jobs.size());
    results_.emplace_back();
    result_of_[*index] = static_cast<std::uint32_t>(results_.size());
  }
  place.offset += static_cast<std::uint32_t>(k_record_header_bytes) +
                  static_cast<std::uint32_t>(record.result.data() - payload.data());
  results_[result_of_[*index] - 1] = {place, static_cast<std::uint32_t>(record.result.size()),
                                      *index, record.at};
  return true;
}

void EpochState::remove_job(std::uint32_t job, std::uint32_t last) {
  if (has_result(job)) {
    results_[result_of_[job] - 1] = results_.back();
    result_of_[results_.back().job] = result_of_[job];
    results_.pop_back();
    result_of_[job] = 0;
  }
  if (has_result(last)) {
    result_of_[job] = std::exchange(result_of_[last], 0);
    results_[result_of_[job] - 1].job = job;
  }
}

std::uint64_t EpochState::result_bytes() const {
  std::uint64_t total = 0;
  for (const StoredResult& result : results_) {
    total += result.length;
  }
  return total;
}

void EpochState::drop_invalid_members() {
  for (auto& [id, schedule] : schedules_) {
    if (!has_valid_members(schedule)) {
      std::erase_if(schedule.active_job_ids, std::not_fn(is_member_id));
      if (!is_member_id(schedule.active_job_id.value_or(""))) {
        schedule.active_job_id.reset();
      }
      schedule.membership_complete = false;
    }
  }
}

bool EpochState::apply_to_schedule(const Schema2Record& record, std::uint64_t sequence,
                                   const JobTable& jobs) {
  const auto found = schedules_.find(record.schedule_id);
  Schedule* const old = found == schedules_.end() ? nullptr : &found->second;
  if (record.expected_revision != (old != nullptr ? old->revision : 0) ||
      record.expected_revision == k_u64_max) {
    return false;
  }
  Schedule next = record.schedule;
  switch (record.type) {
    case Schema2Type::schedule_registered:
      next.revision = sequence;
      next.registered_at = record.at;
      break;
    case Schema2Type::schedule_advanced:
    case Schema2Type::schedule_delivered:
      if (old == nullptr || old->cancelled_at != k_nil || old->next_at != record.due_at) {
        return false;
      }
      old->last_at = record.due_at;
      old->next_at = next.next_at;
      old->revision = sequence;
      if (record.type == Schema2Type::schedule_delivered) {
        old->revision = record.expected_revision + 1;
        deliver(next.active_job_id, jobs, *old);
      } else {
        old->membership_complete = false;  // the record does not name the job
      }
      return true;
    case Schema2Type::schedule_cancelled:
      if (old == nullptr) {
        return false;
      }
      old->cancelled_at = record.at;
      old->revision = sequence;
      return true;
    default:
      if (old != nullptr && next.revision != record.expected_revision + 1) {
        return false;
      }
      if (record.type == Schema2Type::schedule_state && old != nullptr) {
        next.active_job_ids = old->active_job_ids;
        next.membership_complete = old->membership_complete;
      } else if (record.type == Schema2Type::schedule_state && next.active_job_id) {
        next.active_job_ids = {*next.active_job_id};
      }
      break;
  }
  schedules_.insert_or_assign(std::string(record.schedule_id), std::move(next));
  return true;
}

}  // namespace varve::tay
