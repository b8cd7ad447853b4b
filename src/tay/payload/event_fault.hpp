// SPDX-License-Identifier: MIT OR Apache-2.0
// Why an event is invalid, in terms of its JSON fields. Used only for messages: decode_event()
// alone decides what is valid.
#pragma once

#include <string>

#include "tay/payload/event.hpp"

namespace varve::tay {

// `payload` passed check_value(), and decode_event() found it an `invalid_event`.
std::string describe_invalid_event(EventType type, ByteSpan payload, unsigned store_version = 1);

}  // namespace varve::tay
