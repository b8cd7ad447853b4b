// SPDX-License-Identifier: MIT OR Apache-2.0
// How a writer continues a segment: it writes over the end marker and the zeros after it.
#pragma once

#include "engine/backup/continuation.hpp"

namespace varve::arena {

const model::Growth& segment_growth();

}  // namespace varve::arena
