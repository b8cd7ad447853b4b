// SPDX-License-Identifier: MIT OR Apache-2.0
// The serial half of a log pass, continued: footers and hurt records.
#include <algorithm>
#include <utility>

#include "base/checksum.hpp"
#include "tay/read/refusal.hpp"
#include "tay/read/segment_pass.hpp"

namespace varve::tay {

std::optional<ObjectFault> SegmentPass::read_footer(ByteSpan bytes, SegmentFooter& footer) {
  if (auto fault = decode_footer(bytes, footer)) {
    return fault;
  }
  // Behind a hurt header it must at least fit itself and the store.
  return check_footer_header(
      footer, segment().header.value_or(SegmentHeader{footer.segment_id, footer.first_sequence,
                                                      store_id_.value_or(footer.store_id)}));
}

Result<bool> SegmentPass::judge_footer() {
  ended_ = true;
  Segment& now = segment();
  const std::uint64_t left = now.bytes() - at_;
  if (left < k_footer_bytes) {
    return judge_incomplete("incomplete_footer", left, k_footer_bytes, "footer");
  }
  ++result_.totals.units;
  if (left > k_footer_bytes) {
    ObjectFault fault;
    fault.fault = {"trailing_footer_bytes", 0, Number::decimal(k_footer_bytes),
                   Number::decimal(left)};
    if (!refuse(object_refusal(fault, "footer", {}, at_, left))) {
      return false;
    }
    VARVE_ASSIGN(const bool found, go_on_behind_footer());
    ended_ = !found;
    return true;
  }
  VARVE_ASSIGN(const ByteSpan bytes, window_.view(at_, k_footer_bytes));
  SegmentFooter footer;
  auto fault = read_footer(bytes, footer);
  if (fault) {
    return refuse(object_refusal(*fault, "footer", {}, at_, k_footer_bytes));
  }
  if (now.hurt) {
    // What the footer counts beyond what was met is lost; its other numbers cannot fit any more.
    go_on_with(footer.last_sequence + 1, true);
  } else if ((fault = check_footer_records(footer, now.records, now.last_sequence, now.crc))) {
    now.end = now.bytes();
    return refuse(object_refusal(*fault, "footer", {}, at_, k_footer_bytes));
  }
  now.footer = footer;
  now.sealed = true;
  at_ = now.end = now.bytes();
  return true;
}

// The footer of a segment whose records are not looked at.
Result<bool> SegmentPass::judge_quick_footer() {
  ended_ = true;
  Segment& now = segment();
  const std::uint64_t left = now.bytes() - k_header_bytes;
  at_ = now.bytes() - std::min<std::uint64_t>(left, k_footer_bytes);
  result_.totals.bytes += now.bytes() - at_;
  window_.open(*file_, now.bytes());
  VARVE_ASSIGN(const ByteSpan view, window_.view(at_, k_footer_bytes));
  const ByteSpan bytes = view.first(std::min(view.size(), k_footer_bytes));
  if (bytes.size() < k_footer_bytes || base::as_text(bytes.first(4)) != k_footer_magic) {
    at_ = now.bytes();
    return end_of_file();
  }
  ++result_.totals.units;
  SegmentFooter footer;
  if (const auto fault = read_footer(bytes, footer)) {
    return refuse(object_refusal(*fault, "footer", {}, at_, k_footer_bytes));
  }
  now.footer = footer;
  now.sealed = true;
  now.records = footer.record_count;
  now.last_sequence = footer.last_sequence;
  at_ = now.end = now.bytes();
  result_.totals.records += footer.record_count;
  next_sequence_ = footer.last_sequence + 1;
  return true;
}

Result<bool> SegmentPass::judge_sequence(const WalkStop& stop) {
  const RecordHeader& header = stop.record.header;
  Refusal refusal = make_refusal(RefusalKind::continuity, "segments", "sequence",
                                 {stop.expected_sequence, header.sequence},
                                 "the record's sequence does not follow the previous record");
  refusal.physical_kind = "record_or_sequence_error";
  refusal.unit = "record";
  refusal.offset = at_;
  refusal.length = header.frame_bytes();
  refusal.index = segment().records;
  refusal.expected = Number::decimal(stop.expected_sequence);
  refusal.actual = Number::decimal(header.sequence);
  if (!refuse(std::move(refusal))) {
    return false;
  }
  go_on_with(header.sequence, false);  // the record itself is whole: the walk takes it as it is
  return true;
}

Result<std::optional<RecordHeader>> SegmentPass::verified_header() {
  VARVE_ASSIGN(const ByteSpan bytes, window_.view(at_, k_record_header_bytes));
  if (bytes.size() < k_record_header_bytes || !has_matching_header_crc(bytes.data())) {
    return std::nullopt;
  }
  const RecordHeader header = load_record_header(bytes.data());
  if (header.frame_bytes() > segment().bytes() - at_) {
    return std::nullopt;
  }
  VARVE_ASSIGN(const bool matches, ranges_.record_matches(at_, header));
  return matches ? std::optional(header) : std::nullopt;
}

// It is not known to be lost.
void SegmentPass::skip_unread_record(const RecordHeader& header) {
  go_on_with(header.sequence, false);
  ++result_.totals.units;
  ++result_.totals.unknown;
  ++result_.totals.records;
  next_sequence_ = header.sequence + 1;
  at_ += header.frame_bytes();
}

Result<bool> SegmentPass::judge_bad_record(const WalkStop& stop) {
  const DecodedRecord& record = stop.record;
  if (stop.incomplete_record()) {
    const std::uint64_t expected =
        record.header_proven ? record.header.frame_bytes() : k_record_header_bytes;
    VARVE_ASSIGN(const bool more,
                 judge_incomplete("incomplete_record", stop.available, expected, "record"));
    return more ? go_on_behind_cut() : Result<bool>(false);
  }
  Refusal refusal = record_refusal(record, at_);
  refusal.index = segment().records;
  std::optional<RecordHeader> newer;
  if (record.status == RecordStatus::unsupported) {
    VARVE_ASSIGN(newer, verified_header());
  }
  if (newer) {
    refusal.is_newer = true;
    refusal.length = newer->frame_bytes();
  }
  if (!refuse(std::move(refusal))) {
    return false;
  }
  if (newer) {
    skip_unread_record(*newer);
    return true;
  }
  // A proven header says where the record ends, whatever its payload has become.
  if (!record.header_proven || record.header.frame_bytes() > segment().bytes() - at_) {
    return search_on();
  }
  if (record.status == RecordStatus::resource_limit) {
    skip_unread_record(record.header);
    return true;
  }
  VARVE_ASSIGN(const bool found, look_inside(record.header));
  if (found) {
    return true;
  }
  go_on_with(record.header.sequence, false);
  ++result_.totals.units;
  gaps_->missing(record.header.sequence, record.header.sequence + 1, true);
  next_sequence_ = record.header.sequence + 1;
  at_ += record.header.frame_bytes();
  return true;
}

}  // namespace varve::tay
