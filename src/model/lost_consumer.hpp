// SPDX-License-Identifier: MIT OR Apache-2.0
// How a repair asks a log's recovery to register a consumer whose files are gone.
#pragma once

#include <cstdint>
#include <optional>

namespace varve::model {

inline constexpr const char* k_rewind_consumer_option = "rewind-consumer";

// With k_rewind_consumer_option: the path of a backup's copy of the log. The consumer is registered
// at the place that it has there, if the log verifies that place, and otherwise at the first
// record. One that exists is left alone.
inline constexpr const char* k_place_from_option = "place-from";

// Where that option registers a consumer.
struct PlaceFromBackup {
  std::uint64_t number = 0;  // of its next record
  // The backup's number, if that fits the log or precedes its first record.
  std::optional<std::uint64_t> saved = {};
};

}  // namespace varve::model
