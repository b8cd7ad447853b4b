// SPDX-License-Identifier: MIT OR Apache-2.0
// Sizes of allocations as records change them: only they tell whether a splice keeps the size bound
// (section 8.2).
#pragma once

#include <cstdint>
#include <functional>

#include "kladde/codec/record.hpp"
#include "kladde/state/id_map.hpp"

namespace varve::kladde {

class Sizes {
 public:
  // `before` gives the size that an id has before the first record.
  explicit Sizes(std::function<std::uint32_t(Id)> before) : before_(std::move(before)) {}

  // What the record makes of its allocation. More than 2^32-1 only after a splice, which breaks the
  // bound; what is asked afterwards means nothing.
  std::uint64_t apply(const Record& record);

 private:
  std::function<std::uint32_t(Id)> before_;
  IdMap<std::uint64_t> sizes_;
};

}  // namespace varve::kladde
