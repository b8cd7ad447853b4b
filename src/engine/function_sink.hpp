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

// The same for findings. It shows each one to the function, which may change it, and then passes it
// on to `next`, unless that is null.
class FindingTap final : public FindingSink {
 public:
  FindingTap(FindingSink* next, std::function<void(Finding&)> see)
      : next_(next), see_(std::move(see)) {}
  void add(Finding finding) override {
    see_(finding);
    if (next_ != nullptr) {
      next_->add(std::move(finding));
    }
  }

 private:
  FindingSink* next_;
  std::function<void(Finding&)> see_;
};

}  // namespace varve::model
