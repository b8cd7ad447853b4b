// SPDX-License-Identifier: MIT OR Apache-2.0
// What supersedes rows (section 14.3): for each path, and for each account, the highest seq of a
// row that ends what came before it.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "base/bytes.hpp"
#include "base/highest_by_key.hpp"
#include "jss/codec/bloom.hpp"

namespace varve::jss {

// Whether the row ends all that its account had: a sync, or an account row that says deleted.
bool ends_account(std::uint8_t kind, base::ByteSpan payload);

class Tombstones {
 public:
  // Adds the row if it is a tombstone: an update or delete, a sync, an account deletion.
  void add(std::uint64_t seq, std::uint8_t kind, std::string_view did, std::string_view collection,
           std::string_view rkey, std::string_view payload);
  std::uint64_t size() const { return accounts_.size() + paths_.size(); }
  void clear() { *this = Tombstones(); }

  // Whether the row is a create or update that something of a greater seq supersedes. Thread-safe.
  bool supersedes(std::uint64_t seq, std::uint8_t kind, std::string_view did,
                  std::string_view collection, std::string_view rkey) const;

  // The accounts concerned, hashed for blooms. Empty if there are more than `most`: then narrowing
  // by account is not worth it.
  std::vector<BloomKey> accounts(std::size_t most) const;

 private:
  base::HighestByKey accounts_;  // syncs and deletions, by DID
  base::HighestByKey paths_;
  // One bit per hash of a DID in either table. It spares most rows both searches.
  std::vector<bool> concerned_;
};

}  // namespace varve::jss
