// SPDX-License-Identifier: MIT OR Apache-2.0
// One segment file as a reader sees it: opened read-only, with the size that was observed first as
// its end. What another process appends later lies beyond that horizon and is never looked at.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/bytes.hpp"
#include "base/reasons.hpp"
#include "jss/codec/layout.hpp"
#include "varve/file_system.hpp"
#include "varve/finding.hpp"
#include "varve/result.hpp"

namespace varve::jss {

class SegmentFile {
 public:
  // `name`: how findings call the file (relative to the store; empty if the store is the file).
  // `horizon_bytes`: the end to observe; none means the size now.
  static Result<std::unique_ptr<SegmentFile>> adopt(
      std::shared_ptr<const io::File> file, std::string name,
      std::optional<std::uint64_t> horizon_bytes = std::nullopt);

  // Opens the file of that name for reading.
  static Result<std::unique_ptr<SegmentFile>> open(const io::Directory& directory,
                                                   const std::string& name) {
    VARVE_ASSIGN(auto file, directory.open_file(name, io::OpenMode::read));
    return adopt(std::move(file), name);
  }

  const std::string& name() const { return name_; }
  const std::string& path() const { return file_->path(); }
  const io::File& file() const { return *file_; }
  std::uint64_t size() const { return horizon_; }
  // What was observed when the file was opened.
  const io::FileIdentity& identity() const { return identity_; }

  // Reads exactly buffer.size() bytes, which the caller knows to end at or before size(). If the
  // file ends before, it was cut by another process: ErrorCode::locked,
  // reasons::k_changed_while_reading. Thread-safe.
  Result<void> read(std::span<std::byte> buffer, std::uint64_t offset) const;
  // An error as above if the file is now shorter than it was; checked before damage is reported,
  // so that a file cut under the reader is not called damaged.
  Result<void> still_whole() const;
  // The error of a writer that refuses these bytes of the file.
  Error damage(std::uint64_t offset, std::uint64_t length, std::string unit, std::string reason,
               std::string message) const {
    Error error = fail(ErrorCode::damaged, std::move(reason), std::move(message), path()).error();
    error.offset = offset;
    error.length = length;
    error.unit = std::move(unit);
    return error;
  }

  // True if the file was written to since it was opened.
  Result<bool> touched() const;
  // Takes the file's size now as the end: for who follows a live writer. Not while others read.
  Result<void> observe_end();

 private:
  SegmentFile(std::shared_ptr<const io::File> file, std::string name, io::FileIdentity identity,
              std::uint64_t horizon);
  std::unexpected<Error> changed(std::uint64_t offset) const;

  std::shared_ptr<const io::File> file_;
  std::string name_;
  io::FileIdentity identity_;
  std::uint64_t horizon_;
};

enum class SegmentState : std::uint8_t {
  active,   // checksum 0: frames up to the end, no footer
  sealed,   // the header passed steps 1 to 8 of section 10
  refused,  // it did not: see SegmentHead::fault
};

// The first 256 bytes of a segment and what they say.
struct SegmentHead {
  std::array<std::byte, k_header_bytes> raw{};
  std::uint64_t raw_bytes = 0;  // fewer than 256 if the file is shorter
  Header header;                // zero if the file is shorter
  SegmentState state = SegmentState::refused;
  std::optional<Finding> fault;   // of a refused one: the first failing step
  std::vector<Finding> oddities;  // what is accepted but should not be there
  // True if the offsets of the sections ascend within the file (steps 5 to 8), so that each can be
  // looked at even where another step failed.
  bool layout_holds = false;
  bool magic_holds = false;
};

// Reads the header and applies steps 1 to 8 of section 10. A writer may have sealed the segment
// since the file's end was observed, so that the header speaks of what lies behind it: the end is
// then observed anew.
Result<SegmentHead> read_head(SegmentFile& file);
// The same of bytes already read; `size`: the file's.
SegmentHead parse_head(base::ByteSpan first_bytes, std::uint64_t size_bytes,
                       const std::string& name);

// "active", "sealed", "refused".
std::string_view to_text(SegmentState state);

// A finding of a jss reader, with the fields that all of them fill.
Finding make_finding(const char* code, const char* stage, const std::string& file,
                     std::uint64_t offset, std::uint64_t length, const char* unit,
                     std::string message);

inline constexpr const char* k_stage_open = "open";
inline constexpr const char* k_stage_decode = "decode";
inline constexpr const char* k_stage_verify = "verify";

}  // namespace varve::jss
