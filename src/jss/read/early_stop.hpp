// SPDX-License-Identifier: MIT OR Apache-2.0
// Lets a scan that needs no payload read only a prefix of each block (codec/frame_prefix.hpp).
#pragma once

#include <optional>

#include "jss/read/key_mapper.hpp"
#include "jss/read/log_scan.hpp"

namespace varve::jss {

class EarlyStop {
 public:
  // Nullopt unless the request has model::k_stops_early_option and may do without payloads. Its
  // mapper outlives the scan.
  static std::optional<EarlyStop> of(const LogScan& scan);

  // Makes `blocks` fetch prefixes, if the member's side index has their checksums. A block is read
  // in full, with the usual findings, whenever anything is wrong with its prefix.
  void apply(Archive& archive, std::size_t member, SegmentBlocks& blocks) const;

 private:
  LastColumn last_ = LastColumn::rev;
  const KeyMapper* mapper_ = nullptr;  // if set, it decides which blocks need their payloads
};

}  // namespace varve::jss
