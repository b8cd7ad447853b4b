// SPDX-License-Identifier: MIT OR Apache-2.0
// The bytes of the index that an epoch may have since release 2.0 of the engine.
//
//   MANIFEST   recovery_index: {bytes, format, one root reference per tree}
//   RECOVERY   "TAYI", the format byte, 59 zeros; then pages, each one encoded value
//   branch     {children: [reference...], version: 1}
//   leaf       {leaf: [[key, value]...], version: 1}; most values point to a record of a segment
//
// Pages have no framing or checksum of their own: the reference to a page holds its SHA-256.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "base/checksum.hpp"
#include "tay/codec/objects.hpp"

namespace varve::tay {

inline constexpr std::string_view k_recovery_name = "RECOVERY";
inline constexpr std::size_t k_index_header_bytes = 64;

enum class IndexTree : std::uint8_t { root, schedules, results, work, expiry, history, stats };
inline constexpr std::array<std::string_view, 7> k_index_tree_names = {
    "root", "schedules", "results", "work", "expiry", "history", "stats"};

// Names a file that a subtree depends on: an epoch's RECOVERY, or one of its segments.
using ObjectKey = std::array<std::byte, 33>;
ObjectKey index_object(const Id& epoch);
ObjectKey segment_object(const Id& epoch, std::uint64_t segment, std::uint64_t segment_bytes);

struct PageReference {
  std::optional<Id> epoch;  // whose RECOVERY holds the page; unset: the same as its parent's
  std::uint64_t offset = 0;
  std::uint64_t bytes = 0;
  base::Sha256 digest{};
  std::uint64_t height = 0;  // 0 for a leaf
  std::uint64_t count = 0;   // keys in the subtree
  Bytes first;
  Bytes last;
  std::optional<std::vector<ObjectKey>> objects;
  std::optional<std::map<ObjectKey, std::uint64_t>> live_bytes;  // record bytes per segment
};

struct RecordPointer {
  Id epoch{};
  std::uint64_t segment = 0;
  std::uint64_t segment_bytes = 0;
  base::Sha256 segment_digest{};
  std::uint64_t offset = 0;
  std::uint64_t bytes = 0;  // of the whole record
  std::uint64_t sequence = 0;
  base::Sha256 digest{};  // of the payload
};

struct IndexDescriptor {
  std::uint64_t bytes = 0;  // of RECOVERY
  // 2 or 3; 0 for an early index over a complete base, whose pages replay does not need.
  std::uint8_t format = 0;
  std::array<std::optional<PageReference>, k_index_tree_names.size()> roots;  // by IndexTree
};

struct IndexPage {
  struct Entry {
    ByteSpan key;                          // points into the page
    std::optional<RecordPointer> pointer;  // unset for a value of another kind
  };
  std::vector<PageReference> children;
  std::vector<Entry> entries;
};

// `newer`: well formed, but with a format, version or key that this build does not know.
enum class IndexCheck : std::uint8_t { valid, invalid, newer };

// The decoders accept any bytes. `out` is meaningful only if they return IndexCheck::valid.
IndexCheck decode_index_descriptor(ByteSpan value, IndexDescriptor& out);
// Also compares the page with `reference`, in everything but the digest and the objects.
IndexCheck decode_index_page(ByteSpan bytes, const PageReference& reference, IndexPage& out);
// The format byte of a valid header of RECOVERY.
std::optional<std::uint8_t> decode_index_header(ByteSpan bytes);

}  // namespace varve::tay
