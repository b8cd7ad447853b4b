// SPDX-License-Identifier: MIT OR Apache-2.0
// The remedy for a queue whose last write was cut, in the words of each interface.
#pragma once

#include <string_view>

#include "varve/result.hpp"

namespace varve::tay {

// How the error of JobStore::open() ends for such a store.
inline constexpr std::string_view k_torn_tail_remedy = "set JobStoreOptions::salvage_torn_tail";

// Replaces that remedy, if `opened` has it.
template <class T>
Result<T> with_torn_tail_remedy(Result<T> opened, std::string_view remedy) {
  if (!opened && opened.error().message.ends_with(k_torn_tail_remedy)) {
    std::string& message = opened.error().message;
    message.erase(message.size() - k_torn_tail_remedy.size()).append(remedy);
  }
  return opened;
}

}  // namespace varve::tay
