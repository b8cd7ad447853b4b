// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/dataset/rebuild.hpp"

#include <algorithm>

#include "base/format.hpp"
#include "engine/replace/replace_whole.hpp"
#include "exports/dataset/hidden.hpp"

namespace varve::exports {

namespace {

// Fails if the files have no seq.
Result<std::string> count_rows_beyond(const ExportJob& job, const output::DatasetSummary& dataset,
                                      const model::LogExtent& extent) {
  VARVE_ASSIGN(const auto end, model::cursor_up_to(UINT64_MAX, extent, job.format, job.view));
  // A typed table's last row need not be the log's.
  const std::uint64_t last = std::max(end ? end->last.value_or(0) : 0,
                                      extent.segments.empty() ? 0 : extent.segments.back().last);
  const auto is_lost = [&](std::uint64_t seq) {
    return seq < extent.first || seq > last ||
           std::ranges::any_of(extent.holes,
                               [&](const auto& hole) { return hole.overlaps(seq, seq); });
  };
  std::vector roots{job.options.output};
  if (const std::string id = HiddenRows::id_of(dataset); !id.empty()) {
    roots.push_back(HiddenRows::path_of(job, id));
  }
  VARVE_ASSIGN(const auto database, open_part_database());
  std::int64_t all = 0;
  std::int64_t lost = 0;
  for (const std::string& root : roots) {
    VARVE_ASSIGN(const auto files, output::list_dataset_files(job.files, root));
    for (const output::DatasetFile& file : files) {
      const std::string path = root + "/" + file.partition + "/" + file.name;
      VARVE_ASSIGN(auto part,
                   DatasetPart::open(*database, job.files.open_file(path, io::OpenMode::read)));
      VARVE_ASSIGN(const auto seqs, part.seqs());
      all += std::ssize(seqs);
      lost += std::ranges::count_if(seqs, is_lost);
    }
  }
  return lost == 0 ? "" : base::format("{} of the dataset's {} rows", lost, all);
}

}  // namespace

output::OutputError creation_error(const Error& error) {
  return {error, error.code == ErrorCode::io ? output::k_cannot_create : exit_code(error)};
}

std::string rows_beyond_store(const ExportJob& job, bool is_other_log) {
  const auto dataset = output::read_dataset_summary(job.files, job.options.output);
  const auto extent = model::read_extent(job.view);
  if (!dataset || !extent || dataset->state.rows == 0 ||
      (!is_other_log && extent->first_segment.value_or(0) == 0 && extent->first <= 1 &&
       extent->holes.empty())) {
    return {};
  }
  const std::string unknown = base::format("up to {} rows of the dataset", dataset->state.rows);
  std::string rows =
      job.format.has_seq() ? count_rows_beyond(job, *dataset, *extent).value_or(unknown) : unknown;
  if (is_other_log && rows != unknown) {  // an equal seq may be another row
    rows = rows.empty() ? unknown : "at least " + rows;
  }
  return rows.empty() ? rows : "the store can no longer supply " + rows;
}

std::expected<void, output::OutputError> rebuild_dataset(
    const ExportJob& job,
    const std::function<Result<output::DatasetDirectory>(const std::string&)>& make) {
  const std::string& path = job.options.output;
  const auto old = output::DatasetDirectory::lock_to_replace(job.files, job.environment, path);
  if (!old) {
    return std::unexpected(creation_error(old.error()));
  }
  if (const auto extent = model::read_extent(job.view); extent && extent->first_segment > 0U) {
    const std::string lost = rows_beyond_store(job);
    job.observer.warn(
        "the store's oldest segments were removed, so the rebuilt dataset will lack any rows that "
        "came from them" +
        (lost.empty() ? "" : "; " + lost));
  }
  const auto build = [&](const std::string& staged) -> Result<void> {
    VARVE_ASSIGN(auto made, make(staged));
    return old->copy_foreign_files(made);
  };
  const auto verify = [&](const std::string&) -> Result<void> {
    if (job.report.verdict > Verdict::torn && !job.options.allow_gap) {
      return fail(error_code(job.report.verdict), "incomplete",
                  "the store could not be read in full, so the dataset was not rebuilt; repair the "
                  "store, or pass --allow-gap",
                  path);
    }
    return {};
  };
  VARVE_ASSIGN(const model::Replaced replaced,
               model::replace_whole(job.files, job.environment,
                                    {.target = path,
                                     .old = model::OldTarget::remove,
                                     .verb = "export",
                                     .build = build,
                                     .verify = verify}));
  if (!replaced.change.removal) {
    job.observer.warn("the old dataset was not removed: " + replaced.change.removal.error().text());
  }
  return {};
}

}  // namespace varve::exports
