// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/kept_rows.hpp"

#include <algorithm>

#include "base/pipeline.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/state/fold_scan.hpp"

namespace varve::jss {

namespace {

std::vector<FoldRow> kept_keys(const Batch& batch) {
  std::vector<FoldRow> keys(batch.rows);
  const char* next = batch.mapped.data();
  for (FoldRow& key : keys) {
    key.data = next;
    key.bytes = base::u32le(next);
    next += key.bytes;
  }
  return keys;
}

}  // namespace

Batch KeptRows::make(const TableRowMaker& maker, const Batch& log,
                     std::span<const std::uint32_t> rows, bool with_paths) {
  const auto key_of = [&](std::uint32_t row) {
    FoldFields key{FoldRole::record, log.columns[k_log_seq].value<std::uint64_t>(row)};
    if (with_paths) {
      key.did = log.columns[k_log_did].bytes(row);
      key.rkey = log.columns[k_log_rkey].bytes(row);
    }
    return key;
  };
  std::size_t bytes = 0;
  for (const std::uint32_t row : rows) {
    bytes += key_of(row).bytes();
  }
  Batch made = maker.make(log, rows);
  made.mapped.resize(bytes);
  char* to = made.mapped.data();
  for (const std::uint32_t row : rows) {
    const FoldFields key = key_of(row);
    key.write(to);
    to += key.bytes();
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
  if (full_) {
    return true;
  }
  for (const FoldRow& key : kept_keys(batch)) {
    last_seq_ = std::max(last_seq_.value_or(0), key.seq());
    if (key.seq() <= before) {  // blocks overlap, or a remote read has started again
      abandon();
      return true;
    }
  }
  rows_ += batch.rows;
  batches_.push_back(std::move(batch));
  return true;
}

Result<void> KeptRows::for_each_key(
    const std::function<Result<void>(const FoldFields&)>& visit) const {
  for (const Batch& batch : batches_) {
    for (const FoldRow& key : kept_keys(batch)) {
      VARVE_TRY(visit(key.fields()));
    }
  }
  return {};
}

void KeptRows::abandon() {
  full_ = true;
  last_seq_.reset();
  batches_.clear();
}

Result<void> KeptRows::drain(const ScanRequest& request,
                             const std::function<bool(const FoldFields&)>& is_live,
                             const std::function<Result<bool>(Batch)>& take) {
  if (request.reverse) {
    std::ranges::reverse(batches_);
  }
  const auto pick = [&](Batch& batch, unsigned) {
    const std::vector<FoldRow> keys = kept_keys(batch);
    std::vector<std::uint32_t> rows;
    for (std::size_t n = 0; n < batch.rows; ++n) {
      const std::size_t row = request.reverse ? batch.rows - 1 - n : n;
      if (is_live(keys[row].fields())) {
        rows.push_back(static_cast<std::uint32_t>(row));
      }
    }
    pick_rows(batch, rows);
    batch.mapped = std::string();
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
