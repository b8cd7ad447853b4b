// SPDX-License-Identifier: MIT OR Apache-2.0
// Compaction of a Store v2 by its writer (section 21).
//
//   step                               after a failure or crash
//   1. remove obsolete epochs          the old epoch is current
//   2. write and verify a new epoch    the old epoch is current; the writer continues in it
//   3. stage CURRENT                   the same
//   4. replace CURRENT, sync the root  either epoch is current; the writer is poisoned
//   5. remove the old epoch            the new epoch is current; the next compaction finishes this
//
// The old epoch is not sealed or otherwise changed, so a full disk cannot tear it. Any other epoch
// with records of its own stays (state/other_epochs.hpp).
#include <cassert>
#include <tuple>
#include <utility>

#include "base/interrupt.hpp"
#include "engine/safe_change.hpp"
#include "engine/tree_walk.hpp"
#include "tay/state/other_epochs.hpp"
#include "tay/write/epoch_writer.hpp"

namespace varve::tay {

namespace {

// Those of compactions that were killed.
void remove_staged_pointers(io::Directory& root) {
  for (const auto& entry : root.list().value_or(std::vector<io::DirectoryEntry>())) {
    if (entry.name.starts_with(k_current_stage_prefix) && entry.name.ends_with(k_stage_suffix)) {
      std::ignore = root.remove_file(entry.name);
    }
  }
}

}  // namespace

std::unexpected<Error> needs_store_v2(const std::string& path) {
  return fail(ErrorCode::unsupported, "not_offered",
              "a Store v1 cannot be compacted; `varve convert` copies it into a Store v2", path);
}

Result<NewEpoch> LogWriter::compact(const JobTable& jobs, const EpochState& state,
                                    std::optional<std::chrono::minutes> retention) {
  if (!manifest_) {
    return needs_store_v2(owner_.path());
  }
  VARVE_TRY(commit());
  VARVE_TRY(owner_.check());
  VARVE_ASSIGN(const auto epochs, owner_.root().open_directory(k_epochs_name));
  VARVE_ASSIGN(
      const OtherEpochs others,
      judge_other_epochs(*epochs, {*manifest_, jobs, written_sequence_ - 1}, options_.budgets));
  // CURRENT is durable since activation, and these may be what fills the disk.
  for (const std::string& name : others.obsolete) {
    remove_epoch(*epochs, name);
  }

  Manifest next;
  next.store_id = manifest_->store_id;
  next.source_epoch_id = manifest_->epoch_id;
  // With a frontier of 0 the engine would take the store for a new one and ignore its retention.
  next.source_frontier =
      written_sequence_ == 1 ? manifest_->source_frontier : written_sequence_ - 1;
  set_retention(next, retention.value_or(retention_of(*manifest_)));
  NewEpoch made;
  std::optional<io::StagedFile> staged;
  std::optional<base::Interruptible> never;
  model::SafeChange change;
  change.check = [&]() -> Result<std::vector<model::Removal>> {
    std::vector<model::Removal> old;
    for (const std::string& name : others.indexed) {
      old.push_back({name});
    }
    old.push_back({epoch_name(manifest_->epoch_id)});
    return old;
  };
  change.build = [&]() -> Result<void> {  // write_epoch() verifies what it writes
    VARVE_ASSIGN(made, write_epoch(*epochs, std::move(next), jobs, state, options_,
                                   {owner_.segments(), name_}));
    never.emplace(false);
    Bytes current;
    encode_current(made.current, current);
    VARVE_ASSIGN(
        io::StagedFile file,
        stage_root_file(owner_.root(), k_current_stage_prefix, current, *options_.environment,
                        {&owner_.root(), std::string(k_current_name)}));
    staged.emplace(std::move(file));
    return {};
  };
  change.discard = [&] {
    if (!is_zero(made.current.epoch_id)) {
      remove_epoch(*epochs, epoch_name(made.current.epoch_id));
    }
  };
  change.swap = [&] { return guarded([&] { return enter_epoch(*staged, made.facts); }); };
  change.remove = [&](const model::Removal& old) -> Result<void> {
    remove_epoch(*epochs, old.file);
    return {};
  };
  VARVE_TRY(model::apply_change(change, false));
  remove_staged_pointers(owner_.root());
  return made;
}

Result<void> LogWriter::enter_epoch(io::StagedFile& current, const PhysicalFacts& facts) {
  assert(facts.manifest && waiting_.empty());
  const Segment& tail = facts.segments.back();
  VARVE_ASSIGN(auto segments,
               model::open_directory_below(owner_.root(),
                                           epoch_path(facts.manifest->epoch_id) + "/segments"));
  VARVE_ASSIGN(auto file, segments->open_file(tail.name, io::OpenMode::read_write));
  VARVE_ASSIGN(const io::FileIdentity identity, current.file().identity());
  VARVE_TRY(owner_.check());
  VARVE_TRY(current.publish(k_current_name, io::Replace::yes));
  owner_.hold_epoch(std::move(segments), facts.segments_prefix, identity);
  VARVE_TRY(adopt(std::move(file), tail));
  manifest_ = facts.manifest;
  unsynced_ = false;
  earlier_bytes_ = facts.segment_bytes() - size_;
  written_sequence_ = facts.totals.next_sequence;
  plan_from_here();
  return check_place(size_);
}

std::uint64_t LogWriter::base_bytes() const {
  std::uint64_t total = 0;
  if (manifest_) {
    for (const BaseSegment& segment : manifest_->base_segments) {
      total += segment.bytes;
    }
  }
  return total;
}

}  // namespace varve::tay
