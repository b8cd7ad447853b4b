// SPDX-License-Identifier: MIT OR Apache-2.0
// 1. Collect the newest deletion or reset of each record and account after the dataset's place.
// 2. Read only the key columns of each file, to find the rows that are deleted.
// 3. Have DuckDB write the other rows of such a file, and check their number before it is replaced.
// 4. Repeat for the deletions that did not fit in memory, and then move the place.
#include "exports/dataset/deletes.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "base/article.hpp"
#include "base/format.hpp"
#include "exports/dataset/deletion_set.hpp"
#include "exports/dataset/part.hpp"
#include "model/descriptor.hpp"

namespace varve::exports {

namespace {

// Returns the number of rows that the file lost.
Result<std::uint64_t> clean_file(output::DuckdbDatabase& database, const Schema& schema,
                                 const output::DatasetLayout& layout, DeletionSet& deletions,
                                 output::DatasetDirectory& directory,
                                 const output::DatasetFile& file) {
  VARVE_ASSIGN(auto part, DatasetPart::open(database, directory.open_file(file)));
  VARVE_ASSIGN(const auto deleted, part.select(schema, layout, file.partition,
                                               std::bind_front(&DeletionSet::ends, &deletions)));
  if (!deleted.rows.empty()) {
    VARVE_TRY(part.drop(deleted, layout, directory, file));
  }
  return deleted.rows.size();
}

Result<void> clean_files(const ExportJob& job, const output::DatasetLayout& layout,
                         DeletionSet& deletions, output::DatasetDirectory& directory,
                         std::set<std::string>& rewritten) {
  VARVE_ASSIGN(const auto database, open_part_database());
  VARVE_ASSIGN(const auto files, directory.files());
  for (const output::DatasetFile& file : files) {
    const std::string path = (file.hidden ? directory.root_of(file) : job.options.output) + "/" +
                             file.partition + "/" + file.name;
    auto lost =
        clean_file(*database, job.view.schema(job.face), layout, deletions, directory, file);
    if (!lost) {
      lost.error().path = path;
      return std::unexpected(std::move(lost).error());
    }
    job.report.deleted_rows += *lost;
    job.report.rewritten_files += *lost != 0 && rewritten.insert(path).second ? 1 : 0;
  }
  return {};
}

}  // namespace

Result<void> check_deletable(const ExportJob& job, const output::DatasetLayout& layout) {
  if (job.format.descriptor().scan_deletions == nullptr) {
    return usage_error(base::format("--apply-deletes does not apply to {} store",
                                    base::with_article(job.format.name())));
  }
  const Schema& schema = job.view.schema(job.face);
  const std::vector<std::string> names = uri_columns(schema);
  if (std::ranges::count(layout.columns, static_cast<std::size_t>(schema.find("seq"))) == 0 ||
      !std::ranges::all_of(names,
                           [&](const auto& name) { return in_dataset(schema, layout, name); })) {
    return usage_error(base::format("--apply-deletes needs a dataset with the columns seq, {}",
                                    base::join(names, ", ")));
  }
  return {};
}

Result<void> apply_deletes(const ExportJob& job, ScanRequest request,
                           const output::DatasetLayout& layout,
                           output::DatasetDirectory& directory) {
  const output::DeletesPlace before = directory.deletes_place();
  const output::DatasetState& state = directory.state();
  // Deletions past the last exported row also concern the rows of later runs, so they are read
  // again then.
  output::DeletesPlace after{.seq = state.cursor ? state.cursor->last.value_or(0) : 0,
                             .commits = state.commits};
  if (before.seq != 0) {
    request.predicate.seq_first = std::min(before.seq, UINT64_MAX - 1) + 1;
  }
  std::set<std::string> rewritten;
  FindingList repeated(0);
  bool is_complete = true;
  for (std::optional<std::uint64_t> start = 0; start;) {
    DeletionSet deletions(job.face == Face::state, *start, request.max_memory_bytes);
    const auto add = [&](std::string_view key, std::uint64_t seq) {
      deletions.add(key, seq);
      return Result<void>();
    };
    const bool is_first = *start == 0;
    FindingSink& findings = is_first ? static_cast<FindingSink&>(job.observer) : repeated;
    VARVE_ASSIGN(const ScanSummary read,
                 job.format.descriptor().scan_deletions(job.view, request, add, findings));
    job.report.verdict = worse(job.report.verdict, read.verdict);
    if (read.verdict > Verdict::torn) {
      deletions.ignore_resets();
      is_complete = false;
    }
    start = deletions.rest();
    const bool were_applied = is_first && !start && before.commits == after.commits &&
                              before.digest == deletions.digest_after(before.seq);
    if (!deletions.empty() && !were_applied) {
      VARVE_TRY(clean_files(job, layout, deletions, directory, rewritten));
    }
    after.digest += deletions.digest_after(after.seq);
  }
  // A repair may bring deletions back.
  return is_complete ? directory.move_deletes_place(after) : Result<void>();
}

}  // namespace varve::exports
