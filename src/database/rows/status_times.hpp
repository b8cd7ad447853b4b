// SPDX-License-Identifier: MIT OR Apache-2.0
// The table varve_status_times: the latest status that the database has read for each account.
//
// Retention appends a takedown again before it expires (record/archive/takedown_watch.hpp). If the
// archive has lost a later status that the database has read, only their times show which is the
// newer. The time in `accounts` cannot, because a new handle also changes it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "database/schema/layout.hpp"

namespace varve::database {

// The net effect of some events on a row of `accounts`.
struct PendingAccount {
  std::string handle;
  std::optional<bool> active;  // absent unless one of them has stated a status
  std::string status;
  bool hidden = false;
  std::int64_t stated_us = 0;    // the status's first time
  std::int64_t appended_us = 0;  // the time of its row
  std::uint64_t seq = 0;
  std::int64_t witnessed_at = 0;

  bool is_repeated_takedown() const { return hidden && stated_us < appended_us; }
  // Whether another status of that time came between the takedown and its repetition.
  bool is_outdated_by(std::int64_t time_us) const {
    return hidden && stated_us < time_us && time_us <= appended_us;
  }
};
using PendingAccounts = std::map<std::string, PendingAccount>;  // by stored DID

// All calls run in the caller's transaction. Unless open() has succeeded, they do nothing. Both
// arguments outlive the object.
class StatusTimes {
 public:
  StatusTimes(Database& database, const DatabaseLayout& layout)
      : database_(database), layout_(layout) {}

  // Creates the table unless it exists. After a Failure::lasting, the transaction can continue.
  Result<void> open();
  // The DIDs whose status here is older than the one in `accounts`.
  Result<std::set<std::string>> outdated(const PendingAccounts& accounts);
  Result<void> add(const PendingAccounts& accounts);

  // A repeated takedown has a late row, so a reconcile must compare its first time.
  Result<void> remember_takedowns();
  // An SQL condition: add() has had a later status than the one that was remembered for this DID.
  std::string has_later_status(std::string_view did) const;
  Result<void> forget_takedowns();

 private:
  Database& database_;
  const DatabaseLayout& layout_;
  bool exists_ = false;
};

}  // namespace varve::database
