// SPDX-License-Identifier: MIT OR Apache-2.0
// What makes something of all rows of a log, also where a compaction runs beside it.
#pragma once

#include <algorithm>
#include <cstdint>

#include "jss/read/log_order.hpp"
#include "varve/scan.hpp"

namespace varve::jss {

// Takes the log, in one scan or in several that go on where the last one ended.
class Fold : public BatchSink {
 public:
  explicit Fold(const Archive& archive) : order_(archive) {}
  std::uint64_t next_seq() const { return std::max(next_seq_, order_.next_seq()); }
  // The next scan is of `archive`, from next_seq() on.
  void go_on(const Archive& archive) {
    next_seq_ = next_seq();
    order_ = LogOrder(archive);
  }

 protected:
  Result<void> follow(const Batch& batch) { return order_.follow(batch); }

 private:
  LogOrder order_;
  std::uint64_t next_seq_ = 0;
};

}  // namespace varve::jss
