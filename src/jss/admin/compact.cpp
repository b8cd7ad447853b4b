// SPDX-License-Identifier: MIT OR Apache-2.0
// `compact`: the active segment sealed, then one pass.
#include <tuple>
#include <utility>

#include "io/read_meter.hpp"
#include "jss/commands/append.hpp"
#include "jss/commands/set_aside.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/read/segment_gap.hpp"
#include "jss/write/cut_tail.hpp"
#include "jss/write/merge_blocks.hpp"
#include "model/options.hpp"

namespace varve::jss {

Result<WriteReport> compact_store(io::FileSystem& files, const std::string& path,
                                  const WriteRequest& request) {
  // One pass collects tombstones, another rewrites, and a third reads the new segments back.
  io::read_meter().expect_passes(request.dry_run ? 1 : 2);
  CompactionOptions options;
  options.threads = request.threads;
  options.dry_run = request.dry_run;
  if (request.options.contains("full")) {
    options.watermark = 0;
  }
  if (request.options.contains("watermark")) {
    VARVE_ASSIGN(options.watermark, model::number_option(request.options, "watermark", 0));
  }
  VARVE_ASSIGN(options.max_tombstones,
               model::number_option(request.options, "max-tombstones", options.max_tombstones));
  WriteReport report;
  report.dry_run = request.dry_run;
  // The rows of the active segment take part only once it is sealed. If a writer is at work on it,
  // it is left to the writer.
  // A store of one file is never sealed by this: it would have nowhere to go on.
  VARVE_ASSIGN(const StorePlace place, open_place(files, path));
  WriteRequest sealing = request;
  const std::string merged =
      sealing.options.try_emplace(k_merge_blocks_option, "active").first->second;
  if (merged != "active" && merged != "all" && merged != "none") {
    return fail(ErrorCode::invalid_argument, k_merge_blocks_option,
                "merge-blocks must be active, all or none");
  }
  bool busy = false;
  const auto seal = [&]() -> Result<bool> {
    if (!place.is_archive()) {
      return false;
    }
    auto sealed = seal_store(files, path, sealing);
    busy = !sealed && sealed.error().code == ErrorCode::locked;
    if (busy) {
      return false;
    }
    if (!sealed) {
      return std::unexpected(std::move(sealed).error());
    }
    report.actions = std::move(sealed->actions);
    return !report.dry_run && !report.actions.empty();
  };
  VARVE_ASSIGN(const CompactionReport done, compact(files, path, options, seal));
  std::uint64_t rows = 0;
  std::uint64_t blocks = 0;
  std::uint64_t before = 0;
  std::uint64_t after = 0;
  for (const std::string& name : done.removed) {
    report.actions.push_back({name, "remove", 0, 0});
  }
  for (const RewrittenSegment& segment : done.rewritten) {
    const std::string aside = saved_tails(place.single_file.value_or(segment.name));
    for (const RewrittenSegment::Range& range : segment.saved_aside) {
      report.actions.push_back(
          {segment.name, "save a copy in " + aside, range.offset, range.length});
    }
    report.actions.push_back(
        {segment.name, "rewrite", 0, request.dry_run ? segment.bytes_before : segment.bytes_after});
    rows += segment.rows_dropped;
    blocks += segment.blocks_changed;
    before += segment.bytes_before;
    after += segment.bytes_after;
  }
  VARVE_ASSIGN(const std::uint64_t rejected, compact_set_aside(files, path, request.dry_run));
  if (rejected != 0) {
    report.actions.push_back({place.prefix + std::string(k_set_aside_name), "rewrite", 0, 0});
    report.detail.set("rejected_events_dropped", rejected);
  }
  if (merged == "all") {
    VARVE_TRY(merge_sealed_segments(files, path, request, report));
  }
  report.detail.set("active_segment", busy ? "left to its writer" : "sealed or empty")
      .set("watermark_before", done.watermark_before)
      .set("watermark", done.watermark)
      .set("tombstones", done.tombstones)
      .set("segments_examined", done.segments_examined)
      .set("segments_rewritten", std::uint64_t{done.rewritten.size()})
      .set("blocks_changed", blocks)
      .set("rows_dropped", rows)
      .set("bytes_before", before);
  if (!request.dry_run) {
    report.detail.set("bytes_after", after);
  }
  // The pass is complete, whatever retention does to this last look.
  if (const auto archive = Archive::open(files, path)) {
    std::ignore = add_holes(**archive, {}, report.detail);
  }
  return report;
}

}  // namespace varve::jss
