// SPDX-License-Identifier: MIT OR Apache-2.0
// Opening a store for writing (section 7 steps 8 and 9, section 7.5): what is to be written back is
// decided first, then written in the one order that is safe: aside, lengths, marker, zeros.
#pragma once

#include <cerrno>
#include <cstdint>
#include <optional>
#include <vector>

#include "arena/read/store_map.hpp"
#include "arena/write/recovery.hpp"
#include "varve/store.hpp"

namespace varve::arena {

struct Range {
  std::uint64_t begin = 0;
  std::uint64_t end = 0;
  std::uint64_t length() const { return end - begin; }
};

struct WriteBackPlan {
  struct Extension {
    std::size_t position = 0;  // in StoreMap::segments
    std::uint64_t from = 0;
    std::uint64_t to = 0;
  };
  TailState tail;  // of the final segment
  std::vector<Extension> extensions;
  std::optional<Range> torn;    // the bytes of a torn frame, to its last non-zero byte
  std::optional<Range> behind;  // other remains behind the end
  // A valid frame stands in `behind` (frames-behind-end), or that could not be found out: the bytes
  // are not touched unless the caller says so.
  bool needs_consent = false;
  std::optional<Proof> frame_behind;
  bool cuts_frames = false;  // by BrokenTail::cut, `torn` or `behind` may contain valid frames
  bool cuts_batch = false;   // `torn` begins with the valid frames of an unfinished batch

  bool empty() const { return extensions.empty() && !torn && !behind; }
};

// Looks at the final segment of a map without refusal that has at least one segment. Errors are
// those of examine_tail(). BrokenTail::cut refuses to lose records that are known to be durable.
Result<WriteBackPlan> plan_write_back(const StoreMap& map, const WalkOptions& options,
                                      BrokenTail broken = BrokenTail::refuse);

// Whether remains that hold valid frames are cleared too.
enum class Consent : std::uint8_t { no, yes };

// What apply_write_back() does, as actions for a report.
std::vector<WriteReport::Action> write_back_actions(const StoreMap& map, const WriteBackPlan& plan,
                                                    Consent consent);

// Saves what will be overwritten into `lost+found` in the store, extends the files, writes the
// marker, clears. Needs the store's lock. Done twice it does nothing the second time.
Result<void> apply_write_back(const StoreMap& map, const WriteBackPlan& plan, Consent consent,
                              io::Environment& environment);

// Replaces the live generation's corrupt or missing manifest, and its sidecar, with the arena's.
Result<void> renew_spare_manifest(const StoreMap& map, io::Environment& environment);

// Copies a range of a segment into a file of its own in `lost+found`. The name holds a hash of the
// content, so that a recovery that is repeated after a crash saves nothing twice.
Result<void> save_aside(const StoreMap& map, std::size_t position, const Range& range,
                        io::Environment& environment);
// The same as an action for a report.
WriteReport::Action saving(const StoreMap& map, std::size_t position, const Range& range);

// Overwrites a range of a segment with zeros, durably.
Result<void> clear_range(const StoreMap& map, std::size_t position, const Range& range);

// For a disk too full for apply_write_back(): ends the log at a torn frame without allocating
// space, and leaves the remains in place. Needs a plan whose remains contain no valid frame.
Result<std::vector<WriteReport::Action>> write_back_in_place(const StoreMap& map,
                                                             const WriteBackPlan& plan);

inline bool is_disk_full(const Error& error) {
  return error.system_errno == ENOSPC || error.system_errno == EDQUOT;
}

inline constexpr std::string_view k_lost_and_found = "lost+found";
// Takes its place where the store is the root of a volume whose own lost+found is closed to us.
inline constexpr std::string_view k_own_lost_and_found = "varve-lost+found";

}  // namespace varve::arena
