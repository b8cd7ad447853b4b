// SPDX-License-Identifier: MIT OR Apache-2.0
// Lets a series of scans of a growing log read only what is new. A format leaves a bookmark at the
// end of a forward scan, and starts the next scan there if the file still has the same bytes before
// it. Otherwise it scans as usual, so a bookmark saves time and never changes a result. The
// format also gives such a sink the extent of the log.
#pragma once

#include <any>
#include <cstdint>

#include "model/log_extent.hpp"
#include "varve/file_system.hpp"
#include "varve/scan.hpp"

namespace varve::model {

class ResumableSink : public BatchSink {
 public:
  ResumableSink* resumable_sink() final { return this; }

  // The bookmark of an earlier scan with the same request, if there is one of this type.
  template <class Bookmark>
  const Bookmark* bookmark() const {
    return std::any_cast<Bookmark>(&last_bookmark());
  }
  // Called before the first row if the rows before the bookmark are left out.
  virtual void resume() = 0;
  // Called with the place after the scan's last row. It counts only if the scan succeeds.
  // `end`: the number after the last record before it, whatever the filter; 0 if that is unknown.
  virtual void set_bookmark(std::any place, std::uint64_t end) = 0;
  // Called before anything else, also by a scan with a limit of 0. The scan leaves it to the sink
  // to report the holes.
  virtual void set_extent(LogExtent extent) = 0;

 private:
  virtual const std::any& last_bookmark() const = 0;
};

// An offset in a file, with a digest of the bytes just before it.
class FileMark {
 public:
  static constexpr std::uint64_t k_max_digested_bytes = 4096;

  // The digest covers no bytes before `from`.
  static Result<FileMark> at(const io::File& file, std::uint64_t offset, std::uint64_t from = 0);
  std::uint64_t offset() const { return offset_; }
  bool is_in(const io::FileIdentity& file) const { return file.same_object(identity_); }
  // Whether this is the same file with the same bytes. False if it cannot be read.
  bool matches(const io::File& file) const;

 private:
  io::FileIdentity identity_;
  std::uint64_t from_ = 0;
  std::uint64_t offset_ = 0;
  std::uint64_t digest_ = 0;
};

}  // namespace varve::model
