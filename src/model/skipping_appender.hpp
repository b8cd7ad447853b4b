// SPDX-License-Identifier: MIT OR Apache-2.0
// An appender that accepts some lines without storing a record for them.
#pragma once

#include <cstdint>

#include "varve/store.hpp"

namespace varve::model {

class SkippingAppender : public Appender {
 public:
  // The number of such lines so far. sync() and flush() do not count them.
  virtual std::uint64_t skipped() const = 0;
};

}  // namespace varve::model
