// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads epochs that no valid CURRENT names, and finds the current one among them.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tay/read/v2_root.hpp"

namespace varve::tay {

// Unset if it cannot be read or decoded.
std::optional<Manifest> manifest_of(const io::Directory& epoch);

struct WalkedEpoch {
  std::unique_ptr<io::Directory> epoch;
  std::unique_ptr<io::Directory> directory;  // of its segments
  std::vector<Segment> segments;             // empty if none has more than a header
  bool intact = true;

  // 0 if it has no record.
  std::uint64_t last_sequence() const;
};

Result<WalkedEpoch> walk_epoch(const io::Directory& epochs, const std::string& name,
                               const Id& store_id);

// Whether the tail of `compacted`, whose manifest is given, has records, and these are the last
// ones of its source before the frontier. A compaction copies those that arrive while it runs.
Result<bool> is_tail_copied(const WalkedEpoch& compacted, const Manifest& manifest,
                            const WalkedEpoch& source, const EventBudget& budget);

// Whether an epoch in which damage could hide records of its own is a candidate.
enum class DamagedEpochs : std::uint8_t { count, count_by_intact_records };

// Without a valid CURRENT: the epoch whose id or manifest digest is still legible in it, or else
// the only epoch besides those that interrupted compactions have left. All zeros if there is
// neither.
Id identify_epoch(const Snapshot& snapshot, const io::Directory& epochs,
                  const std::vector<io::DirectoryEntry>& entries, DamagedEpochs damaged);

}  // namespace varve::tay
