// SPDX-License-Identifier: MIT OR Apache-2.0
// `backup`: the cold copy of section 17, or a copy beside a running owner. It takes no lock. If an
// owner starts writing during a cold copy, the next attempt treats the store as live.
#include <algorithm>
#include <utility>

#include "engine/backup/catalogue_check.hpp"
#include "engine/backup/continuation.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/backup/succession.hpp"
#include "model/repair_advice.hpp"
#include "tay/admin/lost_settings.hpp"
#include "tay/codec/entries.hpp"
#include "tay/commands/append.hpp"
#include "tay/format_options.hpp"
#include "tay/read/examine.hpp"
#include "tay/read/refusal.hpp"
#include "tay/read/snapshot.hpp"
#include "tay/read/v2_root.hpp"
#include "tay/write/epoch_writer.hpp"

namespace varve::tay {

namespace {

// STORE comes last, and before it what says which epoch is the truth. The second copy of the terms
// comes first, as for any reader, or the file itself would seem to have lost the newest entries.
int rank(const model::CopyMember& member) {
  if (member.path == k_terms_copy_name) {
    return -1;
  }
  return member.path == k_store_name ? 2 : member.path == k_current_name ? 1 : 0;
}

bool is_staging_name(std::string_view name) {
  return name.starts_with(".tay-") && name.ends_with(k_stage_suffix);
}

// The directories of segments and epochs with their contents, and the format's files in the root.
bool is_history(std::string_view path) {
  const std::string_view top = path.substr(0, path.find('/'));
  if (top == k_segments_name && top != path) {
    return segment_id_of(path.substr(top.size() + 1)).has_value();
  }
  return top == k_segments_name || top == k_epochs_name || path == k_store_name ||
         path == k_store_v2_name || path == k_current_name || path == k_adoption_name;
}

// `busy`: the owner is writing. `has_history`: add_what_is_whole() has added the history and the
// lock.
Result<void> add_tree(io::FileSystem& files, const std::string& path, bool busy, bool has_history,
                      model::CopyRequest& out) {
  using model::Treatment;
  const auto rule = [busy, has_history](const model::TreeEntry& entry) -> Treatment {
    const bool is_own = is_history(entry.path) || entry.path == k_lock_name;
    if ((is_own && has_history) || (entry.path == k_durable_end_name && entry.is_file())) {
      return {Treatment::handled};
    }
    if ((busy && is_staging_name(entry.name)) || (!is_own && is_side_stage(entry.path))) {
      return {Treatment::leave, "temporary"};
    }
    return {is_own ? Treatment::member : Treatment::foreign};
  };
  VARVE_ASSIGN(const auto root, files.open_directory(path));
  VARVE_ASSIGN(auto survey, model::survey_tree(*root, rule, model::Unreadable::fail));
  out.add(std::move(survey));
  std::ranges::stable_sort(out.members, {}, rank);
  if (!out.left_behind.empty()) {
    out.detail.set("not_copied", std::uint64_t{out.left_behind.size()});
  }
  return {};
}

// The note as it was before the log was listed, so that the copy has every record up to it unless
// the store has lost some.
void add_durable_end(const DurableEnd& noted, model::CopyRequest& out) {
  Bytes bytes;
  encode_durable_end(noted, 0, bytes);
  out.members.push_back({std::string(k_durable_end_name), bytes.size(),
                         std::string(base::as_text(bytes)), std::nullopt});
}

void warn_of_copied_damage(model::CopyRequest& out) {
  out.detail.set("warning", "the store is damaged, and was copied as it is; run `" +
                                model::repair_command(out.source_path) + '`');
}

// While its owner goes on writing: the units that are whole now, and a damaged segment as it is.
// Adds nothing and returns false if the damage leaves in doubt which files are the history.
Result<bool> add_what_is_whole(io::FileSystem& files, const std::string& path, unsigned threads,
                               model::CopyRequest& out) {
  VARVE_ASSIGN(Snapshot snapshot, take_pinned_snapshot(files, path, k_entry_limit));
  if (!snapshot.store_id || !snapshot.problems.empty()) {
    if (snapshot.problems.empty() || !std::ranges::all_of(snapshot.problems, &Refusal::is_newer)) {
      warn_of_copied_damage(out);
    }
    return false;
  }
  LogPassOptions options = reading_options(snapshot, {}, threads);
  options.writer_present = true;
  VARVE_ASSIGN(const LogPassResult pass,
               run_log_pass(*snapshot.segments_directory, snapshot.segments, options));
  const bool is_damaged = std::ranges::any_of(pass.refusals, [](const Refusal& refusal) {
    return refusal.kind != RefusalKind::incomplete_tail && !refusal.is_newer;
  });
  const bool has_newer = std::ranges::any_of(pass.refusals, &Refusal::is_newer);
  if (is_damaged) {
    warn_of_copied_damage(out);
  }
  if (snapshot.v2) {
    for (const auto& [file, identity] : snapshot.v2->index_files) {
      out.members.push_back({file, identity.size_bytes, std::nullopt, identity});
    }
    for (const auto* names : {&snapshot.listing.ignored, &snapshot.listing.staging}) {
      for (const std::string& name : *names) {
        if (is_history(name)) {  // the owner is building or deleting it
          out.left_behind.push_back({name, "temporary"});
        }
      }
    }
  }
  if (snapshot.listing.lock) {
    out.members.push_back({std::string(k_lock_name), 0, std::nullopt, *snapshot.listing.lock});
  }
  for (const Segment& segment : snapshot.segments) {
    // Cut after its last intact unit, a damaged segment could pass for a clean one.
    const std::uint64_t length = is_damaged || has_newer ? segment.bytes() : segment.end;
    out.members.push_back(
        {snapshot.segments_prefix + segment.name, length, std::nullopt, segment.identity});
  }
  for (model::CopyMember& member : out.members) {
    member.read_from(snapshot.pins->find(member.path));
  }
  // From memory: a compaction may replace CURRENT at any moment.
  for (const Snapshot::Marker& marker : snapshot.markers) {
    out.members.push_back(
        {marker.name, marker.bytes.size(), std::string(base::as_text(marker.bytes)), std::nullopt});
  }
  out.detail.set("records", pass.totals.intact);
  return true;
}

Result<WriteReport> backup_once(io::FileSystem& files, const std::string& path,
                                const std::string& target, const WriteRequest& request,
                                bool expects_owner) {
  static constexpr model::Growth k_by_appending;
  model::CopyRequest copy;
  copy.format = "tay";
  copy.growth = &k_by_appending;
  copy.entries = k_entries;
  copy.source_path = path;
  copy.source_directory = path;
  copy.store_name = model::copy_name(path);
  copy.target = target;
  const auto snapshot = take_snapshot(files, path, k_entry_limit);
  if (snapshot && snapshot->only_a_part) {
    return std::unexpected(*snapshot->only_a_part);
  }
  const bool busy = expects_owner || (snapshot && snapshot->lock_held);
  copy.detail.set("lock", busy                                 ? "busy"
                          : snapshot && snapshot->lock_missing ? "existing_root_or_lock_missing"
                                                               : "free");
  if (snapshot && snapshot->durable_end) {
    add_durable_end(*snapshot->durable_end, copy);
  }
  bool has_history = false;
  if (busy) {
    VARVE_ASSIGN(has_history, add_what_is_whole(files, path, request.threads, copy));
  }
  VARVE_TRY(add_tree(files, path, busy, has_history, copy));
  if (!busy) {
    copy.confirm = model::confirm_idle(files, copy);
  }
  VARVE_ASSIGN(WriteReport report, model::copy_with_catalogue(files, copy, request));
  if (const Json* const warning = copy.detail.find("warning")) {
    report.detail.set("warning", *warning);
  }
  return report;
}

struct CopiedJobs {
  JobTable jobs;
  Schedules schedules;
  std::optional<Manifest> manifest;
  bool intact = false;
  bool is_only_newer = false;
};

Result<CopiedJobs> jobs_of_copy(const model::CopyPair& pair, const std::string& path) {
  VARVE_ASSIGN(const Snapshot snapshot, take_pinned_snapshot(pair.files, path, k_no_limit));
  VARVE_ASSIGN(const ReadBudgets allowed, read_budgets(pair.options.options));
  VARVE_ASSIGN(Examination found,
               examine(snapshot, {.threads = pair.options.threads, .budgets = allowed.budgets}));
  return CopiedJobs{
      std::move(found.jobs), found.epoch.schedules(),
      snapshot.v2 ? snapshot.v2->manifest : std::nullopt, found.has_all_jobs(),
      found.newer && (!found.first_fault || found.first_fault->verdict == Verdict::torn)};
}

}  // namespace

Result<model::Succession> compare_copies(const model::CopyPair& pair) {
  VARVE_ASSIGN(const CopiedJobs then, jobs_of_copy(pair, pair.earlier));
  VARVE_ASSIGN(const CopiedJobs now, jobs_of_copy(pair, pair.later));
  if (now.is_only_newer) {  // its other records may account for any job
    return model::Succession::undecided;
  }
  if (!now.intact) {
    return fail(ErrorCode::damaged, "backup-damaged", "a later backup is damaged", pair.later);
  }
  // Only a repair loses one, and `varve job reschedule` needs this copy then.
  if (pair.replaced && !schedules_only_in(then.schedules, now.schedules).empty()) {
    return model::Succession::lost;
  }
  std::uint64_t latest_ms = 0;  // a job that had not ended by then ended later
  for (std::size_t i = 0; i < then.jobs.size(); ++i) {
    latest_ms = std::max(latest_ms, then.jobs.jobs()[i].inserted_at);
  }
  // The retention may have been the earlier one for a part of the time.
  std::optional<Manifest> by_old_retention = then.manifest;
  if (by_old_retention && now.manifest) {
    by_old_retention->captured_at = now.manifest->captured_at;
  }
  const std::set<Id> needed =
      now.manifest ? needed_predecessors(now.jobs, *now.manifest) : std::set<Id>();
  // A damaged copy may have events that its replay did not reach.
  auto worst = then.intact ? model::Succession::contained : model::Succession::undecided;
  for (std::size_t i = 0; i < then.jobs.size(); ++i) {
    Job job = then.jobs.jobs()[i];
    const Job* const later = now.jobs.find(job.id);
    // A conversion from Store v1 counts the revisions again.
    if (later != nullptr && (!then.manifest || later->revision >= job.revision)) {
      continue;
    }
    if (!is_terminal(job.state)) {
      job.state = JobState::completed;
      job.terminal_at = latest_ms;
    }
    if (!now.manifest || needed.contains(job.id) ||
        !(has_expired(job, *now.manifest) ||
          (by_old_retention && has_expired(job, *by_old_retention)))) {
      return model::Succession::lost;
    }
    worst = model::Succession::undecided;
  }
  return worst;
}

Result<WriteReport> backup_store(io::FileSystem& files, const std::string& path,
                                 const std::string& target, const WriteRequest& request) {
  bool retried = false;
  return model::retry_while_changing(
      [&] { return backup_once(files, path, target, request, std::exchange(retried, true)); });
}

// A writer only adds bytes to a segment. History is removed or replaced only by a compaction, after
// which the live segments are in a directory that the catalogue does not list. Older epochs may be
// removed at any later time.
Result<void> explain_backup_differences(model::ChangedBackup& backup) {
  using model::Difference;
  VARVE_ASSIGN(const Snapshot now, take_snapshot(backup.files, backup.path, k_no_limit));
  const auto is_live_segment = [&](const std::string& path) {
    return path.starts_with(now.segments_prefix) &&
           segment_id_of(std::string_view(path).substr(now.segments_prefix.size())).has_value();
  };
  const auto listed_segments = static_cast<std::size_t>(
      std::ranges::count_if(backup.catalogue.files, is_live_segment, &model::ListedFile::path));
  const bool compacted = listed_segments == 0 && !now.segments.empty();
  const auto is_appended_to = [&](const Difference& difference) {
    return difference.kind == Difference::extended && is_live_segment(difference.listed.path);
  };
  const auto is_in_older_epoch = [&](const std::string& path) {
    return now.version == 2 && path.starts_with(k_epochs_name) &&
           !path.starts_with(io::split_path(now.segments_prefix).parent);
  };
  const bool written = now.segments.size() > listed_segments ||
                       std::ranges::any_of(backup.differences, is_appended_to);
  for (Difference& difference : backup.differences) {
    const std::string& path = difference.listed.path;
    const bool removed = difference.kind == Difference::missing;
    if (removed && is_staging_name(io::split_path(path).name)) {
      difference.by_writer = true;
    } else if (is_history(path) && !(removed && is_in_older_epoch(path))) {
      difference.by_writer = compacted || is_appended_to(difference);
    } else {
      difference.by_writer = written;
    }
  }
  return {};
}

}  // namespace varve::tay
