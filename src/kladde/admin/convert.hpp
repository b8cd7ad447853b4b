// SPDX-License-Identifier: MIT OR Apache-2.0
// `convert`: a typed file of the allocation design is copied into a file of the span revision.
#pragma once

#include <string>

#include "varve/store.hpp"

namespace varve::kladde {

// Converts the value as of one commit, also while a writer has `path` open, and never writes to
// `path`. `target` must not exist, and appears only when it is durable and has been read back.
// Fails with ErrorCode::damaged for a damaged source; with ErrorCode::unsupported for one without
// descriptors, or with a type or value that the span revision cannot store; and with
// ErrorCode::limit beyond `request.max_memory_bytes`, 4 GiB or 256 levels of nesting.
Result<WriteReport> convert_document(io::FileSystem& files, const std::string& path,
                                     const std::string& target, const WriteRequest& request);

}  // namespace varve::kladde
