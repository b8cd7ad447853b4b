// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/engine/tail_copy.hpp"

#include "base/ensure.hpp"
#include "tay/payload/map_fields.hpp"
#include "tay/read/window.hpp"

namespace varve::tay {

namespace {

// A job's records are the same in any epoch. A schedule's revision may be a record's sequence.
Result<void> copy_tail_record(const DecodedRecord& record, Schedules& schedules, EpochBuilder& to) {
  const RecordHeader& header = record.header;
  if (!is_schedule_record(header)) {
    VARVE_TRY(to.add_to_tail(header.type, header.schema, record.payload));
    return {};
  }
  Bytes payload(record.payload.begin(), record.payload.end());
  std::uint64_t& revision = schedules[std::string(MapFields(payload).text("schedule_id"))].revision;
  set_schedule_revision(payload, revision);
  VARVE_ASSIGN(const std::uint64_t sequence, to.add_to_tail(header.type, header.schema, payload));
  revision = Schema2Type{header.type} <= Schema2Type::schedule_cancelled ? sequence : revision + 1;
  return {};
}

}  // namespace

Result<void> TailCopy::advance(const io::Directory& segments, const LogPosition& end,
                               EpochBuilder& to,
                               const std::function<Result<void>(std::uint64_t bytes)>& progress) {
  while (copied.sequence != end.sequence) {
    VARVE_ENSURE(copied.segment_id <= end.segment_id);
    VARVE_ASSIGN(const auto file, open_listed(segments, segment_name(copied.segment_id)));
    VARVE_ASSIGN(const io::FileIdentity identity, file->identity());
    const bool sealed = copied.segment_id != end.segment_id;
    const std::uint64_t limit = sealed ? identity.size_bytes - k_footer_bytes : end.offset;
    Window window;
    window.open(*file, limit);
    while (copied.offset < limit) {
      VARVE_ASSIGN(const ByteSpan head, window.view(copied.offset, k_record_header_bytes));
      DecodedRecord record = decode_record_header(head);
      if (record.status == RecordStatus::record) {
        VARVE_ASSIGN(const ByteSpan frame, window.view(copied.offset, record.header.frame_bytes()));
        record = decode_record(frame);
      }
      if (record.status != RecordStatus::record || record.header.sequence != copied.sequence) {
        return fail(ErrorCode::damaged, "changed_view",
                    "the log differs from what this process wrote; run `varve repair`",
                    file->path());
      }
      VARVE_TRY(copy_tail_record(record, schedules, to));
      const std::uint64_t bytes = record.header.frame_bytes();
      VARVE_TRY(progress(bytes));
      copied.offset += bytes;
      ++copied.sequence;
    }
    if (copied.sequence != end.sequence) {
      copied = {copied.segment_id + 1, k_header_bytes, copied.sequence};
    }
  }
  return {};
}

}  // namespace varve::tay
