// SPDX-License-Identifier: MIT OR Apache-2.0
// Opening, and `info`.
#include "arena/commands/view.hpp"

#include "arena/log/consumer_place.hpp"
#include "arena/log/record_index.hpp"
#include "arena/read/findings.hpp"
#include "arena/read/header_walk.hpp"
#include "arena/read/log_walk.hpp"
#include "arena/read/store_around.hpp"
#include "arena/warm/key_trial.hpp"
#include "base/format.hpp"
#include "base/reasons.hpp"
#include "engine/verdict_sink.hpp"
#include "model/options.hpp"

namespace varve::arena {

Result<std::unique_ptr<ArenaView>> ArenaView::open(io::FileSystem& files, const std::string& path,
                                                   const OpenOptions& options,
                                                   const std::optional<Geometry>& geometry) {
  MapOptions mapping = MapOptions::of(options.options);
  mapping.geometry = geometry;
  VARVE_ASSIGN(StoreMap map, map_store(files, path, mapping));
  std::unique_ptr<ArenaView> view(new ArenaView(files.anchored(), std::move(map), options));
  const std::string passphrase_file = model::text_option(options.options, "passphrase-file");
  // Without its salt the store is damaged, and no passphrase is to blame.
  const bool lacks_salt =
      view->map_.refusal && view->map_.refusal->reason == reasons::k_key_missing;
  if (!passphrase_file.empty() && !view->payloads_.key && !lacks_salt) {
    VARVE_ASSIGN(const Key key, passphrase_key(files, view->map_, passphrase_file));
    view->payloads_.key = key;
    VARVE_ASSIGN(const KeyTrial trial, try_key(view->map_, key));
    view->payloads_.key_verified = trial == KeyTrial::opens;
    if (trial == KeyTrial::fails) {
      // Every command then reports it, also one that would pass envelopes on without opening them.
      view->map_.add(error_finding("decrypt-failed", view->map_.store_file(k_salt_name),
                                   "the passphrase does not decrypt the records; check "
                                   "--passphrase-file, and that this salt belongs to the store",
                                   Verdict::unknown));
    } else if (trial == KeyTrial::untested) {
      view->map_.add(note_finding("passphrase-untested", view->map_.store_file(k_salt_name),
                                  "the store has no record to test the passphrase on"));
    }
  }
  return view;
}

WalkOptions ArenaView::walk_options(Policy policy, unsigned threads) const {
  WalkOptions out;
  out.policy = policy;
  out.threads = threads != 0 ? threads : options_.threads;
  out.max_unit_bytes = options_.max_memory_bytes;
  out.settle_ms = settle_ms_;
  return out;
}

Verdict ArenaView::report_structure(FindingSink& findings) const {
  Verdict verdict = Verdict::clean;
  for (const Finding& finding : map_.findings) {
    verdict = model::verdict_after(verdict, finding);
    findings.add(finding);
  }
  return verdict;
}

namespace {

std::string tail_words(const HeaderSummary& last) {
  switch (last.end.kind) {
    case UnitKind::marker:
      return base::format("end marker at {}", last.end.offset);
    case UnitKind::zero_header:
      return last.frames == 0 ? "empty" : base::format("zeros from offset {}", last.end.offset);
    case UnitKind::short_end:
      return "segment full";
    case UnitKind::frame:
    case UnitKind::invalid:
      break;
  }
  return base::format("bad header at {}, reason {}", last.end.offset, last.end.fault.word);
}

Json schema_json(const StoreSchema& schema) {
  return Json::object()
      .set("version", schema.version)
      .set("dimensions", schema.dimensions)
      .set("text_encoder", schema.text_encoder)
      .set("vector_encoder", schema.vector_encoder)
      .set("metric", schema.metric)
      .set("encrypted", schema.encrypted)
      .set("meaning_enabled", schema.meaning_enabled);
}

Json layout_json(const StoreMap& map) {
  Json detail = Json::object();
  detail.set("segment_size", map.geometry.segment_bytes)
      .set("manifest", map.manifest ? Json(map.manifest->version) : Json())
      .set("generation", map.live_name);
  Json generations = Json::array();
  for (const Generation& generation : map.generations) {
    generations.push(Json::object().set("name", generation.name).set("live", generation.live));
  }
  detail.set("generations", std::move(generations));
  detail.set("store", map.schema ? schema_json(*map.schema) : Json());
  detail.set("document_checkpoint", map.document_checkpoint);
  if (map.start.ordinal != 0) {
    detail.set("dropped_records", map.start.ordinal);
  }
  if (map.standalone) {
    detail.set("standalone", true);
  }
  return detail;
}

// The number of frames in each segment, where the stored counts give it.
std::vector<std::optional<std::uint64_t>> stored_frame_counts(const StoreMap& map) {
  // The headers of so much are read in a few milliseconds, and they tell more.
  constexpr std::uint64_t k_short_log_bytes = std::uint64_t{16} << 20;
  std::vector<std::optional<std::uint64_t>> counts(map.segments.size());
  std::uint64_t bytes = 0;
  for (const SegmentFile& segment : map.segments) {
    bytes += segment.allocated_bytes;
  }
  if (!map.store_is_arena || map.refusal || bytes <= k_short_log_bytes) {
    return counts;
  }
  RecordIndex index = stored_index_of(map);
  std::optional<RecordMark> start = RecordMark();
  for (std::uint32_t next = 1; next < counts.size(); ++next) {
    const auto end = index.start_of(map.run(), next);
    if (start && end && end->ordinal >= start->ordinal) {
      counts[next - 1] = end->ordinal - start->ordinal;
    }
    start = end;
  }
  return counts;
}

}  // namespace

Result<StoreInfo> ArenaView::info() {
  // Headers of so much are read in about a second; beyond it only those of the last segment.
  constexpr std::uint64_t k_quick_bytes = std::uint64_t{2} << 30;
  // The store's counts would pass for those of the log.
  for (const Finding& finding : map_.findings) {
    if (finding.code == k_log_beside_store) {
      return fail(ErrorCode::unsupported, finding.code, finding.message, map_.path);
    }
  }
  StoreInfo out;
  out.format = "arena";
  out.version = map_.geometry.version;
  out.path = map_.path;
  out.segments = map_.segments.size();
  out.bytes = out.bytes_allocated = map_.other_bytes;
  for (const SegmentFile& segment : map_.segments) {
    out.bytes += segment.file_bytes;
    out.bytes_allocated += segment.allocated_bytes;
  }
  out.detail = layout_json(map_);
  VARVE_ASSIGN(ConsumerSurvey consumers, survey_consumers(files_, map_));
  if (!consumers.places.as_object()->empty()) {
    out.detail.set("consumers", std::move(consumers.places));
  }
  if (map_.refusal) {
    out.detail.set("refused", map_.refusal->reason);
  }

  const auto stored_counts = stored_frame_counts(map_);
  std::uint64_t uncounted_bytes = 0;
  for (std::size_t i = 0; i < map_.segments.size(); ++i) {
    uncounted_bytes += stored_counts[i] ? 0 : map_.segments[i].allocated_bytes;
  }
  const bool all = uncounted_bytes <= k_quick_bytes;
  bool has_read_all = all;
  HeaderSummary sum;
  Json segments = Json::array();
  for (std::size_t i = 0; i < map_.segments.size(); ++i) {
    const SegmentFile& segment = map_.segments[i];
    Json row = Json::object();
    row.set("name", segment.name).set("bytes", segment.file_bytes);
    if (const auto frames = stored_counts[i]) {
      sum.frames += *frames;
      row.set("frames", *frames);
      has_read_all = false;
    } else if (all || map_.is_final(i)) {
      VARVE_ASSIGN(const auto image, open_for_walk(map_, i));
      VARVE_ASSIGN(HeaderSummary summary, walk_headers(*image));
      if (summary.end.offset < image->live_start()) {  // damage among the dropped records
        VARVE_ASSIGN(summary, walk_headers(*image, image->live_start()));
        summary.frames += map_.start.ordinal - std::min(map_.start.ordinal, sum.frames);
      }
      sum.frames += summary.frames;
      sum.raw_bytes += summary.raw_bytes;
      sum.stored_bytes += summary.stored_bytes;
      row.set("frames", summary.frames).set("log_end", summary.end.offset);
      if (map_.is_final(i)) {
        out.tail = tail_words(summary);
        out.detail.set("write_offset",
                       map_.geometry.global_offset(segment.number, summary.end.offset));
      }
    }
    segments.push(std::move(row));
  }
  out.detail.set("segments", std::move(segments));
  if (all && !map_.segments.empty()) {
    out.records = sum.frames - std::min(sum.frames, map_.start.ordinal);
    out.units = sum.frames;
    if (has_read_all && sum.stored_bytes != 0) {
      out.compression_ratio =
          static_cast<double>(sum.raw_bytes) / static_cast<double>(sum.stored_bytes);
    }
  }
  return out;
}

}  // namespace varve::arena
