// SPDX-License-Identifier: MIT OR Apache-2.0
// How a repair asks a log's recovery to register a consumer whose files are gone.
#pragma once

namespace varve::model {

inline constexpr const char* k_rewind_consumer_option = "rewind-consumer";

// With k_rewind_consumer_option: the path of a backup's copy of the log. The consumer is registered
// at the place that it has there, if the log verifies that place, and otherwise at the first
// record. One that exists is left alone. The report's detail has the number of its next record as
// "place", and the backup's number as "saved_place" if that fits the log or precedes its first
// record.
inline constexpr const char* k_place_from_option = "place-from";

}  // namespace varve::model
