// SPDX-License-Identifier: MIT OR Apache-2.0
// Removes the oldest segments of an archive.
#pragma once

#include <cstdint>

#include "remote/record/record.hpp"

namespace varve::serve {

// Removes sealed segments, oldest first, while `keep` is exceeded, and returns their number. Each
// removal is durable before the next, so a crash leaves no hole in the archive.
//
// It stops at the newest segment with rows, from which recording resumes, and at one that a
// compaction has locked. ErrorCode::damaged for a segment whose metadata checksum does not match:
// its times cannot be trusted.
Result<std::uint64_t> apply_retention(io::Directory& directory, const Retention& keep,
                                      std::int64_t now_us);

}  // namespace varve::serve
