// SPDX-License-Identifier: MIT OR Apache-2.0
// The mapper of a scan of the log that may need only the keys of records.
#pragma once

#include "varve/scan.hpp"

namespace varve::jss {

class KeyMapper : public BatchMapper {
 public:
  // The scan asks before each block, on any thread. Once the answer is false it stays false, and
  // the scan may then leave every payload empty except those of account rows that say "deleted".
  virtual bool needs_records() const = 0;
};

}  // namespace varve::jss
