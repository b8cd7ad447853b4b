// SPDX-License-Identifier: MIT OR Apache-2.0
// The rows of a table that were made during a fold, before it was known which of them are live.
#pragma once

#include <atomic>
#include <deque>
#include <functional>

#include "jss/payload/table_rows.hpp"
#include "jss/state/fold_row.hpp"

namespace varve::jss {

// Has every row that it was given up to last_seq(). It stops keeping at either limit.
class KeptRows final : public BatchSink {
 public:
  KeptRows(std::uint64_t max_bytes, std::uint64_t max_rows)
      : max_bytes_(max_bytes), max_rows_(max_rows) {}

  // A batch for consume(). The key of each row has its seq, and `with_paths` also its DID and
  // record key. This and is_full() may be called on any thread.
  static Batch make(const TableRowMaker& maker, const Batch& log,
                    std::span<const std::uint32_t> rows, bool with_paths);
  bool is_full() const { return full_; }
  Result<bool> consume(Batch batch) override;
  // Drops all rows, and keeps no more.
  void abandon();
  std::optional<std::uint64_t> last_seq() const { return last_seq_; }
  Result<void> for_each_key(const std::function<Result<void>(const FoldFields&)>& visit) const;

  // Hands over the live rows in the request's direction, mapped, until `take` returns false.
  // `is_live` is called on several threads.
  Result<void> drain(const ScanRequest& request,
                     const std::function<bool(const FoldFields&)>& is_live,
                     const std::function<Result<bool>(Batch)>& take);

 private:
  std::uint64_t max_bytes_;
  std::uint64_t max_rows_;
  std::uint64_t bytes_ = 0;
  std::uint64_t rows_ = 0;
  std::atomic<bool> full_ = false;
  std::optional<std::uint64_t> last_seq_;
  std::deque<Batch> batches_;  // Batch::mapped has the keys of the rows, as in fold_row.hpp
};

}  // namespace varve::jss
