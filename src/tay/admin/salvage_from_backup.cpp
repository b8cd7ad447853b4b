// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/admin/salvage_from_backup.hpp"

#include <algorithm>
#include <utility>

#include "base/assert.hpp"
#include "engine/salvage_context.hpp"
#include "tay/admin/base_loss.hpp"
#include "tay/read/job_values.hpp"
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

bool has_hole_in_base(const Examination& found, const Manifest& manifest) {
  std::uint64_t next = 1;
  for (const Segment& segment : found.segments) {
    for (const LogRun& run : segment.runs) {
      next += run.first_sequence == next ? run.count : 0;
    }
  }
  return next < manifest.tail_first_sequence;
}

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
        needed_(needed_predecessors(found.jobs, manifest)),
        latest_ms_(by_old_retention_.captured_at) {
    needed_.merge(needed_predecessors(saved.jobs, manifest));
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
    const bool is_same_epoch = manifest_.epoch_id == copy_.v2->manifest->epoch_id;
    const bool is_source = manifest_.source_epoch_id == copy_.v2->manifest->epoch_id;
    const auto take = [&](std::uint32_t index, const JobValues& values) -> Result<bool> {
      const Job& job = saved_.jobs.jobs()[index];
      BackupJob one = backup_job_of(saved_, index, values);
      one.is_lost = surviving(job) == nullptr;
      const bool has_records = loss_.orphans.contains(job.id);
      if (!replay_orphans(loss_, is_same_epoch ? job.revision : 0, one, out.replayed)) {
        return true;
      }
      // A job that is older than one which both have is of the store's history. With further
      // epochs between the two, an earlier salvage may have lost it.
      const bool was_in_base =
          is_source && job.inserted_at <= shared_until_ms_ && !may_have_expired(job);
      const bool may_lack_retry = job.state == JobState::discarded;
      out.lost_records += has_records || (was_in_base && !may_lack_retry) ? 1 : 0;
      out.jobs.emplace(job.id, std::move(one));
      return true;
    };
    VARVE_TRY(for_each_job(copy_, saved_, wanted, take));
    // A store never removes a schedule or a gate.
    for (const auto& [id, schedule] : saved_.epoch.schedules()) {
      if (!found_.epoch.schedules().contains(id)) {
        out.lost_names.schedules.insert(id);
      }
    }
    for (const auto& [key, gate] : saved_.jobs.gates()) {
      if (!found_.jobs.gates().contains(key)) {
        out.lost_names.gates.insert(key);
      }
    }
    out.lost_records += is_source ? out.lost_names.size() : 0;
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
           (!has_expired(job, manifest_) || needed_.contains(job.id) ||
            loss_.orphans.contains(job.id));
  }

  const Manifest& manifest_;
  const Examination& found_;
  const BaseLoss& loss_;
  const Snapshot& copy_;
  const Examination& saved_;
  Manifest by_old_retention_;
  std::set<Id> needed_;                // by the dependents of either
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
                                        const Examination& found,
                                        const std::optional<IndexLoss>& index,
                                        const SalvageRequest& request, const Budgets& budgets) {
  const std::optional<Manifest>& manifest = snapshot.v2->manifest;
  if (!manifest || !(index ? index->may_have_lost() : has_hole_in_base(found, *manifest))) {
    return BackupJobs();
  }
  std::optional<BaseLoss> loss;
  for (const std::string& path : model::context_of(request).copies) {
    const std::optional<Snapshot> copy = open_copy_of(files, snapshot, path);
    // A copy of this epoch has been asked for the lost bytes themselves, but a fill cannot bring
    // back the directory of an older epoch.
    if (!copy || (copy->v2->manifest->epoch_id == manifest->epoch_id && !index)) {
      continue;
    }
    const auto saved = examine(*copy, {.threads = request.threads, .budgets = budgets});
    if (!saved || !saved->has_all_jobs()) {
      continue;
    }
    if (!loss) {
      VARVE_ASSIGN(loss, find_base_loss(snapshot, found, index, budgets.event));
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
