// SPDX-License-Identifier: MIT OR Apache-2.0
// Turns live records into the batches of a scan of the state.
#pragma once

#include <optional>
#include <span>

#include "engine/row_batcher.hpp"
#include "engine/scan_delivery.hpp"
#include "jss/state/active_accounts.hpp"
#include "jss/state/run_merge.hpp"

namespace varve::jss {

// What FoldFields::payload holds of a record.
enum class KeptPayload : std::uint8_t {
  none,
  digest,  // its SHA-256, or nothing if it does not decode
  whole,
};

// Thread-safe.
class StateBatchMaker {
 public:
  // `request` outlives the object. With `may_hash`, the caller can supply digests.
  StateBatchMaker(const ScanRequest& request, bool may_hash);

  // What the wanted columns need.
  KeptPayload kept_payload() const { return kept_; }
  // A batch with its own copy of the records, mapped by the request's mapper.
  Batch make(std::span<const FoldFields> records) const;

 private:
  model::Projection wanted_;
  const BatchMapper* mapper_;
  KeptPayload kept_ = KeptPayload::none;
};

// Merges the ranges and delivers the records that are not hidden, or only those with a key above
// `after`. Where batches end does not depend on threads or memory, unless nearly all rows are
// superseded. False if the delivery asked to stop.
Result<bool> deliver_sorted(RangeCutter cutter, const std::optional<FoldKey>& after,
                            const HiddenAccounts& hidden, const StateBatchMaker& maker,
                            unsigned threads, model::ScanDelivery& delivery);

}  // namespace varve::jss
