// SPDX-License-Identifier: MIT OR Apache-2.0
// What a salvage says about every byte of a file.
#pragma once

#include <optional>
#include <vector>

#include "engine/salvage_output.hpp"
#include "kladde/admin/page_fates.hpp"
#include "kladde/admin/salvage_source.hpp"

namespace varve::kladde {

// Why bytes are set aside that only a world has which was not taken.
inline constexpr const char* k_of_newer_world = "of-newer-world";
inline constexpr const char* k_of_older_world = "of-older-world";

inline constexpr PageFate k_corrected_header{"header", "one-hurt-byte-mended", Fate::rebuilt};
inline constexpr PageFate k_corrected_page{"page", "one-bit-corrected", Fate::rebuilt};
inline constexpr PageFate k_torn{"journal page", word::torn_tail, Fate::lost};

// What was done with the journal of the world that was taken.
struct SalvagedJournal {
  Journal journal;
  std::uint64_t transactions = 0;  // taken
  std::uint64_t records = 0;       // the same
  // The first transaction that is malformed, and the next one: neither was taken, nor was what
  // follows.
  std::optional<Place> malformed;
  std::optional<Place> behind;
};

struct SalvagedRange {
  std::uint64_t offset = 0;
  std::uint64_t length = 0;
  PageFate fate;
  std::uint64_t records = 0;  // told with the first range of a fate
};

// In the file's order; they add up to its whole pages.
Result<std::vector<SalvagedRange>> salvaged_ranges(const SalvageSource& source,
                                                   const SalvagedJournal& journal);

// Adds `ranges` to the report, and the rest of the file's `file_bytes` as a partial page. With an
// `output`, it saves the bytes of `stored` for each range that has a reason.
Result<void> report_ranges(std::span<const SalvagedRange> ranges, const io::File& stored,
                           std::uint64_t file_bytes, model::SalvageOutput* output,
                           SalvageReport& report);

}  // namespace varve::kladde
