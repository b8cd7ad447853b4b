// SPDX-License-Identifier: MIT OR Apache-2.0
// Rows of `explain`: the fields of a unit from the field table, and the nodes of a payload.
#pragma once

#include <span>
#include <string>

#include "engine/explain_rows.hpp"
#include "tay/codec/fields.hpp"
#include "tay/codec/record.hpp"
#include "varve/tay_refusal.hpp"

namespace varve::tay {

class RowWriter : public model::ExplainRows {
 public:
  using ExplainRows::ExplainRows;

  // The container of a unit, with the reason it was refused; `refusal` may be null.
  void unit(std::uint64_t offset, std::uint64_t length, std::string name, const Refusal* refusal);
  // The fields of a unit that begins with bytes[0], as far as it goes; a field that is cut is told
  // as such. Checksum fields are compared with the bytes that stand before them in the unit.
  void checked_fields(std::span<const FieldSpec> specs, std::uint64_t offset, ByteSpan data);
  // Every node of a value that was checked as a whole.
  void value(std::uint64_t offset, ByteSpan value, unsigned depth, std::string field);

 private:
  const std::byte* node(const std::byte* at, unsigned depth, std::string field);
  const std::byte* pair(const std::byte* at, unsigned depth);

  std::uint64_t value_offset_ = 0;  // of the value that is being told, in the file
  const std::byte* value_begin_ = nullptr;
};

}  // namespace varve::tay
