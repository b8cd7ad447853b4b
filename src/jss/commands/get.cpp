// SPDX-License-Identifier: MIT OR Apache-2.0
// `get`: one record by seq, the history of a record path, or the unit at a byte offset.
#include <algorithm>
#include <string>
#include <utility>

#include "base/whole_number.hpp"
#include "engine/batch_slice.hpp"
#include "engine/get.hpp"
#include "jss/commands/view.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/read/block_reader.hpp"
#include "jss/read/segment_gap.hpp"
#include "jss/read/walker.hpp"
#include "jss/state/active_accounts.hpp"
#include "jss/state/fold.hpp"
#include "jss/state/tombstones.hpp"
#include "model/uri_option.hpp"

namespace varve::jss {

namespace {

struct RecordPath {
  std::string did;
  std::string collection;
  std::string rkey;
};

// Keeps each row of a scan that is the wanted path's (or every row), rendered. Of a path also the
// row that ended its account while the record lived.
class LineSink final : public Fold {
 public:
  struct Row {
    std::string line;
    std::string payload;
  };
  // `path`: the wanted one, or null.
  LineSink(const View& view, const RenderOptions& options, const RecordPath* path)
      : Fold(view.archive()), view_(view), options_(options), path_(path) {}

  Result<bool> consume(Batch batch) override {
    VARVE_TRY(follow(batch));
    for (const std::size_t row : rows_by_seq(batch)) {
      if (path_ == nullptr || concerns_path(batch, row)) {
        rows.push_back({line_of(batch, row), std::string(batch.columns[k_log_payload].bytes(row))});
      }
    }
    return true;
  }

  std::vector<Row> rows;
  bool lives = false;  // the path, by the last of the rows

 private:
  // By the rules of the state. The filter on collections lets rows without one pass.
  bool concerns_path(const Batch& batch, std::size_t row) {
    const std::vector<Column>& c = batch.columns;
    const auto kind = c[k_log_kind].value<std::uint8_t>(row);
    if (ends_account(kind, base::as_bytes(c[k_log_payload].bytes(row)))) {
      return std::exchange(lives, false);
    }
    if (!is_commit(kind) || c[k_log_rkey].bytes(row) != path_->rkey ||
        c[k_log_collection].bytes(row) != path_->collection) {
      return false;
    }
    lives = is_materialization(kind);
    return true;
  }
  // One row of a batch as a line without its end.
  std::string line_of(const Batch& batch, std::size_t row) const {
    std::string line;
    view_.render(Face::log, model::slice_batch(batch, row, 1), options_, line);
    if (line.ends_with('\n')) {
      line.pop_back();
    }
    return line;
  }

  const View& view_;
  const RenderOptions& options_;
  const RecordPath* path_;
};

// "at://did:plc:.../app.bsky.feed.post/3k..."
std::optional<RecordPath> parse_at_uri(std::string_view text) {
  constexpr std::string_view k_scheme = "at://";
  if (!text.starts_with(k_scheme)) {
    return std::nullopt;
  }
  text.remove_prefix(k_scheme.size());
  const std::size_t first = text.find('/');
  const std::size_t second = text.find('/', first == std::string_view::npos ? first : first + 1);
  if (first == std::string_view::npos || second == std::string_view::npos ||
      second + 1 == text.size() || text.find('/', second + 1) != std::string_view::npos) {
    return std::nullopt;
  }
  return RecordPath{std::string(text.substr(0, first)),
                    std::string(text.substr(first + 1, second - first - 1)),
                    std::string(text.substr(second + 1))};
}

// The facts of one block, with its frame as the raw bytes.
Result<GetResult> block_document(const OpenSegment& segment, const Member& member,
                                 const FrameRef& frame, std::size_t index,
                                 std::uint64_t max_memory_bytes, FindingSink& findings) {
  BlockReader reader(max_memory_bytes);
  Block block;
  VARVE_ASSIGN(const auto fault, reader.read(segment, frame, index, block));
  GetResult result;
  Json& out = result.document;
  out.set("unit", "block");
  out.set("segment", member.label);
  out.set("block", std::uint64_t{index});
  out.set("offset", frame.offset);
  out.set("compressed_size", frame.frame_bytes);
  out.set("decodes", !fault.has_value());
  if (fault) {
    findings.add(*fault);
  } else {
    const BlockColumns& c = block.columns;
    out.set("uncompressed_size", std::uint64_t{block.body.size()});
    out.set("event_count", c.rows);
    if (c.rows != 0) {
      out.set("first_seq", c.seq[0]);
      out.set("last_seq", c.seq[c.rows - 1]);
    }
  }
  result.raw = std::string(base::as_text(reader.frame()));
  return result;
}

// A stretch of the file that is no block: what it is, and its bytes.
Result<GetResult> part_document(const SegmentFile& file, const Member& member, const char* unit,
                                std::uint64_t begin, std::uint64_t end) {
  constexpr std::uint64_t k_max_raw_bytes = std::uint64_t{64} << 20;
  GetResult result;
  result.document.set("unit", unit);
  result.document.set("segment", member.label);
  result.document.set("offset", begin);
  result.document.set("length", end - begin);
  if (end - begin <= k_max_raw_bytes) {
    std::string raw(static_cast<std::size_t>(end - begin), '\0');
    VARVE_TRY(file.read(std::as_writable_bytes(std::span(raw)), begin));
    result.raw = std::move(raw);
  }
  return result;
}

// The bytes around `offset` that belong to no unit: up to the next block, the footer, or the end.
Result<GetResult> hole_at(const SegmentFile& file, const Member& member, const SegmentWalk& walk,
                          std::uint64_t offset) {
  const bool in_region = offset < walk.region_end;
  std::uint64_t begin = in_region ? k_first_frame_offset : walk.region_end;
  std::uint64_t end = in_region ? walk.region_end : file.size();
  for (const FrameRef& frame : walk.frames) {
    if (frame.offset > offset) {
      end = std::min(end, frame.offset);
      break;
    }
    begin = std::max(begin, frame.end());
  }
  return part_document(file, member, end == file.size() ? "tail" : "hole", begin, end);
}

Result<GetResult> unit_at(Archive& archive, std::uint64_t offset, std::uint64_t max_memory_bytes,
                          FindingSink& findings) {
  if (archive.is_directory()) {
    return fail(ErrorCode::invalid_argument, "offset",
                "an offset requires a single segment file, but this store is a directory",
                archive.path());
  }
  VARVE_ASSIGN(const auto segment, archive.open_segment(0, {.max_memory_bytes = max_memory_bytes}));
  const SegmentFile& file = *segment->file;
  const Member& member = archive.members()[0];
  if (offset >= file.size()) {
    return model::nothing_under("@" + std::to_string(offset), archive.path());
  }
  VARVE_ASSIGN(const SegmentWalk walk, walk_segment(file, segment->head, segment->footer.get(),
                                                    {WalkPolicy::report, max_memory_bytes}));
  for (std::size_t i = 0; i < walk.frames.size(); ++i) {
    if (offset >= walk.frames[i].offset && offset < walk.frames[i].end()) {
      return block_document(*segment, member, walk.frames[i], i, max_memory_bytes, findings);
    }
  }
  const std::uint64_t header_end = std::min(segment->head.raw_bytes, walk.header_end());
  if (offset < header_end) {
    return part_document(file, member, "header", 0, header_end);
  }
  const Header& h = segment->head.header;
  if (segment->head.state == SegmentState::sealed && offset >= h.footer_offset) {
    const std::uint64_t edges[] = {h.footer_offset, h.did_bloom_offset, h.block_did_bloom_offset,
                                   h.collection_index_offset, file.size()};
    static constexpr const char* k_units[] = {"block index", "segment bloom", "block blooms",
                                              "collection index"};
    for (std::size_t i = 0; i < 4; ++i) {
      if (offset < edges[i + 1]) {
        return part_document(file, member, k_units[i], edges[i], edges[i + 1]);
      }
    }
  }
  return hole_at(file, member, walk, offset);
}

}  // namespace

Result<GetResult> View::get(const std::string& key, const RenderOptions& options,
                            FindingSink& findings) {
  if (key.starts_with('@')) {
    VARVE_ASSIGN(const std::uint64_t offset, model::offset_key(key));
    return unit_at(*archive_, offset, options_.max_memory_bytes, findings);
  }
  const auto path = parse_at_uri(key);
  const auto seq = path ? std::nullopt : base::whole_number<std::uint64_t>(key);
  if (!path && !seq) {
    return fail(ErrorCode::invalid_argument, "key",
                "not a seq, at://DID/COLLECTION/RKEY or @OFFSET: " + key);
  }
  ScanRequest request;
  request.threads = options_.threads;
  request.max_memory_bytes = options_.max_memory_bytes;
  if (path) {
    request.predicate.terms = {{"did", path->did}, {"collection", path->collection}};
    model::want_uri(request, key);
  } else {
    request.predicate.seq_first = request.predicate.seq_last = *seq;
    request.limit = 1;  // a seq stands once; what lies behind need not be read
  }
  VARVE_ASSIGN(const model::Snapshot held, pin());
  LineSink sink(*this, options, path ? &*path : nullptr);
  VARVE_ASSIGN(ScanSummary summary, scan_log(request, sink, findings, false));
  if (path) {
    VARVE_TRY(fold_what_came(request, sink, findings, summary));
  }
  std::erase_if(sink.rows, [](const LineSink::Row& row) { return row.line.empty(); });
  if (sink.rows.empty()) {
    if (seq) {
      VARVE_ASSIGN(const auto gaps, missing_segments(*archive_, *seq, *seq));
      if (!gaps.empty()) {
        return fail(ErrorCode::damaged, gaps.front().code,
                    "record " + key + " may be among the lost ones: " + gaps.front().message,
                    archive_->path());
      }
    }
    return model::nothing_under(key, archive_->path());
  }
  GetResult result;
  const LineSink::Row& last = sink.rows.back();
  if (!path) {
    result.raw = last.payload;
    result.document = Json::raw(last.line);
    return result;
  }
  // All rows are the record's history; the newest one is what it is now, unless that ended it.
  HiddenAccounts hidden;
  if (sink.lives) {
    VARVE_TRY(hidden.read(*this, request));
    hidden.report(findings, summary);
  }
  const bool is_hidden =
      hidden.hides({.did = path->did, .collection = path->collection, .rkey = path->rkey});
  const bool is_current = sink.lives && !is_hidden;
  result.raw = is_current ? last.payload : std::string();
  result.document.set("uri", key);
  result.document.set("current", is_current ? Json::raw(last.line) : Json());
  if (is_hidden) {
    result.document.set("hidden", true);
  }
  Json history = Json::array();
  for (const LineSink::Row& row : sink.rows) {
    history.push(Json::raw(row.line));
  }
  result.document.set("history", std::move(history));
  return result;
}

}  // namespace varve::jss
