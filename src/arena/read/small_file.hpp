// SPDX-License-Identifier: MIT OR Apache-2.0
// Reading the small files beside a log, any of which may be missing.
#pragma once

#include <algorithm>
#include <cerrno>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "arena/codec/layout.hpp"
#include "varve/file_system.hpp"

namespace varve::arena {

// True for errors that mean "no such file".
inline bool is_missing(const Error& error) {
  return error.code == ErrorCode::io &&
         (error.system_errno == ENOENT || error.system_errno == ENOTDIR);
}

// Reads a whole small file; nullopt if it does not exist. Larger ones than
// k_max_small_file_bytes, and what is not a regular file, are errors.
inline Result<std::optional<std::string>> read_small_file(const io::Directory& directory,
                                                          std::string_view name) {
  auto file = directory.open_file(name, io::OpenMode::read);
  if (!file) {
    if (is_missing(file.error())) {
      return std::optional<std::string>();
    }
    return std::unexpected(std::move(file).error());
  }
  // Nearly all are tiny: the most that one may have is not allocated for each.
  constexpr std::size_t k_first_look_bytes = 4096;
  std::string text;
  for (std::size_t size = k_first_look_bytes;; size *= 16) {
    text.resize(std::min(size, k_max_small_file_bytes + 1));
    VARVE_ASSIGN(const std::size_t n, (*file)->read_at(std::as_writable_bytes(std::span(text)), 0));
    if (n < text.size()) {
      text.resize(n);
      return text;
    }
    if (n > k_max_small_file_bytes) {
      return fail(ErrorCode::limit, "limit", "the file is larger than any valid one of this name",
                  (*file)->path());
    }
  }
}

}  // namespace varve::arena
