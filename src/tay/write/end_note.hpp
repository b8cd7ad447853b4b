// SPDX-License-Identifier: MIT OR Apache-2.0
// Writes the note of a log's durable end (read/durable_end.hpp). The caller holds the store's lock.
#pragma once

#include <cstdint>
#include <memory>

#include "tay/read/durable_end.hpp"

namespace varve::tay {

// The note of a running writer. Its destructor makes the note count in copies too.
class EndNote {
 public:
  EndNote() = default;
  EndNote(EndNote&&) noexcept = default;
  EndNote& operator=(EndNote&&) noexcept = default;
  ~EndNote();

  // The log must be durable up to `end`. It costs one write and no sync. A failure leaves an older
  // or an invalid note, which only proves less, so it is not reported.
  void update(io::Directory& root, const DurableEnd& end);

 private:
  Result<void> open(io::Directory& root);
  void write(std::uint64_t inode);

  std::unique_ptr<io::File> file_;  // null before the first update, and after a failure
  std::uint64_t inode_ = 0;
  DurableEnd end_;
  Bytes bytes_;
};

// Durably gives a new store, whose log is durable up to `end`, its note.
Result<void> create_end_note(io::Directory& root, const DurableEnd& end);

}  // namespace varve::tay
