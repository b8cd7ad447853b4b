// SPDX-License-Identifier: MIT OR Apache-2.0
// Finds the accounts that a history must ask.
//
// If the scope does not name them, they are those that the relay lists for its collections. A relay
// omits dormant accounts and those that have deleted all their records, so the accounts of the
// archive and of its reader are added.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "record/accounts/host_queue.hpp"
#include "record/accounts/missing_accounts.hpp"
#include "record/background_step.hpp"
#include "record/history/history_scope.hpp"
#include "record/history/repair_orders.hpp"

namespace varve::serve {

inline constexpr const char* k_max_accounts_reason = "max-accounts";

// Not thread-safe.
class AccountSearch {
 public:
  struct Terms {
    HistoryScope scope;
    NameSet recorded_collections;    // the known accounts are those with a record in these
    RepairOrders* reader = nullptr;  // null unless it may have records that the archive lacks
  };

  // The references outlive the object.
  AccountSearch(RecordWorld& world, RecordedArchive& archive, const AccountOptions& options,
                const RemoteOptions& remote, Terms terms);

  // Nullopt until all are found; it never waits. Errors: those of the relay, the archive and the
  // reader; invalid_argument if no relay can list the scope, and with k_max_accounts_reason.
  Result<std::optional<AccountSet>> poll();
  // After poll() has failed: the one of `collections` in which it has found the most accounts.
  // There must be one.
  const std::string& most_popular(const NameSet& collections) const;

 private:
  class RelayListing;

  Result<void> add(std::string_view did);
  Result<void> find_known(const BackgroundStep::Stop& stop);

  RecordedArchive& archive_;
  const AccountOptions& options_;
  const Terms terms_;
  AccountSet found_;  // it belongs to `known_`, then to `relay_`, and then to the caller
  std::map<std::string, std::uint64_t, std::less<>> counts_;  // by collection; likewise
  bool has_asked_relay_ = false;
  HostQueue relay_;
  BackgroundStep known_;
};

}  // namespace varve::serve
