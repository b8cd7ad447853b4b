// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/read/unnamed_epochs.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "tay/payload/schema2.hpp"
#include "tay/payload/value.hpp"
#include "tay/read/log_pass.hpp"
#include "tay/read/window.hpp"
#include "tay/state/replay.hpp"

namespace varve::tay {

namespace {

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

bool has_empty_tail(const io::Directory& epoch, const Manifest& manifest) {
  const auto segments = epoch.open_directory(k_segments_name);
  if (!segments) {
    return false;
  }
  const auto tail = (*segments)->identity_of(segment_name(manifest.tail_segment_id));
  return tail && tail->size_bytes == k_header_bytes &&
         !(*segments)->identity_of(segment_name(manifest.tail_segment_id + 1));
}

// A compaction removes its source's manifest, and then its segments. Either step can fail.
bool is_partly_removed(const Result<WalkedEpoch>& source, std::uint64_t frontier) {
  if (!source) {
    return source.error().system_errno == ENOENT;
  }
  const auto manifest = source->epoch->identity_of(k_manifest_name);
  return !manifest && manifest.error().system_errno == ENOENT &&
         source->last_sequence() <= frontier;
}

// If the epoch `id` was compacted from another of the `ids`: the one of these two that adds nothing
// to the other. Unset if both may have records of their own.
std::optional<Id> redundant_epoch(const io::Directory& epochs, const Id& id,
                                  const std::vector<Id>& ids, DamagedEpochs damaged) {
  const auto epoch = epochs.open_directory(epoch_name(id));
  const auto manifest = epoch ? manifest_of(**epoch) : std::nullopt;
  if (!manifest || !manifest->source_epoch_id ||
      std::ranges::count(ids, *manifest->source_epoch_id) == 0) {
    return std::nullopt;
  }
  const auto source =
      walk_epoch(epochs, epoch_name(*manifest->source_epoch_id), manifest->store_id);
  if (is_partly_removed(source, manifest->source_frontier)) {
    return manifest->source_epoch_id;
  }
  if (has_empty_tail(**epoch, *manifest)) {
    return id;
  }
  const auto compacted = walk_epoch(epochs, epoch_name(id), manifest->store_id);
  if (!source || !compacted) {
    return std::nullopt;
  }
  const bool ignores_damage = damaged == DamagedEpochs::count_by_intact_records;
  if ((compacted->intact || ignores_damage) &&
      is_tail_copied(*compacted, *manifest, *source, {}).value_or(false)) {
    return id;
  }
  if ((source->intact || ignores_damage) && source->last_sequence() <= manifest->source_frontier) {
    return manifest->source_epoch_id;
  }
  if (ignores_damage && compacted->last_sequence() < manifest->tail_first_sequence) {
    return id;
  }
  return std::nullopt;
}

}  // namespace

std::optional<Manifest> manifest_of(const io::Directory& epoch) {
  Snapshot read;
  Manifest manifest;
  if (!read_marker(epoch, k_manifest_name, {}, k_max_manifest_bytes, read) ||
      decode_manifest(read.markers.front().bytes, manifest)) {
    return std::nullopt;
  }
  return manifest;
}

std::uint64_t WalkedEpoch::last_sequence() const {
  return segments.empty() ? 0
                          : std::ranges::max(segments, {}, &Segment::last_sequence).last_sequence;
}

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

Result<bool> is_tail_copied(const WalkedEpoch& compacted, const Manifest& manifest,
                            const WalkedEpoch& source, const EventBudget& budget) {
  const std::uint64_t last = compacted.last_sequence();
  if (last < manifest.tail_first_sequence) {
    return false;
  }
  const std::uint64_t count = last - manifest.tail_first_sequence + 1;
  VARVE_ASSIGN(const base::Sha256 tail, digest_of_records(compacted, last, count, budget));
  return digest_of_records(source, manifest.source_frontier, count, budget) == tail;
}

Id identify_epoch(const Snapshot& snapshot, const io::Directory& epochs,
                  const std::vector<io::DirectoryEntry>& entries, DamagedEpochs damaged) {
  const Snapshot::Marker* const current = snapshot.marker(k_current_name);
  const auto mentions = [current](ByteSpan part) {
    return current != nullptr && !std::ranges::search(current->bytes, part).empty();
  };
  std::vector<Id> ids;
  for (const io::DirectoryEntry& entry : entries) {
    const std::optional<Id> id = epoch_id_of(entry);
    if (!id) {
      continue;
    }
    Snapshot other;
    const auto epoch = epochs.open_directory(entry.name);
    if (epoch && read_marker(**epoch, k_manifest_name, {}, k_max_manifest_bytes, other) &&
        mentions(base::sha256(other.markers.front().bytes))) {
      return *id;
    }
    ids.push_back(*id);
  }
  if (const auto named = std::ranges::find_if(ids, mentions); named != ids.end()) {
    return *named;
  }
  std::vector<Id> used = ids;
  for (const Id& id : ids) {
    if (const std::optional<Id> redundant = redundant_epoch(epochs, id, ids, damaged)) {
      std::erase(used, *redundant);
    }
  }
  return used.size() == 1 ? used.front() : Id{};
}

}  // namespace varve::tay
