// SPDX-License-Identifier: MIT OR Apache-2.0
// The remedy for a queue whose last write was cut, in the words of each interface.
#pragma once

#include <algorithm>
#include <string_view>

#include "varve/result.hpp"

namespace varve::tay {

// How the error of JobStore::open() ends for such a store.
inline constexpr std::string_view k_torn_tail_remedy = "set JobStoreOptions::salvage_torn_tail";

// Replaces that remedy. The only other torn store is one whose creation was interrupted.
template <class T>
Result<T> with_torn_tail_remedy(Result<T> opened, std::string_view remedy) {
  if (!opened && opened.error().code == ErrorCode::torn &&
      opened.error().reason != "missing_store_marker") {
    std::string& message = opened.error().message;
    message.erase(std::min(message.rfind(k_torn_tail_remedy), message.size())).append(remedy);
  }
  return opened;
}

}  // namespace varve::tay
