// SPDX-License-Identifier: MIT OR Apache-2.0
// Which frames of the log become rows, and with which columns: the same in both directions.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "arena/commands/log_rows.hpp"
#include "arena/read/log_walk.hpp"
#include "varve/store.hpp"

namespace varve::arena {

// The option `from`, if it is a record number and not a position.
std::optional<std::uint64_t> from_number(const ScanRequest& request);

// ErrorCode::invalid_argument for a malformed filter, or if the record `from` was dropped.
Result<LogRequest> log_request(const ScanRequest& request, const OpenOptions& opened,
                               const StoreMap& map);

// The id filter leaves out payloads that it cannot decode, although they may name the id.
void report_unfiltered(std::uint64_t payloads, const StoreMap& map, ScanSummary& summary,
                       FindingSink& findings);

// Makes rows of the frames of a chunk; any thread.
class RowMaker {
 public:
  struct Scratch {
    base::Buffer room;
    PayloadScratch payload;
  };

  RowMaker(const PayloadContext& payloads, const LogRequest& request, unsigned threads)
      : payloads_(payloads), request_(request), scratch_(base::thread_count(threads)) {}

  const LogRequest& request() const { return request_; }
  // Damage ends a chunk, so either all of its rows have a number or none.
  Batch batch(const std::shared_ptr<LogRows>& rows, bool is_numbered) const {
    if (request_.wants_number) {
      rows->number(is_numbered ? std::optional(request_.first_number) : std::nullopt);
    }
    if (request_.wants_mutations) {
      rows->decode(payloads_);
    }
    return rows->batch(rows);
  }
  std::byte* room(LogRows& rows, const PlannedFrame& frame, unsigned worker) {
    return direct() ? rows.room(frame.header.raw_len)
                    : scratch_[worker].room.reserve(frame.header.raw_len);
  }
  // False if the filter could not inspect the payload.
  bool add(LogRows& rows, std::uint64_t number, bool is_numbered, const SegmentContext& segment,
           const PlannedFrame& frame, base::ByteSpan payload, unsigned worker) {
    if (number < request_.first_frame && is_numbered) {
      return true;
    }
    if (request_.numbers.is_set() &&
        !(is_numbered && request_.numbers.contains(request_.first_number + number))) {
      return true;
    }
    PayloadScratch& scratch = scratch_[worker].payload;
    if (!request_.ids.empty()) {
      const std::optional<bool> named = names_an_id(payloads_, payload, request_.ids, scratch);
      if (!named.value_or(false)) {
        return named.has_value();
      }
    }
    if (payloads_.key) {
      payload = look_at_payload(payloads_, payload, scratch).text;
    }
    rows.add(number, segment.file().number, segment.global(frame.offset), frame, payload,
             request_.wants_payload);
    return true;
  }

 private:
  // Whether payloads are decompressed straight into the column.
  bool direct() const { return request_.wants_payload && request_.ids.empty() && !payloads_.key; }

  const PayloadContext& payloads_;
  const LogRequest& request_;
  std::vector<Scratch> scratch_;
};

}  // namespace varve::arena
