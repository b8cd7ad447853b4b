// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/admin/newer_salvage.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/format.hpp"
#include "base/reasons.hpp"
#include "engine/salvage_output.hpp"
#include "engine/tree_copy.hpp"
#include "tay/admin/other_jobs.hpp"
#include "tay/codec/entries.hpp"
#include "tay/read/window.hpp"

namespace varve::tay {

namespace {

// The segments of the log are copied here, and all other files by salvage_with().
Result<SalvageReport> copy_without_torn_end(io::FileSystem& files, const Snapshot& snapshot,
                                            const Examination& found, const Refusal& torn,
                                            model::SalvageOutput* output) {
  SalvageReport report;
  report.path = snapshot.path;
  report.format = "tay";
  report.verdict = Verdict::torn;
  report.unknown_records = found.totals.unknown;
  std::unique_ptr<io::Directory> root;
  model::Omissions omissions;
  std::optional<model::TreeCopy> tree;
  if (output != nullptr) {
    VARVE_ASSIGN(root, files.make_directories(output->store_path()));
    VARVE_TRY(tree.emplace(*root, omissions).make_directories(io::split_path(torn.file).parent));
  }
  for (const Segment& segment : found.segments) {
    const std::string path = snapshot.segments_prefix + segment.name;
    const std::uint64_t length = path == torn.file ? torn.offset.value_or(0) : segment.bytes();
    if (tree) {
      VARVE_TRY(tree->copy(open_listed(*snapshot.root, path),
                           {path, length, std::nullopt, segment.identity}, path));
    }
    SalvageRange kept = model::make_range(path, 0, length, "file");
    kept.records = segment.records;
    report.add(std::move(kept));
    if (length != segment.bytes()) {
      VARVE_ASSIGN(const auto file, open_listed(*snapshot.root, path));
      VARVE_TRY(model::save_range(output, report, model::reader_of(*file),
                                  "segment-" + std::to_string(segment.id),
                                  model::make_range(path, length, segment.bytes() - length, "bytes",
                                                    Fate::lost, torn.word)));
    }
  }
  if (tree) {
    VARVE_TRY(tree->sync());
    VARVE_TRY(root->sync());
  }
  return report;
}

}  // namespace

std::unexpected<Error> needs_later_release(const Refusal& newer, const std::string& path) {
  return fail(ErrorCode::unsupported, reasons::k_newer_data,
              base::format("a later release has written {} at offset {}, and a repair would drop "
                           "that; nothing was changed; use a newer Varve or the engine",
                           newer.file, newer.offset.value_or(0)),
              path);
}

Result<SalvageReport> salvage_newer_store(io::FileSystem& files, const Snapshot& snapshot,
                                          const Examination& found, std::uint64_t faults,
                                          const SalvageRequest& request, FindingSink& findings) {
  const std::optional<Refusal>& torn = found.first_fault;
  if (faults != 1 || !torn || torn->kind != RefusalKind::incomplete_tail ||
      torn->offset < k_header_bytes || request.options.contains("renumber") ||
      request.options.contains(k_jobs_from_option)) {
    return needs_later_release(found.newer.value(), snapshot.path);
  }
  const auto rule = [&](const model::TreeEntry& entry) -> model::Treatment {
    if (std::ranges::count(snapshot.listing.staging, entry.path) != 0 ||
        is_side_stage(entry.path)) {
      return {model::Treatment::leave, "temporary"};
    }
    const bool leads_to_log = entry.is_directory() && torn->file.starts_with(entry.path + '/');
    return {leads_to_log ? model::Treatment::handled : model::Treatment::foreign};
  };
  VARVE_ASSIGN(const auto others, model::OtherFiles::find(*snapshot.root, rule));
  return model::salvage_with(files, request, model::LostAndFound::beside, others, findings,
                             [&](model::SalvageOutput* output, FindingSink&) {
                               return copy_without_torn_end(files, snapshot, found, *torn, output);
                             });
}

}  // namespace varve::tay
