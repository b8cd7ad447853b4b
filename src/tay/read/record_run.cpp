// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/read/record_run.hpp"

#include "base/crc32c_wide.hpp"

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

// `Proof` says how header and payload are hashed.
template <class Proof, bool collect>
VARVE_CRC32C_INLINE std::size_t prove_by(ByteSpan bytes, const WalkRequest& request,
                                         RecordRunState& state) {
  const std::byte* at = bytes.data();
  const std::byte* const end = at + bytes.size();
  std::uint32_t segment = ~state.crc;
  bool more = true;
  while (more && static_cast<std::size_t>(end - at) >= k_record_frame_bytes &&
         state.offset < request.limit && state.records_left != 0) {
    const std::uint32_t header = Proof::header(at);
    const std::uint32_t length = base::u32be(at + k_record_length_at);
    if (!is_next_record(at, end, header, request, state) ||
        !Proof::take(at, length, header, segment)) {
      break;
    }
    more = pass_record<collect>(at, length, request, state);
    at += k_record_frame_bytes + length;
  }
  state.crc = ~segment;
  return static_cast<std::size_t>(at - bytes.data());
}

struct InOneLane {
  VARVE_CRC32C_INLINE static std::uint32_t header(const std::byte* at) {
    return base::crc32c_extend(~0U, at, k_record_header_crc_at);
  }
  VARVE_CRC32C_INLINE static bool take(const std::byte* at, std::uint32_t length,
                                       std::uint32_t header, std::uint32_t& segment) {
    return take_record(at, length, header, segment);
  }
};

template <bool collect>
VARVE_CRC32C_LOOP std::size_t prove(ByteSpan bytes, const WalkRequest& request,
                                    RecordRunState& state) {
  return prove_by<InOneLane, collect>(bytes, request, state);
}

constexpr std::size_t k_short_payload_bytes = 2048;

// Entry [n]: what moves a remainder over n bytes.
using ShortShifts = std::array<std::uint32_t, k_short_payload_bytes + k_record_frame_bytes>;
constexpr ShortShifts make_short_shifts() {
  ShortShifts out{};
  std::uint32_t power = base::crc32c_math::divided_by_excess(base::crc32c_math::k_one);
  for (std::uint32_t& entry : out) {
    entry = power;
    power = base::crc32c_math::multiply(base::crc32c_math::k_one >> 8, power);
  }
  return out;
}
constexpr ShortShifts k_short_shifts = make_short_shifts();

// The same as take_record for a payload below k_short_payload_bytes. Header and payload are hashed
// in one go from the state 0; what that leaves out is the state before them, moved over them. The
// record's own checksum skips that of the header, which is the other difference to be moved.
VARVE_CRC32C_WIDE_INLINE bool take_short_record(const std::byte* at, std::uint32_t length,
                                                std::uint32_t header, std::uint32_t& segment) {
  constexpr std::uint32_t k_start =
      base::crc32c_math::multiply(~0U, base::crc32c_math::power_of_x(8 * k_record_header_bytes));
  const std::byte* const trailer = at + k_record_header_bytes + length;
  const std::uint32_t both = base::crc32c_from_zero(at, k_record_header_bytes + length);
  const std::uint32_t with_header_crc =
      _mm_crc32_u32(header, base::u32le(at + k_record_header_crc_at));
  const std::uint32_t record =
      both ^ base::crc32c_math::multiply_quickly(with_header_crc ^ header ^ k_start,
                                                 k_short_shifts[length]);
  if (~record != base::u32be(trailer)) {
    return false;
  }
  segment =
      base::crc32c_math::multiply_quickly(segment, k_short_shifts[length + k_record_frame_bytes]) ^
      _mm_crc32_u32(both, base::u32le(trailer));
  return true;
}

struct InWideLanes {
  VARVE_CRC32C_INLINE static std::uint32_t header(const std::byte* at) {
    return base::crc32c_math::by_words(~0U, at, k_record_header_crc_at);
  }
  VARVE_CRC32C_WIDE static bool take(const std::byte* at, std::uint32_t length,
                                     std::uint32_t header, std::uint32_t& segment) {
    return length < k_short_payload_bytes ? take_short_record(at, length, header, segment)
                                          : take_record(at, length, header, segment);
  }
};

template <bool collect>
VARVE_CRC32C_WIDE std::size_t prove_wide(ByteSpan bytes, const WalkRequest& request,
                                         RecordRunState& state) {
  return prove_by<InWideLanes, collect>(bytes, request, state);
}

}  // namespace

std::size_t prove_records(ByteSpan bytes, const WalkRequest& request, RecordRunState& state) {
  const bool collect = request.collector != nullptr;
  if (base::crc32c_has_wide_lanes()) {
    return collect ? prove_wide<true>(bytes, request, state)
                   : prove_wide<false>(bytes, request, state);
  }
  if (!base::crc32c_inlines()) {
    return 0;
  }
  return collect ? prove<true>(bytes, request, state) : prove<false>(bytes, request, state);
}

#else

std::size_t prove_records(ByteSpan, const WalkRequest&, RecordRunState&) { return 0; }

#endif

}  // namespace varve::tay
