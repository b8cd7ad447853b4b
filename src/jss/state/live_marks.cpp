// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/live_marks.hpp"

#include <utility>

#include "jss/payload/log_schema.hpp"
#include "jss/state/live_records.hpp"

namespace varve::jss {

std::uint64_t LiveMarks::number_rows(const Batch& log) {
  auto& blocks = segments_[std::string(log.columns[k_log_at_segment].bytes(0))];
  const std::size_t block = log.columns[k_log_at_block].value<std::uint32_t>(0);
  blocks.resize(std::max(blocks.size(), block + 1));
  blocks[block] = {rows_, log.rows};
  return std::exchange(rows_, rows_ + log.rows);
}

void LiveMarks::mark(std::uint64_t number) {
  if (marked_++ == 0) {
    live_.resize(rows_);
  }
  live_[number] = true;
}

void LiveMarks::map(Batch& batch) const {
  const auto segment = segments_.find(batch.columns[k_log_at_segment].bytes(0));
  const std::size_t block = batch.columns[k_log_at_block].value<std::uint32_t>(0);
  std::vector<FoldFields> records;
  if (marked_ != 0 && segment != segments_.end() && block < segment->second.size() &&
      segment->second[block].rows == batch.rows) {
    records.reserve(batch.rows);
    for (std::size_t row = 0; row < batch.rows; ++row) {
      if (live_[segment->second[block].first + row]) {
        FoldFields& record = records.emplace_back(fold_key_of(batch, row).value_or(FoldFields()));
        record.rev = batch.columns[k_log_rev].bytes(row);
        record.payload = batch.columns[k_log_payload].bytes(row);
      }
    }
  }
  batch = maker_.make(records);
}

}  // namespace varve::jss
