// SPDX-License-Identifier: MIT OR Apache-2.0
#include "model/unit_cache.hpp"

#include <algorithm>
#include <utility>

namespace varve::model {

UnitCache::Decoded UnitCache::decoded(base::Buffer stored,
                                      const std::function<Decoded(base::ByteSpan)>& decode) {
  // More than one scan can be ahead of the other.
  constexpr std::size_t k_max_unmatched = 24;
  const auto unit = std::make_shared<Unit>();
  unit->stored = std::move(stored);
  std::shared_ptr<Unit> twin;
  // Held before the unit is published, so that its twin waits for the result.
  std::unique_lock decoding(unit->decoding, std::defer_lock);
  {
    const std::scoped_lock lock(mutex_);
    const auto found = std::ranges::find_if(unmatched_, [&](const std::shared_ptr<Unit>& other) {
      return base::as_text(other->stored.span()) == base::as_text(unit->stored.span());
    });
    if (found != unmatched_.end()) {
      twin = std::move(*found);
      unmatched_.erase(found);
    } else {
      decoding.lock();
      if (unmatched_.size() == k_max_unmatched) {
        unmatched_.pop_front();
      }
      unmatched_.push_back(unit);
    }
  }
  if (twin) {
    const std::scoped_lock wait(twin->decoding);
    return twin->decoded;
  }
  unit->decoded = decode(unit->stored.span());
  return unit->decoded;
}

}  // namespace varve::model
