// SPDX-License-Identifier: MIT OR Apache-2.0
// The disk space that lets a bare log drain when the disk is full (io/disk_reserve.hpp).
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "varve/file_system.hpp"

namespace varve::arena {

// Whether a step in `home` that ended with this error may be followed by another. After a failed
// sync of a directory, a second sync could succeed although the new names are lost.
bool lacks_only_space(const io::Directory& home, const Error& error);

// As io::with_reserve(), for a step that writes `record_bytes` and a few small files. It takes back
// as much of the reserve as still fits.
Result<void> use_reserve(io::Directory& home, std::uint64_t record_bytes,
                         const std::function<Result<void>()>& step);

// Gives a bare log that was restored or salvaged its first reserve, since the disk may be full
// before a writer opens it. Does nothing to any other store.
void make_reserve(io::FileSystem& files, const std::string& path);

// False if so many bytes are known not to fit, even with the reserve. A log that drops lazily
// `is_outbox`, and leaves some space to its consumer.
bool may_fit(const io::Directory& home, std::uint64_t bytes, bool is_outbox);

}  // namespace varve::arena
