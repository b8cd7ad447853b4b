// SPDX-License-Identifier: MIT OR Apache-2.0
// The accounts whose own servers have yet to supply their records, and the file that keeps them.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "record/history/history_scope.hpp"
#include "record/history/history_spans.hpp"

namespace varve::serve {

class AccountListing;

using AccountSet = std::set<std::string, std::less<>>;

// After so many failures, nobody waits for an account any longer.
inline constexpr unsigned k_attempts_until_settled = 3;

struct MissingAccount {
  std::shared_ptr<const NameSet> collections;  // most accounts share one set
  std::string reason;                          // of the last failure; empty if it has had none
  bool is_inactive = false;                    // or gone
  bool is_forgotten = false;  // it is gone, and has no rows; only an event or a gap has it asked
  bool keeps_gap_open = false;

  // The rest is not stored, so each run begins with an attempt.
  std::shared_ptr<AccountListing> listing;  // the current attempt
  bool has_news = false;                    // the stream has had its event since that began
  unsigned failures = 0;
  std::int64_t due_us = 0;  // a steady time
  // It is asked only because it has written, and not to repair what may have been missed.
  bool has_only_written = false;
  // Each answer that it is inactive lengthens the time in which its writes cause no attempt.
  unsigned inactive_answers = 0;
  std::int64_t believed_until_us = 0;  // a steady time
};

struct MissingAccounts {
  std::map<std::string, MissingAccount, std::less<>> accounts;
  std::set<std::uint64_t> order;  // a hash of each span that the listings are to repair
  std::vector<TimeSpan> unread;   // as in RepairOrder
  // The accounts that have been missing with all wanted collections. Each one that has written up
  // to `watched_seq` is among them.
  AccountSet known;
  std::optional<std::uint64_t> watched_seq;

  // Those that are not forgotten.
  std::size_t count_awaited() const;
  // Whether one of those lacks a collection that is not among `collections`.
  bool awaits_other_than(const NameSet& collections) const;
  // Nullopt if the text is not understood, or relies on rows after `last_seq`, as after a restore.
  static std::optional<MissingAccounts> parse(std::string_view text, std::uint64_t last_seq);
  // `history_seq` is the last row that a history has appended.
  std::string text(std::uint64_t history_seq) const;
};

}  // namespace varve::serve
