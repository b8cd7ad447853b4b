// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads keys and passphrases in the forms that secret managers provide: a file, a link to one, a
// named pipe, or an inherited descriptor (/dev/stdin, /dev/fd/N).
#pragma once

#include <cstddef>
#include <string>

#include "varve/file_system.hpp"

namespace varve::io {

// The first `max_bytes` bytes at `path`; blocks until a pipe ends. A pipe can be read only once, so
// the process remembers its content for later calls. Thread-safe.
Result<std::string> read_secret(FileSystem& files, const std::string& path, std::size_t max_bytes);

}  // namespace varve::io
