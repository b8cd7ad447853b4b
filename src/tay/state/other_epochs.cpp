// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/state/other_epochs.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "tay/read/window.hpp"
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

std::optional<Manifest> manifest_of(const io::Directory& epoch) {
  Snapshot read;
  Manifest manifest;
  if (!read_marker(epoch, k_manifest_name, {}, k_max_manifest_bytes, read) ||
      decode_manifest(read.markers.front().bytes, manifest)) {
    return std::nullopt;
  }
  return manifest;
}

// The engine removes the manifest of an older epoch that it keeps for an index.
bool may_be_later(const io::Directory& epochs, const std::string& name, const Manifest& current) {
  const auto epoch = epochs.open_directory(name);
  const auto manifest = epoch ? manifest_of(**epoch) : std::nullopt;
  return manifest && manifest->epoch_id != current.source_epoch_id &&
         (manifest->source_epoch_id == current.epoch_id ||
          manifest->captured_at > current.captured_at);
}

struct WalkedEpoch {
  std::unique_ptr<io::Directory> epoch;
  std::unique_ptr<io::Directory> directory;  // of its segments
  std::vector<Segment> segments;             // empty if none has more than a header
  bool intact = true;
};

Result<WalkedEpoch> walk_epoch(const io::Directory& epochs, const std::string& name,
                               const Id& store_id) {
  WalkedEpoch out;
  VARVE_ASSIGN(out.epoch, epochs.open_directory(name));
  VARVE_ASSIGN(out.directory, out.epoch->open_directory(k_segments_name));
  VARVE_ASSIGN(auto entries, out.directory->list());
  Listing listing;
  judge_segments(std::move(entries), k_no_limit, listing);
  out.segments = segments_of(listing);
  if (std::ranges::all_of(out.segments,
                          [](const Segment& s) { return s.bytes() <= k_header_bytes; })) {
    out.segments.clear();
    return out;
  }
  LogPassOptions pass;
  pass.policy = Policy::report;
  pass.live = true;
  pass.store_id = store_id;
  VARVE_ASSIGN(const LogPassResult walked, run_log_pass(*out.directory, out.segments, pass));
  out.intact = walked.refusals.empty();
  return out;
}

// Of the `count` records up to the sequence `last`, without what differs between epochs.
Result<base::Sha256> digest_of_records(const WalkedEpoch& epoch, std::uint64_t last,
                                       std::uint64_t count, const EventBudget& budget) {
  base::Sha256Stream digest;
  const auto add = [&](const RecordHeader& header, std::uint64_t, ByteSpan payload) {
    if (header.sequence <= last && last - header.sequence < count) {
      Bytes copy(payload.begin(), payload.end());
      if (is_schedule_record(header) && !check_value(copy, budget)) {
        set_schedule_revision(copy, 0);
      }
      copy.push_back(std::byte{header.type});
      digest.update(copy);
    }
    return true;
  };
  Bytes bytes;
  for (const Segment& segment : epoch.segments) {
    VARVE_ASSIGN(const auto file, open_listed(*epoch.directory, segment.name));
    for (const LogRun& run : segment.runs) {
      VARVE_TRY(read_run(*file, run, bytes));
      for_each_record(bytes, run.begin, add);
    }
  }
  return digest.digest();
}

Result<bool> is_obsolete_epoch(const io::Directory& epochs, const std::string& name, const Id& id,
                               const CurrentEpoch& current, const Budgets& budgets) {
  const Id& store_id = current.manifest.store_id;
  VARVE_ASSIGN(const WalkedEpoch other, walk_epoch(epochs, name, store_id));
  if (other.segments.empty()) {
    return true;
  }
  const std::uint64_t last =
      std::ranges::max(other.segments, {}, &Segment::last_sequence).last_sequence;
  if (id == current.manifest.source_epoch_id) {
    return last <= current.manifest.source_frontier;
  }
  const auto manifest = manifest_of(*other.epoch);
  if (!other.intact || !manifest || manifest->source_epoch_id != current.manifest.epoch_id ||
      manifest->source_frontier > current.records) {
    return false;
  }
  if (last >= manifest->tail_first_sequence) {
    const std::uint64_t count = last - manifest->tail_first_sequence + 1;
    const auto source = walk_epoch(epochs, epoch_name(current.manifest.epoch_id), store_id);
    VARVE_ASSIGN(const base::Sha256 tail, digest_of_records(other, last, count, budgets.event));
    if (!source ||
        digest_of_records(*source, manifest->source_frontier, count, budgets.event) != tail) {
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
