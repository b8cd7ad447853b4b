// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/files/replace_file.hpp"

#include <algorithm>
#include <utility>

#include "base/checksum.hpp"

namespace varve::model {

Result<void> replace_file(io::StagedFile& staged, std::string_view name, io::Replace replace,
                          SafeChange::Step build, SafeChange::Step verify) {
  VARVE_TRY(apply_change({.build = std::move(build),
                          .verify = std::move(verify),
                          .swap = [&] { return staged.publish(name, replace); }},
                         false));
  return {};
}

std::unexpected<Error> reads_back_wrong(const std::string& path, std::string_view how) {
  return fail(ErrorCode::io, "read-back",
              "the new data does not read back as it was written" +
                  (how.empty() ? "" : " (" + std::string(how) + ')') +
                  ", so the old data was kept; check the disk and try again",
              path);
}

Result<void> CheckedWriter::append(io::File& file, base::ByteSpan bytes) {
  VARVE_TRY(file.write_at(bytes, end_));
  end_ += bytes.size();
  crc_ = base::crc32(bytes, crc_);
  return {};
}

Result<void> CheckedWriter::read_back(const io::File& file) const {
  constexpr std::uint64_t k_max_read_bytes = std::uint64_t{256} << 10;
  base::Bytes buffer(std::min(end_ - begin_ + 1, k_max_read_bytes));
  std::uint32_t crc = 0;
  std::uint64_t at = begin_;
  for (std::size_t size = buffer.size(); size == buffer.size(); at += size) {
    VARVE_ASSIGN(size, file.read_at(buffer, at));
    crc = base::crc32(base::ByteSpan(buffer).first(size), crc);
  }
  if (at != end_ || crc != crc_) {
    return reads_back_wrong(file.path());
  }
  return {};
}

}  // namespace varve::model
