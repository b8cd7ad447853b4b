// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads a job from a reply to `jobs`, which the store's owner or a replay has made.
#pragma once

#include "model/job_queue_format.hpp"
#include "tay/payload/map_fields.hpp"

namespace varve::tay {

model::ListedJob listed_job(MapFields in);

// Only the members that add_job_notes() and the store's owner give a job.
model::JobNotes listed_notes(MapFields& in);

// The story of each job in the encoded reply, in the same order; see model/job_story.hpp.
Json job_stories(ByteSpan reply);

}  // namespace varve::tay
