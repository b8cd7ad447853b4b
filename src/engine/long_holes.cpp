// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/long_holes.hpp"

#include <algorithm>

#include "io/skip_hole.hpp"

namespace varve::model {

Result<std::vector<SalvageRange>> split_at_long_holes(const io::File& file,
                                                      const SalvageRange& range) {
  constexpr std::uint64_t k_long_bytes = std::uint64_t{64} << 20;
  const std::uint64_t end = range.offset + range.length;
  std::vector<SalvageRange> parts;
  std::uint64_t done = range.offset;
  const auto add_until = [&](std::uint64_t until, std::string_view unit) {
    if (until > done) {
      SalvageRange& part = parts.emplace_back(range);
      part.records = done == range.offset ? range.records : 0;
      part.offset = done;
      part.length = until - done;
      part.unit = unit;
      done = until;
    }
  };
  for (std::uint64_t at = range.offset; end - at >= k_long_bytes;) {
    VARVE_ASSIGN(const std::uint64_t found, file.next_hole(at));
    const std::uint64_t hole = std::clamp(found, at, end);
    VARVE_ASSIGN(at, io::skip_hole(file, hole, end));
    if (at == hole) {
      break;  // the end of the range, or of a file that was cut meanwhile
    }
    if (at - hole >= k_long_bytes) {
      add_until(hole, range.unit);
      add_until(at, k_hole_unit);
    }
  }
  add_until(end, range.unit);
  return parts;
}

}  // namespace varve::model
