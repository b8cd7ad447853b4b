// SPDX-License-Identifier: MIT OR Apache-2.0
// How `varve serve` tells a client of the v2 stream that its replay has ended. A filtered stream is
// silent both at its end and while the server searches its log. Jetstream has no such message.
#pragma once

namespace varve::jss {

// A request with this header, whatever its value, gets the message.
inline constexpr const char* k_end_mark_header = "Varve-Mark-End";
// The name of the #info that follows all events that the server had when the stream began.
inline constexpr const char* k_end_mark_name = "ReplayEnded";

}  // namespace varve::jss
