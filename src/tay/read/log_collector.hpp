// SPDX-License-Identifier: MIT OR Apache-2.0
// Turns the records of one run into a batch of log rows.
#pragma once

#include "engine/row_batcher.hpp"
#include "tay/read/log_filter.hpp"
#include "tay/read/rows.hpp"
#include "tay/read/walker.hpp"

namespace varve::tay {

// Whether a record's payload means something, by the store's version: v1 events, or the snapshots
// and mutations of Store v2.
struct RecordMeaning {
  int version = 1;
  EventBudget budget;

  // Fills in job and time of what decodes; false if it does not.
  bool read(const RecordHeader& header, ByteSpan payload, Event& out) const;
  // The record's name, or nothing if the store's version has none for its type and schema.
  std::string_view name(const RecordHeader& header) const;
  // Whether this build knows how the payload is laid out.
  bool knows(const RecordHeader& header) const;
};

class LogCollector final : public RecordCollector {
 public:
  // Pointers are borrowed. `row_limit`: rows to take at most.
  LogCollector(const LogFilter& filter, const RecordMeaning& meaning, std::uint64_t segment_id,
               const std::vector<bool>& wanted, std::uint64_t row_limit, const BatchMapper* mapper);

  bool record(const RecordHeader& header, std::uint64_t offset, ByteSpan payload) override;
  void finish() override;

  Batch& batch() { return batch_; }
  // The records that were left out because the filter needs a payload that does not decode.
  std::uint64_t undecided() const { return undecided_; }
  std::uint64_t first_undecided_offset() const { return first_undecided_offset_; }

 private:
  void add_row(const RecordHeader& header, std::uint64_t offset, ByteSpan payload,
               const Event* event);

  const LogFilter& filter_;
  const RecordMeaning& meaning_;
  std::uint64_t segment_id_;
  const std::vector<bool>& wanted_;  // columns to fill
  bool event_wanted_;
  std::uint64_t row_limit_;
  const BatchMapper* mapper_;
  BatchBuilder builder_;
  Batch batch_;
  std::uint64_t undecided_ = 0;
  std::uint64_t first_undecided_offset_ = 0;
};

}  // namespace varve::tay
