// SPDX-License-Identifier: MIT OR Apache-2.0
// Compaction for a caller that seals the active segment itself.
#pragma once

#include <functional>
#include <string>

#include "varve/jss_compact.hpp"

namespace varve::jss {

// As compact() of varve/jss_compact.hpp. `seal` is called once what is to be folded was read and is
// whole, before anything is changed; it says whether it sealed a segment, whose rows then take
// part.
Result<CompactionReport> compact(io::FileSystem& files, const std::string& path,
                                 const CompactionOptions& options,
                                 const std::function<Result<bool>()>& seal);

}  // namespace varve::jss
