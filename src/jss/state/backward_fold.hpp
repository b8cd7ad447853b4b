// SPDX-License-Identifier: MIT OR Apache-2.0
// Decides which records of a table are live while its log is read from the newest row on.
//
// A record is live if the pass has met neither its path nor the end of its account. The pass
// forgets most paths (seen_paths.hpp). A row whose key is ahead of its time may have such a path,
// so the forgotten rows are read again for its account.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "jss/state/seen_paths.hpp"
#include "varve/store.hpp"

namespace varve::jss {

class BackwardFold {
 public:
  // `log` is the request of the pass. It and the archive outlive the object. Only a local archive
  // can be scanned during another scan, so the pass over a remote one forgets nothing.
  BackwardFold(StoreView& archive, bool is_local, const ScanRequest& log,
               std::uint64_t memory_bytes);

  // Takes the rows of a batch from the newest on. False if the row is not a live record.
  bool add(const Batch& log, std::size_t row, const FoldFields& key);
  // Ends a batch. `rows` are some of those that add() accepted, in ascending order; removes those
  // that a forgotten row has ended. False if that cannot be decided, or would cost more than the
  // pass has so far.
  Result<bool> settle(const Batch& log, std::vector<std::uint32_t>& rows);

  std::uint64_t memory_bytes() const { return seen_.memory_bytes(); }

 private:
  // Adds those of `rows` that the forgotten rows have ended to `ended`.
  Result<bool> look_up(const SeenPaths::Forgotten& forgotten, const Batch& log,
                       std::span<const std::uint32_t> rows, std::vector<std::uint32_t>& ended);

  StoreView& archive_;
  const ScanRequest& log_;
  SeenPaths seen_;
  std::vector<std::uint32_t> doubtful_;  // rows of the current batch
  std::uint64_t batches_ = 0;            // of the pass
  std::uint64_t lookup_cost_ = 0;        // in batches
};

}  // namespace varve::jss
