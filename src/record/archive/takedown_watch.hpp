// SPDX-License-Identifier: MIT OR Apache-2.0
// Finds the takedowns that retention would remove before the records that they hide. A refetch, a
// resync or a rewind can append a record long after its account's last status.
//
// 1. Before segments are removed, fold the statuses up to their end. If they hide no account,
//    nothing more is read.
// 2. Otherwise follow those accounts to the end of the archive, a few segments per call.
// 3. The recorder appends the status again for each account that has a later record and no later
//    status. Only then are the segments removed, so a crash loses nothing.
//
// Step 2 also takes in the statuses that it passes, so later removals read only new rows.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "jss/read/archive.hpp"
#include "varve/jss_event.hpp"
#include "varve/store.hpp"

namespace varve::serve {

// "Takedown" stands for every status that hides an account. Not thread-safe.
class TakedownWatch {
 public:
  struct Takedown {
    std::string did;
    std::string payload;
    std::int64_t time_us = 0;
    std::uint64_t seq = 0;
    std::uint64_t record_seq = 0;  // of the account's last record since then; 0 if there is none

    // Its views point into this object.
    jss::Event event() const;
  };

  // Prepares the removal of the rows up to `last_seq`, which ends a segment. True once endangered()
  // is complete; false if it has read segments of `max_bytes` and needs another call. `view` and
  // `archive` show the same archive, and only its durable rows. Damaged rows are skipped.
  Result<bool> prepare(StoreView& view, const jss::Archive& archive, std::uint64_t last_seq,
                       std::uint64_t max_bytes);
  // The takedowns among those rows that hide a later record, as of the last call of prepare().
  std::vector<Takedown> endangered() const;
  // Those rows are gone. Their endangered takedowns are kept until the archive repeats them.
  void forget_removed();

  std::uint64_t last_seq() const { return last_seq_; }

 private:
  void add(const jss::Event& row);
  Result<void> read(StoreView& view, std::optional<std::uint64_t> through);
  bool has_expiring() const;

  std::map<std::string, Takedown, std::less<>> hidden_;  // by DID
  std::uint64_t last_seq_ = 0;
  std::uint64_t read_seq_ = 0;
  std::uint64_t admitted_seq_ = UINT64_MAX;  // later takedowns did not fit into `hidden_`
};

}  // namespace varve::serve
