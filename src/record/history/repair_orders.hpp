// SPDX-License-Identifier: MIT OR Apache-2.0
// How a program that runs the recorder has it fetch times again, without a restart.
//
// An order is a limited refetch (history_keeper.hpp) that the recorder's note does not store. It is
// taken only at the stream's live end, so its rows follow all that any reader has had before.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "record/history/history_scope.hpp"
#include "record/history/history_spans.hpp"

namespace varve::serve {

struct RepairOrder {
  std::vector<TimeSpan> spans;
  // Those that a reader has missed. Their records are appended even if the archive has recorded
  // them, because that reader is past those rows.
  std::vector<TimeSpan> unread;
  // Rows from the accounts' servers were lost, so those are asked whatever the stream's server has.
  bool needs_listing = false;
};

struct RepairResult {
  std::int64_t complete_since_us = INT64_MIN;  // the server had all their events from this time on
  std::uint64_t last_seq = 0;                  // of the archive; all its rows are durable
  bool met_damage = false;                     // of this archive or the server's
  bool was_listed = false;                     // the accounts' servers have supplied the records
};

using AccountTimes = std::map<std::string, std::int64_t, std::less<>>;  // by DID
using UriVisitor = std::function<Result<void>(const std::vector<std::string>& uris)>;

// What a reader knows of an account, which the archive may have lost.
struct ReadAccount {
  std::string did;
  std::string rev;                            // the highest; may be empty
  std::string hiding = {};                    // the status that hides it; empty if none does
  std::vector<std::string> collections = {};  // of its rows
  // The URIs of the rows that the application has inserted, and whose events have not arrived.
  std::vector<std::string> optimistic = {};
};

class RepairOrders {
 public:
  virtual ~RepairOrders() = default;

  // These four are called on the recorder's thread. The first is called after each batch, and also
  // by retention, which holds the archive's mutex on another thread.
  virtual bool has_order() = 0;
  // It may be called again before finish_order(), which abandons the earlier order.
  virtual RepairOrder take_order() = 0;
  virtual void finish_order(const RepairResult& result) = 0;
  // Whether the next order would have unread times.
  virtual bool has_unread_order() { return false; }

  // These three are called on the recorder's thread too.
  // The collections that go without a history, once all others have one. It may be repeated.
  virtual void lacks_history(const std::set<std::string, std::less<>>& /*collections*/) {}
  // Whether a reader hides an account as deactivated, although it has written since.
  virtual bool has_doubted_accounts() { return false; }
  // Forgets and returns at most `limit` of those.
  virtual std::vector<std::string> take_doubted_accounts(std::size_t /*limit*/) { return {}; }

  // Visits, in bounded pages, the records that a reader has from before each account's time, at
  // which a resync or a deletion has ended them. It may wait until `stop` returns true.
  virtual Result<void> records_before(const AccountTimes& cuts, const UriVisitor& visit,
                                      const std::function<bool()>& stop) = 0;
  // The DIDs of all records that a reader has in these collections. It may wait likewise.
  virtual Result<std::vector<std::string>> stored_accounts(const NameSet& collections,
                                                           const std::function<bool()>& stop) = 0;
  // Those of `dids` that it knows. It may wait likewise.
  virtual Result<std::vector<ReadAccount>> read_accounts(const std::vector<std::string>& dids,
                                                         const std::function<bool()>& stop) = 0;
};

}  // namespace varve::serve
