// SPDX-License-Identifier: MIT OR Apache-2.0
// Lets two concurrent scans decode a unit once where both stores have the same bytes.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <mutex>

#include "base/compression.hpp"

namespace varve::model {

// Thread-safe.
class UnitCache {
 public:
  using Decoded = std::shared_ptr<const void>;

  // What a recent call made of the same bytes, or else the result of `decode`. Null results are
  // shared too. The cache keeps a few dozen units, so the caller passes only small ones.
  Decoded decoded(base::Buffer stored, const std::function<Decoded(base::ByteSpan)>& decode);

 private:
  struct Unit {
    base::Buffer stored;
    std::mutex decoding;
    Decoded decoded;
  };

  std::mutex mutex_;
  std::deque<std::shared_ptr<Unit>> unmatched_;  // oldest first
};

}  // namespace varve::model
