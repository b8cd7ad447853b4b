// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <functional>
#include <utility>

#include "varve/scan.hpp"

namespace varve::model {

// A sink that passes each batch to a function.
class FunctionSink final : public BatchSink {
 public:
  explicit FunctionSink(std::function<Result<bool>(const Batch&)> take) : take_(std::move(take)) {}
  Result<bool> consume(Batch batch) override { return take_(batch); }

 private:
  std::function<Result<bool>(const Batch&)> take_;
};

}  // namespace varve::model
