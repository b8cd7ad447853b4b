// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/consumer_batch.hpp"

namespace varve::arena {

bool ConsumerBatch::add(std::span<const NumberedRecord> records) {
  std::size_t count = 0;
  std::size_t payload_bytes = 0;
  for (const NumberedRecord& record : records) {
    const std::size_t needed_bytes = used_bytes_ + record.payload.size() + k_record_overhead_bytes;
    if (used_bytes_ != 0 && needed_bytes > k_max_bytes) {
      break;
    }
    used_bytes_ = needed_bytes;
    payload_bytes += record.payload.size();
    ++count;
  }
  base::Bytes& copies = payloads_.emplace_back();
  copies.reserve(payload_bytes);
  for (const NumberedRecord& record : records.first(count)) {
    copies.insert(copies.end(), record.payload.begin(), record.payload.end());
    records_.push_back(
        {record.number, record.position, base::ByteSpan(copies).last(record.payload.size())});
  }
  return count == records.size();
}

}  // namespace varve::arena
