// SPDX-License-Identifier: MIT OR Apache-2.0
// A generation's name gives the number of its first record; each later record has the next number.
// The name changes atomically with CURRENT, and the engine accepts any letters and digits in it.
//
//   vectors_data.bin             0
//   gen-n<first>-<pid>-<nanos>   <first>
//   gen-c<end>-<pid>-<nanos>     <nanos>; a compaction of the records before number <end>
//   gen-<pid>-<nanos>            <nanos>
//
// The last form is what a writer that knows no numbers leaves. No log takes a record per
// nanosecond, so its numbers start above all that the log has used before.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "arena/codec/layout.hpp"
#include "base/whole_number.hpp"

namespace varve::arena {

inline constexpr std::string_view k_numbered_prefix = "gen-n";
// Numbers fit a signed 64-bit integer, with space to count on.
inline constexpr std::uint64_t k_max_first_number = (std::uint64_t{1} << 63) - (1ULL << 48);

// `generation` is StoreMap::live_name. A name in none of these forms gives 0.
inline std::uint64_t first_record_number(std::string_view generation) {
  std::string_view digits = generation.substr(generation.rfind('-') + 1);
  if (generation.starts_with(k_numbered_prefix)) {
    digits = generation.substr(k_numbered_prefix.size());
    digits = digits.substr(0, digits.find('-'));
  }
  const std::uint64_t first = base::whole_number<std::uint64_t>(digits).value_or(0);
  return first <= k_max_first_number ? first : 0;
}

// Whether the name states its first number, as after a drop or a truncation, which keep numbers.
inline bool keeps_record_numbers(std::string_view generation) {
  return generation.starts_with(k_numbered_prefix);
}

inline std::string numbered_generation_name(std::uint64_t first_number, std::uint64_t process_id,
                                            std::uint64_t now_ns) {
  return std::string(k_numbered_prefix) + std::to_string(first_number) + '-' +
         std::to_string(process_id) + '-' + std::to_string(now_ns);
}

// The name for a generation that replaces `old_generation` with other records, as a compaction or
// a salvage that loses some does. None of its numbers was in use, even if the clock went back.
inline std::string renumbered_generation_name(std::string_view old_generation,
                                              std::uint64_t process_id, std::uint64_t now_ns) {
  constexpr std::uint64_t k_max_generation_records = std::uint64_t{1} << 36;  // over 1 TiB
  const std::uint64_t first =
      std::max(now_ns, first_record_number(old_generation) + k_max_generation_records);
  return std::string(k_generation_prefix) + std::to_string(process_id) + '-' +
         std::to_string(first);
}

// The same for a compaction of the records before `end_number`.
inline std::string compacted_generation_name(std::string_view old_generation,
                                             std::uint64_t end_number, std::uint64_t process_id,
                                             std::uint64_t now_ns) {
  return renumbered_generation_name(old_generation, process_id, now_ns)
      .insert(k_generation_prefix.size(), 'c' + std::to_string(end_number) + '-');
}

}  // namespace varve::arena
