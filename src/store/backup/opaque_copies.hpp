// SPDX-License-Identifier: MIT OR Apache-2.0
// Compares two copies of a store if either has data of a later release. Their records may then be
// unreadable, or end before the newer ones, so the files of their logs are compared too:
//
//   the later copy's log                                      the answer
//   has the earlier one's files, none of them shorter         that of the records, or `undecided`
//   has a new file, as after a compaction                     likewise
//   lacks a file or has it shorter, and has no new one        at least `unexplained`
#pragma once

#include <string>

#include "engine/backup/succession.hpp"
#include "varve/store.hpp"

namespace varve::store {

// `by_records` is the result of compare_copies() for the stores at these two paths.
Result<model::Succession> compare_opaque_copies(const Format& format, io::FileSystem& files,
                                                const std::string& earlier,
                                                const std::string& later,
                                                Result<model::Succession> by_records);

}  // namespace varve::store
