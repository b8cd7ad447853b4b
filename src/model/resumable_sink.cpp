// SPDX-License-Identifier: MIT OR Apache-2.0
#include "model/resumable_sink.hpp"

#include <algorithm>
#include <array>

#include "base/checksum.hpp"

namespace varve::model {

Result<FileMark> FileMark::at(const io::File& file, std::uint64_t offset, std::uint64_t from) {
  FileMark mark;
  VARVE_ASSIGN(mark.identity_, file.identity());
  mark.from_ = std::max(from, offset - std::min(offset, k_max_digested_bytes));
  mark.offset_ = offset;
  std::array<std::byte, k_max_digested_bytes> bytes{};
  VARVE_ASSIGN(const std::size_t count,
               file.read_at(std::span(bytes).first(offset - mark.from_), mark.from_));
  mark.digest_ = base::xxh3_64(std::span(bytes).first(count));
  return mark;
}

bool FileMark::matches(const io::File& file) const {
  const auto now = at(file, offset_, from_);
  return now && is_in(now->identity_) && now->digest_ == digest_;
}

}  // namespace varve::model
