// SPDX-License-Identifier: MIT OR Apache-2.0
// The part of a side index's annex that has each account's last status in the segment
// (docs/spec/jss-index.md). Nearly every block has an account row, so a reader that needs all
// statuses would otherwise read the whole archive.
//
//   | form (1) | size of the entries (4) | entry | entry | ...
//
// The DIDs are stored in full, because a collision of hashes would hide or show another account.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "base/bytes.hpp"
#include "base/highest_by_key.hpp"

namespace varve::jss {

enum class StatusListForm : std::uint8_t {
  absent = 0,  // the padding in an index of release 0.9
  listed = 1,
  too_long = 2,
};
inline constexpr std::size_t k_status_list_head_bytes = 5;
// For a writer's memory, and for the entries. It holds about half a million accounts.
inline constexpr std::size_t k_max_status_list_bytes = std::size_t{32} << 20;

// The last status of each account, from statuses in any order. The const functions may be called
// from several threads.
class LastStatuses {
 public:
  // Of two statuses with one seq, the one that hides counts.
  void add(std::string_view did, std::uint64_t seq, bool hides) {
    statuses_.raise(did, (seq + 1) << 1 | (hides ? 1 : 0));
  }
  bool knows(std::string_view did) const { return statuses_.find(did) != 0; }
  bool hides(std::string_view did) const {
    return !statuses_.empty() && (statuses_.find(did) & 1) != 0;
  }
  bool is_too_long() const { return statuses_.memory_bytes() > k_max_status_list_bytes; }

  // The whole list, with its head.
  base::Bytes encode() const;

 private:
  base::HighestByKey statuses_;
};

// The view is valid only during the call.
using StatusVisitor = std::function<void(std::string_view did, bool hides)>;
// Visits the entries that follow the head. False if one of them is invalid.
bool decode_statuses(base::ByteSpan entries, const StatusVisitor& visit);

}  // namespace varve::jss
