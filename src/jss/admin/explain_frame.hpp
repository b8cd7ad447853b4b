// SPDX-License-Identifier: MIT OR Apache-2.0
// Rows of `explain`: fields of units from the field table, and the inner parts of a zstd frame.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "engine/explain_rows.hpp"
#include "jss/codec/fields.hpp"
#include "jss/read/segment_file.hpp"

namespace varve::jss {

// Reads the bytes of each row from the file.
class RowWriter : public model::ExplainRows {
 public:
  RowWriter(const SegmentFile& segment, std::optional<std::uint64_t> only, ExplainSink& sink)
      : ExplainRows(segment.name(), only, sink), segment_(segment) {}

  // As bytes().
  Result<void> part(std::uint64_t offset, std::uint64_t length, unsigned depth, std::string field,
                    std::string value, std::string meaning, Check check = Check::none,
                    Class sort = Class::unset, std::vector<ByteMark> marks = {});
  // Bytes of no unit, with the whole frames that stand in them: what an older state left there.
  Result<void> stretch(std::uint64_t offset, std::uint64_t length, unsigned depth,
                       std::string field, std::string meaning, Check check = Check::none);
  // The fields of a unit at `offset`, those of `available` bytes that are there; a field that is
  // cut is told as such.
  Result<void> read_fields(std::span<const FieldSpec> specs, std::uint64_t offset,
                           std::uint64_t available, unsigned depth);
  // Overrides the check of the next field of that name.
  void expect(const char* field, bool holds) { expected_.push_back({field, holds}); }

  const SegmentFile& segment() const { return segment_; }

 private:
  struct Expectation {
    std::string_view field;
    bool holds;
  };

  const SegmentFile& segment_;
  std::vector<Expectation> expected_;
};

// The parts of the frame in [offset, offset + length): magic, frame header, blocks, checksum.
// `decodes`: whether the frame was decoded, and so its checksum holds; unknown if not tried.
Result<void> explain_zstd_frame(RowWriter& rows, std::uint64_t offset, std::uint64_t length,
                                unsigned depth, std::optional<bool> decodes);

}  // namespace varve::jss
