// SPDX-License-Identifier: MIT OR Apache-2.0
// `get`: a frame by its number or place, or what the state holds under an id.
#include <algorithm>

#include "arena/commands/view.hpp"
#include "arena/payload/json_text.hpp"
#include "arena/read/log_rows.hpp"
#include "arena/read/log_walk.hpp"
#include "arena/state/state_rows.hpp"
#include "base/whole_number.hpp"
#include "engine/function_sink.hpp"
#include "engine/get.hpp"
#include "engine/verdict_sink.hpp"

namespace varve::arena {

namespace {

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
    const std::function<bool(const FramePlace&)>& wanted, FindingSink& findings) {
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
  VARVE_TRY(scan_log(request, sink, findings));
  return found;
}

Result<GetResult> ArenaView::get_by_index(std::uint64_t index, const RenderOptions& options,
                                          FindingSink& findings) {
  // The numbering of `cat`, which proves every frame on the way: one hurt length among the headers
  // would lead to another record.
  const auto wanted = [&](const FramePlace& place) { return place.index == index; };
  model::VerdictSink checked(&findings);
  if (map_.refusal) {  // after a missing segment, for example, every number is wrong
    report_structure(checked);
  }
  VARVE_ASSIGN(const auto found, find_frame(wanted, checked));
  for (std::size_t i = 0; found && i < map_.segments.size(); ++i) {
    if (map_.segments[i].number == found->segment) {
      return get_frame(i, found->offset, index, options);
    }
  }
  auto missing = model::nothing_under(std::to_string(index), map_.path);
  if (checked.verdict() > Verdict::torn) {
    missing.error().code = error_code(checked.verdict());
    missing.error().message += ", but part of the log is unreadable";
  }
  return missing;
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
  if (!key.starts_with('@')) {
    const auto index = base::whole_number<std::uint64_t>(key);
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
  VARVE_ASSIGN(const auto found, find_frame(wanted, findings));
  return get_frame(static_cast<std::size_t>(segment - map_.segments.begin()), offset,
                   found ? std::optional(found->index) : std::nullopt, options);
}

}  // namespace varve::arena
