// SPDX-License-Identifier: MIT OR Apache-2.0
// The salvage of one log of a store: the segments of one folder, or a single file.
#pragma once

#include <cstdint>
#include <string>

#include "engine/salvage_output.hpp"
#include "engine/verdict_sink.hpp"
#include "jss/admin/intact_segments.hpp"
#include "jss/read/archive.hpp"

namespace varve::jss {

struct SalvagePlace {
  model::SalvageOutput* output = nullptr;  // null for a dry run, as is `directory`
  io::Directory* directory = nullptr;      // receives the new segments
  std::string single_name = {};            // of the new segment, for a store of one file
  std::string stem_prefix = {};            // keeps the logs' names in lost+found apart
};

// Adds the log's ranges to `report`, and its intact segments to `intact`. Returns the number of
// blocks that were emptied.
Result<std::uint64_t> salvage_log(Archive& archive, const SalvageRequest& request,
                                  const SalvagePlace& place, IntactSegments& intact,
                                  SalvageReport& report, model::VerdictSink& findings);

}  // namespace varve::jss
