// SPDX-License-Identifier: MIT OR Apache-2.0
// What only Warm's stores need: keys, the cipher and the decoders of transactions.
//
// The mapper, the journal and the reader serve bare logs too, and so call these functions only
// through this table. varve::Log and the consumers pass null instead. The table is defined in
// arena/warm, so the target varve::log neither compiles nor links any of it.
#pragma once

#include "arena/payload/payload.hpp"
#include "arena/payload/payload_line.hpp"
#include "arena/read/side_files.hpp"

namespace varve::arena {

struct EngineCalls {
  decltype(&arena::read_keys) read_keys;
  decltype(&arena::open_envelope) open_envelope;
  decltype(&arena::seal_envelope) seal_envelope;
  decltype(&arena::look_at_payload) look_at_payload;
  decltype(&arena::refusal_text) refusal_text;
};

}  // namespace varve::arena
