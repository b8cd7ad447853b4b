// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/consumer_batch.hpp"

#include <utility>

namespace varve::arena {

namespace {

// A reader is kept only if it has at most this much memory for each byte of its payloads.
constexpr std::size_t k_max_memory_per_payload_byte = 4;
constexpr std::size_t k_max_spare_bytes = 2 * ConsumerBatch::k_max_bytes;

}  // namespace

bool ConsumerBatch::add(std::span<const NumberedRecord> records, FrameReader& source) {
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
  if (source.memory_bytes() >= k_max_memory_per_payload_byte * payload_bytes) {
    add_copies(records.first(count), payload_bytes);
  } else {
    records_.insert(records_.end(), records.begin(),
                    records.begin() + static_cast<std::ptrdiff_t>(count));
    if (used_readers_ == readers_.size()) {
      readers_.emplace_back();
    }
    std::swap(source, readers_[used_readers_++]);
  }
  return count == records.size();
}

void ConsumerBatch::add_copies(std::span<const NumberedRecord> records, std::size_t payload_bytes) {
  base::Bytes& copies = copies_.emplace_back();
  copies.reserve(payload_bytes);
  for (const NumberedRecord& record : records) {
    copies.insert(copies.end(), record.payload.begin(), record.payload.end());
    records_.push_back(
        {record.number, record.position, base::ByteSpan(copies).last(record.payload.size())});
  }
}

void ConsumerBatch::clear() {
  records_.clear();
  copies_.clear();
  used_readers_ = 0;
  used_bytes_ = 0;
  std::size_t spare_bytes = 0;
  std::erase_if(readers_, [&](const FrameReader& reader) {
    spare_bytes += reader.memory_bytes();
    return spare_bytes > k_max_spare_bytes;
  });
}

}  // namespace varve::arena
