// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/admin/base_loss.hpp"

#include <algorithm>
#include <functional>
#include <ranges>

#include "base/assert.hpp"
#include "tay/payload/v2_records.hpp"
#include "tay/state/replay.hpp"

namespace varve::tay {

namespace {

using SeeRecord = std::function<void(const RecordHeader&, SegmentPlace, ByteSpan payload)>;

// Visits the intact records of the store's own segments, in order.
Result<void> for_each_own_record(const Snapshot& snapshot, const Examination& found,
                                 const SeeRecord& see) {
  Bytes bytes;
  for (std::uint32_t index = 0; index < found.segments.size(); ++index) {
    const Segment& segment = found.segments[index];
    if (segment.header && segment.header->store_id != snapshot.store_id) {
      continue;
    }
    VARVE_ASSIGN(const auto file, open_segment(snapshot, found, index));
    for (const LogRun& run : segment.runs) {
      VARVE_TRY(read_run(*file, run, bytes));
      for_each_record(bytes, run.begin,
                      [&](const RecordHeader& header, std::uint64_t offset, ByteSpan payload) {
                        see(header, {index, static_cast<std::uint32_t>(offset)}, payload);
                        return true;
                      });
    }
  }
  return {};
}

std::optional<OrphanRecord> decode_orphan(const RecordHeader& header, SegmentPlace place,
                                          ByteSpan payload, const EventBudget& budget) {
  if (header.schema == k_event_schema && header.type == k_type_mutation) {
    V2Mutation mutation;
    if (decode_mutation(payload, budget, mutation)) {
      return std::nullopt;
    }
    mutation.event.definition = {};  // it points into the payload
    return OrphanRecord{place, mutation.event, mutation.availability_order};
  }
  Schema2Record record;
  if (header.schema != k_schema2 ||
      decode_schema2(Schema2Type{header.type}, payload, budget, record) || is_zero(record.job_id)) {
    return std::nullopt;
  }
  OrphanRecord out{place, Event()};
  out.event.type = EventType::finished;
  out.event.job_id = record.job_id;
  out.event.at = record.at;
  out.event.expected_revision = record.expected_revision;
  out.event.token = record.execution_token;
  out.result.assign(record.result.begin(), record.result.end());
  out.is_result_only = record.type == Schema2Type::result;
  return out;
}

// The state in which the event ends its job, if it does.
std::optional<JobState> final_state_of(const Event& event) {
  if (event.type == EventType::cancelled) {
    return JobState::cancelled;
  }
  const auto disposition = static_cast<Disposition>(event.disposition);
  if (event.type != EventType::finished || disposition == Disposition::retryable) {
    return std::nullopt;
  }
  return disposition == Disposition::completed ? JobState::completed : JobState::discarded;
}

// Ends a job whose records before this one are lost. Its last start is then only an estimate.
Job ended_by(Job job, const OrphanRecord& last, JobState state) {
  const Event& event = last.event;
  job.state = state;
  job.revision = std::max(job.revision, event.expected_revision + (last.is_result_only ? 0 : 1));
  job.execution = job.available_sequence = job.next_attempt = 0;
  job.eligible_at = k_nil;
  job.terminal_at = event.at;
  job.completed_at = state == JobState::completed ? event.at : k_nil;
  if (state != JobState::cancelled) {
    job.revision = std::max(job.revision, job.cycle + 2);  // a start and a finish
    job.attempt = state == JobState::discarded ? job.max_attempts : std::max(job.attempt, 1U);
    job.attempted_at = job.attempted_at == k_nil ? event.at : job.attempted_at;
    job.diagnostic = event.diagnostic != 0 ? event.diagnostic : job.diagnostic;
  }
  return job;
}

// Replays the surviving records of lost jobs over their states in a backup.
class OrphanReplay {
 public:
  // Returns false if the records are those of a later job with the same id. Otherwise adds the
  // places of those that the job now reflects.
  bool run(BackupJob& saved, const std::vector<OrphanRecord>& records,
           std::vector<SegmentPlace>& replayed) {
    [[maybe_unused]] const bool is_new =
        table_.add(saved.job, saved.definition, saved.queue_key, saved.worker_key);
    VARVE_ASSERT(is_new);
    const Job& job = *table_.find(saved.job.id);
    const auto misfit = std::ranges::find_if_not(
        records, [&](const OrphanRecord& record) { return apply(job, record); });
    auto reflected = misfit;
    saved.job = job;
    if (misfit != records.end()) {
      if (job.state == JobState::completed || job.state == JobState::cancelled ||
          misfit->event.type == EventType::inserted) {
        return false;
      }
      if (const auto state = final_state_of(records.back().event)) {
        saved.job = ended_by(job, records.back(), *state);
        reflected = records.end();
      } else if (job.state == JobState::discarded) {  // so it was retried since
        retry(job, records.back().event.at);
        saved.job = job;
      }
    }
    for (const OrphanRecord& record : std::ranges::subrange(records.begin(), reflected)) {
      replayed.push_back(record.place);
      if (!record.result.empty() && saved.job.state == JobState::completed) {
        saved.result = record.result;
        saved.result_at = record.event.at;
      }
    }
    return true;
  }

 private:
  bool apply(const Job& job, const OrphanRecord& record) {
    const Event& event = record.event;
    if (record.is_result_only) {
      return job.state == JobState::completed && job.revision == event.expected_revision;
    }
    return event.type != EventType::inserted &&
           table_.apply(event, {event.expected_revision + 1, record.order, 0, 0});
  }

  void retry(const Job& job, std::uint64_t at) {
    Event event;
    event.type = EventType::retried;
    event.job_id = job.id;
    event.at = event.due_at = at;
    event.expected_revision = job.revision;
    event.mode = 1;
    table_.apply(event, {job.revision + 1, 1, 0, 0});
  }

  JobTable table_;
};

}  // namespace

Result<BaseLoss> find_base_loss(const Snapshot& snapshot, const Examination& found,
                                const std::optional<IndexLoss>& index, const EventBudget& budget) {
  const std::uint64_t base_end = index ? 0 : snapshot.v2->manifest->tail_first_sequence;
  BaseLoss out;
  const auto see = [&](const RecordHeader& header, SegmentPlace place, ByteSpan payload) {
    const bool is_snapshot = header.schema == k_event_schema && header.type == k_type_snapshot;
    if (header.sequence < base_end && !is_snapshot) {
      out.ids.see(header.sequence, std::nullopt);
    } else if (V2Snapshot stored;
               header.sequence < base_end && !decode_snapshot(payload, budget, stored)) {
      out.ids.see(header.sequence, stored.job.id);
    }
    if (auto orphan = decode_orphan(header, place, payload, budget);
        orphan && found.jobs.find(orphan->event.job_id) == nullptr) {
      const Id id = orphan->event.job_id;
      out.orphans[id].push_back(*std::move(orphan));
    }
  };
  VARVE_TRY(for_each_own_record(snapshot, found, see));
  if (index) {
    out.ids.follow_index(*index);
  } else {
    out.ids.see(base_end, std::nullopt);
  }
  return out;
}

bool replay_orphans(const BaseLoss& loss, std::uint64_t reflected_revision, BackupJob& saved,
                    std::vector<SegmentPlace>& replayed) {
  const auto orphans = loss.orphans.find(saved.job.id);
  if (orphans == loss.orphans.end()) {
    return is_terminal(saved.job.state) || !loss.ids.has_ended(saved.job.id);
  }
  std::vector<OrphanRecord> later;
  for (const OrphanRecord& record : orphans->second) {
    if (record.event.expected_revision < reflected_revision) {
      replayed.push_back(record.place);
    } else {
      later.push_back(record);
    }
  }
  return OrphanReplay().run(saved, later, replayed);
}

}  // namespace varve::tay
