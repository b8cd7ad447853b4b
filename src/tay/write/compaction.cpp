// SPDX-License-Identifier: MIT OR Apache-2.0
// Compaction of a Store v2 by its writer (section 21).
//
//   step                               after a failure or crash
//   1. remove abandoned candidates     the old epoch is current
//   2. write and verify a new epoch    the old epoch is current; the writer continues in it
//   3. stage CURRENT                   the same
//   4. replace CURRENT, sync the root  either epoch is current; the writer is poisoned
//   5. remove all other epochs         the new epoch is current; the next compaction finishes this
//
// The old epoch is not sealed or otherwise changed, so a full disk cannot tear it.
#include <algorithm>
#include <cassert>
#include <utility>

#include "engine/tree_walk.hpp"
#include "tay/write/epoch_writer.hpp"

namespace varve::tay {

namespace {

template <class Predicate>
void remove_epochs_if(io::Directory& epochs, Predicate is_obsolete) {
  for (const auto& entry : epochs.list().value_or(std::vector<io::DirectoryEntry>())) {
    if (is_obsolete(entry)) {
      remove_epoch(epochs, entry.name);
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
  remove_epochs_if(*epochs, is_candidate);

  Manifest next;
  next.store_id = manifest_->store_id;
  next.source_epoch_id = manifest_->epoch_id;
  // With a frontier of 0 the engine would take the store for a new one and ignore its retention.
  next.source_frontier =
      written_sequence_ == 1 ? manifest_->source_frontier : written_sequence_ - 1;
  set_retention(next, retention.value_or(retention_of(*manifest_)));
  VARVE_ASSIGN(NewEpoch made, write_epoch(*epochs, std::move(next), jobs, state, options_,
                                          {owner_.segments(), name_}));
  Bytes current;
  encode_current(made.current, current);
  auto staged =
      stage_root_file(owner_.root(), k_current_stage_prefix, current, *options_.environment,
                      {&owner_.root(), std::string(k_current_name)});
  if (!staged) {
    remove_epoch(*epochs, epoch_name(made.current.epoch_id));
    return std::unexpected(std::move(staged).error());
  }
  VARVE_TRY(guarded([&] { return enter_epoch(*staged, made.facts); }));
  remove_epochs_if(*epochs, [&made](const io::DirectoryEntry& entry) {
    const std::optional<Id> id = epoch_id_of(entry);
    return id && *id != made.current.epoch_id;
  });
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
