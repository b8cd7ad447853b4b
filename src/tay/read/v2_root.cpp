// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/read/v2_root.hpp"

#include <algorithm>
#include <cerrno>
#include <memory>
#include <utility>

#include "base/reasons.hpp"
#include "base/text_coding.hpp"
#include "model/job_queue_format.hpp"
#include "tay/read/refusal.hpp"
#include "tay/read/unnamed_epochs.hpp"

namespace varve::tay {

namespace {

constexpr std::string_view k_needs_v2_recovery = "store_v2_requires_v2_recovery";

void note_object(Snapshot& snapshot, const ObjectFault& fault, std::string_view name) {
  Refusal refusal = object_refusal(fault, std::string(k_store_name), std::string(name), 0,
                                   snapshot.marker(name)->identity.size_bytes);
  refusal.unit = name;
  refusal.message = "the file " + std::string(name) +
                    (fault.is_newer ? " has a version or flags that this build does not know"
                                    : " breaks a format rule");
  snapshot.problems.push_back(std::move(refusal));
}

bool has_entry(const Snapshot& snapshot, std::string_view name) {
  return std::ranges::any_of(snapshot.listing.root,
                             [name](const io::DirectoryEntry& e) { return e.name == name; });
}

// Null if there is no such directory.
Result<std::unique_ptr<io::Directory>> open_if_present(const io::Directory& parent,
                                                       std::string_view name) {
  auto opened = parent.open_directory(name);
  if (!opened &&
      (opened.error().system_errno == ENOENT || opened.error().system_errno == ENOTDIR)) {
    return nullptr;
  }
  return opened;
}

// The root of a Store v2 may hold any regular file besides its own.
bool is_harmless_in_root(const Snapshot& snapshot, const Refusal& problem) {
  const auto& root = snapshot.listing.root;
  const auto entry = std::ranges::find(root, problem.file, &io::DirectoryEntry::name);
  return entry != root.end() && entry->identity.type == io::FileType::regular &&
         entry->name != k_lock_name && entry->name != k_store_v2_name &&
         entry->name != k_current_name &&
         (problem.word == "malformed_segment_name" || problem.word == "hard_link");
}

// Drops what only the rules of version 1 hold against the root.
void settle_root_names(Snapshot& snapshot) {
  const bool has_current = has_entry(snapshot, k_current_name);
  std::erase_if(snapshot.problems, [&](const Refusal& refusal) {
    if (is_harmless_in_root(snapshot, refusal)) {
      snapshot.listing.ignored.push_back(refusal.file);
      return true;
    }
    return (has_current && refusal.word == k_needs_v2_recovery) ||
           refusal.word == "missing_history" || refusal.word == "missing_store_marker";
  });
  for (Refusal& refusal : snapshot.problems) {
    if (refusal.word == k_needs_v2_recovery) {
      refusal.message += ", but CURRENT is missing; `varve repair` writes a new one";
    }
  }
  std::erase_if(snapshot.listing.ignored, [](const std::string& name) {
    return name == k_store_v2_name || name == k_current_name || name == k_adoption_name ||
           name == k_epochs_name || name == k_store_name;
  });
  if (snapshot.listing.has_segments) {
    snapshot.problems.push_back(discovery_refusal(
        "segments_beside_epochs", std::string(k_segments_name), std::string(k_segments_name),
        "the root of a Store v2 must not contain a segments directory"));
  }
  snapshot.segments.clear();
  snapshot.segments_directory.reset();
  snapshot.listing.segments.clear();
}

Result<void> read_objects(Snapshot& snapshot, V2State& state) {
  Id marker_id{};
  if (has_entry(snapshot, k_store_v2_name)) {
    VARVE_TRY(
        read_marker(*snapshot.root, k_store_v2_name, k_store_v2_name, k_store_bytes, snapshot));
    const auto fault =
        decode_marker(snapshot.marker(k_store_v2_name)->bytes, k_store_v2_magic, marker_id);
    if (fault) {
      note_object(snapshot, *fault, k_store_v2_name);
    } else if (!snapshot.store_id) {
      snapshot.store_id = marker_id;
    }
  } else {
    snapshot.problems.push_back(epoch_refusal(
        "missing_store_v2_marker", std::string(k_store_v2_name), "the file STORE-V2 is missing"));
  }
  if (!has_entry(snapshot, k_current_name)) {
    return {};
  }
  VARVE_TRY(read_marker(*snapshot.root, k_current_name, k_current_name, k_current_bytes, snapshot));
  if (const auto fault = decode_current(snapshot.marker(k_current_name)->bytes, state.current)) {
    note_object(snapshot, *fault, k_current_name);
    state.current = {};
    return {};
  }
  const bool known = snapshot.store_id.has_value();
  const bool same = (!known || *snapshot.store_id == state.current.store_id) &&
                    (is_zero(marker_id) || marker_id == state.current.store_id);
  if (!same) {
    snapshot.problems.push_back(epoch_refusal("store_id", std::string(k_current_name),
                                              "STORE, STORE-V2 and CURRENT name different stores"));
  }
  snapshot.store_id = snapshot.store_id.value_or(state.current.store_id);
  return {};
}

void note_manifest_fault(Snapshot& snapshot, const std::string& file, const ManifestFault& fault) {
  snapshot.problems.push_back(epoch_refusal(
      fault.word, file,
      fault.understood ? "the manifest breaks a format rule"
                       : "the manifest has a key or version that this build does not know",
      fault.understood ? Verdict::damaged : Verdict::unknown));
  snapshot.problems.back().is_newer = fault.is_newer;
}

// The manifest with this SHA-256, if `stored` differs from it in one byte; otherwise empty. A CRC
// is linear, so undoing its steps on the checksum's error shows each byte that could explain it.
Bytes with_wrong_byte_corrected(const Bytes& stored, const base::Sha256& digest) {
  constexpr std::size_t k_crc_bytes = 4;
  constexpr std::uint32_t k_crc32c_polynomial = 0x82F63B78;  // reflected
  if (stored.size() <= k_crc_bytes) {
    return {};
  }
  const std::size_t covered = stored.size() - k_crc_bytes;
  const std::uint32_t crc = base::crc32c(ByteSpan(stored).first(covered));
  Bytes bytes = stored;
  base::store_be(bytes.data() + covered, crc);
  if (base::sha256(bytes) == digest) {
    return bytes;
  }
  bytes = stored;
  std::uint32_t error = crc ^ base::u32be(stored.data() + covered);
  for (std::size_t at = covered; at-- > 0 && error != 0;) {
    for (int bit = 0; bit < 8; ++bit) {
      error = (error >> 31) != 0 ? ((error ^ k_crc32c_polynomial) << 1) | 1 : error << 1;
    }
    if (error <= 0xFF) {
      bytes[at] ^= static_cast<std::byte>(error);
      if (base::sha256(bytes) == digest) {
        return bytes;
      }
      bytes[at] = stored[at];
    }
  }
  return {};
}

Result<void> read_manifest(Snapshot& snapshot, const io::Directory& epoch, V2State& state) {
  const std::string shown = epoch_path(state.current.epoch_id) + "/MANIFEST";
  const auto identity = epoch.identity_of(k_manifest_name);
  if (!identity && identity.error().system_errno != ENOENT) {
    return std::unexpected(identity.error());
  }
  if (!identity || identity->type != io::FileType::regular) {
    snapshot.problems.push_back(
        epoch_refusal("missing_manifest", shown, "the epoch's manifest is missing"));
    return {};
  }
  VARVE_TRY(read_marker(epoch, k_manifest_name, shown, k_max_manifest_bytes, snapshot));
  Bytes bytes = snapshot.marker(shown)->bytes;
  Manifest manifest;
  if (const auto fault = decode_manifest(bytes, manifest)) {
    note_manifest_fault(snapshot, shown, *fault);
    state.has_newer_manifest = fault->is_newer;
    // The store stays damaged, but only the manifest leads to the jobs of older epochs.
    bytes = with_wrong_byte_corrected(bytes, state.current.manifest_digest);
    if (fault->is_newer || decode_manifest(bytes, manifest)) {
      return {};
    }
  }
  const bool named = !is_zero(state.current.store_id);  // by a valid CURRENT
  const bool is_replaced = named && base::sha256(bytes) != state.current.manifest_digest;
  if (is_replaced) {
    snapshot.problems.push_back(
        epoch_refusal("manifest_digest", shown, "the manifest is not the one that CURRENT names"));
  }
  if (manifest.epoch_id != state.current.epoch_id ||
      (named && manifest.store_id != state.current.store_id)) {
    snapshot.problems.push_back(epoch_refusal(
        "manifest_ids", shown, "the manifest belongs to another store or epoch than CURRENT"));
    if (is_replaced) {
      return {};  // it does not describe these segments
    }
  }
  if (!manifest.recovery_index.empty()) {
    const IndexCheck check =
        decode_index_descriptor(manifest.recovery_index, state.index.emplace());
    if (check != IndexCheck::valid) {
      const bool invalid = check == IndexCheck::invalid;
      note_manifest_fault(
          snapshot, shown,
          {invalid ? "invalid_manifest" : "index_not_understood", invalid, !invalid});
      state.has_newer_manifest = !invalid;
      state.index.reset();
    }
  }
  state.manifest = std::move(manifest);
  return {};
}

void check_epoch_entries(Snapshot& snapshot, const std::vector<io::DirectoryEntry>& entries,
                         V2State& state) {
  const std::string place = epoch_path(state.current.epoch_id) + '/';
  const bool may_have_index = !state.manifest || !state.manifest->recovery_index.empty();
  for (const io::DirectoryEntry& entry : entries) {
    if (may_have_index && entry.name == k_recovery_name &&
        entry.identity.type == io::FileType::regular) {
      state.index_files[place + entry.name] = entry.identity;
    } else if (entry.name != k_manifest_name && entry.name != k_segments_name &&
               !state.has_newer_manifest) {
      snapshot.problems.push_back(
          discovery_refusal("unrelated_epoch_entry", entry.name, place + entry.name,
                            "an epoch may contain only its manifest, its segments and the index "
                            "that the manifest names"));
    }
  }
  const std::string file = place + std::string(k_recovery_name);
  const auto found = state.index_files.find(file);
  if (state.index &&
      (found == state.index_files.end() || found->second.size_bytes != state.index->bytes)) {
    Refusal refusal = epoch_refusal("index_size", file,
                                    "the index is missing, or its size differs from the manifest");
    refusal.expected = Number::decimal(state.index->bytes);
    if (found != state.index_files.end()) {
      refusal.actual = Number::decimal(found->second.size_bytes);
    }
    snapshot.problems.push_back(std::move(refusal));
  }
}

// The regular files of another epoch, which the engine may be deleting meanwhile.
Result<void> list_other_epoch(const io::Directory& epochs, const std::string& name,
                              V2State& state) {
  std::string place = std::string(k_epochs_name) + '/' + name + '/';
  VARVE_ASSIGN(auto directory, open_if_present(epochs, name));
  for (int level = 0; level < 2 && directory; ++level) {
    VARVE_ASSIGN(const auto entries, directory->list());
    for (const io::DirectoryEntry& entry : entries) {
      if (entry.identity.type == io::FileType::regular) {
        state.index_files[place + entry.name] = entry.identity;
      }
    }
    VARVE_ASSIGN(directory, open_if_present(*directory, k_segments_name));
    place += "segments/";
  }
  return {};
}

Result<void> list_other_epochs(Snapshot& snapshot, const io::Directory& epochs,
                               const std::vector<io::DirectoryEntry>& entries, V2State& state) {
  for (const io::DirectoryEntry& entry : entries) {
    const std::optional<Id> id = epoch_id_of(entry);
    if (id == state.current.epoch_id ||
        (entry.name == model::k_socket_note_name && entry.identity.type == io::FileType::other)) {
      continue;
    }
    if (id && (!state.manifest || state.is_checkpoint())) {
      VARVE_TRY(list_other_epoch(epochs, entry.name, state));
    } else {
      auto& names = entry.name.starts_with(k_candidate_prefix) ? snapshot.listing.staging
                                                               : snapshot.listing.ignored;
      names.push_back(std::string(k_epochs_name) + '/' + entry.name);
    }
  }
  return {};
}

// The sizes and ids that the manifest pins.
void check_base_segments(Snapshot& snapshot, const V2State& state) {
  for (const BaseSegment& base : state.base_segments()) {
    const auto found = std::ranges::find(snapshot.segments, base.id, &Segment::id);
    if (found == snapshot.segments.end() || found->bytes() != base.bytes) {
      Refusal refusal =
          epoch_refusal("base_segment_size", snapshot.segments_prefix + segment_name(base.id),
                        "a base segment is missing, or its size differs from the manifest");
      refusal.segment_id = base.id;
      refusal.expected = Number::decimal(base.bytes);
      snapshot.problems.push_back(std::move(refusal));
    }
  }
  if (snapshot.segments.empty() || snapshot.segments.back().id <= state.base_segments().size()) {
    snapshot.problems.push_back(discovery_refusal("missing_history", {}, snapshot.segments_prefix,
                                                  "the epoch's first tail segment is missing"));
  }
}

Result<void> list_epoch(Snapshot& snapshot, const io::Directory& epoch, V2State& state) {
  const std::string place = epoch_path(state.current.epoch_id);
  VARVE_ASSIGN(const auto entries, epoch.list());
  check_epoch_entries(snapshot, entries, state);
  VARVE_ASSIGN(snapshot.segments_directory, open_if_present(epoch, k_segments_name));
  if (!snapshot.segments_directory) {
    check_base_segments(snapshot, state);
    return {};
  }
  Listing inner;
  VARVE_ASSIGN(auto files, snapshot.segments_directory->list());
  judge_segments(std::move(files), k_no_limit, inner);
  for (Refusal& problem : inner.problems) {
    problem.file = place + '/' + problem.file;
    snapshot.problems.push_back(std::move(problem));
  }
  for (const std::string& name : inner.ignored) {
    snapshot.problems.push_back(
        discovery_refusal("unrelated_epoch_entry", name, place + '/' + name,
                          "an epoch's segments directory may contain only segments"));
  }
  for (const std::string& name : inner.staging) {
    snapshot.listing.staging.push_back(place + '/' + name);
  }
  snapshot.segments = segments_of(inner);
  snapshot.listing.segments = std::move(inner.segments);
  VARVE_TRY(refresh_earlier(*snapshot.segments_directory, snapshot.segments));
  check_base_segments(snapshot, state);
  return {};
}

Result<void> read_epochs(Snapshot& snapshot, V2State& state) {
  VARVE_ASSIGN(const auto epochs, open_if_present(*snapshot.root, k_epochs_name));
  std::vector<io::DirectoryEntry> entries;
  if (epochs) {
    VARVE_ASSIGN(entries, epochs->list());
    std::ranges::sort(entries, {}, &io::DirectoryEntry::name);
  }
  Id& id = state.current.epoch_id;
  if (is_zero(id) && epochs) {
    id = identify_epoch(snapshot, *epochs, entries, DamagedEpochs::count);
    state.is_epoch_doubtful = is_zero(id);
  }
  if (state.is_epoch_doubtful) {
    id = identify_epoch(snapshot, *epochs, entries, DamagedEpochs::count_by_intact_records);
  }
  if (is_zero(id)) {
    return {};
  }
  snapshot.segments_prefix = epoch_path(id) + "/segments/";
  std::unique_ptr<io::Directory> epoch;
  if (epochs) {
    VARVE_ASSIGN(epoch, open_if_present(*epochs, epoch_name(id)));
  }
  if (!epoch) {
    snapshot.problems.push_back(
        epoch_refusal("missing_epoch", epoch_path(id), "the epoch that CURRENT names is missing"));
    return {};
  }
  VARVE_TRY(read_manifest(snapshot, *epoch, state));
  VARVE_TRY(list_epoch(snapshot, *epoch, state));
  return list_other_epochs(snapshot, *epochs, entries, state);
}

}  // namespace

// An epoch is deleted only after CURRENT has ceased to name it.
Result<void> check_still_current(const Snapshot& snapshot) {
  const Snapshot::Marker* before = snapshot.marker(k_current_name);
  if (before == nullptr) {
    return {};
  }
  Snapshot now;
  VARVE_TRY(read_marker(*snapshot.root, k_current_name, k_current_name, k_current_bytes, now));
  if (now.markers.front().bytes != before->bytes) {
    return fail(ErrorCode::locked, reasons::k_changed,
                "the store was compacted while it was being opened; try again", snapshot.path);
  }
  return {};
}

Refusal epoch_refusal(const char* word, std::string file, std::string message, Verdict verdict) {
  Refusal out = make_refusal(verdict == Verdict::unknown ? RefusalKind::unsupported_physical
                                                         : RefusalKind::physical_corruption,
                             "store", word, std::move(message));
  out.physical_kind = "corrupt_epoch";
  out.verdict = verdict;
  out.is_newer = verdict == Verdict::unknown;
  out.file = std::move(file);
  out.offset = 0;
  out.unit = "epoch";
  return out;
}

std::string epoch_name(const Id& id) { return std::string(k_epoch_prefix) + base::to_hex(id); }

std::optional<Id> epoch_id_of(const io::DirectoryEntry& entry) {
  if (entry.identity.type != io::FileType::directory || !entry.name.starts_with(k_epoch_prefix)) {
    return std::nullopt;
  }
  const auto bytes = base::from_hex(std::string_view(entry.name).substr(k_epoch_prefix.size()));
  if (!bytes || bytes->size() != k_id_bytes || epoch_name(load_id(bytes->data())) != entry.name) {
    return std::nullopt;
  }
  return load_id(bytes->data());
}

std::string epoch_path(const Id& epoch_id) {
  return std::string(k_epochs_name) + '/' + epoch_name(epoch_id);
}

Result<base::Sha256> sha256_of(const io::File& file, std::uint64_t bytes) {
  Bytes buffer(static_cast<std::size_t>(std::min<std::uint64_t>(bytes, k_read_bytes)));
  base::Sha256Stream hash;
  for (std::uint64_t at = 0; at < bytes; at += buffer.size()) {
    const auto piece = std::span(buffer).first(
        static_cast<std::size_t>(std::min<std::uint64_t>(buffer.size(), bytes - at)));
    VARVE_TRY(read_exactly(file, at, piece));
    hash.update(piece);
  }
  return hash.digest();
}

Result<void> open_epoch(Snapshot& snapshot) {
  snapshot.version = 2;
  const auto state = std::make_shared<V2State>();
  snapshot.v2 = state;
  settle_root_names(snapshot);
  VARVE_TRY(read_objects(snapshot, *state));
  auto read = read_epochs(snapshot, *state);
  VARVE_TRY(check_still_current(snapshot));
  return read;
}

Result<void> check_base_digests(const Snapshot& snapshot,
                                const std::function<void(Refusal)>& refuse) {
  for (const BaseSegment& base : snapshot.v2->base_segments()) {
    const auto found = std::ranges::find(snapshot.segments, base.id, &Segment::id);
    if (found == snapshot.segments.end() || found->bytes() != base.bytes) {
      continue;  // said already
    }
    VARVE_ASSIGN(const auto file, open_listed(*snapshot.segments_directory, found->name));
    VARVE_ASSIGN(const base::Sha256 digest, sha256_of(*file, base.bytes));
    if (digest != base.digest) {
      Refusal refusal = epoch_refusal("base_segment_digest", snapshot.segments_prefix + found->name,
                                      "a base segment does not match the SHA-256 in the manifest");
      refusal.segment_id = base.id;
      refusal.length = base.bytes;
      refusal.unit = "segment";
      refuse(std::move(refusal));
    }
  }
  return {};
}

void check_base_coordinates(const Snapshot& snapshot, const std::vector<Segment>& walked,
                            const std::function<void(Refusal)>& refuse) {
  for (const BaseSegment& base : snapshot.v2->base_segments()) {
    const auto found = std::ranges::find(walked, base.id, &Segment::id);
    if (found == walked.end() || found->hurt || !found->header) {
      continue;  // said already
    }
    const bool same_first = found->header->first_sequence == base.first_sequence;
    if (same_first && found->last_sequence == base.last_sequence) {
      continue;
    }
    Refusal refusal =
        epoch_refusal("base_segment_sequences", snapshot.segments_prefix + found->name,
                      "a base segment's sequences differ from the manifest");
    refusal.segment_id = base.id;
    refusal.expected = Number::decimal(same_first ? base.last_sequence : base.first_sequence);
    refusal.actual =
        Number::decimal(same_first ? found->last_sequence : found->header->first_sequence);
    refuse(std::move(refusal));
  }
}

}  // namespace varve::tay
