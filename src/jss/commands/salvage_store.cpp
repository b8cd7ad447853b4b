// SPDX-License-Identifier: MIT OR Apache-2.0
// `salvage` of a store as a whole. Each log and each other file keeps its place, so the salvage of
// a server's data directory is again one.
#include <algorithm>
#include <map>
#include <utility>

#include "io/join.hpp"
#include "jss/codec/names.hpp"
#include "jss/commands/append.hpp"
#include "jss/commands/salvage_bounds.hpp"
#include "jss/commands/salvage_log.hpp"
#include "jss/commands/view.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/read/segment_gap.hpp"
#include "jss/read/server_database.hpp"
#include "jss/read/server_directory.hpp"

namespace varve::jss {

namespace {

// Narrows a gap to the bounds of the blocks in a lost range, if their segment's index is intact.
// Otherwise it begins past the bounds of the previous segment, whose last rows may be gone.
// Returns false if the index shows that the range had no rows.
Result<bool> narrow_by_index(Archive& log, const SalvageRange& range, model::Gap& gap) {
  const auto member = std::ranges::find(log.members(), range.file, &Member::name);
  if (member == log.members().end()) {
    return true;
  }
  const auto at = static_cast<std::size_t>(member - log.members().begin());
  VARVE_ASSIGN(const auto segment, log.open_segment(at, {}));
  if (!segment->trusted()) {
    const std::uint64_t end = at == 0 ? 0 : log.members()[at - 1].head.header.max_seq;
    if (end != 0 && gap.first <= end && end < gap.last) {
      VARVE_ASSIGN(const auto previous, log.open_segment(at - 1, {}));
      if (previous->trusted()) {
        gap.first = end + 1;
      }
    }
    return true;
  }
  std::uint64_t first = UINT64_MAX;
  std::uint64_t last = 0;
  for (const IndexEntry& block : *segment->footer->index) {
    if (block.event_count != 0 && block.offset - range.offset < range.length) {
      first = std::min(first, block.min_seq);
      last = std::max(last, block.max_seq);
    }
  }
  gap.first = std::max(gap.first.value_or(0), first);
  gap.last = std::min(gap.last.value_or(UINT64_MAX), last);
  return last != 0;
}

// A listed gap without an end does not name the lost rows, so it stands for none that has an end.
Result<void> record_once(io::Directory& out, const model::Gap& gap, std::string_view like) {
  VARVE_ASSIGN(const auto recorded, read_gaps(out));
  const bool listed = std::ranges::any_of(recorded, [&](const model::Gap& one) {
    return one.covers(gap) && one.source.empty() && (one.last || !gap.last);
  });
  return listed ? Result<void>() : record_gap(out, gap, like);
}

// Records the rows that only the header of a segment shows, because its index was lost with them.
Result<void> record_lost_ends(Archive& log, const Archive& salvaged,
                              std::span<const SalvageRange> ranges, io::Directory& out) {
  std::map<std::string, std::uint64_t> last_kept;  // by file
  for (const SalvageRange& range : ranges) {
    if (range.fate == Fate::kept && range.last_seq) {
      last_kept[range.file] = *range.last_seq;
    }
  }
  for (std::size_t i = 0; i < log.members().size(); ++i) {
    const Member& old = log.members()[i];
    const Header& header = old.head.header;
    const model::Gap gap{.first = std::max(last_kept[old.name] + 1, header.min_seq),
                         .last = header.max_seq,
                         .cause = "salvage could not read them from " + old.name};
    if (gap.first > gap.last || !has_credible_bounds(old.head, old.identity.size_bytes)) {
      continue;
    }
    const auto copy = std::ranges::find(salvaged.members(), old.label, &Member::label);
    VARVE_ASSIGN(const auto segment, log.open_segment(i, {}));
    if (!segment->trusted() && copy != salvaged.members().end() &&
        copy->head.header.max_seq == gap.last) {
      VARVE_TRY(record_once(out, gap, copy->label));
    }
  }
  return {};
}

// The new archive lists the rows that it lacks, which would otherwise look like a compaction's
// work.
Result<void> record_losses(Archive& log, std::span<const SalvageRange> ranges, io::Directory& out) {
  VARVE_ASSIGN(const auto segments, list_segments(out));
  if (segments.empty()) {
    return {};
  }
  const std::string& like = segments.front().name;
  VARVE_TRY(copy_gaps(*log.directory(), out, like));
  VARVE_ASSIGN(const model::LogExtent extent, log_extent(log));
  // Salvage may have found rows in a segment that readers cannot open.
  for (const model::Gap& hole : extent.holes) {
    const bool found = std::ranges::any_of(ranges, [&](const SalvageRange& range) {
      return range.fate == Fate::kept && range.first_seq && range.last_seq &&
             hole.overlaps(*range.first_seq, *range.last_seq);
    });
    if (!hole.recorded && !found) {
      VARVE_TRY(record_once(out, hole, like));
    }
  }
  for (auto range = ranges.begin(); range != ranges.end(); ++range) {
    if (range->fate != Fate::lost) {
      continue;
    }
    // The next row can be in a later segment. Without it or an index, only the header may know
    // where the gap ends.
    const auto next = std::find_if(range, ranges.end(), [](const SalvageRange& one) {
      return one.fate == Fate::kept && one.records != 0 && one.first_seq;
    });
    model::Gap gap{.first = std::max(range->first_seq.value_or(0) + 1, extent.first),
                   .cause = "salvage could not read them from " + range->file};
    if (next != ranges.end()) {
      gap.last = std::max<std::uint64_t>(next->first_seq.value_or(0), 1) - 1;
    }
    VARVE_ASSIGN(const bool had_rows, narrow_by_index(log, *range, gap));
    // An earlier loss is not named again: a mirror may still have its rows.
    for (const model::Gap& one : log.gaps()) {
      if (is_own_loss(one) && one.first <= gap.first && gap.first <= one.last &&
          one.last < gap.last) {
        gap.first = one.last.value_or(0) + 1;
      }
    }
    if (had_rows && gap.first <= gap.last) {
      VARVE_TRY(record_once(out, gap, like));
    }
  }
  // Rows that were set aside can leave a hole that the source did not have.
  VARVE_ASSIGN(const auto salvaged, Archive::open(log.files(), out.path()));
  VARVE_ASSIGN(const model::LogExtent left, log_extent(*salvaged));
  for (const model::Gap& hole : left.holes) {
    if (!hole.recorded) {
      VARVE_TRY(record_once(out, hole, like));
    }
  }
  return record_lost_ends(log, *salvaged, ranges, out);
}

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
    VARVE_ASSIGN(const std::uint64_t emptied, salvage_log(*log, request, place, report, findings));
    emptied_blocks += emptied;
    segments += log->members().size();
    if (directory && log->is_directory()) {
      VARVE_TRY(record_losses(*log, std::span(report.ranges).subspan(first_range), *directory));
    }
    VARVE_TRY(keep_replayable(*log, directory.get(), findings));
    if (directory) {
      VARVE_TRY(directory->sync());
    }
  }
  report.verdict = findings.verdict();
  report.detail.set("segments", segments).set("emptied_blocks", emptied_blocks);
  return report;
}

// The segments themselves have ranges in the report. What only has a segment's name, and a mirror's
// list of the old segments, go to lost+found.
model::Treatment salvage_treatment(const model::TreeEntry& entry) {
  using model::Treatment;
  const model::EntryKind kind = model::kind_of(k_entries, entry.path);
  if (kind == model::EntryKind::temporary && entry.is_file() && is_temporary_name(entry.name)) {
    return {Treatment::leave, "temporary"};
  }
  if (entry.name == k_gaps_note_name && entry.is_file() && kind == model::EntryKind::saved) {
    return {Treatment::handled};
  }
  const bool aside = (kind == model::EntryKind::log && segment_number(entry.name)) ||
                     (kind == model::EntryKind::saved && entry.name == ".varve-mirror");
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
