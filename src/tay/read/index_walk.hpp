// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads and checks every page of an epoch's index, and collects the records that it points to.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "tay/read/v2_root.hpp"

namespace varve::tay {

// A page that a tree reaches.
struct ReachedPage {
  std::uint64_t bytes = 0;
  IndexTree tree = IndexTree::root;
  std::uint64_t height = 0;
};

// The pages of each RECOVERY that was read, by its path and their offset.
using IndexFiles = std::map<std::string, std::map<std::uint64_t, ReachedPage>>;

// A segment as the pointers into it describe it.
struct IndexedSegment {
  Id epoch{};
  std::uint64_t id = 0;
  std::uint64_t bytes = 0;
  base::Sha256 digest{};
  friend auto operator<=>(const IndexedSegment&, const IndexedSegment&) = default;
};

struct IndexedRecord {
  IndexTree tree = IndexTree::root;
  std::uint32_t offset = 0;
  std::uint32_t bytes = 0;
  std::uint64_t sequence = 0;
  base::Sha256 digest{};
  Bytes key;
};

struct WalkedIndex {
  IndexFiles files;
  std::map<IndexedSegment, std::vector<IndexedRecord>> records;
  bool file_missing = false;
};

using IndexRefuse = std::function<void(Refusal)>;

// Continues after a faulty page with the next subtree. Errors: io, or ErrorCode::locked if a
// compaction removed a file.
Result<WalkedIndex> walk_index(const Snapshot& snapshot, const IndexDescriptor& index,
                               const IndexRefuse& refuse);

}  // namespace varve::tay
