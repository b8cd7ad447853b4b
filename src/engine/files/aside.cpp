// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/files/aside.hpp"

#include <algorithm>
#include <cerrno>

#include "base/checksum.hpp"
#include "engine/piece.hpp"
#include "io/take_after.hpp"

namespace varve::model {

namespace {

// Calls visit(bytes, offset from the begin) over the pieces.
template <class Visit>
Result<void> each_piece(const EndangeredBytes& range, Visit visit) {
  base::Bytes buffer;
  for (std::uint64_t at = range.begin; at < range.end; at += buffer.size()) {
    buffer.resize(static_cast<std::size_t>(std::min<std::uint64_t>(k_piece_bytes, range.end - at)));
    VARVE_TRY(range.read(buffer, at));
    VARVE_TRY(visit(base::ByteSpan(buffer), at - range.begin));
  }
  return {};
}

}  // namespace

Result<std::uint64_t> EndangeredBytes::hash() const {
  base::Xxh3Stream hash;
  VARVE_TRY(each_piece(*this, [&](base::ByteSpan bytes, std::uint64_t) -> Result<void> {
    hash.update(bytes);
    return {};
  }));
  return hash.digest();
}

Result<void> EndangeredBytes::copy(io::File& to) const {
  return each_piece(*this,
                    [&](base::ByteSpan bytes, std::uint64_t at) { return to.write_at(bytes, at); });
}

Result<std::unique_ptr<io::Directory>> open_aside(io::Directory& home, std::string_view folder) {
  const auto made = home.make_directory(folder, 0700);
  if (!made && made.error().system_errno != EEXIST) {
    return std::unexpected(made.error());
  }
  VARVE_TRY(home.sync());
  VARVE_ASSIGN(auto aside, home.open_directory(folder));
  if (made) {
    VARVE_TRY(io::take_after(*aside, home));
  }
  return aside;
}

}  // namespace varve::model
