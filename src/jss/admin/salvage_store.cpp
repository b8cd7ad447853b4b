// SPDX-License-Identifier: MIT OR Apache-2.0
// `salvage` of a store as a whole. Each log and each other file keeps its place, so the salvage of
// a server's data directory is again one.
#include <algorithm>
#include <utility>

#include "engine/salvage_context.hpp"
#include "io/join.hpp"
#include "jss/admin/salvage_bounds.hpp"
#include "jss/admin/salvage_gaps.hpp"
#include "jss/codec/names.hpp"
#include "jss/commands/append.hpp"
#include "jss/commands/salvage_log.hpp"
#include "jss/commands/view.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/read/server_database.hpp"
#include "jss/read/server_directory.hpp"
#include "model/consequences.hpp"
#include "model/effect.hpp"

namespace varve::jss {

namespace {

// If `log` is the archive of a server, lets that server replay the salvaged one in `out`, which is
// null in a dry run.
Result<void> keep_replayable(const Archive& log, io::Directory* out, model::VerdictSink& findings) {
  const auto database = read_server_database(log);
  if (!database || database->lists_gaps) {
    return {};
  }
  VARVE_ASSIGN(auto ahead, check_server_position(log, *database));
  if (ahead) {
    ahead->severity = Severity::error;
    ahead->verdict = Verdict::damaged;
    findings.add(*std::move(ahead));
  }
  if (out == nullptr || findings.verdict() == Verdict::clean) {
    return {};
  }
  return cover_gaps(log.files(), *out, database->last_seq);
}

// Reports the ends that the notes show to be missing. Returns the `absent_bytes` of
// find_new_gaps().
Result<std::optional<std::uint64_t>> judge_ends(Archive& log, const SalvageRequest& request,
                                                SalvageReport& report, FindingSink& findings) {
  std::optional<std::uint64_t> absent_bytes = model::context_of(request).lost_end_bytes;
  VARVE_ASSIGN(const auto ends, missing_ends(log));
  for (const Finding& end : ends) {
    findings.add(end);
    if (end.code == k_missing_end) {
      absent_bytes = absent_bytes.value_or(0);
      continue;
    }
    model::add_consequence(
        report, model::consequence_of(
                    "start_lost", model::Bound::at_least, 0,
                    "the rows before " + end.file +
                        " stay missing, as after retention: a reader that still needs them "
                        "stops, and a new database lacks their records"));
  }
  return absent_bytes;
}

Result<SalvageReport> salvage_logs(io::FileSystem& files, const std::string& path,
                                   const SalvageRequest& request, FindingSink& sink,
                                   model::SalvageOutput* output) {
  model::VerdictSink findings(&sink);
  VARVE_ASSIGN(auto archive, Archive::open(files, path));
  VARVE_ASSIGN(const auto held, Archive::pin_current(archive));
  VARVE_ASSIGN(auto logs, archive->other_logs());
  logs.insert(logs.begin(), std::move(archive));
  SalvageReport report;
  report.path = path;
  report.format = "jss";
  std::uint64_t segments = 0;
  std::uint64_t emptied_blocks = 0;
  std::vector<model::Gap> gaps;
  IntactSegments fresh;
  IntactSegments& intact = IntactSegments::of(request, fresh);
  for (const auto& log : logs) {
    SalvagePlace place{.output = output};
    std::unique_ptr<io::Directory> directory;
    if (output != nullptr) {
      const io::SplitPath split = io::split_path(output->store_path());
      place.single_name = split.name;
      VARVE_ASSIGN(directory, log->is_directory() ? files.make_directories(io::join(
                                                        output->store_path(), log->prefix()))
                                                  : files.open_directory(split.parent));
      place.directory = directory.get();
    }
    if (log != logs.front()) {
      place.stem_prefix = log->prefix();
      std::ranges::replace(place.stem_prefix, '/', '-');
    }
    const std::size_t first_range = report.ranges.size();
    VARVE_ASSIGN(const std::uint64_t emptied,
                 salvage_log(*log, request, place, intact, report, findings));
    emptied_blocks += emptied;
    segments += log->members().size();
    if (log->is_directory()) {
      VARVE_ASSIGN(const auto absent_bytes, log == logs.front()
                                                ? judge_ends(*log, request, report, findings)
                                                : std::nullopt);
      VARVE_ASSIGN(
          const auto found,
          find_new_gaps(*log, intact, std::span(report.ranges).subspan(first_range), absent_bytes));
      if (absent_bytes && !found.empty()) {
        findings.worsen(Verdict::damaged);
        report.absent_unknown = true;
      }
      VARVE_TRY(directory ? record_new_gaps(*log, found, *directory) : Result<void>());
      gaps.insert(gaps.end(), found.begin(), found.end());
    }
    VARVE_TRY(keep_replayable(*log, directory.get(), findings));
    if (directory) {
      VARVE_TRY(directory->sync());
    }
  }
  report.verdict = findings.verdict();
  report.detail.set("segments", segments).set("emptied_blocks", emptied_blocks);
  add_gap_consequences(*logs.front(), gaps, request, report);
  return report;
}

// The segments themselves have ranges in the report. What only has a segment's name, and a mirror's
// list of the old segments, go to lost+found.
model::Treatment salvage_treatment(const model::TreeEntry& entry) {
  using model::Treatment;
  const model::EntryKind kind = model::kind_of(k_entries, entry.path);
  if (kind == model::EntryKind::cache) {
    return {Treatment::leave, "cache"};
  }
  if (kind == model::EntryKind::temporary && entry.is_file() && is_temporary_name(entry.name)) {
    return {Treatment::leave, "temporary"};
  }
  if (entry.name == k_gaps_note_name && entry.is_file() && kind == model::EntryKind::saved) {
    return {Treatment::handled};
  }
  const model::EntryRule* const rule = model::rule_for(k_entries, entry.path);
  const bool aside =
      (kind == model::EntryKind::log && segment_number(entry.name)) ||
      (entry.is_directory() && rule != nullptr && rule->role == model::SideRole::disposable);
  return {aside ? Treatment::aside : Treatment::foreign};
}

}  // namespace

Result<SalvageReport> salvage_store(io::FileSystem& files, const std::string& path,
                                    const SalvageRequest& request, FindingSink& findings) {
  VARVE_ASSIGN(const io::FileIdentity identity, files.identity_of(path));
  std::unique_ptr<io::Directory> root;
  std::unique_ptr<io::File> server_lock;
  model::OtherFiles others;
  if (identity.type == io::FileType::directory) {
    // A running server would move its database past the salvaged segments.
    if (!request.target.empty() && has_server_database(files, path)) {
      VARVE_ASSIGN(server_lock, lock_out_server(files, path));
    }
    VARVE_ASSIGN(root, files.open_directory(path));
    VARVE_ASSIGN(others, model::OtherFiles::find(*root, salvage_treatment));
  }
  return model::salvage_with(
      files, request, root ? model::LostAndFound::inside : model::LostAndFound::beside, others,
      findings, [&](model::SalvageOutput* output, FindingSink& sink) {
        return salvage_logs(files, path, request, sink, output);
      });
}

}  // namespace varve::jss
