// SPDX-License-Identifier: MIT OR Apache-2.0
// The state in log order. A first scan numbers the rows and folds only their keys; a second scan
// picks the rows whose numbers survived. This takes one bit of memory per row.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "jss/state/state_batches.hpp"

namespace varve::jss {

class LiveMarks final : public BatchMapper {
 public:
  // `maker` outlives the object.
  explicit LiveMarks(const StateBatchMaker& maker) : maker_(maker) {}

  // Numbers the rows of a batch of the first scan; returns the number of its first row.
  std::uint64_t number_rows(const Batch& log);
  void mark(std::uint64_t number);
  std::uint64_t marked() const { return marked_; }

  // Replaces a batch of the second scan by the state batch of its marked rows. A batch that the
  // first scan did not see with as many rows becomes empty: a compaction has changed its block.
  void map(Batch& batch) const override;

 private:
  struct NumberedBlock {
    std::uint64_t first = 0;
    std::size_t rows = 0;
  };

  const StateBatchMaker& maker_;
  std::map<std::string, std::vector<NumberedBlock>, std::less<>> segments_;
  std::vector<bool> live_;
  std::uint64_t rows_ = 0;
  std::uint64_t marked_ = 0;
};

}  // namespace varve::jss
