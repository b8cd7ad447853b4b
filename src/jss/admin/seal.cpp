// SPDX-License-Identifier: MIT OR Apache-2.0
// `seal`: footer and header for the active segment (section 14.1).
#include <span>
#include <utility>

#include "jss/commands/append.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/write/active_segment.hpp"
#include "jss/write/merge_blocks.hpp"
#include "jss/write/seq_resumption.hpp"

namespace varve::jss {

namespace {

struct ToSeal {
  std::string name;
  RowsBefore before;
};

// The segment to seal: the single file, or the last of a directory, if it is active.
Result<std::optional<ToSeal>> find_active(const StorePlace& place) {
  std::vector<NumberedSegment> segments;
  if (place.is_archive()) {
    VARVE_ASSIGN(segments, list_segments(*place.directory));
  } else {
    segments.push_back({0, *place.single_file, {}});
  }
  VARVE_ASSIGN(const bool active, last_is_active(*place.directory, segments));
  if (!active) {
    return std::optional<ToSeal>();
  }
  VARVE_ASSIGN(RowsBefore before,
               rows_before(*place.directory, std::span(segments).first(segments.size() - 1)));
  return std::optional(ToSeal{segments.back().name, std::move(before)});
}

void tell(WriteReport& report, const std::string& file, const SealedParts& parts) {
  report.actions.push_back({file, "write footer", parts.header.footer_offset, parts.footer.size()});
  report.actions.push_back({file, "write header", 0, k_header_bytes});
  report.detail.set("blocks", parts.header.block_count)
      .set("rows", parts.header.event_count)
      .set("unique_dids", parts.header.unique_did_count)
      .set("checksum", to_text(Number::hex64(parts.header.checksum)));
}

// Whether the segment was sealed with merged blocks, which only `compact` and `record` ask for.
Result<bool> seal_if_merging(const StorePlace& place, const std::string& name,
                             const SegmentSummary& summary, const WriteRequest& request,
                             WriteReport& report) {
  const auto which = request.options.find(k_merge_blocks_option);
  if (!place.is_archive() || which == request.options.end() || which->second == "none") {
    return false;
  }
  return seal_merged(place, name, summary, request, report);
}

// What sealing would write, found out by reading alone.
Result<void> rehearse(const StorePlace& place, const ToSeal& active, const std::string& shown,
                      const WriteRequest& request, WriteReport& report) {
  VARVE_ASSIGN(const auto segment, SegmentFile::open(*place.directory, active.name));
  VARVE_ASSIGN(const RecoveryDecision decision,
               decide_recovery(*segment, {.threads = request.threads, .complete_seals = false}));
  const bool has_rows = decision.summary.event_count() != 0;
  if (has_rows) {
    VARVE_TRY(check_ascent(active.before, active.name, decision.summary.min_seq()));
  }
  report.actions = actions_of(active.name, shown, decision);
  if (place.is_archive() && !has_rows) {
    return {};
  }
  VARVE_ASSIGN(const bool merged,
               seal_if_merging(place, active.name, decision.summary, request, report));
  if (merged) {
    return {};
  }
  base::ZstdEncoder encoder(k_compression_level);
  VARVE_ASSIGN(const SealedParts parts, encode_footer(decision.summary, decision.frames_end,
                                                      envelope_of(decision.summary), encoder));
  tell(report, shown, parts);
  return {};
}

}  // namespace

Result<WriteReport> seal_store(io::FileSystem& files, const std::string& path,
                               const WriteRequest& request) {
  WriteReport report;
  report.dry_run = request.dry_run;
  VARVE_ASSIGN(const StorePlace place, open_place_to_write(files, path));
  VARVE_TRY(refuse_emptied_segment(place));
  VARVE_ASSIGN(const auto found, find_active(place));
  if (!found) {
    return report;
  }
  const std::string shown = place.is_archive() ? place.prefix + found->name : std::string();
  if (request.dry_run) {
    VARVE_TRY(rehearse(place, *found, shown, request, report));
    return report;
  }
  VARVE_ASSIGN(const auto active, ActiveSegment::resume(*place.directory, found->name,
                                                        request.threads, found->before));
  report.actions = actions_of(found->name, shown, active->recovered());
  if (place.is_archive() && active->summary().event_count() == 0) {
    return report;
  }
  VARVE_ASSIGN(const bool merged,
               seal_if_merging(place, found->name, active->summary(), request, report));
  if (!merged) {
    VARVE_ASSIGN(const SealedParts parts, active->seal());
    tell(report, shown, parts);
  }
  return report;
}

}  // namespace varve::jss
