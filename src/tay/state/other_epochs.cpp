// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/state/other_epochs.hpp"

#include <algorithm>
#include <cerrno>

#include "tay/read/unnamed_epochs.hpp"
#include "tay/state/replay.hpp"
#include "tay/state/v2_judge.hpp"

namespace varve::tay {

namespace {

// Whether the walked base of `manifest` has only jobs that `current` has in the same or a later
// revision.
Result<bool> base_is_covered(const io::Directory& directory, const std::vector<Segment>& segments,
                             const Manifest& manifest, const JobTable& current,
                             const Budgets& budgets) {
  JobTable jobs;
  EpochState state;
  EpochPlan plan;
  plan.store_id = manifest.store_id;
  plan.base_segments = manifest.base_segments.size();
  plan.availability_frontier = manifest.availability_frontier;
  V2Judge judge(jobs, state, budgets.event, plan);
  ReplayOptions options;
  options.v2 = &judge;
  options.budgets = budgets;
  VARVE_ASSIGN(const auto refusals, replay(directory, segments, options, jobs));
  for (std::uint32_t index = 0; index < jobs.size(); ++index) {
    const Job& job = jobs.jobs()[index];
    const Job* const live = current.find(job.id);
    if (live == nullptr || live->revision < job.revision) {
      return false;
    }
  }
  return refusals.empty();
}

// The engine removes the manifest of an older epoch that it keeps for an index.
bool may_be_later(const io::Directory& epochs, const std::string& name, const Manifest& current) {
  const auto epoch = epochs.open_directory(name);
  const auto manifest = epoch ? manifest_of(**epoch) : std::nullopt;
  return manifest && manifest->epoch_id != current.source_epoch_id &&
         (manifest->source_epoch_id == current.epoch_id ||
          manifest->captured_at > current.captured_at);
}

Result<bool> is_obsolete_epoch(const io::Directory& epochs, const std::string& name, const Id& id,
                               const CurrentEpoch& current, const Budgets& budgets) {
  const Id& store_id = current.manifest.store_id;
  VARVE_ASSIGN(const WalkedEpoch other, walk_epoch(epochs, name, store_id));
  if (other.segments.empty()) {
    return true;
  }
  const std::uint64_t last = other.last_sequence();
  if (id == current.manifest.source_epoch_id) {
    return last <= current.manifest.source_frontier;
  }
  const auto manifest = manifest_of(*other.epoch);
  if (!other.intact || !manifest || manifest->source_epoch_id != current.manifest.epoch_id ||
      manifest->source_frontier > current.records) {
    return false;
  }
  if (last >= manifest->tail_first_sequence) {
    const auto source = walk_epoch(epochs, epoch_name(current.manifest.epoch_id), store_id);
    if (!source) {
      return false;
    }
    VARVE_ASSIGN(const bool is_copied, is_tail_copied(other, *manifest, *source, budgets.event));
    if (!is_copied) {
      return false;
    }
  }
  // A restored epoch that was written to since can be as long again, with other jobs.
  return base_is_covered(*other.directory, other.segments, *manifest, current.jobs, budgets);
}

}  // namespace

Result<OtherEpochs> judge_other_epochs(const io::Directory& epochs, const CurrentEpoch& current,
                                       const Budgets& budgets) {
  VARVE_ASSIGN(auto entries, epochs.list());
  std::ranges::sort(entries, {}, &io::DirectoryEntry::name);
  OtherEpochs out;
  for (const io::DirectoryEntry& entry : entries) {
    const std::optional<Id> id = epoch_id_of(entry);
    if (is_candidate(entry)) {
      out.obsolete.push_back(entry.name);
    } else if (id && *id != current.manifest.epoch_id) {
      if (!current.manifest.recovery_index.empty() &&
          !may_be_later(epochs, entry.name, current.manifest)) {
        out.indexed.push_back(entry.name);
        continue;
      }
      const auto obsolete = is_obsolete_epoch(epochs, entry.name, *id, current, budgets);
      // What has vanished was being removed.
      const bool goes = obsolete ? *obsolete : obsolete.error().system_errno == ENOENT;
      (goes ? out.obsolete : out.kept).push_back(entry.name);
    }
  }
  if (!out.kept.empty()) {  // their indexes may point into the same epochs
    out.kept.insert(out.kept.end(), out.indexed.begin(), out.indexed.end());
    out.indexed.clear();
  }
  return out;
}

Finding kept_epoch_finding(const std::string& name) {
  Finding finding;
  finding.severity = Severity::warning;
  finding.code = "orphan-epoch";
  finding.file = std::string(k_epochs_name) + '/' + name;
  finding.unit = "epoch";
  finding.message =
      "CURRENT does not name this epoch, but it has records that the current one may lack, as "
      "after an older backup was copied over the store; compaction keeps it until you remove it";
  return finding;
}

}  // namespace varve::tay
