// SPDX-License-Identifier: MIT OR Apache-2.0
// The accounts whose last status hides their records, and a log without those records.
//
// A status counts wherever it is in the log, because a resync or a refetch can append records after
// a takedown. Statuses have three sources, of which the cheapest is used:
//
// 1. A fold collects those that its own pass meets.
// 2. A segment's side index lists the last one of each account (index/status_list.hpp).
// 3. Otherwise the blocks with account rows are read: those of a few accounts, or nearly all.
//
// The labels that a feed keeps in its archive hide further accounts, and single records.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "jss/index/status_list.hpp"
#include "jss/state/fold_row.hpp"
#include "model/label_set.hpp"
#include "model/table_options.hpp"
#include "varve/store.hpp"

namespace varve::jss {

class Archive;

// A second base of the view whose archive may have side indexes.
class IndexedView {
 public:
  virtual ~IndexedView() = default;
  virtual Archive& indexed_archive() = 0;
};

// Whether a scan omits the records of hidden accounts. A state does by default, and a log does not.
bool hides_accounts(const ScanRequest& request);

// Statuses must be added in the order of the log. hides() may be called from several threads.
class HiddenAccounts {
 public:
  // Adds the statuses in a range of seqs, and perhaps later ones. Of the request, only the filters
  // for accounts and the limits on resources apply.
  Result<void> read(StoreView& view, const ScanRequest& request, std::uint64_t first_seq = 0,
                    std::uint64_t last_seq = UINT64_MAX);
  // Adds those in a batch of a fold's pass. Call read_skipped() after the last one.
  void collect(const Batch& log);
  // Adds those whose payloads the pass has not read (read/early_stop.hpp).
  Result<void> read_skipped(StoreView& view, const ScanRequest& request);
  // Adds the labels, which read() does too.
  Result<void> read_labels(StoreView& view);

  bool contains(std::string_view did) const { return statuses_.hides(did); }
  bool hides(const FoldFields& record) const {
    return contains(record.did) ||
           (labels_ && labels_->hides(record.did, record.collection, record.rkey));
  }
  // Reports damage that may have held a status, unless the caller's scan met damage itself. Also
  // warns if reading the statuses was slow.
  void report(FindingSink& findings, ScanSummary& summary) const;

 private:
  struct SeqRange {
    std::uint64_t first = 0;
    std::uint64_t last = 0;
  };

  void add(std::string_view did, std::uint64_t seq, bool hides);
  void add_row(const Batch& log, std::size_t row);
  Result<void> read_blocks(StoreView& view, const ScanRequest& request, SeqRange range);
  Result<void> read_indexed(StoreView& view, Archive& archive, const ScanRequest& request,
                            SeqRange range);

  LastStatuses statuses_;
  std::shared_ptr<const model::LabelSet> labels_;  // may be null
  std::optional<SeqRange> skipped_;
  std::optional<Finding> damage_;
  std::optional<Finding> slowness_;
  std::uint64_t sealed_blocks_read_ = 0;
};

// A scan of the log without the creates and updates of hidden accounts. Their deletes and markers
// remain, because a consumer needs them to remove what it has.
Result<ScanSummary> scan_active_log(StoreView& view, const ScanRequest& request, BatchSink& sink,
                                    FindingSink& findings);

}  // namespace varve::jss
