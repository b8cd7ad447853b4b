// SPDX-License-Identifier: MIT OR Apache-2.0
// The scan of the log that a fold needs, and the findings that make its result unknown.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>

#include "jss/payload/log_schema.hpp"
#include "jss/read/select.hpp"
#include "jss/state/fold_row.hpp"
#include "varve/store.hpp"

namespace varve::jss {

// Passes findings on, and keeps the first one that means that rows are missing.
class FoldWatch final : public FindingSink {
 public:
  explicit FoldWatch(FindingSink& next) : next_(next) {}
  void add(Finding finding) override;
  const std::optional<Error>& refusal() const { return refusal_; }

 private:
  FindingSink& next_;
  std::optional<Error> refusal_;
  std::set<std::string> holes_;
};

// Whether the query selects a row of a batch with the columns of fold_request().
inline bool wants_row(const RowQuery& query, const Batch& log, std::size_t row) {
  const std::vector<Column>& c = log.columns;
  return query.takes_all() || query.wants(c[k_log_seq].value<std::uint64_t>(row),
                                          c[k_log_witnessed_at].value<std::int64_t>(row),
                                          c[k_log_kind].value<std::uint8_t>(row),
                                          c[k_log_did].bytes(row), c[k_log_collection].bytes(row));
}

// Whether a row that passed the filter for a table's collection is about that table. A commit
// without a collection passes every filter.
inline bool concerns_table(const FoldFields& row) {
  return row.role == FoldRole::account_end || !row.collection.empty();
}

// Replaces the batch by a copy of some of its rows.
void pick_rows(Batch& batch, std::span<const std::uint32_t> rows);

// A scan that passes its batches to a function, which returns false to stop it.
Result<ScanSummary> scan_batches(StoreView& view, const ScanRequest& request, FindingSink& findings,
                                 const std::function<Result<bool>(const Batch&)>& visit);

// The request for the rows that decide which records of `request` are live. Filters on accounts and
// collections leave out whole paths and keep every marker. Only a later row can end a record, so
// the rows begin with the range of seqs. The caller applies all other conditions.
ScanRequest fold_request(const ScanRequest& request);

// The one collection that a request for a table's versions names. A view into the request.
std::string_view table_collection(const ScanRequest& versions);

// Advances the start of `log` to its first row at or after `since_us`. Times need not ascend, so
// every later row remains. The archive's segments must not overlap.
Result<void> skip_to_time(StoreView& view, std::optional<std::int64_t> since_us, ScanRequest& log);

// A scan of the state for no rows: it checks the filters and that no segment is missing or
// overlaps, and reads no block.
Result<ScanSummary> check_foldable(StoreView& view, ScanRequest request, FindingSink& findings);

}  // namespace varve::jss
