// SPDX-License-Identifier: MIT OR Apache-2.0
// How far two copies of a log share a history, judged by the content of each numbered record.
//
//   1. Read a window of the earlier copy's records, and keep a fingerprint of each.
//   2. Read the same numbers of the later copy. Each record is equal, different or lacking.
//   3. Continue with the next window, until a record differs.
//
// Two histories share a beginning and then differ, but both may repeat a commit marker or a
// heartbeat under the same number. So only a record that is not repeated is a witness.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "varve/store.hpp"

namespace varve::model {

struct HistoryRequest {
  std::uint64_t first = 0;  // the numbers to compare, inclusive
  std::uint64_t last = UINT64_MAX;
  unsigned threads = 0;
  std::uint64_t max_memory_bytes = std::uint64_t{1} << 30;  // for each scan
  std::size_t window_records = std::size_t{1} << 21;        // each takes 40 bytes
  std::size_t max_listed = std::size_t{1} << 23;            // see SharedHistory::lacking
};

// Each member but the first describes only the records before `parted_at`.
struct SharedHistory {
  // The lowest number under which the two copies have different records.
  std::optional<std::uint64_t> parted_at = {};
  // The last witness. Up to this number, the later copy is known to have had the same history.
  std::optional<std::uint64_t> proven_to = {};
  // The earlier copy's last record that lies before the start of the later log.
  std::optional<std::uint64_t> removed_to = {};
  // Its other records that the later copy lacks, and the numbers of the first `max_listed`.
  std::uint64_t lacking_count = 0;
  std::vector<std::uint64_t> lacking = {};
  bool later_is_damaged = false;  // so it may only seem to lack them
};

// Nullopt if equal numbers say nothing: the copies are of different stores or epochs, or the
// format's records have no numbers. Reads the requested range of both copies once.
Result<std::optional<SharedHistory>> shared_history(const Format& format, StoreView& earlier,
                                                    StoreView& later,
                                                    const HistoryRequest& request);

// What a copy is to a store.
enum class Kinship : std::uint8_t {
  continued,  // the store has the copy's history up to the copy's end
  ahead,      // the copy has the store's history up to the store's end, and more
  unknown,    // they have no witness in common, as after a compaction
  parted,     // they have different records under one number
  other_store,
};

constexpr bool is_refuted(Kinship kinship) {
  return kinship == Kinship::parted || kinship == Kinship::other_store;
}

// By shared_history() of at most the last 4,096 numbers that both have reached. Damage that hides
// the answer gives `unknown`. The options matter only for their threads and memory.
Result<Kinship> kinship_of(const Format& format, StoreView& copy, StoreView& store,
                           const OpenOptions& options);

// Whether a comparison has failed for what a copy contains, and not for the system or a limit.
inline bool is_caused_by_damage(const Error& error) {
  return error.code == ErrorCode::damaged || error.code == ErrorCode::torn ||
         error.code == ErrorCode::not_a_store;
}

}  // namespace varve::model
