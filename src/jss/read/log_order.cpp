// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/log_order.hpp"

#include <algorithm>
#include <numeric>
#include <utility>

#include "jss/payload/log_schema.hpp"

namespace varve::jss {

std::vector<std::size_t> rows_by_seq(const Batch& batch) {
  return rows_by_seq(static_cast<const std::uint64_t*>(batch.columns[k_log_seq].values),
                     batch.rows);
}

std::vector<std::size_t> rows_by_seq(const std::uint64_t* seq, std::size_t count) {
  std::vector<std::size_t> rows(count);
  std::iota(rows.begin(), rows.end(), std::size_t{0});
  if (!std::is_sorted(seq, seq + count)) {
    std::ranges::stable_sort(rows, {}, [&](std::size_t row) { return seq[row]; });
  }
  return rows;
}

LogOrder::LogOrder(const Archive& archive, bool reverse) : reverse_(reverse) {
  if (archive.is_directory() || archive.log_reader()) {
    folder_ = archive.prefix();
  }
}

Result<void> LogOrder::follow(BlockRows rows) {
  if (!last_) {
    last_ = std::move(rows);
    return {};
  }
  const BlockRows& before = reverse_ ? rows : *last_;
  const BlockRows& behind = reverse_ ? *last_ : rows;
  if (behind.min_seq > before.max_seq) {
    last_ = std::move(rows);
    return {};
  }
  const bool within = behind.segment == before.segment;
  Error error;
  error.code = ErrorCode::damaged;
  error.path = folder_ ? *folder_ + behind.segment : std::string();
  error.unit = within ? "block" : "segment";
  error.reason = within ? "block-overlap" : "segment-overlap";
  error.message = "block " + std::to_string(behind.block) + " begins at or below the last seq of " +
                  (within ? "the preceding blocks" : before.segment) +
                  "; the data was duplicated, or two writers were active";
  error.expected = Number::decimal(before.max_seq + 1);
  error.actual = Number::decimal(behind.min_seq);
  return std::unexpected(std::move(error));
}

Result<void> LogOrder::follow(const Batch& batch) {
  if (batch.rows == 0) {
    return {};
  }
  const auto* const seq = static_cast<const std::uint64_t*>(batch.columns[k_log_seq].values);
  const auto [first, last] = std::minmax_element(seq, seq + batch.rows);
  return follow({std::string(batch.columns[k_log_at_segment].bytes(0)),
                 batch.columns[k_log_at_block].value<std::uint32_t>(0), *first, *last});
}

}  // namespace varve::jss
