// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/read/durable_end.hpp"

#include <algorithm>
#include <array>
#include <cerrno>

#include "base/assert.hpp"
#include "base/endian.hpp"
#include "base/reasons.hpp"
#include "tay/codec/names.hpp"
#include "tay/codec/record.hpp"
#include "tay/read/refusal.hpp"

namespace varve::tay {

namespace {

constexpr std::size_t k_noted_epoch_at = k_id_bytes;
constexpr std::size_t k_noted_segment_at = 2 * k_id_bytes;
constexpr std::size_t k_noted_inode_at = k_noted_segment_at + sizeof(std::uint64_t);
constexpr std::size_t k_noted_bytes = k_noted_inode_at + sizeof(std::uint64_t);

}  // namespace

DurableEnd end_of_segments(const Id& store_id, const Id& epoch_id,
                           std::span<const Segment> walked) {
  DurableEnd end{store_id, epoch_id, walked.empty() ? 0 : walked.back().id};
  for (const Segment& segment : walked) {
    end.sequence = std::max({end.sequence, segment.last_sequence,
                             segment.header ? segment.header->first_sequence - 1 : 0,
                             segment.footer ? segment.footer->last_sequence : 0});
  }
  return end;
}

void encode_durable_end(const DurableEnd& end, std::uint64_t inode, Bytes& out) {
  std::array<std::byte, k_noted_bytes> payload{};
  std::ranges::copy(end.store_id, payload.begin());
  std::ranges::copy(end.epoch_id, payload.begin() + k_noted_epoch_at);
  base::store_be(&payload[k_noted_segment_at], end.segment_id);
  base::store_be(&payload[k_noted_inode_at], inode);
  out.clear();
  [[maybe_unused]] const auto refused = encode_record(1, 1, end.sequence, payload, out);
  VARVE_ASSERT(!refused);
}

Result<std::optional<DurableEnd>> read_durable_end(const io::Directory& root) {
  const auto file = root.open_file(k_durable_end_name, io::OpenMode::read);
  if (!file && (file.error().system_errno == ENOENT || file.error().system_errno == EACCES ||
                file.error().reason == reasons::k_file_type)) {  // the listing reports a wrong type
    return std::nullopt;
  }
  VARVE_TRY(file);
  std::array<std::byte, k_record_frame_bytes + k_noted_bytes> bytes{};
  VARVE_ASSIGN(const std::size_t got, (*file)->read_at(bytes, 0));
  const DecodedRecord record = decode_record(ByteSpan(bytes).first(got));
  if (record.status != RecordStatus::record || record.header.type != 1 ||
      record.header.schema != 1 || record.payload.size() != k_noted_bytes) {
    return std::nullopt;
  }
  const std::byte* const payload = record.payload.data();
  if (const std::uint64_t inode = base::u64be(payload + k_noted_inode_at); inode != 0) {
    VARVE_ASSIGN(const io::FileIdentity identity, (*file)->identity());
    if (identity.inode != inode) {
      return std::nullopt;
    }
  }
  return DurableEnd{load_id(payload), load_id(payload + k_noted_epoch_at),
                    base::u64be(payload + k_noted_segment_at), record.header.sequence};
}

std::optional<Refusal> check_durable_end(const std::optional<DurableEnd>& noted,
                                         const DurableEnd& found,
                                         const std::string& segments_prefix) {
  if (!noted || noted->store_id != found.store_id || noted->epoch_id != found.epoch_id ||
      noted->sequence <= found.sequence) {
    return std::nullopt;
  }
  Refusal out = make_refusal(
      RefusalKind::continuity, "segments", "durable_records_missing",
      "the log ends before records that were synced, which no crash explains; jobs may be missing, "
      "and finished ones may look unfinished");
  out.segment_id = std::max(noted->segment_id, found.segment_id);
  out.file = segments_prefix + segment_name(*out.segment_id);
  out.unit = "segment";
  out.sequence = found.sequence + 1;
  out.expected = Number::decimal(noted->sequence);
  out.actual = Number::decimal(found.sequence);
  return out;
}

}  // namespace varve::tay
