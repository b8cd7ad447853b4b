// SPDX-License-Identifier: MIT OR Apache-2.0
// The salvage of a typed file of the span revision. Its value is one sequence of bytes, of which no
// part can be dropped. So the new file is a corrected copy, and nothing is encoded again:
//
//   1. Correct one byte of each header or transaction, and one bit of each page, as in a document.
//      Complete a partial last page with zeros if the journal has transactions in it.
//   2. Take the newer world. Take the older one if the newer one is still damaged, or if a writer
//      has continued from the older one while the newer header was corrupt.
//   3. End the journal after its last valid transaction.
//   4. If the other slot is invalid or its world was given up, store the taken header there too,
//      with the previous epoch.
#pragma once

#include <string>

#include "kladde/read/reader.hpp"
#include "varve/salvage.hpp"

namespace varve::kladde {

// As Format::salvage(). `verdict` is that of `verified`, the file at `path`, and is not `unknown`.
// ErrorCode::damaged if neither world can be read.
Result<SalvageReport> salvage_span_file(io::FileSystem& files, const std::string& path,
                                        const io::File& verified, const SalvageRequest& request,
                                        Verdict verdict, FindingSink& findings);

}  // namespace varve::kladde
