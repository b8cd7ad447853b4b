// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/admin/explain_segment.hpp"

#include <algorithm>
#include <utility>

#include "tay/payload/v2_records.hpp"
#include "tay/state/replay.hpp"

namespace varve::tay {

namespace {
using Check = ExplainRow::Check;
using Class = ExplainRow::Class;
constexpr std::size_t k_most_stale_records = 64;
}  // namespace

Result<void> SegmentExplainer::run(const io::File& file) {
  window_.open(file, segment_.bytes());
  VARVE_TRY(fixed_unit("header", k_header_fields, k_header_bytes));
  for (const LogRun& run : segment_.runs) {
    VARVE_TRY(gap(run.begin));
    VARVE_TRY(records(file, run));
  }
  VARVE_TRY(gap(segment_.sealed ? segment_.bytes() - k_footer_bytes : segment_.bytes()));
  if (segment_.sealed) {
    VARVE_TRY(fixed_unit("footer", k_footer_fields, k_footer_bytes));
  }
  return {};
}

Result<ByteSpan> SegmentExplainer::at(std::uint64_t offset, std::size_t length) {
  VARVE_ASSIGN(const ByteSpan view, window_.view(offset, length));
  return view.first(std::min(view.size(), length));
}
const Refusal* SegmentExplainer::refusal_at(std::uint64_t offset) const {
  const auto found = std::ranges::find_if(
      refusals_, [offset](const Refusal& refusal) { return refusal.offset == offset; });
  return found == refusals_.end() ? nullptr : &*found;
}

Result<void> SegmentExplainer::fixed_unit(const char* name, std::span<const FieldSpec> fields,
                                          std::size_t length) {
  const std::uint64_t begin = position_;
  VARVE_ASSIGN(const ByteSpan bytes, at(begin, length));
  position_ += bytes.size();
  if (rows_.wants(begin, position_)) {
    rows_.unit(begin, bytes.size(), name, refusal_at(begin));
    rows_.checked_fields(fields, begin, bytes);
  }
  return {};
}

Result<void> SegmentExplainer::gap(std::uint64_t end) {
  while (position_ < end) {
    const std::uint64_t begin = position_;
    VARVE_ASSIGN(const ByteSpan bytes, at(begin, k_record_header_bytes));
    std::uint64_t unit_end = end;
    const DecodedRecord record = decode_record_header(bytes, k_max_payload_bytes);
    if (record.header_proven) {
      unit_end = std::min(end, begin + record.header.frame_bytes());
    }
    position_ = unit_end;
    if (rows_.wants(begin, unit_end)) {
      VARVE_TRY(hurt(begin, unit_end));
    }
  }
  return {};
}

Result<void> SegmentExplainer::hurt(std::uint64_t begin, std::uint64_t end) {
  const Refusal* refusal = refusal_at(begin);
  const std::string word = refusal != nullptr ? refusal->word : "not understood";
  const std::string message =
      refusal != nullptr ? refusal->message : "bytes outside any intact unit";
  const std::uint64_t length = end - begin;
  VARVE_ASSIGN(const ByteSpan head, at(begin, k_footer_bytes));
  // A copy: the search for stale records moves the window.
  const Bytes copy(head.begin(), head.begin() + static_cast<std::ptrdiff_t>(
                                                    std::min<std::uint64_t>(head.size(), length)));
  const ByteSpan bytes(copy);
  const std::string_view magic = base::as_text(bytes.first(std::min<std::size_t>(4, bytes.size())));
  const bool is_record = magic == k_record_magic;
  const bool is_footer = magic == k_footer_magic;
  if (!is_record && !is_footer) {
    VARVE_ASSIGN(auto stale, stale_records(begin, end));
    rows_.bytes(begin, bytes, length, 0, "unreadable", word, message, Check::fails, Class::gap,
                std::move(stale));
    return {};
  }
  rows_.container(begin, length, 0, is_record ? "record" : "footer", word, message, Check::fails);
  const std::size_t fixed =
      std::min(bytes.size(), is_record ? k_record_header_bytes : k_footer_bytes);
  is_record ? rows_.checked_fields(k_record_fields, begin, bytes.first(fixed))
            : rows_.checked_fields(k_footer_fields, begin, bytes.first(fixed));
  if (length > fixed) {
    VARVE_ASSIGN(auto stale, stale_records(begin + fixed, end));
    rows_.bytes(
        begin + fixed, bytes.subspan(fixed), length - fixed, 1, "rest", "",
        is_record ? "the part of the payload and record_crc that is present" : "the bytes after it",
        Check::none, Class::gap, std::move(stale));
  }
  return {};
}

Result<std::vector<ByteMark>> SegmentExplainer::stale_records(std::uint64_t begin,
                                                              std::uint64_t end) {
  std::vector<ByteMark> out;
  while (begin < end && out.size() < k_most_stale_records) {
    VARVE_ASSIGN(const auto found, find_record_header(window_, begin, end, k_max_payload_bytes));
    if (!found) {
      break;
    }
    VARVE_ASSIGN(const ByteSpan head, at(*found, k_record_header_bytes));
    const DecodedRecord plausible = decode_record_header(head, k_max_payload_bytes);
    const std::uint64_t bytes = plausible.header.frame_bytes();
    begin = *found + 1;
    if (!plausible.header_proven || bytes > end - *found || bytes > stale_budget_bytes_) {
      continue;
    }
    stale_budget_bytes_ -= bytes;
    VARVE_ASSIGN(const ByteSpan frame, at(*found, static_cast<std::size_t>(bytes)));
    if (decode_record(frame, k_max_payload_bytes).status != RecordStatus::record) {
      continue;
    }
    out.push_back({ByteMark::Kind::stale, *found, bytes,
                   "record, seq " + std::to_string(plausible.header.sequence)});
    begin = *found + bytes;
  }
  return out;
}

Result<void> SegmentExplainer::records(const io::File& file, const LogRun& run) {
  position_ = run.end;
  if (!rows_.wants(run.begin, run.end)) {
    return {};
  }
  VARVE_TRY(read_run(file, run, bytes_));
  for_each_record(bytes_, run.begin,
                  [this](const RecordHeader& header, std::uint64_t offset, ByteSpan payload) {
                    if (rows_.wants(offset, offset + header.frame_bytes())) {
                      record(header, offset, payload);
                    }
                    return !rows_.stopped();
                  });
  return {};
}

void SegmentExplainer::record(const RecordHeader& header, std::uint64_t offset, ByteSpan payload) {
  const Refusal* refusal = refusal_at(offset);
  std::string value = "seq " + std::to_string(header.sequence);
  const std::string_view name = meaning_.name(header);
  value += name.empty() ? ", type " + std::to_string(header.type) : ", " + std::string(name);
  rows_.container(offset, header.frame_bytes(), 0, "record", std::move(value),
                  refusal != nullptr ? refusal->message : "",
                  refusal != nullptr ? Check::fails : Check::holds);
  rows_.checked_fields(k_record_fields, offset,
                       ByteSpan(payload.data() - k_record_header_bytes, k_record_header_bytes));
  explain_payload(header, offset + k_record_header_bytes, payload);
  const std::uint64_t trailer = offset + header.frame_bytes() - k_record_trailer_bytes;
  rows_.bytes(trailer, ByteSpan(payload.data() + payload.size(), k_record_trailer_bytes),
              k_record_trailer_bytes, 1, k_record_trailer_fields[0].name,
              to_text(Number::hex32(base::u32be(payload.data() + payload.size()))),
              k_record_trailer_fields[0].meaning, Check::holds);
}

void SegmentExplainer::explain_payload(const RecordHeader& header, std::uint64_t offset,
                                       ByteSpan payload) {
  if (payload.empty()) {
    return;
  }
  Event event;
  const bool decodes = meaning_.read(header, payload, event);
  rows_.container(offset, payload.size(), 1, "payload", decodes ? "decodes" : "does not decode", "",
                  decodes ? Check::holds : Check::none);
  const std::size_t prefix = meaning_.version == 2 && decodes && header.schema == k_event_schema
                                 ? v2_prefix_bytes(header.type, payload)
                                 : 0;
  if (prefix != 0) {
    explain_v2_prefix(rows_, offset, header.type, payload.first(prefix), 2);
  }
  if (decodes || !check_value(payload, meaning_.budget)) {
    rows_.value(offset + prefix, payload.subspan(prefix), 2, "event");
  } else {
    rows_.bytes(offset, payload, payload.size(), 2, "bytes", "", "not a single canonical value",
                Check::fails);
  }
}

}  // namespace varve::tay
