// SPDX-License-Identifier: MIT OR Apache-2.0
// What ends the rows of a dataset, in bounded memory.
//
// Each URI has a position: a hash of its account, followed by a hash of itself. A set covers the
// positions from a given start, and gives up the upper half of its keys whenever it is full. The
// caller then reads the log again for the rest.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/highest_by_key.hpp"

namespace varve::exports {

class DeletionSet {
 public:
  // `live`: the dataset has only the newest version of each record.
  DeletionSet(bool live, std::uint64_t start, std::uint64_t max_bytes)
      : live_(live), first_(start), max_bytes_(max_bytes) {}

  // Takes the keys of model::OnDeletion, in log order.
  void add(std::string_view key, std::uint64_t seq);
  // For a log that could not be read in full, since a renewal may be among the missing rows.
  void ignore_resets() { resets_apply_ = false; }

  bool empty() const { return newest_.empty(); }
  std::size_t memory_bytes() const { return newest_.memory_bytes(); }
  // The start of the next set; nullopt if this one reaches the end.
  std::optional<std::uint64_t> rest() const;
  // A hash of the keys after this seq; 0 if there are none.
  std::uint64_t digest_after(std::uint64_t seq) const;
  // Whether a row must go. False for a URI that the set does not cover.
  bool ends(std::string_view uri, std::uint64_t seq, bool is_delete);

 private:
  bool covers(std::string_view uri) const;
  void halve();
  std::uint64_t newest(std::string_view prefix, std::string_view uri);

  bool live_;
  bool resets_apply_ = true;
  std::uint64_t first_;
  std::uint64_t last_ = UINT64_MAX;
  std::uint64_t max_bytes_;
  base::HighestByKey newest_;
  std::string key_;  // a buffer
};

}  // namespace varve::exports
