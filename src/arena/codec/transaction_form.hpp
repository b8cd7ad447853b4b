// SPDX-License-Identifier: MIT OR Apache-2.0
// Tells a transaction of Warm from any other payload, which even a bare log's writer must do.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/bytes.hpp"

namespace varve::arena {

inline constexpr std::string_view k_txn2_magic{"HMS-TXN-2\0", 10};
inline constexpr std::string_view k_txn3_magic{"HMS-TXN-3\0", 10};
inline constexpr std::string_view k_txn4_magic{"HMS-TXN-4\0", 10};
inline constexpr std::string_view k_txn_prefix = "HMS-TXN-";

enum class TransactionForm : std::uint8_t {
  txn2,
  txn3,
  txn4,       // as txn3, written for a transaction that ends with a bookmark
  other_txn,  // HMS-TXN-, other digits, NUL: newer or older than what is described
  unknown,
};

inline TransactionForm form_of(base::ByteSpan payload) {
  const std::string_view text = base::as_text(payload);
  if (text.starts_with(k_txn2_magic)) {
    return TransactionForm::txn2;
  }
  if (text.starts_with(k_txn3_magic)) {
    return TransactionForm::txn3;
  }
  if (text.starts_with(k_txn4_magic)) {
    return TransactionForm::txn4;
  }
  if (!text.starts_with(k_txn_prefix)) {
    return TransactionForm::unknown;
  }
  std::size_t at = k_txn_prefix.size();
  while (at < text.size() && text[at] >= '0' && text[at] <= '9') {
    ++at;
  }
  const bool other = at > k_txn_prefix.size() && at < text.size() && text[at] == '\0';
  return other ? TransactionForm::other_txn : TransactionForm::unknown;
}

}  // namespace varve::arena
