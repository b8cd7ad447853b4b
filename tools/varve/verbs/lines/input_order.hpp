// SPDX-License-Identifier: MIT OR Apache-2.0
// The order in which `append` takes the files of a saved stream. A shell puts day10 before day2,
// and a store cannot take an event once it is past that event's seq.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "model/bulk_appender.hpp"

namespace varve::cli {

// Sorts regular files by their first events. A file that does not begin with an event that has a
// position stays after the one before it, so other input keeps its order. It leaves errors to the
// append.
void sort_by_first_event(std::vector<std::string>& paths, const model::BulkAppender& appender,
                         std::uint64_t max_line_bytes);

}  // namespace varve::cli
