// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/admin/doubted_places.hpp"

#include <algorithm>
#include <optional>

#include "arena/codec/generation_name.hpp"
#include "arena/log/consumer_file.hpp"
#include "arena/log/record_index.hpp"
#include "base/format.hpp"
#include "io/publish.hpp"
#include "model/consequences.hpp"
#include "model/effect.hpp"

namespace varve::arena {

namespace {

std::optional<LogPlace> first_unproven_place(std::span<const model::Offer> taken) {
  std::optional<LogPlace> first;
  for (const model::Offer& offer : taken) {
    const auto segment = segment_number(io::split_path(offer.file).name);
    if (segment && !offer.is_proven() && offer.records != 0) {
      const LogPlace place{*segment, offer.patch.offset};
      first = std::min(place, first.value_or(place));
    }
  }
  return first;
}

// The number of the record at `place`, or a lower one if earlier damage hides it.
std::uint64_t number_up_to(const StoreMap& map, LogPlace place) {
  RecordIndex index = stored_index_of(map);
  const RecordMark target = RecordIndex::at_place(place);
  const auto counted = index.seek(map.run(), target, map.start);
  const RecordMark mark = counted && counted->place <= place ? *counted : index.nearest(target);
  return std::max(map.first_number(), first_record_number(map.live_name) + mark.ordinal);
}

model::Patch patch_of_whole_file(std::string bytes) {
  const std::uint64_t size = bytes.size();
  return {0, size, [bytes = std::move(bytes)](std::span<std::byte> out, std::uint64_t offset) {
            std::ranges::copy(base::as_bytes(bytes).subspan(offset, out.size()), out.begin());
            return Result<void>();
          }};
}

}  // namespace

Result<model::Amendments> rewind_past_unproven(const StoreMap& filled,
                                               std::span<const model::Offer> taken) {
  model::Amendments out;
  const auto unproven = first_unproven_place(taken);
  if (!unproven || !filled.is_bare() || filled.segments.empty()) {
    return out;
  }
  VARVE_ASSIGN(const auto places, read_places(*filled.arena));
  if (places.empty()) {
    return out;
  }
  const std::uint64_t ceiling = number_up_to(filled, *unproven);
  Json::Array rewound;
  std::uint64_t most = 0;
  for (const PlaceFile& file : places) {
    if (!file.is_valid() || file.number_in(filled.live_name) <= ceiling) {
      continue;
    }
    Fence fence = *file.fence;
    fence.ceiling = ceiling;
    ++fence.serial;
    out.patches.emplace(file.path(), patch_of_whole_file(file.bytes_with(fence)));
    rewound.emplace_back(file.name);
    most = std::max(most, file.number_in(filled.live_name) - ceiling);
  }
  if (!rewound.empty()) {
    const bool is_one = rewound.size() == 1;
    std::string message =
        base::format("{} back to the first unproven record, so {} repeats up to {}",
                     is_one ? "consumer " + *rewound.front().as_text() + " goes"
                            : model::count_of(rewound.size(), "consumer") + " go",
                     is_one ? "it" : "each", model::count_of(most, "record"));
    out.consequence = model::consequence_of("records_repeat", model::Bound::at_most, most,
                                            std::move(message), std::move(rewound));
  }
  return out;
}

}  // namespace varve::arena
