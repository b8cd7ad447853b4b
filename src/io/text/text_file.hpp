// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads a small file that a person wrote, such as a configuration.
#pragma once

#include <cstdint>
#include <string>

#include "varve/file_system.hpp"

namespace varve::io {

// The text as UTF-8 without a byte order mark (base::TextDecoder). Errors: those of reading,
// ErrorCode::invalid_argument for a text that is longer than `max_bytes` or does not decode.
Result<std::string> read_text_file(FileSystem& files, const std::string& path,
                                   std::uint64_t max_bytes);

}  // namespace varve::io
