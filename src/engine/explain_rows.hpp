// SPDX-License-Identifier: MIT OR Apache-2.0
// Builds the rows of `explain` for one file and sends them to a sink.
#pragma once

#include <bit>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "model/field_table.hpp"
#include "varve/store.hpp"

namespace varve::model {

// How many of a row's bytes ExplainRow::raw holds.
inline constexpr std::size_t k_explain_raw_bytes = 32;

// Whether ExplainRequest::file selects the member `path`: by its path or its last components.
bool selects_file(const std::string& requested, const std::string& path);

// ErrorCode::invalid_argument if the request's offset is not in a file of `file_bytes` bytes. For
// several files, pass the size of the longest.
Result<void> check_offset(const ExplainRequest& request, std::uint64_t file_bytes,
                          const std::string& path);

// Once the sink returns false, all further rows are discarded.
class ExplainRows {
 public:
  using Check = ExplainRow::Check;
  using Class = ExplainRow::Class;
  // Adds what only the format knows to the row of a field.
  using Amend = std::function<void(const FieldSpec&, ExplainRow&)>;

  // `only` is ExplainRequest::offset. Rows are clipped to `file_bytes`. `sink` outlives the object.
  ExplainRows(std::string file, std::optional<std::uint64_t> only, ExplainSink& sink,
              std::uint64_t file_bytes = UINT64_MAX)
      : file_(std::move(file)), only_(only), sink_(sink), file_bytes_(file_bytes) {}

  // Whether the unit in [begin, end) is to be explained.
  bool wants(std::uint64_t begin, std::uint64_t end) const {
    return !stopped_ && (!only_ || (*only_ >= begin && *only_ < end));
  }
  bool stopped() const { return stopped_; }
  std::uint64_t count() const { return count_; }
  const std::string& file() const { return file_; }

  // Sends a row that starts with the bytes `raw`. Skips an empty row unless it is a container.
  void add(ExplainRow row, base::ByteSpan raw = {});
  // A unit whose parts follow at a greater depth.
  void container(std::uint64_t offset, std::uint64_t length, unsigned depth, std::string field,
                 std::string value, std::string meaning, Check check = Check::none,
                 base::ByteSpan raw = {});
  // A part, or a range without parts. `raw` may be shorter or longer than the row.
  void bytes(std::uint64_t offset, base::ByteSpan raw, std::uint64_t length, unsigned depth,
             std::string field, std::string value, std::string meaning, Check check = Check::none,
             Class sort = Class::unset, std::vector<ByteMark> marks = {});
  // One row per field of the unit at `offset`. A field that `unit` truncates fails its check and is
  // the last one.
  void fields(std::span<const FieldSpec> specs, std::uint64_t offset, base::ByteSpan unit,
              unsigned depth, std::endian order, const Amend& amend = {});

 private:
  std::string file_;
  std::optional<std::uint64_t> only_;
  ExplainSink& sink_;
  std::uint64_t file_bytes_;
  std::uint64_t count_ = 0;
  bool stopped_ = false;
};

}  // namespace varve::model
