// SPDX-License-Identifier: MIT OR Apache-2.0
// What a recorder does continuously, done once for `varve index`.
#pragma once

#include <string>

#include "varve/store.hpp"

namespace varve::serve {

// Brings the side index of a local jss archive up to date, or removes it.
// ErrorCode::invalid_argument if the store is of another `format`, or is one segment file.
Result<WriteReport> index_archive(const Format& format, io::FileSystem& files,
                                  const std::string& path, const WriteRequest& request,
                                  bool remove);

}  // namespace varve::serve
