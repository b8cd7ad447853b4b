// SPDX-License-Identifier: MIT OR Apache-2.0
// Setting a file's time is recorded as a write of no bytes, whose offset is the new time. A real
// write of no bytes has no effect, so the two cannot be confused.
#pragma once

#include <cstdint>

#include "tests/sim/simulated_recording.hpp"

namespace varve::io::simulated {

inline Effect time_effect(InodeNumber inode, std::int64_t time_ns) {
  Effect effect;
  effect.inode = inode;
  effect.offset = static_cast<std::uint64_t>(time_ns);
  return effect;
}

inline bool sets_time(const Effect& effect) {
  return effect.kind == EffectKind::data && effect.length == 0;
}

inline std::int64_t time_set_by(const Effect& effect) {
  return static_cast<std::int64_t>(effect.offset);
}

}  // namespace varve::io::simulated
