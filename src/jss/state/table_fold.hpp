// SPDX-License-Identifier: MIT OR Apache-2.0
// Decides which records of a table are live, in one forward pass over its log.
//
// 1. The pass remembers the rows that can end a record (seen_paths.hpp). It also makes the table's
//    rows, as long as those fit in memory (kept_rows.hpp), and afterwards needs only keys.
// 2. If it has too much to remember, or is on course to, it continues with the external sort of all
//    keys (live_records.hpp). The sort also gets the kept rows that are still live.
// 3. In that case, the keys between the last kept row and the start of the sort are read again.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <utility>

#include "jss/read/key_mapper.hpp"
#include "jss/read/select.hpp"
#include "jss/state/active_accounts.hpp"
#include "jss/state/batch_conversion.hpp"
#include "jss/state/kept_rows.hpp"
#include "jss/state/live_records.hpp"
#include "jss/state/live_seqs.hpp"
#include "jss/state/seen_paths.hpp"
#include "jss/state/wanted_records.hpp"

namespace varve::jss {

// Both the mapper and the sink of the pass.
class TableFold final : public KeyMapper, public BatchSink {
 public:
  struct SeqRange {
    std::uint64_t first = UINT64_MAX;
    std::uint64_t last = 0;
  };

  // `versions` asks for the log's versions of the table's records, and `kept` gets the rows made of
  // them. All references outlive the object.
  TableFold(const ScanRequest& versions, const TableRowMaker& maker, const WantedRecords& wanted,
            KeptRows& kept);

  // Call it once. It fails like a scan of the state.
  Result<ScanSummary> run(StoreView& archive, bool is_local, FindingSink& findings);

  // After run(). Whether a version that the request selects is live. Thread-safe.
  bool is_live(const FoldFields& version) const;
  // Includes the seqs of all live records.
  SeqRange live_range() const;
  // Only the sort counts them.
  std::optional<std::uint64_t> live_count() const;

  // For the scan of the state, before it passes the rows of `log` to consume(). Adapts `log`.
  // `last_sealed_seq` serves to predict the memory that the pass needs.
  void begin(ScanRequest& log, std::uint64_t last_sealed_seq);
  // For that scan, after the last row.
  void hide(HiddenAccounts hidden) { hidden_ = std::move(hidden); }
  bool needs_records() const override { return makes_of_records_ && !kept_.is_full(); }
  void map(Batch& log) const override { conversion_.map(log); }
  Result<bool> consume(Batch log) override;

 private:
  std::optional<FoldFields> key_of(const Batch& log, std::size_t row) const;
  bool is_hidden(FoldFields version) const;
  // False, without effect, if the seqs do not ascend strictly.
  bool remember(const Batch& log);
  bool outgrows_memory() const;
  Result<void> begin_sort();
  Result<void> sort_keys(const Batch& log);
  Result<void> end_sort(StoreView& archive);

  const ScanRequest& versions_;
  const std::string_view collection_;
  const WantedRecords& wanted_;
  KeptRows& kept_;
  bool makes_of_records_ = false;  // the table's rows need payloads
  ScanRequest keeping_request_;
  ScanSummary keeping_summary_;
  FindingList no_findings_{0};
  model::ScanDelivery keeping_;
  BatchConversion conversion_;

  RowQuery query_;
  FoldSettings settings_;
  ScanRequest log_;
  HiddenAccounts hidden_;
  std::uint64_t last_sealed_seq_ = 0;

  // Until the sort begins.
  std::optional<SeenPaths> seen_;
  std::atomic<bool> keeps_keys_ = true;
  SeqRange read_;
  SeqRange records_;

  // From then on.
  std::optional<LiveRecords> sort_;
  SeqRange unsorted_;  // see step 3
  std::optional<LiveSeqs> live_;
};

// As the mapper of a scan of the state, it makes that scan hand the log to a table's fold, and
// deliver no rows.
struct FoldTap final : BatchMapper {
  explicit FoldTap(TableFold& table) : fold(table) {}
  void map(Batch& /*state*/) const override {}
  TableFold& fold;
};

}  // namespace varve::jss
