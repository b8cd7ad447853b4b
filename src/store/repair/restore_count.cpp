// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/restore_count.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "engine/backup/shared_history.hpp"
#include "engine/backup/succession.hpp"
#include "engine/fill/fill.hpp"
#include "engine/function_sink.hpp"
#include "engine/salvage_context.hpp"
#include "model/consequences.hpp"
#include "model/cursor.hpp"
#include "model/descriptor.hpp"
#include "model/effect.hpp"

namespace varve::store {

namespace {

Result<model::SalvageTrial> compare_document(const Format& format,
                                             const model::SalvageTrial& salvage,
                                             const std::string& backup) {
  SalvageRequest request = salvage.request;
  request.target.clear();
  request.max_loss = {};
  model::change_context(request).compared_backup = backup;
  return model::try_salvage(format, salvage.source, std::move(request), nullptr);
}

std::optional<RestoreCount> count_restored_entries(const Format& format,
                                                   const model::SalvageTrial& salvage,
                                                   const std::string& backup) {
  // A salvage that can only go back to an earlier state counts no entries.
  if (!model::has_effect(salvage.report.consequences, "entries_kept") &&
      !model::has_effect(salvage.report.consequences, "changes_undone")) {
    return std::nullopt;
  }
  const auto compared = compare_document(format, salvage, backup);
  RestoreCount count;
  for (Consequence one : compared ? compared->report.consequences : std::vector<Consequence>()) {
    if (model::is_effect(one, "restore_undoes")) {
      count.undone = one.count;
    } else if (model::is_effect(one, "entries_regained")) {
      count.regained = one.count;
      count.consequences.push_back(std::move(one));
    }
  }
  if (count.consequences.empty()) {
    return std::nullopt;
  }
  return count;
}

// Each of a document's two states may show changes that damage hides in the other.
std::optional<Consequence> undone_changes_in(std::span<const model::SalvageFacts> comparisons) {
  std::set<std::string> paths;
  bool is_compared = false;
  bool is_complete = true;
  for (const model::SalvageFacts& facts : comparisons) {
    if (const auto& undone = facts.undone_by_restore) {
      is_compared = true;
      is_complete = is_complete && undone->is_complete;
      paths.insert(undone->paths.begin(), undone->paths.end());
    }
  }
  if (!is_compared || (is_complete && paths.empty())) {
    return std::nullopt;
  }
  Consequence out = model::consequence_of(
      "changes_undone", model::Bound::exact, paths.size(),
      "the restore undoes the changes to " + model::count_of(paths.size(), "entry", "entries"),
      Json::Array(paths.begin(), paths.end()));
  if (is_complete) {
    return out;
  }
  out.bound = model::Bound::at_least;
  if (paths.empty()) {
    out.message =
        "damage, a conversion or a replacement hides which entries have changed since the backup, "
        "if any";
  } else {
    out.message += ", and to any that the damage hides";
  }
  return out;
}

// The numbers [first, end) of a backup's records, and of the store's as far as they are known.
struct SavedNumbers {
  std::uint64_t first = 0;
  std::uint64_t end = 0;
  std::uint64_t store_first = 0;
  std::uint64_t store_end = 0;
};

// In a log or a queue, each number has a record. Damage may hide on which side of the backup's end
// a lost record lies, but the difference between `regained` and `undone` does not depend on that.
RestoreCount count_dense_records(const SavedNumbers& saved, const SalvageReport& salvage) {
  const std::uint64_t start = std::clamp(saved.store_first, saved.first, saved.end);
  const std::uint64_t live = saved.end - start;
  const std::uint64_t kept = salvage.kept.records;
  const std::uint64_t used = std::max(kept + salvage.set_aside.records + salvage.lost.records,
                                      saved.store_end - std::min(saved.store_end, start));
  RestoreCount count;
  count.revived = start - saved.first;
  count.reused = used - std::min(used, live);
  count.undone = std::min(kept, count.reused);
  count.regained = live + count.undone - kept;
  return count;
}

// An archive's numbers have holes, so this reads the backup between the rows that are kept.
// Where neither damage nor one of `holes` lies between them, a compaction has dropped the others.
Result<RestoreCount> count_sparse_records(const SavedNumbers& saved, StoreView& backup,
                                          const model::SalvageTrial& salvage,
                                          const std::vector<model::Gap>& holes) {
  const auto add_rows = [&](std::uint64_t first, std::uint64_t end,
                            std::uint64_t& sum) -> Result<void> {
    if (first >= std::min(end, saved.end)) {
      return {};
    }
    ScanRequest request;
    request.threads = salvage.request.threads;
    request.max_memory_bytes = salvage.request.max_memory_bytes;
    request.columns = {backup.schema(Face::log).fields.front().name};
    request.predicate.seq_first = first;
    request.predicate.seq_last = end - 1;
    model::FunctionSink sink([](const Batch&) { return true; });
    FindingList ignored(0);
    VARVE_ASSIGN(const ScanSummary read, backup.scan(request, sink, ignored));
    sum += read.rows;
    return {};
  };
  RestoreCount count;
  VARVE_TRY(add_rows(saved.first, saved.store_first, count.revived));
  std::uint64_t next = saved.store_first;
  bool follows_damage = false;
  for (const SalvageRange& range : salvage.report.ranges) {
    follows_damage = follows_damage || range.fate == Fate::lost || range.fate == Fate::set_aside;
    if (range.fate != Fate::kept || range.records == 0 || !range.first_seq || !range.last_seq) {
      continue;
    }
    const auto lies_between = [next, end = *range.first_seq](const model::Gap& hole) {
      return hole.overlaps(next, end);
    };
    if (std::exchange(follows_damage, false) || std::ranges::any_of(holes, lies_between)) {
      VARVE_TRY(add_rows(next, *range.first_seq, count.regained));
    }
    next = std::max(next, *range.last_seq + 1);
    count.undone += std::min(range.records, next - std::min(next, saved.end));
  }
  VARVE_TRY(add_rows(next, saved.end, count.regained));
  count.reused = next - std::min(next, saved.end);
  return count;
}

// The number after the last record.
Result<std::uint64_t> end_of_numbers(const Format& format, StoreView& view,
                                     const model::LogExtent& extent) {
  VARVE_ASSIGN(const auto cursor, model::cursor_up_to(UINT64_MAX, extent, format, view));
  return cursor ? cursor->last.value_or(0) + 1 : extent.first;
}

// Whether the later copy has dropped these records, rather than lost or renumbered them.
bool is_dropped_before(std::uint64_t end, const Format& format, const model::CopyPair& pair) {
  const model::FormatDescriptor& rules = format.descriptor();
  return end <= pair.now.first && !pair.now.restarted && !rules.repair.lists_gaps &&
         !rules.repair.holds_jobs && rules.compare_copies != nullptr &&
         rules.compare_copies(pair) == model::Succession::undecided;
}

Result<std::optional<RestoreCount>> count_restored_records(const Format& format,
                                                           const std::string& path,
                                                           const model::SalvageTrial& salvage,
                                                           const std::string& backup) {
  const SalvageRequest& request = salvage.request;
  const OpenOptions options{request.threads, request.max_memory_bytes, request.options};
  VARVE_ASSIGN(const auto files, salvage.source->filled_files());
  VARVE_ASSIGN(const auto copy, format.open(*files, backup, options));
  VARVE_ASSIGN(const auto store, format.open(*files, path, options));
  VARVE_ASSIGN(const model::LogExtent then, model::read_extent(*copy));
  VARVE_ASSIGN(const model::LogExtent now, model::read_extent(*store));
  VARVE_ASSIGN(const std::uint64_t end, end_of_numbers(format, *copy, then));
  // What a truncation has removed from the backup's end must not count as regained.
  if (const std::uint64_t seen = then.truncations.count();
      now.truncations.lowest_since(seen) < end || !now.truncations.knows_all_since(seen)) {
    return std::nullopt;
  }
  VARVE_ASSIGN(const model::Kinship kinship, model::kinship_of(format, *copy, *store, options));
  if (kinship != model::Kinship::continued && kinship != model::Kinship::ahead &&
      !is_dropped_before(end, format, {*files, options, backup, path, then, now})) {
    return std::nullopt;
  }
  // A queue's first record has the number 1.
  const std::uint64_t lowest = format.descriptor().repair.holds_jobs ? 1 : 0;
  const SavedNumbers saved{std::min(std::max(then.first, lowest), end), end, now.first,
                           end_of_numbers(format, *store, now).value_or(0)};
  RestoreCount count;
  if (format.descriptor().repair.lists_gaps) {
    VARVE_ASSIGN(count, count_sparse_records(saved, *copy, salvage, now.holes));
  } else {
    count = count_dense_records(saved, salvage.report);
  }
  count.is_unproven = kinship == model::Kinship::ahead;
  count.consequences.push_back(
      model::consequence_of("records_regained", model::Bound::at_most, count.regained,
                            "the backup has up to " + model::count_of(count.regained, "record") +
                                " that a salvage would lose"));
  return count;
}

}  // namespace

std::optional<RestoreCount> count_restore(const Format& format, const std::string& path,
                                          const model::SalvageTrial& salvage,
                                          const std::string& backup) {
  if (format.descriptor().repair.counts_entries) {
    return count_restored_entries(format, salvage, backup);
  }
  return count_restored_records(format, path, salvage, backup).value_or(std::nullopt);
}

std::optional<Consequence> changes_undone_by_restore(
    const Format& format, std::span<const model::SalvageTrial* const> ways,
    const std::string& backup) {
  std::vector<model::SalvageFacts> comparisons;
  for (const model::SalvageTrial* const way : ways) {
    if (auto compared = compare_document(format, *way, backup)) {
      comparisons.push_back(std::move(compared->facts));
    }
  }
  return undone_changes_in(comparisons);
}

std::optional<Consequence> changes_undone_by_restore(const Format& format, io::FileSystem& files,
                                                     const std::string& path,
                                                     SalvageRequest request,
                                                     const std::string& backup) {
  model::change_context(request).compared_backup = backup;
  const auto facts = model::ask_for_facts(request);
  FindingList ignored(0);
  if (!format.salvage(files, path, request, ignored)) {
    return std::nullopt;  // a restore needs nothing of the store, and states its loss anyway
  }
  return undone_changes_in({facts.get(), 1});
}

}  // namespace varve::store
