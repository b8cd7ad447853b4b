// SPDX-License-Identifier: MIT OR Apache-2.0
// Reports the progress of `verify` to the request's callback, if it has one.
#pragma once

#include <algorithm>
#include <cstdint>

#include "varve/store.hpp"

namespace varve::model {

class VerifyProgress {
 public:
  // `request` outlives the object.
  VerifyProgress(const VerifyRequest& request, std::uint64_t total_bytes)
      : request_(&request), total_bytes_(total_bytes) {}

  // `bytes` have been checked in all. The total is an estimate and never stays below them.
  void reach(std::uint64_t bytes) {
    done_bytes_ = bytes;
    if (request_->progress) {
      request_->progress(bytes, std::max(total_bytes_, bytes));
    }
  }
  void add(std::uint64_t bytes) { reach(done_bytes_ + bytes); }
  // As reach(), so that a copy can serve as a reader's progress callback.
  void operator()(std::uint64_t bytes) { reach(bytes); }

 private:
  const VerifyRequest* request_;
  std::uint64_t total_bytes_;
  std::uint64_t done_bytes_ = 0;
};

}  // namespace varve::model
