// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/files/aside.hpp"

#include <algorithm>
#include <array>
#include <cerrno>

#include "base/checksum.hpp"
#include "base/endian.hpp"
#include "base/text_coding.hpp"
#include "engine/files/swap_note.hpp"
#include "engine/piece.hpp"
#include "io/publish.hpp"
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

std::string folder_next_to(const std::string& name) {
  return name + std::string(k_lost_and_found_suffix);
}

Result<void> save_next_to(io::Directory& home, const std::string& name,
                          const EndangeredBytes& bytes) {
  VARVE_ASSIGN(const std::uint64_t hash, bytes.hash());
  std::array<std::byte, sizeof hash> digest;
  base::store_le(digest.data(), hash);
  const std::string copy = std::to_string(bytes.begin) + '-' + base::to_hex(digest);
  const std::string staging = copy + ".tmp";
  VARVE_ASSIGN(const auto folder, open_aside(home, folder_next_to(name)));
  if (folder->identity_of(staging)) {
    VARVE_TRY(folder->remove_file(staging));  // an earlier run was killed
  }
  VARVE_ASSIGN(auto staged, io::StagedFile::create(*folder, staging));
  VARVE_TRY(io::take_after(staged.file(), home, name, io::MadeFor::reading));
  VARVE_TRY(bytes.copy(staged.file()));
  return staged.publish(copy, io::Replace::yes);
}

bool is_saving_forbidden(const Error& error) {
  return error.system_errno == EACCES || error.system_errno == EPERM || error.system_errno == EROFS;
}

}  // namespace varve::model
