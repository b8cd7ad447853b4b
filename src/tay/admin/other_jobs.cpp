// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/admin/other_jobs.hpp"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/format.hpp"
#include "base/shell_word.hpp"
#include "model/consequences.hpp"
#include "model/effect.hpp"
#include "tay/admin/affected_jobs.hpp"
#include "tay/admin/lost_settings.hpp"
#include "tay/admin/newer_salvage.hpp"
#include "tay/admin/restored_policies.hpp"
#include "tay/queue/files/policy_file.hpp"
#include "tay/read/job_values.hpp"
#include "tay/write/epoch_writer.hpp"

namespace varve::tay {

namespace {

enum class Joining : std::uint8_t { leave, take, hold_own };

Joining joining_of(const Job& saved, const Job* own, const Manifest& manifest,
                   const std::set<Id>& needed) {
  if (own == nullptr) {
    return has_expired(saved, manifest) && !needed.contains(saved.id) ? Joining::leave
                                                                      : Joining::take;
  }
  if (is_terminal(own->state)) {
    return Joining::leave;
  }
  if (own->inserted_at != saved.inserted_at) {
    const bool has_started = saved.attempted_at != k_nil || is_terminal(saved.state);
    return has_started ? Joining::hold_own : Joining::leave;
  }
  const bool is_final = saved.state == JobState::completed || saved.state == JobState::cancelled;
  return is_final || saved.revision > own->revision ? Joining::take : Joining::leave;
}

// Nothing that reads the joined jobs needs the table's charge for the live ones, which this skips.
void forget_job(const Id& id, Examination& found) {
  if (const auto index = found.jobs.index_of(id)) {
    found.epoch.remove_job(*index, static_cast<std::uint32_t>(found.jobs.size() - 1));
    found.jobs.remove(*index);
  }
}

// The queue's unfinished jobs from before the backup. The lost history had them too, so it may have
// run them, also if the backup shows them as waiting, or no longer has them.
std::vector<std::uint32_t> jobs_of_both_histories(const Snapshot& queue, const Examination& found,
                                                  const Snapshot& backup,
                                                  const Examination& saved) {
  const auto& manifest = backup.v2->manifest;
  if (!manifest || manifest->store_id != queue.v2->manifest->store_id) {
    return {};
  }
  std::uint64_t last_ms = manifest->captured_at;  // only that compaction has removed any jobs
  for (std::size_t index = 0; index < saved.jobs.size(); ++index) {
    last_ms = std::max(last_ms, saved.jobs.jobs()[index].inserted_at);
  }
  std::vector<std::uint32_t> indexes;
  for (const std::uint32_t index : found.jobs.sorted()) {
    const Job& job = found.jobs.jobs()[index];
    if (!is_terminal(job.state) && job.inserted_at <= last_ms) {
      indexes.push_back(index);
    }
  }
  return indexes;
}

// The ids of the backup's schedules that are active in only one of the two, or in another form.
std::vector<std::string> differing_schedules(const Schedules& saved, const Schedules& own) {
  std::vector<std::string> ids;
  for (const auto& [id, schedule] : saved) {
    const auto same = own.find(id);
    const bool was_active = schedule.cancelled_at == k_nil;
    const bool is_active = same != own.end() && same->second.cancelled_at == k_nil;
    if (was_active != is_active || (is_active && same->second.definition != schedule.definition)) {
      ids.emplace_back(id);
    }
  }
  return ids;
}

void state_joined_jobs(const BackupJobs& taken, Json::Array left,
                       const std::vector<std::string>& schedules, std::vector<Consequence>& out) {
  Json::Array jobs;
  for (const auto& [id, one] : taken.jobs) {
    jobs.push_back(affected_job(id, one.job.state, one.worker_key));
  }
  if (const std::uint64_t count = jobs.size(); count != 0) {
    out.push_back(model::consequence_of(
        "jobs_recovered", model::Bound::exact, count,
        model::count_of(count, "job") + " will be taken from " + taken.from, std::move(jobs)));
  }
  if (const std::uint64_t count = left.size(); count != 0) {
    out.push_back(model::consequence_of("follow_up", model::Bound::exact, count,
                                        "only the backup keeps its version of " +
                                            model::count_of(count, "job") +
                                            ", because the queue has another with the same id",
                                        std::move(left)));
  }
  if (const std::uint64_t count = schedules.size(); count != 0) {
    out.push_back(model::consequence_of(
        "follow_up", model::Bound::exact, count,
        base::format(
            "the backup differs in {} ('{}'); cancel any that it has cancelled, and to take one, "
            "run `varve job reschedule STORE ID --from {}`",
            model::count_of(count, "schedule"), base::join(schedules, "', '"),
            base::shell_word(taken.from)),
        Json::Array(schedules.begin(), schedules.end())));
  }
}

// A pause or a limit that the rollback has undone is known only to the backup.
void state_other_policies(const Snapshot& queue, const Snapshot& backup,
                          std::vector<Consequence>& out) {
  Json::Array settings;
  std::set<std::string> queues;
  for (const model::IntentChange& change : intent_rules().compare(*backup.root, *queue.root)) {
    if (change.kind == model::IntentChange::Kind::policies_unknown) {
      out.push_back(model::consequence_of(
          "follow_up", model::Bound::exact, 1,
          "the backup's policies cannot be compared, and are not taken; check `varve "
          "job policy`"));
      return;
    }
    queues.insert(change.name);
    settings.emplace_back(base::format("{}: {} is {}, and {} in the backup", change.name,
                                       change.setting, change.now.text(), change.restored.text()));
  }
  if (const std::uint64_t count = settings.size(); count != 0) {
    QueuePolicies saved = read_policies(*backup.root).value_or(QueuePolicies());
    std::vector<std::string> commands;
    for (const std::string& name : queues) {
      commands.push_back(commands_for_policy(name, saved[name]));
    }
    out.push_back(model::consequence_of(
        "follow_up", model::Bound::exact, count,
        base::format(
            "the backup's policies differ in {}, which --list names; to take them, run `{}`",
            model::count_of(count, "setting"), base::join(commands, " && ")),
        std::move(settings)));
  }
}

}  // namespace

Result<OtherJobs> join_other_jobs(io::FileSystem& files, const Snapshot& snapshot,
                                  const std::string& backup, const ExamineRequest& reading,
                                  Examination& found, BackupJobs& taken) {
  if (found.first || !snapshot.v2->manifest) {
    return fail(ErrorCode::damaged, "repair",
                "the queue is not intact; repair it without --jobs-from first", snapshot.path);
  }
  VARVE_ASSIGN(const Snapshot copy, take_snapshot(files, backup, k_no_limit));
  if (!copy.v2) {
    return fail(ErrorCode::invalid_argument, "usage",
                "jobs can be taken only from a Store v2; `varve convert` makes one", backup);
  }
  VARVE_ASSIGN(const Examination saved, examine(copy, reading));
  if (saved.newer) {
    return needs_later_release(*saved.newer, backup);
  }
  if (!saved.has_all_jobs()) {
    return fail(ErrorCode::damaged, "backup-damaged", "the backup is damaged; name another one",
                backup);
  }
  OtherJobs out;
  VARVE_ASSIGN(out.holds, read_holds(*snapshot.root));
  const Manifest& manifest = *snapshot.v2->manifest;
  std::set<Id> needed = needed_predecessors(found.jobs, manifest);
  needed.merge(needed_predecessors(saved.jobs, manifest));
  AffectedJobs affected;
  const auto hold = [&](const Job& job, const JobTable& table) {
    out.holds[job.id] = job.inserted_at;
    affected.add(JobFate::may_run_again, job.id, job.state, table.text(job.worker));
  };
  std::vector<std::uint32_t> wanted;
  Json::Array left;
  for (const std::uint32_t index : saved.jobs.sorted()) {
    const Job& job = saved.jobs.jobs()[index];
    const Job* const own = found.jobs.find(job.id);
    const Joining joining = joining_of(job, own, manifest, needed);
    if (joining != Joining::take && own != nullptr &&
        (own->inserted_at != job.inserted_at || own->revision < job.revision)) {
      left.push_back(affected_job(job.id, job.state, saved.jobs.text(job.worker)));
    }
    if (joining == Joining::hold_own && !is_on_hold(out.holds, *own)) {
      hold(*own, found.jobs);
    } else if (joining == Joining::take) {
      wanted.push_back(index);
      if (!is_terminal(job.state)) {
        hold(job, saved.jobs);
      }
    }
  }
  // Without a job to take, nothing shows a rollback.
  if (!wanted.empty()) {
    for (const std::uint32_t index : jobs_of_both_histories(snapshot, found, copy, saved)) {
      const Job& job = found.jobs.jobs()[index];
      const Job* const other = saved.jobs.find(job.id);
      const bool is_replaced =
          other != nullptr && joining_of(*other, &job, manifest, needed) == Joining::take;
      if (!is_replaced && !is_on_hold(out.holds, job)) {
        hold(job, found.jobs);
      }
    }
  }
  taken.from = backup;
  const auto take = [&](std::uint32_t index, const JobValues& values) -> Result<bool> {
    const Job& job = saved.jobs.jobs()[index];
    forget_job(job.id, found);
    taken.jobs.emplace(job.id, backup_job_of(saved, index, values));
    return true;
  };
  VARVE_TRY(for_each_job(copy, saved, wanted, take));
  add_backup_jobs(taken, found);
  if (!wanted.empty() || affected.may_repeat_jobs()) {
    affected.hold_dependents(found.jobs, out.holds);
  }
  out.consequences = std::move(affected).consequences(true);
  state_joined_jobs(taken, std::move(left),
                    differing_schedules(saved.epoch.schedules(), found.epoch.schedules()),
                    out.consequences);
  state_other_policies(snapshot, copy, out.consequences);
  return out;
}

}  // namespace varve::tay
