// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/read/record_run.hpp"

#include "base/crc32c_inline.hpp"

namespace varve::tay {

#if defined(__x86_64__)

namespace {

// Whether an ordinary record, the next in sequence, lies whole in [at, end). `header`: the state
// behind the bytes that the header's checksum is over.
VARVE_CRC32C_INLINE bool is_next_record(const std::byte* at, const std::byte* end,
                                        std::uint32_t header, const WalkRequest& request,
                                        const RecordRunState& state) {
  return ~header == base::u32be(at + k_record_header_crc_at) &&
         has_plain_values(at, request.payload_budget) &&
         base::u64be(at + k_record_sequence_at) == state.next_sequence &&
         static_cast<std::size_t>(end - at) - k_record_frame_bytes >=
             base::u32be(at + k_record_length_at);
}

// Proves the payload, and takes the record into the state of the segment's checksum. The record's
// own CRC continues its header's, and so tells what the segment's would become by the same bytes:
// the difference between the two before them, moved over their length, is the one behind them.
VARVE_CRC32C_INLINE bool take_record(const std::byte* at, std::uint32_t length,
                                     std::uint32_t header, std::uint32_t& segment) {
  const std::byte* const payload = at + k_record_header_bytes;
  const std::uint32_t record = base::crc32c_extend(header, payload, length);
  if (~record != base::u32be(payload + length)) {
    return false;
  }
  segment = base::crc32c_extend(segment, at, k_record_header_bytes);
  segment = base::crc32c_shift(segment ^ header, length) ^ record;
  segment = base::crc32c_extend(segment, payload + length, k_record_trailer_bytes);
  return true;
}

// Counts a record that was taken. False if the collector wants no more.
template <bool collect>
VARVE_CRC32C_INLINE bool pass_record(const std::byte* at, std::uint32_t length,
                                     const WalkRequest& request, RecordRunState& state) {
  const std::uint64_t offset = state.offset;
  state.offset += k_record_frame_bytes + std::uint64_t{length};
  ++state.next_sequence;
  --state.records_left;
  if constexpr (collect) {
    state.wanted = request.collector->record(load_record_header(at), offset,
                                             {at + k_record_header_bytes, length});
    return state.wanted;
  }
  return true;
}

template <bool collect>
VARVE_CRC32C_LOOP std::size_t prove(ByteSpan bytes, const WalkRequest& request,
                                    RecordRunState& state) {
  const std::byte* at = bytes.data();
  const std::byte* const end = at + bytes.size();
  std::uint32_t segment = ~state.crc;
  bool more = true;
  while (more && static_cast<std::size_t>(end - at) >= k_record_frame_bytes &&
         state.offset < request.limit && state.records_left != 0) {
    const std::uint32_t header = base::crc32c_extend(~0U, at, k_record_header_crc_at);
    const std::uint32_t length = base::u32be(at + k_record_length_at);
    if (!is_next_record(at, end, header, request, state) ||
        !take_record(at, length, header, segment)) {
      break;
    }
    more = pass_record<collect>(at, length, request, state);
    at += k_record_frame_bytes + length;
  }
  state.crc = ~segment;
  return static_cast<std::size_t>(at - bytes.data());
}

}  // namespace

std::size_t prove_records(ByteSpan bytes, const WalkRequest& request, RecordRunState& state) {
  const bool collect = request.collector != nullptr;
  if (!base::crc32c_inlines()) {
    return 0;
  }
  return collect ? prove<true>(bytes, request, state) : prove<false>(bytes, request, state);
}

#else

std::size_t prove_records(ByteSpan, const WalkRequest&, RecordRunState&) { return 0; }

#endif

}  // namespace varve::tay
