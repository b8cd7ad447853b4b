// SPDX-License-Identifier: MIT OR Apache-2.0
#include "io/fallbacks.hpp"

#include <cerrno>

#include "io/join.hpp"
#include "io/zero_ahead.hpp"

namespace varve::io {

Result<void> Directory::exchange(std::string_view name, std::string_view /*other*/) {
  return fail_errno(ENOTSUP, "exchange", join(path(), name));
}

bool is_unsupported(const Result<void>& outcome) {
  const int error = outcome ? 0 : outcome.error().system_errno;
  return error == EINVAL || error == ENOSYS || error == ENOTSUP;
}

Result<void> rename_without_flag(Directory& from_directory, std::string_view from,
                                 Directory& to_directory, std::string_view to,
                                 const MakeLink& link) {
  VARVE_ASSIGN(const FileIdentity source, from_directory.identity_of(from));
  if (link && source.type == FileType::regular) {
    auto linked = link();
    if (linked) {
      auto moved = to_directory.sync();
      if (moved) {
        moved = from_directory.remove_file(from);
      }
      if (!moved && from_directory.identity_of(from)) {
        (void)to_directory.remove_file(to);  // a failed rename leaves the target untouched
      }
      return moved;
    }
    if (linked.error().system_errno == EEXIST) {
      return linked;
    }
    // File systems refuse links with many different errors. A real fault recurs in the rename.
  }
  const auto target = to_directory.identity_of(to);
  if (target) {
    return fail_errno(EEXIST, "rename", join(from_directory.path(), from));
  }
  if (target.error().system_errno != ENOENT) {
    return std::unexpected(target.error());
  }
  auto renamed = from_directory.rename(from, to_directory, to);
  if (!renamed && renamed.error().system_errno == ENOTEMPTY) {
    return fail_errno(EEXIST, "rename", join(from_directory.path(), from));
  }
  return renamed;
}

Result<void> extend_with_zeros(File& file, std::uint64_t size_bytes) {
  VARVE_ASSIGN(const FileIdentity now, file.identity());
  if (now.size_bytes >= size_bytes) {
    return {};
  }
  return write_zeros(file, now.size_bytes, size_bytes - now.size_bytes);
}

}  // namespace varve::io
