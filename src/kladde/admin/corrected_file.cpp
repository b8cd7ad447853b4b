// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/admin/corrected_file.hpp"

#include <algorithm>
#include <array>

#include "kladde/read/page_reader.hpp"
#include "kladde/read/slot_mending.hpp"

namespace varve::kladde {

Result<std::unique_ptr<CorrectedFile>> CorrectedFile::reopen(io::FileSystem& files,
                                                             const std::string& path,
                                                             const io::File& verified) {
  VARVE_ASSIGN(auto opened, files.open_file(path, io::OpenMode::read));
  VARVE_ASSIGN(const bool same, verified.is_at_path());
  if (!same) {
    return changed_while_read(verified, 0);
  }
  return std::make_unique<CorrectedFile>(std::move(opened));
}

Result<std::size_t> CorrectedFile::read_at(std::span<std::byte> buffer,
                                           std::uint64_t offset) const {
  VARVE_ASSIGN(std::size_t got, inner().read_at(buffer, offset));
  if (completes_page && got < buffer.size()) {
    VARVE_ASSIGN(const io::FileIdentity whole, identity());
    const std::size_t end =
        std::clamp<std::uint64_t>(whole.size_bytes, offset + got, offset + buffer.size()) - offset;
    std::ranges::fill(buffer.subspan(got, end - got), std::byte{0});
    got = end;
  }
  const std::uint64_t from = std::max<std::uint64_t>(offset, k_first_free_page * k_page_bytes);
  if (saved && from < offset + got) {
    VARVE_TRY(saved->read_at(buffer.first(got).subspan(from - offset), from));
  }
  for (auto at = bytes.lower_bound(offset); at != bytes.end() && at->first < offset + got; ++at) {
    buffer[at->first - offset] = at->second;
  }
  return got;
}

Result<io::FileIdentity> CorrectedFile::identity() const {
  VARVE_ASSIGN(io::FileIdentity file, inner().identity());
  if (completes_page) {
    file.size_bytes = (file.size_bytes + k_page_bytes - 1) / k_page_bytes * k_page_bytes;
  }
  return file;
}

Result<void> CorrectedFile::correct(std::uint64_t page) {
  std::array<std::byte, k_page_bytes> stored{};
  VARVE_TRY(read_at(stored, page * k_page_bytes));
  if (const auto bit = find_flipped_bit(stored)) {
    bytes.emplace(page * k_page_bytes + bit->offset, bit->value);
  }
  return {};
}

}  // namespace varve::kladde
