// SPDX-License-Identifier: MIT OR Apache-2.0
// Two steps that the owners of small files share.
#pragma once

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "varve/file_system.hpp"

namespace varve::io {

// The file's bytes, or only the first `max_bytes` of them.
inline Result<std::string> read_up_to(const File& file, std::uint64_t max_bytes) {
  VARVE_ASSIGN(const FileIdentity identity, file.identity());
  std::string text(std::min(identity.size_bytes, max_bytes), '\0');
  VARVE_ASSIGN(const std::size_t size, file.read_at(std::as_writable_bytes(std::span(text)), 0));
  text.resize(size);
  return text;
}

// Succeeds also if there is no such file. It does not sync the directory.
inline Result<void> remove_if_present(Directory& directory, std::string_view name) {
  const Result<void> removed = directory.remove_file(name);
  return removed || removed.error().system_errno == ENOENT ? Result<void>() : removed;
}

}  // namespace varve::io
