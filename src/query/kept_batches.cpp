// SPDX-License-Identifier: MIT OR Apache-2.0
// Each value is stored as a varint, which is 0 for null and otherwise its size plus 1, and its
// bytes.
#include "query/kept_batches.hpp"

#include <bit>

#include "base/cursor.hpp"
#include "io/unnamed_file.hpp"
#include "model/column_types.hpp"

namespace varve::query {

namespace {

void keep_value(const Column& column, std::size_t width, std::size_t row, base::ByteWriter& out) {
  if (column.layout == Column::Layout::absent || column.is_null(row)) {
    out.varint(0);
    return;
  }
  const std::string_view value =
      width == 0 ? column.bytes(row)
                 : std::string_view(static_cast<const char*>(column.values) + row * width, width);
  out.varint(value.size() + 1);
  out.text(value);
}

// False if the bytes are not a value.
bool restore_value(base::ByteCursor& in, std::size_t width, std::size_t column, BatchBuilder& out) {
  const auto size = in.varint();
  if (!size || *size == 0) {
    return size.has_value();
  }
  const auto value = in.bytes(width == 0 ? *size - 1 : width);
  if (value && width == 0) {
    out.add_bytes(column, base::as_text(*value));
  } else if (value) {
    std::uint64_t number = 0;
    base::copy_bytes(&number, value->data(), width);
    out.add_u64(column, number >> (std::endian::native == std::endian::big ? 64 - 8 * width : 0));
  }
  return value.has_value();
}

}  // namespace

bool KeptBatches::add(const Batch& batch) {
  const std::size_t start = memory_.size();
  base::ByteWriter out(memory_);
  for (std::size_t row = 0; row < batch.rows; ++row) {
    for (std::size_t i = 0; i < schema_.fields.size(); ++i) {
      if (columns_[i]) {
        keep_value(batch.columns[i], model::width_of(schema_.fields[i].type), row, out);
      }
    }
  }
  parts_.push_back({batch.rows, file_bytes_ + start, memory_.size() - start});
  if (memory_.size() <= memory_bytes_) {
    return true;
  }
  if (!scratch_directory_.empty() && !file_) {
    file_ = io::create_unnamed(io::posix_file_system(), scratch_directory_).value_or(nullptr);
  }
  if (!file_ || !file_->write_at(memory_, file_bytes_)) {
    return false;
  }
  file_bytes_ += memory_.size();
  memory_.clear();
  return true;
}

Result<std::optional<Batch>> KeptBatches::at(std::size_t number) const {
  if (number >= parts_.size()) {
    return std::nullopt;
  }
  const Part& part = parts_[number];
  base::Bytes spilled;
  base::ByteSpan bytes;
  if (part.offset < file_bytes_) {
    spilled.resize(part.size);
    VARVE_ASSIGN(const std::size_t size, file_->read_at(spilled, part.offset));
    bytes = base::ByteSpan(spilled).first(size);
  } else {
    bytes = base::ByteSpan(memory_).subspan(static_cast<std::size_t>(part.offset - file_bytes_));
  }
  base::ByteCursor in(bytes);
  BatchBuilder out(schema_);
  for (std::size_t row = 0; row < part.rows; ++row) {
    for (std::size_t i = 0; i < schema_.fields.size(); ++i) {
      if (columns_[i] && !restore_value(in, model::width_of(schema_.fields[i].type), i, out)) {
        return fail(ErrorCode::io, "scratch",
                    "a scratch file is corrupt; choose another directory with TMPDIR");
      }
    }
    out.end_row();
  }
  return out.finish();
}

}  // namespace varve::query
