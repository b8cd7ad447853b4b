// SPDX-License-Identifier: MIT OR Apache-2.0
// A generation's name gives the number of its first record; each later record has the next number.
// The name changes atomically with CURRENT, and the engine accepts any letters and digits in it.
//
//   vectors_data.bin             0
//   gen-n<first>-<pid>-<nanos>   <first>
//   gen-c<end>-<pid>-<nanos>     <nanos>; a compaction of the records before number <end>
//   gen-<pid>-<nanos>            <nanos>
//
// A truncation adds -t<ordinal>x<first number removed> after <first>, so that a reader can tell
// whether it has read records that are gone. The last form is what a writer that knows no numbers
// leaves. No log takes a record per nanosecond, so its numbers start above all that the log has
// used before.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "arena/codec/layout.hpp"
#include "base/whole_number.hpp"
#include "model/log_extent.hpp"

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
  // A log that started at the highest number goes past it with its first drop or compaction.
  constexpr std::uint64_t k_max_stated_number = std::uint64_t{3} << 62;
  return first <= k_max_stated_number ? first : 0;
}

// Whether the name states its first number, as after a drop or a truncation, which keep numbers.
inline bool keeps_record_numbers(std::string_view generation) {
  return generation.starts_with(k_numbered_prefix);
}

// Other files' names include a generation's, so it lists no more. log/truncation_history.hpp has
// the earlier ones.
inline constexpr std::size_t k_max_named_truncations = 4;

inline model::Truncations truncations_of(std::string_view generation) {
  model::Truncations out;
  for (std::size_t at = 0; keeps_record_numbers(generation) &&
                           (at = generation.find("-t", at)) != std::string_view::npos;) {
    at += 2;
    const std::string_view part = generation.substr(at, generation.find('-', at) - at);
    const std::size_t x = part.find('x');
    const auto ordinal = base::whole_number<std::uint64_t>(part.substr(0, x));
    const auto from = base::whole_number<std::uint64_t>(part.substr(x + 1));
    if (x != std::string_view::npos && ordinal && from) {
      out.latest.push_back({*ordinal, *from});
    }
  }
  // One that was left out precedes all that are listed, and enough others have followed it.
  if (out.count() > k_max_named_truncations && out.latest.front().ordinal != 0) {
    out.known_after =
        std::min(out.count() - k_max_named_truncations, out.latest.front().ordinal - 1);
  }
  return out;
}

// The name after a drop, or after a truncation that removes the records from `truncated_from` on.
inline std::string numbered_generation_name(std::string_view old_generation,
                                            std::uint64_t first_number,
                                            std::optional<std::uint64_t> truncated_from,
                                            std::uint64_t process_id, std::uint64_t now_ns) {
  model::Truncations truncations = truncations_of(old_generation);
  auto& latest = truncations.latest;
  if (truncated_from) {
    const std::uint64_t ordinal = truncations.count() + 1;
    std::erase_if(latest, [&](const auto& one) { return one.from >= *truncated_from; });
    latest.push_back({ordinal, *truncated_from});
  }
  std::string name = std::string(k_numbered_prefix) + std::to_string(first_number);
  for (const auto& one : std::span(latest).last(std::min(latest.size(), k_max_named_truncations))) {
    name += "-t" + std::to_string(one.ordinal) + 'x' + std::to_string(one.from);
  }
  return name + '-' + std::to_string(process_id) + '-' + std::to_string(now_ns);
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
