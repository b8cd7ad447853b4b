// SPDX-License-Identifier: MIT OR Apache-2.0
// What a restore means for the jobs of a queue, and what a repair carries over from the old store.
#pragma once

#include <string>
#include <vector>

#include "varve/consequence.hpp"
#include "varve/store.hpp"

namespace varve::tay {

// See model::JobQueueFormat for both.
std::vector<Consequence> restore_impact(io::FileSystem& files, const std::string& backup,
                                        const std::string& replaced, bool carries_over);
Result<void> carry_over(io::FileSystem& files, const std::string& restored,
                        const std::string& replaced, const WriteRequest& request);

}  // namespace varve::tay
