// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <memory>
#include <string>

#include "varve/arena_reader.hpp"

namespace varve::arena {

struct BareReader {
  // As LogReader::open(), for a caller that has checked that the log is bare. It cannot decrypt,
  // and so links no cipher (arena/read/engine_calls.hpp).
  static Result<std::unique_ptr<LogReader>> open(io::FileSystem& files, const std::string& path,
                                                 const ReaderOptions& options);
};

}  // namespace varve::arena
