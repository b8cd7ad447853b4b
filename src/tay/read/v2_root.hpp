// SPDX-License-Identifier: MIT OR Apache-2.0
// The root of a Store v2 (sections 19 and 21): STORE-V2, CURRENT, and the epoch that it names.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/checksum.hpp"
#include "tay/codec/index_pages.hpp"
#include "tay/read/snapshot.hpp"

namespace varve::tay {

struct Current {
  Id store_id{};
  Id epoch_id{};
  base::Sha256 manifest_digest{};
};
std::optional<ObjectFault> decode_current(ByteSpan bytes, Current& out);
void encode_current(const Current& current, Bytes& out);

// STORE-V2 ("TAY2") and ADOPTION ("TAYA"): an id under a CRC.
std::optional<ObjectFault> decode_marker(ByteSpan bytes, std::string_view magic, Id& out);
void encode_marker(std::string_view magic, const Id& id, Bytes& out);

struct BaseSegment {
  std::uint64_t id = 0;
  std::uint64_t bytes = 0;
  std::uint64_t first_sequence = 0;
  std::uint64_t last_sequence = 0;
  base::Sha256 digest{};
};

struct Manifest {
  std::vector<BaseSegment> base_segments;
  std::uint64_t captured_at = 0;
  Id epoch_id{};
  std::optional<Id> source_epoch_id;
  std::uint64_t source_frontier = 0;
  std::size_t source_segments = 0;
  Id store_id{};
  std::uint64_t tail_segment_id = 0;
  std::uint64_t tail_first_sequence = 0;
  std::optional<std::uint64_t> retention_hours;  // neither: `infinity`
  std::optional<std::uint64_t> retention_minutes;
  std::optional<std::uint64_t> availability_frontier;  // the last order number given out
  Bytes recovery_index;  // the encoded descriptor; empty if the epoch has no index
};
// What is wrong with a manifest. `understood` false: it is sound, but says more than this build
// knows.
struct ManifestFault {
  const char* word = "";
  bool understood = true;
  bool is_newer = false;  // not understood, and its checksum matches
};
std::optional<ManifestFault> decode_manifest(ByteSpan bytes, Manifest& out);
void encode_manifest(const Manifest& manifest, Bytes& out);

// What a snapshot of a v2 root knows beside the segments.
struct V2State {
  Current current;
  std::optional<Manifest> manifest;      // unset if it is missing or does not decode
  std::optional<IndexDescriptor> index;  // likewise
  bool has_newer_manifest = false;
  bool is_epoch_doubtful = false;  // damage may hide later records in another one
  // What an index may refer to, by path below the root: this epoch's RECOVERY and the files of the
  // other epochs. Empty if the epoch's own segments are known to hold the whole state.
  std::map<std::string, io::FileIdentity> index_files;

  // The state is what the index reaches, and the base segments hold only part of it.
  bool is_checkpoint() const {
    return manifest && !manifest->recovery_index.empty() && (!index || index->format != 0);
  }
  std::span<const BaseSegment> base_segments() const {
    return manifest ? manifest->base_segments : std::span<const BaseSegment>();
  }
};

// "e-<id>", and the id of a directory with such a name.
std::string epoch_name(const Id& id);
std::optional<Id> epoch_id_of(const io::DirectoryEntry& entry);
// An epoch that is being written or removed.
inline bool is_candidate(const io::DirectoryEntry& entry) {
  return entry.identity.type == io::FileType::directory &&
         entry.name.starts_with(k_candidate_prefix) && entry.name.ends_with(k_stage_suffix);
}
// "epochs/e-<id>"
std::string epoch_path(const Id& epoch_id);

// A fault in the structure of an epoch: damaged, or unknown if a later release has written it.
Refusal epoch_refusal(const char* word, std::string file, std::string message,
                      Verdict verdict = Verdict::damaged);

Result<base::Sha256> sha256_of(const io::File& file, std::uint64_t bytes);

// Turns the snapshot of a v2 root into that of its current epoch. Without a valid CURRENT that is
// the one that identify_epoch() finds. ErrorCode::locked, reason "changed", if a compaction
// replaced CURRENT meanwhile.
Result<void> open_epoch(Snapshot& snapshot);

// ErrorCode::locked, reason "changed", if CURRENT is no longer that of the snapshot.
Result<void> check_still_current(const Snapshot& snapshot);

// Compares the base segments' bytes with the digests in the manifest.
Result<void> check_base_digests(const Snapshot& snapshot,
                                const std::function<void(Refusal)>& refuse);

// Compares the sequences of the base segments, once they were walked, with the manifest's.
void check_base_coordinates(const Snapshot& snapshot, const std::vector<Segment>& walked,
                            const std::function<void(Refusal)>& refuse);

// Adds the fields of CURRENT and MANIFEST to `info`'s detail.
void add_v2_detail(const Snapshot& snapshot, Json& detail);

}  // namespace varve::tay
