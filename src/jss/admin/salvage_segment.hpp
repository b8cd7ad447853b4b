// SPDX-License-Identifier: MIT OR Apache-2.0
// The new file of a salvaged segment: blocks are added in order, the footer is made of what they
// hold.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include "jss/codec/encode.hpp"
#include "jss/write/rewrite.hpp"
#include "varve/file_system.hpp"

namespace varve::jss {

class SalvagedSegment {
 public:
  // Makes the file, which must not exist.
  static Result<std::unique_ptr<SalvagedSegment>> create(io::Directory& directory,
                                                         const std::string& name);

  // A length prefix and its frame, decoded: `entry` has all but the offset.
  Result<void> add(base::ByteSpan prefix_and_frame, const BlockSummary& rows,
                   const IndexEntry& entry) {
    return staged_.add_block(prefix_and_frame, rows, entry);
  }
  // In the place of a block that is lost: no rows, the bounds of `entry`. Only of sealed segments;
  // in an active one the reference looks at nothing behind such a block.
  Result<void> add_empty(const IndexEntry& entry);
  // Either ends the file: writes what is left and syncs. `taken`: bounds that the header must not
  // be narrower than.
  Result<void> seal(std::span<const Envelope> taken);
  Result<void> leave_active();

 private:
  explicit SalvagedSegment(std::unique_ptr<io::File> file) : file_(std::move(file)) {}

  std::unique_ptr<io::File> file_;
  StagedSegment staged_{*file_};
};

}  // namespace varve::jss
