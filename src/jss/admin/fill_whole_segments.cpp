// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/admin/fill_whole_segments.hpp"

#include <algorithm>
#include <ranges>
#include <tuple>
#include <utility>

#include "base/assert.hpp"
#include "io/join.hpp"
#include "jss/admin/fill_segments.hpp"
#include "jss/admin/salvage_gaps.hpp"
#include "jss/commands/fill_proof.hpp"
#include "jss/read/segment_file.hpp"

namespace varve::jss {

namespace {

using model::FileWindow;
using History = SegmentFacts::History;

// Whether the compaction of `note` has seen a segment of this name and these bounds, with at least
// so many rows.
bool has_seen(const CompactionNote& note, const model::LogFile& log, const Header& header) {
  const std::string name = io::split_path(log.from).name;
  const CompactedSegment segment{name, header};
  return !note.rows.empty() && note.watermark_for({&segment, 1}) != 0;
}

// Whether a copy's segment is older than the copy's own note, as after `--reuse-compacted`.
// A salvage changes the bounds too, but leaves a gap next to them.
bool predates(const ArchiveNotes& copied, const model::LogFile& log, const Header& header) {
  const CompactionNote& note = copied.compaction;
  const auto is_cut_off = [&header](const model::Gap& gap) {
    return is_own_loss(gap) && (gap.first == header.max_seq + 1 || gap.last == header.min_seq - 1);
  };
  // One row stands for any number, so this asks only for the bounds.
  Header bounds = header;
  bounds.event_count = 1;
  if (!has_seen(note, log, bounds) && std::ranges::any_of(copied.gaps, is_cut_off)) {
    return false;
  }
  return !note.rows.empty() && header.event_count != 0 && header.max_seq <= note.watermark &&
         !has_seen(note, log, header);
}

class SegmentOffers {
 public:
  SegmentOffers(model::FillWork& work, std::span<const model::LogFile> logs,
                const StorePlace& place, const ArchiveNotes& own, const ArchiveNotes& copied)
      : work_(work), logs_(logs), own_(own), copied_(copied), is_archive_(place.is_archive()) {
    VARVE_ASSERT(work.survey.report);
    // A server, and so its mirror, compacts without a note.
    may_be_compacted_ = own.compaction.watermark != copied.compaction.watermark || !is_archive_ ||
                        !place.prefix.empty() || place.directory->identity_of(".varve-mirror");
    for (const model::LogFile& log : logs) {
      exists_.push_back(is_in_store(work, log));
    }
  }

  // The newest first, because what is lost after a segment decides about it.
  Result<void> run() {
    bool loses_later_rows = has_lost_compacted_rows();
    for (std::size_t i = logs_.size(); i-- > 0;) {
      if (is_faulty(i)) {
        VARVE_ASSIGN(const bool is_restored, offer(i, loses_later_rows));
        loses_later_rows = loses_later_rows || !is_restored;
      }
      loses_later_rows = loses_later_rows || follows_unlisted_hole(i);
    }
    return {};
  }

 private:
  // Whether a compaction has seen rows that the store no longer has.
  bool has_lost_compacted_rows() const {
    const std::uint64_t seen = own_.compaction.watermark;
    return seen != 0 && std::ranges::none_of(work_.survey.report->ranges,
                                             [&](const auto& one) { return one.last_seq >= seen; });
  }

  // The finding about a missing segment names the next one.
  bool is_faulty(std::size_t i) const {
    if (!exists_[i]) {
      return has_later_file(i);
    }
    return std::ranges::any_of(work_.survey.faults, [&](const Finding& one) {
      return one.file == logs_[i].file && one.severity == Severity::error &&
             one.code != "segment-gap";
    });
  }

  bool has_later_file(std::size_t i) const {
    return std::ranges::count(exists_ | std::views::drop(i + 1), true) != 0;
  }

  // A segment that neither side has is not in the list.
  bool follows_unlisted_hole(std::size_t i) const {
    return i > 0 && exists_[i - 1] &&
           std::ranges::any_of(work_.survey.faults, [&](const Finding& one) {
             return one.file == logs_[i].file && one.code == "segment-gap";
           });
  }

  // Returns whether the store then provably has all of the segment again.
  Result<bool> offer(std::size_t i, bool loses_later_rows) {
    const model::LogFile& log = logs_[i];
    if (log.from.empty() && is_archive_) {
      return false;
    }
    VARVE_ASSIGN(SegmentVersions versions, compare_versions(work_, log));
    VARVE_ASSIGN(const Completion completion, complete(i, versions));
    if (completion == Completion::impossible) {
      return false;
    }
    const Header& header = versions.copied.header;
    const auto is_later = [&](const model::Gap& gap) {
      return gap.overlaps(header.min_seq, UINT64_MAX);
    };
    SegmentFacts facts{
        .may_be_older =
            (may_be_compacted_ && header.event_count != 0) || predates(copied_, log, header),
        .loses_later_rows = loses_later_rows || completion == Completion::partial ||
                            std::ranges::any_of(own_.gaps, is_later),
        .precedes_store = std::ranges::count(exists_ | std::views::take(i + 1), true) == 0,
        // The store may have lost its note of what has expired.
        .start_is_missed = has_missing_start(work_) && copied_.removed_to <= own_.removed_to};
    VARVE_ASSIGN(facts.history, history_of(i, versions));
    VARVE_ASSIGN(const bool is_short, ends_before_next(i, versions, facts.history));
    if (is_short) {
      versions.copy = unsealed_copy(versions);
      facts.loses_later_rows = true;
    }
    model::Offer offer{log.file, model::path_in(work_.copy, log.from),
                       model::Patch{0, versions.copy.size, versions.copy.read, 0, true},
                       header.event_count, prove_segment(facts)};
    offer.lacks_seal = is_short || completion == Completion::partial;
    if (facts.history == History::other) {
      offer.patch.read = nullptr;
    }
    if (facts.may_be_older) {
      offer.note = "an older segment may bring back superseded rows; `varve compact` removes them";
    }
    std::erase_if(work_.offers, [&](const model::Offer& one) { return one.file == log.file; });
    work_.offers.push_back(std::move(offer));
    return work_.offers.back().is_proven() && completion == Completion::complete && !is_short;
  }

  // Whether the copy's segment, or one that is made from it, can replace the store's.
  Result<Completion> complete(std::size_t i, SegmentVersions& versions) const {
    if (versions.own_is_intact) {
      return Completion::impossible;
    }
    if (versions.copied.state != SegmentState::active || !versions.rows_agree) {
      return versions.copy_is_intact ? Completion::complete : Completion::impossible;
    }
    VARVE_ASSIGN(const std::uint64_t next_seq, first_seq_after(i));
    VARVE_ASSIGN(const Completion completion,
                 complete_unsealed_copy(work_, logs_[i], next_seq, versions));
    // A part of the segment is of no use if the store still has its end.
    if (completion == Completion::partial && versions.shares_its_end) {
      return Completion::impossible;
    }
    if (completion != Completion::impossible && !versions.shares_its_end) {
      VARVE_ASSIGN(versions.shares_its_end, is_known_by_notes(i, versions));
    }
    return completion;
  }

  // Whether seqs that no gap accounts for lie between the copy's segment and the store's next one.
  // The lost segment may have had them, as it does if it grew further after a restore.
  Result<bool> ends_before_next(std::size_t i, const SegmentVersions& versions,
                                History history) const {
    if (history == History::other || !versions.copy_is_intact || versions.bounds_agree()) {
      return false;
    }
    const std::uint64_t last_seq = versions.copied.header.max_seq;
    VARVE_ASSIGN(const std::uint64_t next_seq, first_seq_after(i));
    if (next_seq == 0 || next_seq - 1 <= last_seq) {
      return false;
    }
    const model::Gap between{last_seq + 1, next_seq - 1};
    const auto covers = [&between](const model::Gap& gap) { return gap.covers(between); };
    if (std::ranges::any_of(own_.gaps, covers) ||
        (std::ranges::any_of(own_.gaps, is_damaged_line) &&
         std::ranges::any_of(copied_.gaps, covers))) {
      return false;
    }
    if (history == History::unknown) {
      return true;
    }
    // In a shared history, those seqs were skipped unless the copy's next segment has one of them.
    if (is_faulty(i + 1) || logs_[i + 1].from.empty()) {
      return false;
    }
    VARVE_ASSIGN(const SegmentVersions next, compare_versions(work_, logs_[i + 1]));
    const std::uint64_t seq = next.first_copied_seq;
    return between.overlaps(seq, seq) && !lists_seq_as_missing(seq);
  }

  // Where the store's next segment begins, or 0.
  Result<std::uint64_t> first_seq_after(std::size_t i) const {
    if (i + 1 == logs_.size()) {
      return 0;
    }
    VARVE_ASSIGN(FileWindow next, work_.in_store(logs_[i + 1].file));
    VARVE_ASSIGN(const SegmentHead head, head_in(next));
    if (head.state == SegmentState::sealed) {
      return head.header.min_seq;
    }
    const auto& ranges = work_.survey.report->ranges;
    const auto first = std::ranges::find_if(ranges, [&](const SalvageRange& range) {
      return range.file == logs_[i + 1].file && range.fate == Fate::kept && range.records != 0;
    });
    return first != ranges.end() ? first->first_seq.value_or(0) : 0;
  }

  // No later segment can prove the copy's last one. But the store's compaction may have noted its
  // bounds, and the same recording has the same rows under the same seqs.
  Result<bool> is_known_by_notes(std::size_t i, const SegmentVersions& versions) const {
    Header bounds = versions.copied.header;
    bounds.event_count = 1;  // the compaction may have dropped the others
    if (has_seen(own_.compaction, logs_[i], bounds)) {
      return true;
    }
    if (!own_.is_same_recording(copied_)) {
      return false;
    }
    if (versions.shares_a_row() || i == 0 || logs_[i - 1].from.empty()) {
      return versions.shares_a_row();
    }
    VARVE_ASSIGN(const SegmentVersions before, compare_heads(logs_[i - 1]));
    return before.bounds_agree();
  }

  Result<SegmentVersions> compare_heads(const model::LogFile& log) const {
    VARVE_ASSIGN(FileWindow own, work_.in_store(log.file));
    VARVE_ASSIGN(FileWindow copy, log.from.empty() ? FileWindow({}, 0) : work_.in_copy(log.from));
    SegmentVersions out;
    out.copy = copy.file;
    VARVE_ASSIGN(out.own, head_in(own));
    VARVE_ASSIGN(out.copied, head_in(copy));
    return out;
  }

  // Whether the store's version has the copy's end, and starts later only by a listed loss.
  bool has_salvaged_start(const SegmentVersions& versions) const {
    const std::uint64_t first = versions.copied.header.min_seq;
    const std::uint64_t kept = versions.own.header.min_seq;
    const auto explains_it = [first, kept](const model::Gap& gap) {
      return is_own_loss(gap) && gap.first <= first && gap.last == kept - 1;
    };
    return versions.own_is_intact && versions.copy_is_intact &&
           (versions.shares_its_end || versions.grew_past_it) && first < kept &&
           std::ranges::any_of(own_.gaps, explains_it);
  }

  bool lists_seq_as_missing(std::uint64_t seq) const {
    return std::ranges::any_of(own_.gaps, [seq](const model::Gap& gap) {
      return gap.source.empty() && gap.overlaps(seq, seq);
    });
  }

  // After a restore, a recorder gets the same rows again, but seals them at other places. Rows of
  // the lost segment are then in the copy's previous one, and no gap would show that they are gone.
  Result<bool> has_rows_in_previous(std::size_t i, const SegmentVersions& versions) const {
    if (i == 0 || is_faulty(i - 1) ||
        versions.own.header.min_seq == versions.copied.header.min_seq) {
      return false;
    }
    VARVE_ASSIGN(const SegmentVersions heads, compare_heads(logs_[i - 1]));
    const std::uint64_t seq = heads.copied.header.max_seq;
    if (seq <= heads.own.header.max_seq || lists_seq_as_missing(seq)) {
      return false;
    }
    VARVE_ASSIGN(const SegmentVersions previous, compare_versions(work_, logs_[i - 1]));
    return previous.own_is_intact && previous.copy_is_intact;
  }

  // What the copy's own compaction has dropped must have been superseded in the store too, so the
  // history must be shared up to its watermark.
  Result<History> history_of(std::size_t at, const SegmentVersions& versions) const {
    VARVE_ASSIGN(const bool starts_later, has_rows_in_previous(at, versions));
    if (!versions.rows_agree || starts_later) {
      return History::other;
    }
    bool is_shared = versions.bounds_agree() || versions.shares_its_end;
    std::uint64_t reached = versions.copied.header.max_seq;
    const auto is_enough = [&] { return is_shared && reached >= copied_.compaction.watermark; };
    VARVE_ASSIGN(const std::uint64_t next_seq, first_seq_after(at));
    // The next segment is compared in any case, because two histories can have the same bounds.
    for (std::size_t i = at + 1; i < logs_.size() && (i == at + 1 || !is_enough()); ++i) {
      VARVE_ASSIGN(SegmentVersions next, compare_heads(logs_[i]));
      if (next.copy.read && (i == at + 1 || !next.bounds_agree())) {
        VARVE_ASSIGN(next, compare_versions(work_, logs_[i]));
      }
      const bool is_empty =
          next.own.state == SegmentState::sealed && next.own.header.event_count == 0;
      const bool overlaps = !is_empty && next_seq != 0 && next_seq <= reached;
      // A salvage that has lost all of a segment leaves one without bounds, which shows nothing.
      const bool is_blank = is_empty && next.own.header.max_seq == 0;
      if ((!next.rows_agree && !is_blank && !has_salvaged_start(next)) ||
          (i == at + 1 && overlaps)) {
        return History::other;
      }
      if (next.bounds_agree() || next.shares_a_row()) {
        is_shared = true;
        // An active segment's header has no bounds.
        reached = std::max({reached, next.copied.header.max_seq, next.last_shared_seq});
      }
    }
    return is_enough() ? History::shared : History::unknown;
  }

  model::FillWork& work_;
  std::span<const model::LogFile> logs_;
  const ArchiveNotes& own_;
  const ArchiveNotes& copied_;
  bool is_archive_;
  bool may_be_compacted_ = false;
  std::vector<bool> exists_;  // in the store, for each of `logs_`
};

}  // namespace

Result<ArchiveNotes> ArchiveNotes::of(const StorePlace& place) {
  if (!place.is_archive()) {
    return ArchiveNotes();
  }
  VARVE_ASSIGN(const CompactionNote compacted, read_compaction_note(*place.directory));
  VARVE_ASSIGN(const auto removed, read_removed_segment(*place.directory));
  ArchiveNotes out{compacted, removed.value_or(RemovedSegment()).max_seq};
  VARVE_ASSIGN(out.gaps, read_gaps(*place.directory));
  VARVE_ASSIGN(out.record, read_record_note(*place.directory));
  return out;
}

bool ArchiveNotes::is_same_recording(const ArchiveNotes& other) const {
  const auto numbering = [](const RecordNote& n) {
    return std::tie(n.source, n.filters, n.ranges, n.exact_from_seq, n.seq_offset, n.unplaced);
  };
  return !record.source.empty() && record.exact_from_seq && gaps == other.gaps &&
         numbering(record) == numbering(other.record);
}

bool has_missing_start(const model::FillWork& work) {
  return std::ranges::count(work.survey.faults, std::string_view(k_missing_start),
                            &Finding::code) != 0;
}

bool is_in_store(const model::FillWork& work, const model::LogFile& log) {
  return work.files.identity_of(model::path_in(work.store, log.file)).has_value();
}

Result<void> offer_whole_segments(model::FillWork& work, std::span<const model::LogFile> logs,
                                  const StorePlace& place, const ArchiveNotes& own,
                                  const ArchiveNotes& copied) {
  return SegmentOffers(work, logs, place, own, copied).run();
}

}  // namespace varve::jss
