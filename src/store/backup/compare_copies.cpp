// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/compare_copies.hpp"

#include <algorithm>
#include <cerrno>

#include "engine/backup/shared_history.hpp"
#include "engine/function_sink.hpp"
#include "io/join.hpp"
#include "model/descriptor.hpp"
#include "model/gap_list.hpp"
#include "store/backup/backup_verdict.hpp"

namespace varve::store {

namespace {

using model::Succession;

bool lists(const std::vector<model::LogGap>& gaps, const model::Gap& gap) {
  return std::ranges::count(gaps, gap.id(), &model::Gap::id) != 0;
}

// Where the records of a gap are in an earlier copy, up to the number `last`. A recorder lists what
// it could not fetch again, but under its source's numbers.
model::Gap range_of(const model::LogGap& gap, std::uint64_t last) {
  return gap.origin == model::GapOrigin::source
             ? model::Gap{0, last, std::min(gap.since_us.value_or(INT64_MAX), INT64_MAX - 1) + 1,
                          gap.until_us}
             : model::Gap{gap.first, std::min(gap.last.value_or(last), last)};
}

class CopyComparison {
 public:
  CopyComparison(const Format& format, model::CopyPair pair, StoreView& before, StoreView& after,
                 bool before_removal)
      : format_(format),
        pair_(std::move(pair)),
        before_(before),
        after_(after),
        before_removal_(before_removal) {}

  Result<Succession> run() {
    VARVE_ASSIGN(pair_.then, model::read_extent(before_));
    VARVE_ASSIGN(pair_.now, model::read_extent(after_));
    if (pair_.then.store != 0 && pair_.now.store != 0 && pair_.then.store != pair_.now.store) {
      return Succession::lost;
    }
    VARVE_ASSIGN(const Succession found, by_end());
    if (found >= Succession::unexplained) {
      return found;
    }
    VARVE_ASSIGN(const bool is_start_lost, has_lost_first_segment());
    return is_start_lost ? Succession::unexplained : found;
  }

  Result<bool> lacks_only_closed_gaps() {
    VARVE_ASSIGN(const auto excused, records_in_closed_gaps());
    if (excused.empty()) {
      return false;
    }
    VARVE_ASSIGN(auto shared,
                 model::shared_history(format_, before_, after_,
                                       {.threads = pair_.options.threads,
                                        .max_memory_bytes = pair_.options.max_memory_bytes}));
    if (!shared || shared->later_is_damaged || shared->lacking.size() != shared->lacking_count) {
      return false;
    }
    const auto is_excused = [&excused](std::uint64_t number) {
      return std::ranges::binary_search(excused, number);
    };
    // The rows that follow a lost end may have taken its numbers.
    if (const auto parted = shared->parted_at) {
      VARVE_ASSIGN(const auto rest, numbers_in({parted, {}, {}, {}, {}}));
      if (!std::ranges::all_of(rest, is_excused)) {
        return false;
      }
    }
    shared->lacking_count -= std::erase_if(shared->lacking, is_excused);
    if (shared->removed_to && is_excused(*shared->removed_to)) {
      shared->removed_to.reset();
    }
    if (shared->lacking.empty() && !shared->removed_to) {
      return true;
    }
    VARVE_ASSIGN(const Succession rest, by_format(&*shared));
    return rest == Succession::contained;
  }

 private:
  // Step 5.
  Result<bool> has_lost_first_segment() const {
    if (pair_.then.first_segment != 0U || pair_.now.first_segment.value_or(0) == 0) {
      return false;
    }
    VARVE_ASSIGN(const Succession found, by_format());
    if (found != Succession::unexplained) {
      return false;
    }
    ScanRequest request;  // an empty segment is no loss
    if (pair_.now.first != 0) {
      request.predicate.seq_last = pair_.now.first - 1;
    }
    request.limit = 1;
    VARVE_ASSIGN(const ScanSummary saved, count(before_, request));
    return saved.rows != 0;
  }

  // Steps 1 to 4.
  Result<Succession> by_end() const {
    if (pair_.now.epoch != pair_.then.epoch ||
        model::CursorMaker(format_, before_.schema(Face::log)).counts_rows()) {
      return by_format();
    }
    const std::uint64_t cut = pair_.now.truncations.lowest_since(pair_.then.truncations.count());
    if (cut <= pair_.then.first) {
      return Succession::undecided;
    }
    const bool was_cut = cut != UINT64_MAX;
    VARVE_ASSIGN(const auto end,
                 model::cursor_up_to(was_cut ? cut - 1 : cut, pair_.then, format_, before_));
    if (!end) {
      VARVE_TRY(require_readable(before_));
      return Succession::contained;
    }
    VARVE_ASSIGN(const Succession found, by_record(*end));
    return was_cut ? std::max(found, Succession::undecided) : found;
  }

  // The sorted numbers of the earlier copy's records in the gaps that were closed after it.
  Result<std::vector<std::uint64_t>> records_in_closed_gaps() const {
    VARVE_ASSIGN(auto known, model::list_gaps(before_));
    std::erase_if(known,
                  [](const model::Gap& gap) { return gap.state == model::Gap::State::open; });
    VARVE_ASSIGN(const auto gaps, model::list_gaps(after_));
    std::vector<std::uint64_t> numbers;
    for (const model::LogGap& gap : gaps) {
      if (gap.state != model::Gap::State::open && !lists(known, gap)) {
        const model::Gap range = range_of(gap, UINT64_MAX);
        VARVE_ASSIGN(const auto more,
                     numbers_in({range.first, range.last, range.since_us, range.until_us, {}}));
        numbers.insert(numbers.end(), more.begin(), more.end());
      }
    }
    std::ranges::sort(numbers);
    return numbers;
  }

  // Of the earlier copy, whose records must have sequence numbers.
  Result<std::vector<std::uint64_t>> numbers_in(const Predicate& records) const {
    ScanRequest request;
    request.predicate = records;
    request.threads = pair_.options.threads;
    request.max_memory_bytes = pair_.options.max_memory_bytes;
    const model::CursorMaker maker(format_, before_.schema(Face::log));
    std::vector<std::uint64_t> numbers;
    model::FunctionSink sink([&](const Batch& batch) {
      for (std::size_t row = 0; row < batch.rows; ++row) {
        numbers.push_back(maker.number(batch, row, 0, pair_.then));
      }
      return true;
    });
    FindingList findings(0);
    VARVE_TRY(before_.scan(request, sink, findings));
    return numbers;
  }

  Result<Succession> by_format(const model::SharedHistory* shared = nullptr) const {
    const auto compare = format_.descriptor().compare_copies;
    model::CopyPair pair = pair_;
    pair.shared = shared;
    return compare != nullptr ? compare(pair) : Succession::undecided;
  }

  // The answer if the later log has another record under a number of the earlier one.
  Succession after_parting() const {
    const bool may_be_cut = !pair_.now.truncations.knows_all_since(pair_.then.truncations.count());
    return may_be_cut ? Succession::undecided : Succession::lost;
  }

  Result<Succession> by_record(const model::Cursor& end) const {
    using Kind = model::Continuity::Kind;
    const model::LogExtent& now = pair_.now;
    const std::uint64_t last = end.last.value_or(0);
    VARVE_ASSIGN(const auto how, model::check_cursor(end, now, format_, after_));
    VARVE_ASSIGN(const auto same_place, last < now.first
                                            ? std::optional<model::Cursor>()
                                            : model::cursor_up_to(last, now, format_, after_));
    const bool has_number = same_place && same_place->last == last;
    if (how.kind == Kind::went_back || how.kind == Kind::another_store) {
      return has_number ? after_parting() : Succession::lost;
    }
    VARVE_ASSIGN(const bool has_gap, has_new_gap(last));
    if (has_gap) {
      return Succession::lost;
    }
    if (last < now.first) {
      // A compaction states how many records it replaced.
      return now.predecessor && now.predecessor->end <= last ? Succession::lost : by_format();
    }
    const bool is_sparse = format_.descriptor().log.sparse;
    if (!is_sparse && !has_number) {
      return unreadable();
    }
    if (!has_number) {
      VARVE_ASSIGN(const bool may_be_listed, has_new_gap_without_bounds());
      if (may_be_listed) {
        return Succession::unexplained;
      }
    }
    // A record with a time vouches for those before it, unless a repair has kept its number.
    if (pair_.replaced || (before_removal_ && !end.time_us)) {
      return by_every_record(last);
    }
    if (!is_sparse) {
      return Succession::contained;
    }
    if (before_removal_) {
      VARVE_ASSIGN(const Succession found, by_last_segments(last));
      if (found >= Succession::unexplained) {
        return found;
      }
    }
    VARVE_ASSIGN(const bool fewer, has_fewer({last, last}));
    return fewer ? Succession::undecided : Succession::contained;
  }

  // A recorder fetches a lost end again under the same numbers, but without the records that a
  // refetch had added. The comparison begins at the last closed segment that has kept its bounds,
  // which supplies a witness.
  Result<Succession> by_last_segments(std::uint64_t last) const {
    model::SegmentBounds kept;
    for (const model::SegmentBounds& then : pair_.then.segments) {
      const auto now =
          std::ranges::lower_bound(pair_.now.segments, then.id, {}, &model::SegmentBounds::id);
      if (now != pair_.now.segments.end() && now->first == then.first && now->last == then.last) {
        kept = then;
      }
    }
    if (kept.last >= last) {
      return Succession::undecided;
    }
    VARVE_ASSIGN(const bool fewer, has_fewer({std::max(kept.last + 1, pair_.now.first), last}));
    if (!fewer) {
      return Succession::undecided;
    }
    return by_every_record(last, std::max(kept.first, pair_.now.first));
  }

  Result<Succession> by_every_record(std::uint64_t last, std::uint64_t first = 0) const {
    VARVE_ASSIGN(const auto shared,
                 model::shared_history(format_, before_, after_,
                                       {.first = first,
                                        .last = last,
                                        .threads = pair_.options.threads,
                                        .max_memory_bytes = pair_.options.max_memory_bytes}));
    if (!shared ||
        (shared->later_is_damaged && (shared->parted_at || shared->lacking_count != 0))) {
      return unreadable();
    }
    if (shared->parted_at) {
      return after_parting();
    }
    if (shared->lacking_count == 0 && !shared->removed_to) {
      return Succession::contained;
    }
    if (format_.descriptor().log.sparse) {
      return by_format(&*shared);
    }
    if (shared->lacking_count != 0) {
      return Succession::lost;
    }
    // A drop has removed the start, and the rest may be repeated records of another history.
    return shared->proven_to ? Succession::contained : Succession::undecided;
  }

  // Whether the later copy has a gap in place of records up to this number.
  Result<bool> has_new_gap(std::uint64_t last) const {
    VARVE_ASSIGN(const auto known, model::list_gaps(before_));
    VARVE_ASSIGN(const auto gaps, model::list_gaps(after_));
    for (const model::LogGap& gap : gaps) {
      const model::Gap range = range_of(gap, last);
      // A gap stays listed after its records have returned, so they may have been lost again.
      const bool is_known = lists(known, gap);
      const bool may_show_loss = range.first <= last &&
                                 (!is_known || (gap.recorded && gap.is_own_loss())) &&
                                 (!range.since_us || range.since_us < range.until_us);
      if (!may_show_loss) {
        continue;
      }
      VARVE_ASSIGN(const bool fewer, has_fewer(range));
      if (!fewer) {
        continue;
      }
      // A later run may have got a source's events after all, as after a restore. Only a proof
      // that a compaction or retention has removed the absent ones overrules the list.
      VARVE_ASSIGN(const bool may_be_outdated, has_records_of_its_time(range));
      if (!may_be_outdated && !is_known) {
        return true;
      }
      const Result<Succession> found = by_every_record(last);
      if (!found && found.error().code == ErrorCode::io) {
        return std::unexpected(found.error());
      }
      if (!found || *found != Succession::contained) {
        return true;
      }
    }
    return false;
  }

  Result<bool> has_records_of_its_time(const model::Gap& range) const {
    if (!range.since_us) {
      return false;
    }
    ScanRequest request;
    request.predicate = {range.first, range.last, range.since_us, range.until_us, {}};
    request.limit = 1;
    VARVE_ASSIGN(const ScanSummary found, count(after_, request));
    return found.rows != 0;
  }

  // Such a gap is a damaged line of the list, which may have named the earlier copy's end.
  Result<bool> has_new_gap_without_bounds() const {
    VARVE_ASSIGN(const auto known, model::list_gaps(before_));
    VARVE_ASSIGN(const auto gaps, model::list_gaps(after_));
    return std::ranges::any_of(gaps, [&known](const model::LogGap& gap) {
      return !gap.first && !gap.since_us && !gap.until_us && !lists(known, gap);
    });
  }

  // Whether the later copy has fewer records in this range, whose `until_us` is exclusive.
  Result<bool> has_fewer(const model::Gap& range) const {
    ScanRequest request;
    request.predicate = {range.first, range.last, range.since_us, range.until_us, {}};
    VARVE_ASSIGN(const ScanSummary then, count(before_, request));
    VARVE_ASSIGN(const ScanSummary now, count(after_, request));
    // Times come from a recorder's gap, which says itself that these records are missing.
    if (now.verdict > Verdict::torn && !range.since_us) {
      return unreadable();
    }
    return now.rows < then.rows;
  }

  // A log that shows no record may be too damaged to show one.
  Result<void> require_readable(StoreView& view) const {
    ScanRequest request;
    request.limit = 1;
    VARVE_ASSIGN(const ScanSummary read, count(view, request));
    return read.verdict > Verdict::torn ? unreadable() : Result<void>();
  }

  Result<ScanSummary> count(StoreView& view, ScanRequest request) const {
    request.threads = pair_.options.threads;
    request.max_memory_bytes = pair_.options.max_memory_bytes;
    request.columns = {view.schema(Face::log).fields.front().name};
    model::FunctionSink sink([](const Batch&) { return true; });
    BackupVerdict verdict(format_);
    VARVE_ASSIGN(ScanSummary read, view.scan(request, sink, verdict));
    // Both copies then count the rows that this build can read.
    if (read.verdict == Verdict::unknown && verdict.is_good(read.verdict)) {
      read.verdict = Verdict::clean;
    }
    return read;
  }

  std::unexpected<Error> unreadable() const {
    return fail(ErrorCode::damaged, "backup-damaged", "this backup or a later one is damaged",
                pair_.earlier);
  }

  const Format& format_;
  model::CopyPair pair_;
  StoreView& before_;
  StoreView& after_;
  bool before_removal_;
};

}  // namespace

std::optional<OpenOptions> with_lone_key(const Format& format, io::FileSystem& files,
                                         const std::string& one, const std::string& other,
                                         OpenOptions options) {
  const model::OutsideKey& key = format.descriptor().outside_key;
  if (key.file.empty() || options.options.contains(std::string(key.option))) {
    return std::nullopt;
  }
  const bool is_in_one = files.identity_of(io::join(one, key.file)).has_value();
  if (is_in_one == files.identity_of(io::join(other, key.file)).has_value()) {
    return std::nullopt;
  }
  options.options.emplace(key.option, io::join(is_in_one ? one : other, key.file));
  return options;
}

Result<Succession> compare_copies(const Format& format, io::FileSystem& files,
                                  const std::string& earlier, const std::string& later,
                                  const OpenOptions& options, CopyOccasion occasion) {
  VARVE_ASSIGN(const auto before, format.open(files, earlier, options));
  VARVE_ASSIGN(const StoreInfo info, before->info());
  if (!info.tenants) {
    VARVE_ASSIGN(const auto after, format.open(files, later, options));
    auto found = CopyComparison(format, {files, options, earlier, later, {}, {}, occasion.replaced},
                                *before, *after, occasion.before_removal)
                     .run();
    // A record that only one of the two can decrypt looks like another record.
    const auto keyed = found == Succession::lost
                           ? with_lone_key(format, files, earlier, later, options)
                           : std::nullopt;
    if (!keyed) {
      return found;
    }
    auto decrypted = compare_copies(format, files, earlier, later, *keyed, occasion);
    const bool is_other_key = !decrypted && decrypted.error().code == ErrorCode::invalid_argument;
    return is_other_key ? found : decrypted;
  }
  Succession worst = Succession::contained;
  for (const std::string& path : *info.tenants) {
    if (const auto found = files.identity_of(io::join(later, path));
        !found && found.error().system_errno == ENOENT) {
      return Succession::lost;
    }
    VARVE_ASSIGN(const Succession one, compare_copies(format, files, io::join(earlier, path),
                                                      io::join(later, path), options, occasion));
    worst = std::max(worst, one);
  }
  return worst;
}

Result<bool> lacks_only_closed_gaps(const Format& format, io::FileSystem& files,
                                    const std::string& earlier, const std::string& later,
                                    const OpenOptions& options) {
  if (!format.descriptor().repair.lists_gaps) {
    return false;
  }
  VARVE_ASSIGN(const auto before, format.open(files, earlier, options));
  VARVE_ASSIGN(const auto after, format.open(files, later, options));
  return CopyComparison(format, {files, options, earlier, later, {}, {}}, *before, *after, false)
      .lacks_only_closed_gaps();
}

}  // namespace varve::store
