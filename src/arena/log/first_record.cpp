// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/first_record.hpp"

#include "arena/log/position.hpp"
#include "base/checksum.hpp"
#include "base/endian.hpp"

namespace varve::arena {

std::optional<FirstRecord> parse_first_record(base::ByteSpan file, std::string_view generation) {
  constexpr std::size_t k_checked_bytes = 28;
  std::optional<FirstRecord> out;
  for (std::size_t slot = 0; slot < 2; ++slot) {
    if (file.size() < slot * k_first_record_slot_bytes + k_checked_bytes + sizeof(std::uint32_t)) {
      break;
    }
    const std::byte* const at = file.data() + slot * k_first_record_slot_bytes;
    const RecordMark mark{base::u64le(at + 8), {base::u32le(at + 24), base::u64le(at + 16)}};
    if (base::crc32({at, k_checked_bytes}) != base::u32le(at + k_checked_bytes) ||
        mark.place.offset > k_large_segment_bytes) {
      continue;
    }
    const FirstRecord other = out.value_or(FirstRecord());
    const bool counts =
        base::u64le(at) == generation_id(generation) && mark.ordinal > other.ordinal;
    out = counts ? FirstRecord{mark, 1 - slot} : other;
  }
  return out;
}

std::string first_record_slot(std::string_view generation, const RecordMark& start) {
  base::Bytes out;
  base::ByteWriter writer(out);
  writer.u64le(generation_id(generation));
  writer.u64le(start.ordinal);
  writer.u64le(start.place.offset);
  writer.u32le(start.place.segment);
  writer.u32le(base::crc32(out));
  return std::string(base::as_text(out));
}

}  // namespace varve::arena
