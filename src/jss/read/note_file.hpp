// SPDX-License-Identifier: MIT OR Apache-2.0
// The small files that Varve keeps next to an archive's segments.
#pragma once

#include <string>
#include <string_view>

#include "varve/file_system.hpp"

namespace varve::jss {

// The first `max_bytes` of a small file in an archive's directory; empty if there is none.
Result<std::string> read_note_file(const io::Directory& directory, std::string_view name,
                                   std::size_t max_bytes);
// Replaces such a file atomically and durably. It gets the permissions of the file `segment`.
Result<void> write_note_file(io::Directory& directory, std::string_view name, std::string_view text,
                             std::string_view segment);

}  // namespace varve::jss
