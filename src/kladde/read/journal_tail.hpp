// SPDX-License-Identifier: MIT OR Apache-2.0
// Follows the journal of a store that another process writes, across flushes. It needs no pin: the
// chain of checksums rejects a page that was reused, and the count in a header (record_count.hpp)
// shows whether every record before it was read.
#pragma once

#include "kladde/codec/record_count.hpp"
#include "kladde/read/reader.hpp"

namespace varve::kladde {

class JournalTail {
 public:
  JournalTail() = default;
  // Starts after a journal that was read to its end.
  JournalTail(const World& world, const Journal& journal);

  // Passes the new transactions to `take`. Returns false if they do not lead to the file's current
  // state: some are gone, the roots have changed, or the file has another history. After that or an
  // error, the tail must not be used again. Without news it makes three small reads.
  Result<bool> advance(const io::File& file, LoadRequest request, const TakeTransaction& take);

 private:
  Result<bool> is_in(const io::File& file) const;

  Slot slot_;  // whose journal is being read
  bool had_both_headers_ = false;
  Checkpoint position_;
  RecordCount count_;  // up to that position
};

}  // namespace varve::kladde
