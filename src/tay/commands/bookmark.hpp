// SPDX-License-Identifier: MIT OR Apache-2.0
// Resumes a scan of the log after the last record of an earlier one (model/resumable_sink.hpp).
#pragma once

#include <optional>
#include <span>

#include "model/resumable_sink.hpp"
#include "tay/commands/scan.hpp"

namespace varve::tay {

// If the sink's bookmark still applies, makes `range` begin with the bookmark's segment and returns
// what is already verified of that segment. `sink` may be null.
std::optional<ProvenRun> resume_at_bookmark(const Snapshot& snapshot, model::ResumableSink* sink,
                                            SegmentRange& range);

// Leaves a bookmark after the last record of the segments that a scan has walked to their end.
Result<void> set_bookmark(const Snapshot& snapshot, std::span<const Segment> walked,
                          model::ResumableSink* sink);

}  // namespace varve::tay
