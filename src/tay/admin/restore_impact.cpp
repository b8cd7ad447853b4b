// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/admin/restore_impact.hpp"

#include <cerrno>
#include <chrono>
#include <optional>
#include <utility>

#include "io/join.hpp"
#include "model/consequences.hpp"
#include "model/effect.hpp"
#include "tay/admin/affected_jobs.hpp"
#include "tay/admin/lost_settings.hpp"
#include "tay/admin/salvage_retention.hpp"
#include "tay/admin/write_steps.hpp"
#include "tay/commands/append.hpp"
#include "tay/queue/files/hold_file.hpp"
#include "tay/queue/files/policy_file.hpp"
#include "tay/read/v2_root.hpp"
#include "tay/write/epoch_writer.hpp"

namespace varve::tay {

namespace {

// As much of a queue as can be read.
struct ComparedQueue {
  Examination found;
  bool is_read = false;
  Result<void> reading = {};  // why the jobs or the holds could not be read
  std::optional<Holds> holds = {};
  std::optional<std::chrono::minutes> retention = {};
};

ComparedQueue read_compared_queue(io::FileSystem& files, const std::string& path) {
  ComparedQueue out;
  if (path.empty()) {
    return out;
  }
  const auto snapshot = take_snapshot(files, path, k_entry_limit);
  if (!snapshot) {
    out.reading = std::unexpected(snapshot.error());
    return out;
  }
  if (auto found = examine(*snapshot, {.threads = 0})) {
    out.found = *std::move(found);
    out.is_read = true;
  } else {
    out.reading = std::unexpected(found.error());
  }
  if (auto holds = read_holds(*snapshot->root)) {
    out.holds = *std::move(holds);
  } else if (holds.error().code != ErrorCode::damaged) {
    out.reading = std::unexpected(holds.error());
  }
  if (const auto& root = snapshot->v2; root && root->manifest) {
    out.retention = retention_of(*root->manifest);
  }
  return out;
}

class RestoreComparison {
 public:
  RestoreComparison(io::FileSystem& files, const std::string& backup, const std::string& replaced)
      : saved_(read_compared_queue(files, backup)),
        old_(read_compared_queue(files, replaced)),
        is_known_(saved_.is_read && old_.is_read && old_.found.verdict() == Verdict::clean),
        holds(saved_.holds.value_or(Holds())) {
    compare_restored_jobs();
    find_newer_jobs();
    affected.lost_records = is_known_ ? std::optional<std::uint64_t>(0) : std::nullopt;
    if (!is_known_ || saved_.found.epoch.schedules() != old_.found.epoch.schedules()) {
      affected.schedules = active_schedules(saved_.found);
    }
  }

  void hold_dependents() { affected.hold_dependents(saved_.found.jobs, holds); }
  bool is_backup_torn() const { return saved_.is_read && saved_.found.verdict() == Verdict::torn; }
  const Result<void>& reading_of_backup() const { return saved_.reading; }
  std::set<std::string> newer_schedules() const {
    return schedules_only_in(old_.found.epoch.schedules(), saved_.found.epoch.schedules());
  }
  // The old store's, if the restored one has another.
  std::optional<std::chrono::minutes> other_retention() const {
    return saved_.retention != old_.retention ? old_.retention : std::nullopt;
  }
  // A backup of a Store v1 has no place for it, and a torn one cannot be compacted.
  bool loses_retention() const {
    return other_retention() && (!saved_.retention || is_backup_torn());
  }
  // The backup's, if the old store shows none.
  std::optional<std::chrono::minutes> returning_retention() const {
    return old_.retention ? std::nullopt : saved_.retention;
  }

 private:
  JobChangeSince change_since(const Job& job, const Job* later, bool is_held) const {
    if (later == nullptr) {
      // The store forgets a job that has ended, and so does a damaged one.
      return is_known_ ? JobChangeSince::certain : JobChangeSince::possible;
    }
    if (later->attempted_at != job.attempted_at || is_terminal(later->state) ||
        later->cycle != job.cycle) {
      return JobChangeSince::run;
    }
    // A salvage may have taken a run back, and then held the job.
    const bool may_differ = !is_known_ || later->revision != job.revision || !old_.holds ||
                            is_on_hold(*old_.holds, *later) != is_held;
    return may_differ ? JobChangeSince::possible : JobChangeSince::none;
  }

  void compare_restored_jobs() {
    const JobTable& restored = saved_.found.jobs;
    for (std::size_t i = 0; i < restored.size(); ++i) {
      const Job& job = restored.jobs()[i];
      const Job* const later = old_.found.jobs.find(job.id);
      const bool is_held = is_on_hold(holds, job);
      JobChangeSince change = change_since(job, later, is_held);
      // A job that is still held in the old store cannot have run, but any other may have.
      const bool is_still_held =
          is_known_ && later != nullptr && old_.holds && is_on_hold(*old_.holds, *later);
      if (is_held && !is_still_held && change == JobChangeSince::possible) {
        change = JobChangeSince::certain;
      }
      const JobFate fate =
          fate_of_job({.has_ended = is_terminal(job.state), .is_held = is_held, .change = change});
      affected.add(fate, job.id, (later != nullptr ? *later : job).state,
                   restored.text(job.worker));
      if (fate == JobFate::runs_again || fate == JobFate::may_run_again) {
        holds[job.id] = job.inserted_at;
      }
    }
  }

  void find_newer_jobs() {
    const JobTable& newer = old_.found.jobs;
    for (std::uint32_t i = 0; i < newer.size(); ++i) {
      const Job& job = newer.jobs()[i];
      const auto saved = saved_.found.jobs.index_of(job.id);
      const Job* const earlier = saved ? &saved_.found.jobs.jobs()[*saved] : nullptr;
      if (saved && !is_terminal(earlier->state)) {
        continue;
      }
      if (!saved || earlier->state != job.state || earlier->attempted_at != job.attempted_at) {
        affected.add(JobFate::vanishes, job.id, job.state, newer.text(job.worker));
      } else if (old_.found.epoch.result(i).length != 0 &&
                 saved_.found.epoch.result(*saved).length == 0) {
        ++lost_results;
      }
    }
  }

  ComparedQueue saved_;
  ComparedQueue old_;
  bool is_known_;  // whether the two show everything that has happened since the backup

 public:
  Holds holds;  // the backup's, and those of the jobs that could run again
  AffectedJobs affected;
  std::uint64_t lost_results = 0;  // of jobs that are otherwise the same in the backup
};

// Only if the store or both files are absent. One that cannot be opened may have any policy.
bool lacks_policies(io::FileSystem& files, const std::string& store) {
  const auto root = files.open_directory(store);
  if (!root) {
    return store.empty() || root.error().system_errno == ENOENT;
  }
  const auto file = open_copied_file(**root, k_policies_name);
  return file && *file == nullptr;
}

}  // namespace

std::vector<Consequence> restore_impact(io::FileSystem& files, const std::string& backup,
                                        const std::string& replaced, bool carries_over) {
  RestoreComparison comparison(files, backup, replaced);
  if (carries_over) {
    comparison.hold_dependents();
  }
  std::vector<Consequence> out = std::move(comparison.affected).consequences(carries_over);
  if (comparison.lost_results != 0) {
    out.push_back(results_vanish(comparison.lost_results));
  }
  // The place of the original is known only once it is replaced.
  if (const LostSchedules lost{comparison.newer_schedules(), "ORIGINAL"}; !lost.ids.empty()) {
    out.push_back(consequence_of_lost(lost));
  }
  if (carries_over && comparison.loses_retention()) {
    out.push_back(model::consequence_of(
        "retention_lost", model::Bound::exact, 1,
        "the queue's retention cannot be carried over, so the backup's applies"));
  }
  if (const auto retention = comparison.returning_retention(); retention && carries_over) {
    out.push_back(retention_from_copy(*retention));
  }
  // carry_over() then leaves the backup's.
  if (carries_over && lacks_policies(files, replaced) && !lacks_policies(files, backup)) {
    out.push_back(model::consequence_of(
        "policy_changes", model::Bound::at_least, 0,
        "the queue has no policies, and gets those of the backup; check them with "
        "`varve job policy` before you start a worker"));
  }
  if (comparison.is_backup_torn()) {
    out.push_back(model::consequence_of(
        "backup_torn", model::Bound::exact, 1,
        "the backup ends in an unfinished write, which a repair then removes; a "
        "job server removes a torn tail by itself"));
  }
  return out;
}

Result<void> carry_over(io::FileSystem& files, const std::string& restored,
                        const std::string& replaced, const WriteRequest& request) {
  RestoreComparison comparison(files, restored, replaced);
  comparison.hold_dependents();
  VARVE_TRY(comparison.reading_of_backup());  // else jobs would run again without a hold
  if (const auto retention = comparison.other_retention();
      retention && !comparison.loses_retention()) {
    // Only a manifest stores it, and only a compaction writes one.
    WriteRequest compaction = request;
    compaction.options["retention"] = retention_text(*retention);
    VARVE_TRY(compact_store(files, restored, compaction));
  }
  VARVE_ASSIGN(const auto root, files.open_directory(restored));
  if (const auto old = files.identity_of(replaced); !old && old.error().system_errno == ENOENT) {
    return write_holds(*root, comparison.holds);
  }
  VARVE_ASSIGN(const auto old_root, files.open_directory(replaced));
  // No writer removes that file, so without it the backup's policies are the better ones.
  // The plan has stated that policies which cannot be read are lost.
  if (const auto policies = read_policies(*old_root);
      policies && !lacks_policies(files, replaced)) {
    VARVE_TRY(write_policies(*root, *policies));
  }
  return write_holds(*root, comparison.holds);
}

}  // namespace varve::tay
