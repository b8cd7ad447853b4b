// SPDX-License-Identifier: MIT OR Apache-2.0
// Warns one scan of the listed gaps that may hold rows of its ranges. The warning of an open gap
// can fail an answer, so it waits until the scan reaches that gap: the newest rows do not depend on
// an old gap, nor the oldest on a new one.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "jss/read/log_order.hpp"
#include "model/log_extent.hpp"

namespace varve::jss {

class GapWarnings {
 public:
  // Warns of the closed gaps at once. `findings` outlives the object.
  GapWarnings(std::span<const model::Gap> recorded, std::span<const model::SegmentBounds> sealed,
              const Predicate& predicate, const std::string& file, FindingSink& findings);

  // Call it before the rows of each block are delivered.
  void reach(const BlockRows& rows, bool reverse);
  // Call it if the scan has read its whole range.
  void reach_end();

 private:
  struct OpenGap {
    model::Gap gap;
    Finding warning;
  };

  FindingSink& findings_;
  std::vector<OpenGap> ahead_;
};

}  // namespace varve::jss
