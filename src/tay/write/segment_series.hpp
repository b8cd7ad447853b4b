// SPDX-License-Identifier: MIT OR Apache-2.0
// Writes consecutive segments into a directory that no reader or writer can see yet.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "io/take_after.hpp"
#include "tay/read/v2_root.hpp"

namespace varve::tay {

// The file whose owner and permissions new members of a store get; see io/take_after.hpp.
struct AccessPattern {
  const io::Directory* directory = nullptr;  // null: they keep those of the process
  std::string name;
  // `directory` has the segments of the epoch that the new one replaces, so the new epoch's
  // directory and manifest take after that epoch's own.
  bool is_of_epoch = false;

  Result<void> apply(io::File& made, io::MadeFor use) const {
    return directory != nullptr ? io::take_after(made, *directory, name, use) : Result<void>();
  }
};

// Every finished file is synced; the directory is the caller's to sync. After an error the files
// are worthless.
class SegmentSeries {
 public:
  // `first` is the header of the first segment. `directory` outlives the object.
  SegmentSeries(io::Directory& directory, const SegmentHeader& first, std::uint64_t rotation_bytes,
                AccessPattern access = {})
      : directory_(directory),
        header_(first),
        rotation_bytes_(rotation_bytes),
        access_(std::move(access)) {}

  // Adds a record with the next sequence, in a new segment if the current one is full.
  Result<void> add(std::uint8_t type, std::uint8_t schema, ByteSpan payload);
  // Seals the current segment, unless it has no record.
  Result<void> seal();
  // Makes the records so far durable; more may follow.
  Result<void> sync();
  // Finishes the current segment as the active one, even if it has no record.
  Result<void> finish();

  // The sealed segments, as a manifest lists them.
  const std::vector<BaseSegment>& sealed() const { return sealed_; }
  // Of the current segment.
  const SegmentHeader& header() const { return header_; }
  std::uint64_t next_sequence() const { return header_.first_sequence + records_; }

 private:
  Result<void> open();
  Result<void> flush();

  io::Directory& directory_;
  SegmentHeader header_;
  std::uint64_t rotation_bytes_;
  AccessPattern access_;
  std::vector<BaseSegment> sealed_;

  std::unique_ptr<io::File> file_;
  std::unique_ptr<base::Sha256Stream> digest_;
  Bytes pending_;
  std::uint64_t written_ = 0;
  std::uint64_t records_ = 0;
  bool synced_ = false;
  std::uint32_t crc_ = 0;  // of what is written
};

}  // namespace varve::tay
