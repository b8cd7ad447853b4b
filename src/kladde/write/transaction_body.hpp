// SPDX-License-Identifier: MIT OR Apache-2.0
// What a Transaction holds: its records, encoded as they go into the journal.
#pragma once

#include <vector>

#include "base/bytes.hpp"
#include "kladde/codec/record.hpp"
#include "varve/kladde_store.hpp"

namespace varve::kladde {

// A payload that is not copied. It belongs at `position` of the other bytes.
struct BorrowedBytes {
  std::size_t position = 0;
  base::ByteSpan bytes;
};

struct TransactionBody {
  base::Bytes bytes;
  std::vector<BorrowedBytes> borrowed;
  std::size_t borrowed_bytes = 0;
  std::vector<Record> records;
  bool broken = false;  // a record was out of bounds, and left out

  std::size_t size() const { return bytes.size() + borrowed_bytes; }
  // A borrowed payload must stay as it is until the commit.
  enum class Payload : std::uint8_t { copied, borrowed };
  void add(Record record, base::ByteSpan payload, Payload how = Payload::copied);
};

}  // namespace varve::kladde
