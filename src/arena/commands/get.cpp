// SPDX-License-Identifier: MIT OR Apache-2.0
// `get`: a record by its number, its frame index or its place, or what the state holds under an id.

#include <algorithm>

#include "arena/codec/generation_name.hpp"
#include "arena/codec/json_text.hpp"
#include "arena/commands/log_rows.hpp"
#include "arena/commands/view.hpp"
#include "arena/log/scan_start.hpp"
#include "arena/read/findings.hpp"
#include "arena/read/log_walk.hpp"
#include "arena/state/state_rows.hpp"
#include "base/format.hpp"
#include "base/whole_number.hpp"
#include "engine/function_sink.hpp"
#include "engine/get.hpp"
#include "engine/verdict_sink.hpp"
#include "model/extra_columns.hpp"

namespace varve::arena {

namespace {

constexpr std::string_view k_number_key = "@number:";

// The text of a document, whose chunks may overlap. Nothing where they leave something out.
std::optional<std::string> whole_text(const LiveDocument& document) {
  if (document.has_null_text) {
    return std::nullopt;
  }
  std::vector<std::pair<std::uint64_t, std::string>> pieces;
  for (const Chunk& chunk : chunks_of(document.chunks)) {
    pieces.emplace_back(unsigned_integer(chunk.value(ChunkField::start_byte)).value_or(0),
                        text_of(chunk.value(ChunkField::text)));
  }
  std::ranges::sort(pieces);
  std::string out;
  for (const auto& [start, text] : pieces) {
    if (start > out.size()) {
      return std::nullopt;
    }
    const std::size_t known = std::min<std::size_t>(out.size() - start, text.size());
    if (out.compare(start, known, text, 0, known) != 0) {
      return std::nullopt;
    }
    out.append(text, known);
  }
  return out;
}

// Only a log's users know record numbers. Warm's compactions change them, but nobody has seen them.
void warn_if_not_a_number(std::uint64_t index, const StoreMap& map, FindingSink& findings) {
  const bool is_a_log =
      map.store_is_arena || map.start.ordinal != 0 || keeps_record_numbers(map.live_name);
  if (is_a_log && map.first_number() != 0) {
    findings.add(model::warning_finding(
        "key-is-frame", "",
        base::format("the key {0} counts from the first kept record, so it means record {1}; for "
                     "record {0}, use --number {0} or the key {2}{0}",
                     index, map.first_number() + std::min(index, UINT64_MAX - map.first_number()),
                     k_number_key)));
  }
}

// The error for a record that a scan with this verdict did not find.
std::unexpected<Error> blame_damage(std::unexpected<Error> missing, Verdict verdict) {
  if (verdict > Verdict::torn) {
    missing.error().code = error_code(verdict);
    missing.error().message += ", but part of the log is unreadable";
  }
  return missing;
}

}  // namespace

Result<GetResult> ArenaView::get_frame(std::size_t position, std::uint64_t offset,
                                       std::optional<std::uint64_t> index,
                                       const RenderOptions& options) {
  VARVE_ASSIGN(const auto image, open_for_walk(map_, position));
  const SegmentContext segment{map_, position, *image};
  base::Buffer data;
  base::Buffer room;
  VARVE_ASSIGN(const UnitCheck check, check_at(*image, offset, data, room));
  if (check.kind != UnitKind::frame) {
    if (check.kind != UnitKind::invalid) {
      return model::nothing_under("@" + std::to_string(segment.global(offset)), map_.path);
    }
    Error error;
    error.code = ErrorCode::damaged;
    error.path = segment.path();
    error.offset = offset;
    error.unit = "frame";
    error.reason = check.fault.word;
    error.expected = check.fault.expected;
    error.actual = check.fault.actual;
    error.message = std::string("no valid frame here (corrupt-frame), reason ") + check.fault.word;
    return std::unexpected(std::move(error));
  }
  PayloadScratch scratch;
  const base::ByteSpan payload = look_at_payload(payloads_, check.payload, scratch).text;
  const auto rows = std::make_shared<LogRows>();
  rows->add(index.value_or(0), segment.file().number, segment.global(offset),
            {offset, check.header}, payload, true);
  std::string line;
  PayloadScratch again;
  append_log_line(line, payloads_, rows->batch(rows), 0, options, again);
  Json document = model::parse_line(line, model::JsonNumbers::verbatim);
  if (!index && document.as_object() != nullptr) {
    Json::Object members = *document.as_object();
    members.front().second = nullptr;
    document = std::move(members);
  }
  return GetResult{std::move(document), std::string(base::as_text(payload))};
}

Result<std::optional<FramePlace>> ArenaView::find_frame(
    const ScanStart& start, const std::function<bool(const FramePlace&)>& wanted,
    FindingSink& findings) {
  std::optional<FramePlace> found;
  model::FunctionSink sink([&](const Batch& batch) {
    const auto column = [&](LogColumn which) -> const Column& {
      return batch.columns[static_cast<std::size_t>(which)];
    };
    for (std::size_t row = 0; row < batch.rows && !found; ++row) {
      const FramePlace place{column(LogColumn::frame).value<std::uint64_t>(row),
                             column(LogColumn::segment).value<std::uint32_t>(row),
                             column(LogColumn::offset).value<std::uint64_t>(row)};
      if (wanted(place)) {
        found = place;
      }
    }
    return !found;
  });
  ScanRequest request;
  request.columns = {"frame"};
  VARVE_TRY(scan_log(request, sink, findings, &start));
  return found;
}

Result<GetResult> ArenaView::get_by_index(std::uint64_t index, const RenderOptions& options,
                                          FindingSink& findings) {
  // The numbering of `cat`, which verifies every frame of the segment on the way. It also counts
  // the frames that damage has left without a number.
  const auto wanted = [&](const FramePlace& place) { return place.index >= index; };
  warn_if_not_a_number(index, map_, findings);
  const std::uint64_t dropped = map_.start.ordinal;
  const ScanStart start = ScanStarts(map_).segment_up_to(
      dropped + std::min(index, UINT64_MAX - dropped), map_.segments.size());
  model::VerdictSink checked(&findings);
  if (map_.refusal) {  // after a missing segment, for example, every number is wrong
    report_structure(checked);
  }
  VARVE_ASSIGN(const auto found, find_frame(start, wanted, checked));
  for (std::size_t i = 0; found && found->index == index && i < map_.segments.size(); ++i) {
    if (map_.segments[i].number == found->segment) {
      return get_frame(i, found->offset, index, options);
    }
  }
  return blame_damage(model::nothing_under(std::to_string(index), map_.path), checked.verdict());
}

Result<GetResult> ArenaView::get_by_number(const std::string& digits, const RenderOptions& options,
                                           FindingSink& findings) {
  const auto number = base::whole_number<std::uint64_t>(digits);
  if (!number) {
    return fail(ErrorCode::invalid_argument, "number",
                "'" + digits + "' is not a record number; `cat --number A..B` prints a range");
  }
  if (*number < map_.first_number()) {
    return number_dropped(*number, map_.first_number(), map_.path);
  }
  model::VerdictSink checked(&findings);
  if (map_.refusal) {
    report_structure(checked);
  }
  ScanRequest request;
  request.predicate.terms = {{std::string(model::k_number_column), digits}};
  request.threads = 1;  // others would read ahead
  model::JsonRowSink sink(*this, Face::log, options, model::JsonNumbers::verbatim);
  VARVE_TRY(scan_log(request, sink, checked));
  if (sink.rows().empty()) {
    return blame_damage(fail(ErrorCode::invalid_argument, reasons::k_not_found,
                             base::format("record {} was not found", *number), map_.path),
                        checked.verdict());
  }
  return GetResult{std::move(sink.rows().front()),
                   sink.last_bytes(static_cast<std::size_t>(LogColumn::payload))};
}

Result<GetResult> ArenaView::get_by_id(const std::string& id, FindingSink& findings) {
  LiveState state(payloads_.rules.meaning_enabled, payloads_.rules.dimensions.value_or(0));
  VARVE_TRY(fold(state, false, options_.threads, findings));
  ScanRequest request;
  request.predicate.terms = {{"id", id}};
  model::JsonRowSink sink(*this, Face::state, {}, model::JsonNumbers::verbatim);
  VARVE_TRY(scan_live_state(state, request, sink));
  if (sink.rows().empty()) {
    return model::nothing_under(id, map_.path);
  }
  GetResult out;
  out.document = Json::object().set("id", id).set("state", std::move(sink.rows()));
  const auto document = state.documents.find(id);
  if (document != state.documents.end()) {
    out.raw = whole_text(document->second);
  }
  return out;
}

Result<GetResult> ArenaView::get(const std::string& key, const RenderOptions& options,
                                 FindingSink& findings) {
  if (!map_.live) {
    return std::unexpected(*map_.refusal);
  }
  if (key.starts_with(k_number_key)) {
    return get_by_number(key.substr(k_number_key.size()), options, findings);
  }
  if (!key.starts_with('@')) {
    const auto index = base::whole_number<std::uint64_t>(key);
    if (index && map_.standalone) {
      return get_by_number(key, options, findings);
    }
    return index ? get_by_index(*index, options, findings) : get_by_id(key, findings);
  }
  VARVE_ASSIGN(const std::uint64_t global, model::offset_key(key));
  if (map_.segments.empty()) {
    return model::nothing_under(key, map_.path);
  }
  // Only a last segment that is too long has offsets beyond its place.
  const std::uint64_t number =
      std::min<std::uint64_t>(global / map_.geometry.segment_bytes, map_.segments.back().number);
  const std::uint64_t offset = global - number * map_.geometry.segment_bytes;
  const auto segment = std::ranges::find(map_.segments, number, &SegmentFile::number);
  if (segment == map_.segments.end()) {
    return model::nothing_under(key, map_.path);
  }
  const auto wanted = [&](const FramePlace& place) {
    return place.segment == number && place.offset == offset;
  };
  const auto position = static_cast<std::size_t>(segment - map_.segments.begin());
  ScanStarts starts(map_);
  VARVE_ASSIGN(const auto found,
               find_frame(starts.of_segment(position).value_or(starts.first()), wanted, findings));
  return get_frame(position, offset, found ? std::optional(found->index) : std::nullopt, options);
}

}  // namespace varve::arena
