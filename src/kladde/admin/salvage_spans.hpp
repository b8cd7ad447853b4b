// SPDX-License-Identifier: MIT OR Apache-2.0
// The salvage of a typed file of the span revision. Its value is one sequence of bytes, of which no
// part can be dropped. So the new file is a copy, without the unfinished end of its journal, and
// only a fill (fill.cpp) or a restore repairs damage.
#pragma once

#include <string>

#include "kladde/read/reader.hpp"
#include "varve/salvage.hpp"

namespace varve::kladde {

// As Format::salvage(). `verdict` is that of the file's verification, and is not `unknown`.
// ErrorCode::damaged for a damaged file.
Result<SalvageReport> salvage_span_file(io::FileSystem& files, const std::string& path,
                                        const SalvageRequest& request, Verdict verdict,
                                        FindingSink& findings);

}  // namespace varve::kladde
