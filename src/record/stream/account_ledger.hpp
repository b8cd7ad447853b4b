// SPDX-License-Identifier: MIT OR Apache-2.0
// Supplies the facts for the account rule from the archive's rows.
//
// Whatever supersedes an event was recorded after it. The ledger therefore indexes all rows from
// the start of a replay to the end of the archive, however many they are, and no earlier ones. If
// an event seems older than that start, its account is looked up in the whole archive.
#pragma once

#include <functional>
#include <optional>

#include "record/archive/recorded_archive.hpp"
#include "record/stream/account_rule.hpp"

namespace varve::serve {

// Not thread-safe.
class AccountLedger {
 public:
  // The references outlive the object. Long reads end with an error once `stop` returns true.
  AccountLedger(RecordedArchive& archive, const jss::RecordNote& note, const RecordOptions& options,
                std::function<bool()> stop)
      : archive_(archive), note_(note), options_(options), stop_(std::move(stop)) {}

  // Indexes the rows from this time on, and some before it. It must be called first, and after
  // clear(), while no row waits to be appended.
  Result<void> cover_since(std::int64_t time_us);
  void clear() { index_.reset(); }
  // Forgets the older rows, once enough were added. For a stream that has passed them.
  Result<void> shrink();
  // Each row that is appended must be added, or else the ledger cleared.
  Result<void> add(const jss::Event& row);

  enum class Search : std::uint8_t { never, if_old, always };
  // The members that depend on the replay or on the note keep their defaults.
  Result<AccountFacts> facts_of(const jss::Event& event, const RowMark& mark, Search search);
  // The highest revision of the records of the event's account.
  Result<Revision> newest_of(const jss::Event& event);
  // The row with the latest plausible time. It need not be the last one.
  const RowMark& latest() const { return index_->latest; }
  // Whether a repeat of this row shows where a replay is.
  bool is_placed(std::uint64_t seq) const { return seq != 0 && !note_.is_unplaced(seq); }
  bool is_noted(std::uint64_t seq) const { return note_.reaches_back_to(seq); }

 private:
  struct Index {
    jss::MaxTable table;
    std::uint64_t first_seq = UINT64_MAX;  // 0: it has all rows
    Revision horizon = {};                 // a typical revision at that row
    RowMark latest = {};
    bool has_unordered = false;  // spares a lookup per event while all rows have revisions
    std::uint64_t added = 0;
    std::uint64_t events = 0;  // that were judged since cover_since()
    std::uint64_t vain_searches = 0;
  };

  Result<void> index_rows(const Predicate& rows, std::uint64_t limit,
                          const std::function<void(const jss::Event&)>& visit);
  Result<void> index_row(const jss::Event& row);
  Result<void> extend();
  Result<void> cover(std::uint64_t seq);
  Result<AccountFacts> read_facts(const jss::Event& event, const RowMark& mark);

  RecordedArchive& archive_;
  const jss::RecordNote& note_;
  const RecordOptions& options_;
  std::function<bool()> stop_;
  std::int64_t plausible_us_ = 0;
  std::optional<Index> index_;
};

}  // namespace varve::serve
