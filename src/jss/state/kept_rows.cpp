// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/kept_rows.hpp"

#include <algorithm>

#include "base/bytes.hpp"
#include "base/pipeline.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/state/fold_scan.hpp"

namespace varve::jss {

namespace {

std::uint64_t kept_seq(const Batch& batch, std::size_t row) {
  return base::u64le(batch.mapped.data() + row * sizeof(std::uint64_t));
}

}  // namespace

Batch KeptRows::make(const TableRowMaker& maker, const Batch& log,
                     std::span<const std::uint32_t> rows) {
  Batch made = maker.make(log, rows);
  made.mapped.resize(rows.size() * sizeof(std::uint64_t));
  for (std::size_t n = 0; n < rows.size(); ++n) {
    base::store_le(made.mapped.data() + n * sizeof(std::uint64_t),
                   log.columns[k_log_seq].value<std::uint64_t>(rows[n]));
  }
  return made;
}

Result<bool> KeptRows::consume(Batch batch) {
  constexpr std::size_t k_column_overhead_bytes = 256;
  bytes_ += batch.mapped.size() + batch.columns.size() * k_column_overhead_bytes;
  for (const Column& column : batch.columns) {
    if (column.layout != Column::Layout::absent) {
      bytes_ += batch.rows * sizeof(std::uint64_t) +
                (column.offsets != nullptr ? column.offsets[batch.rows] : 0);
    }
  }
  full_ = full_ || bytes_ > max_bytes_ || rows_ >= max_rows_;
  const std::optional<std::uint64_t> before = last_seq_;
  for (std::size_t row = 0; row < batch.rows && !full_; ++row) {
    last_seq_ = std::max(last_seq_.value_or(0), kept_seq(batch, row));
    if (kept_seq(batch, row) <= before) {  // blocks overlap, or a remote read has started again
      abandon();
    }
  }
  if (!full_) {
    rows_ += batch.rows;
    batches_.push_back(std::move(batch));
  }
  return true;
}

void KeptRows::abandon() {
  full_ = true;
  last_seq_.reset();
  batches_.clear();
}

Result<void> KeptRows::drain(const ScanRequest& request,
                             const std::function<bool(std::uint64_t)>& is_live,
                             const std::function<Result<bool>(Batch)>& take) {
  if (request.reverse) {
    std::ranges::reverse(batches_);
  }
  const auto pick = [&](Batch& batch, unsigned) {
    std::vector<std::uint32_t> rows;
    for (std::size_t n = 0; n < batch.rows; ++n) {
      const std::size_t row = request.reverse ? batch.rows - 1 - n : n;
      if (is_live(kept_seq(batch, row))) {
        rows.push_back(static_cast<std::uint32_t>(row));
      }
    }
    pick_rows(batch, rows);
    batch.mapped.clear();
    if (request.mapper != nullptr && batch.rows != 0) {
      request.mapper->map(batch);
    }
  };
  auto next = batches_.begin();
  Result<bool> more = true;
  // Without a mapper, there is too little work to share.
  const unsigned threads = request.mapper != nullptr ? base::thread_count(request.threads) : 1;
  base::run_ordered_pipeline<Batch>(
      threads, 2 * threads,
      [&] { return next != batches_.end() ? std::optional(std::move(*next++)) : std::nullopt; },
      pick, [&](Batch& batch) { return (more = take(std::move(batch))).value_or(false); });
  VARVE_TRY(more);
  return {};
}

}  // namespace varve::jss
