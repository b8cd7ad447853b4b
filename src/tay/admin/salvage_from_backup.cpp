// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/admin/salvage_from_backup.hpp"

#include <algorithm>
#include <functional>
#include <ranges>
#include <utility>

#include "base/assert.hpp"
#include "engine/salvage_context.hpp"
#include "tay/payload/v2_records.hpp"
#include "tay/read/job_values.hpp"
#include "tay/state/replay.hpp"
#include "tay/write/epoch_writer.hpp"

namespace varve::tay {

namespace {

// Empty unless the copy is a Store v2 with the store's id and an intact manifest.
std::optional<Snapshot> open_copy_of(io::FileSystem& files, const Snapshot& store,
                                     const std::string& copy) {
  auto opened = take_snapshot(files, copy, k_no_limit);
  if (!opened || !opened->v2 || !opened->v2->manifest ||
      opened->v2->manifest->store_id != store.store_id) {
    return std::nullopt;
  }
  return *std::move(opened);
}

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

bool has_hole_in_base(const Examination& found, const Manifest& manifest) {
  std::uint64_t next = 1;
  for (const Segment& segment : found.segments) {
    for (const LogRun& run : segment.runs) {
      next += run.first_sequence == next ? run.count : 0;
    }
  }
  return next < manifest.tail_first_sequence;
}

// The ids whose snapshots may have been in the holes of a base.
class LostIds {
 public:
  // Takes the intact records of the base in order: the id of a snapshot, or none for the schedules
  // and results that follow them all.
  void see(std::uint64_t sequence, const std::optional<Id>& id) {
    if (std::exchange(next_sequence_, sequence + 1) != sequence && previous_) {
      ranges_[*previous_] = id;
    }
    previous_ = id;
  }
  bool contains(const Id& id) const {
    const auto after = ranges_.lower_bound(id);
    if (after == ranges_.begin()) {
      return false;
    }
    const std::optional<Id>& end = std::prev(after)->second;
    return !end || id < *end;
  }

 private:
  std::map<Id, std::optional<Id>> ranges_;  // both ends are excluded
  std::uint64_t next_sequence_ = 1;
  std::optional<Id> previous_ = Id{};
};

// A surviving record of a job that the store's state lacks.
struct OrphanRecord {
  SegmentPlace place;
  Event event;  // a result counts as a successful finish
  std::uint64_t order = 0;
  Bytes result = {};
  bool is_result_only = false;  // it follows the finish, and has the job's final revision
};

struct BaseLoss {
  LostIds ids;
  std::map<Id, std::vector<OrphanRecord>> orphans;
};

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

Result<BaseLoss> find_base_loss(const Snapshot& snapshot, const Examination& found,
                                const EventBudget& budget) {
  const std::uint64_t base_end = snapshot.v2->manifest->tail_first_sequence;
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
  out.ids.see(base_end, std::nullopt);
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

// Compares the store's surviving jobs with those of one intact backup.
class BackupComparison {
 public:
  BackupComparison(const Manifest& manifest, const Examination& found, const BaseLoss& loss,
                   const Snapshot& copy, const Examination& saved)
      : manifest_(manifest),
        found_(found),
        loss_(loss),
        copy_(copy),
        saved_(saved),
        by_old_retention_(*copy.v2->manifest),
        latest_ms_(by_old_retention_.captured_at) {
    by_old_retention_.captured_at = manifest.captured_at;
    for (std::size_t i = 0; i < saved.jobs.size(); ++i) {
      const Job& job = saved.jobs.jobs()[i];
      latest_ms_ = std::max(latest_ms_, job.inserted_at);
      if (surviving(job) != nullptr) {
        shared_until_ms_ = std::max(shared_until_ms_, job.inserted_at);
      }
    }
  }

  // Whether the backup has a change that the store's history lacks, as after a restore.
  bool is_of_another_history() const {
    for (std::size_t i = 0; i < saved_.jobs.size(); ++i) {
      const Job& job = saved_.jobs.jobs()[i];
      const Job* const later = surviving(job);
      const bool has_vanished = found_.jobs.find(job.id) == nullptr && !is_terminal(job.state) &&
                                !loss_.ids.contains(job.id) && !may_have_expired(job);
      if (has_vanished || (later != nullptr && later->revision < job.revision)) {
        return true;
      }
    }
    return false;
  }

  Result<BackupJobs> take_jobs() const {
    std::vector<std::uint32_t> wanted = saved_.jobs.sorted();
    std::erase_if(wanted, [this](std::uint32_t index) { return !is_wanted(index); });
    BackupJobs out;
    out.from = copy_.path;
    OrphanReplay replay;
    const auto take = [&](std::uint32_t index, const JobValues& values) -> Result<bool> {
      const Job& job = saved_.jobs.jobs()[index];
      BackupJob one = backup_job_of(saved_, index, values);
      one.is_lost = surviving(job) == nullptr;
      const auto records = loss_.orphans.find(job.id);
      const bool has_records = records != loss_.orphans.end();
      if (has_records && !replay.run(one, records->second, out.replayed)) {
        return true;
      }
      // A job that is older than one which both have is of the store's history. With further
      // epochs between the two, an earlier salvage may have lost it.
      const bool was_in_base = manifest_.source_epoch_id == copy_.v2->manifest->epoch_id &&
                               job.inserted_at <= shared_until_ms_ && !may_have_expired(job);
      const bool may_lack_retry = job.state == JobState::discarded;
      out.lost_records += has_records || (was_in_base && !may_lack_retry) ? 1 : 0;
      out.jobs.emplace(job.id, std::move(one));
      return true;
    };
    VARVE_TRY(for_each_job(copy_, saved_, wanted, take));
    return out;
  }

 private:
  // An id can be used again after its job has expired.
  const Job* surviving(const Job& saved) const {
    const Job* const job = found_.jobs.find(saved.id);
    return job != nullptr && job->inserted_at == saved.inserted_at ? job : nullptr;
  }

  // The retention may have been the backup's for a part of the time.
  bool may_have_expired(Job job) const {
    if (!is_terminal(job.state)) {
      job.state = JobState::completed;
      job.terminal_at = latest_ms_;
    }
    return has_expired(job, manifest_) || has_expired(job, by_old_retention_);
  }

  bool is_wanted(std::uint32_t index) const {
    const Job& job = saved_.jobs.jobs()[index];
    if (const auto own = found_.jobs.index_of(job.id)) {
      // After a salvage, a job can run again and reach the same revision with another result.
      const Job* const same = surviving(job);
      return same != nullptr && same->state == JobState::completed &&
             same->revision == job.revision && same->completed_at == job.completed_at &&
             found_.epoch.result(*own).length == 0 && saved_.epoch.result(index).length != 0;
    }
    return loss_.ids.contains(job.id) &&
           (!has_expired(job, manifest_) || loss_.orphans.contains(job.id));
  }

  const Manifest& manifest_;
  const Examination& found_;
  const BaseLoss& loss_;
  const Snapshot& copy_;
  const Examination& saved_;
  Manifest by_old_retention_;
  std::uint64_t latest_ms_;            // a job that had not ended in the backup ended after this
  std::uint64_t shared_until_ms_ = 0;  // when the newest job that both have was inserted
};

}  // namespace

BackupJob backup_job_of(const Examination& saved, std::uint32_t index, const JobValues& values) {
  return {saved.jobs.jobs()[index],
          {values.definition.bytes.begin(), values.definition.bytes.end()},
          std::string(values.definition.queue_key),
          std::string(values.definition.worker_key),
          {values.result.begin(), values.result.end()},
          saved.epoch.result(index).at};
}

Result<BackupJobs> find_jobs_in_backups(io::FileSystem& files, const Snapshot& snapshot,
                                        const Examination& found, const SalvageRequest& request,
                                        const Budgets& budgets) {
  const std::optional<Manifest>& manifest = snapshot.v2->manifest;
  // The base of a checkpoint has only a part of the jobs, in no order.
  if (!manifest || snapshot.v2->is_checkpoint() || !has_hole_in_base(found, *manifest)) {
    return BackupJobs();
  }
  std::optional<BaseLoss> loss;
  for (const std::string& path : model::context_of(request).copies) {
    const std::optional<Snapshot> copy = open_copy_of(files, snapshot, path);
    // A copy of this epoch has been asked for the lost bytes themselves.
    if (!copy || copy->v2->manifest->epoch_id == manifest->epoch_id) {
      continue;
    }
    const auto saved = examine(*copy, {.threads = request.threads, .budgets = budgets});
    if (!saved || !saved->has_all_jobs()) {
      continue;
    }
    if (!loss) {
      VARVE_ASSIGN(loss, find_base_loss(snapshot, found, budgets.event));
    }
    const BackupComparison comparison(*manifest, found, *loss, *copy, *saved);
    if (comparison.is_of_another_history()) {
      continue;
    }
    if (auto jobs = comparison.take_jobs()) {
      return jobs;
    }
  }
  return BackupJobs();
}

void add_backup_jobs(const BackupJobs& recovered, Examination& found) {
  for (const auto& [id, saved] : recovered.jobs) {
    bool fits = !saved.is_lost ||
                found.jobs.add(saved.job, saved.definition, saved.queue_key, saved.worker_key);
    if (!saved.result.empty()) {
      Schema2Record record;
      record.job_id = id;
      record.at = saved.result_at;
      record.expected_revision = saved.job.revision;
      record.result = saved.result;
      fits = found.epoch.apply(record, 0, {}, saved.result, found.jobs) && fits;
    }
    VARVE_ASSERT(fits);
  }
}

Result<void> for_each_salvaged_job(const Snapshot& snapshot, const Examination& found,
                                   const BackupJobs& recovered,
                                   std::span<const std::uint32_t> order,
                                   const TakeJobValues& take) {
  const auto id_of = [&found](std::uint32_t index) { return found.jobs.jobs()[index].id; };
  const auto from_store = [&take](std::uint32_t index, const JobValues& values) -> Result<bool> {
    VARVE_TRY(take(index, values.definition.bytes, values.result));
    return true;
  };
  for (auto first = order.begin(); first != order.end();) {
    const auto next = std::find_if(first, order.end(), [&](std::uint32_t index) {
      return recovered.jobs.contains(id_of(index));
    });
    VARVE_TRY(for_each_job(snapshot, found, {first, next}, from_store));
    if (next == order.end()) {
      break;
    }
    const BackupJob& saved = recovered.jobs.at(id_of(*next));
    VARVE_TRY(take(*next, saved.definition, saved.result));
    first = next + 1;
  }
  return {};
}

std::optional<Manifest> find_manifest_in_backups(io::FileSystem& files, const Snapshot& snapshot,
                                                 const SalvageRequest& request) {
  for (const std::string& path : model::context_of(request).copies) {
    if (const std::optional<Snapshot> copy = open_copy_of(files, snapshot, path)) {
      return copy->v2->manifest;
    }
  }
  return std::nullopt;
}

}  // namespace varve::tay
