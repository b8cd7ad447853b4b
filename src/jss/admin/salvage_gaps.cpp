// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/admin/salvage_gaps.hpp"

#include <algorithm>
#include <map>
#include <ranges>

#include "base/format.hpp"
#include "engine/salvage_context.hpp"
#include "jss/admin/salvage_bounds.hpp"
#include "jss/read/deep_verify.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/read/segment_gap.hpp"
#include "jss/read/server_database.hpp"
#include "jss/write/compaction_note.hpp"
#include "jss/write/record_note.hpp"
#include "model/consequences.hpp"
#include "model/effect.hpp"
#include "model/lost_records.hpp"

namespace varve::jss {

namespace {

// A compaction may have removed the first rows of the next segment. Those are not lost.
Result<void> end_before_next_segment(Archive& log, std::size_t member, model::Gap& gap) {
  const std::size_t next = member + 1;
  const std::uint64_t start =
      next < log.members().size() ? log.members()[next].head.header.min_seq : 0;
  if (start != 0 && gap.first <= start && start <= gap.last) {
    VARVE_ASSIGN(const auto segment, log.open_segment(next, {}));
    if (segment->trusted()) {
      gap.last = start - 1;
    }
  }
  return {};
}

// Narrows a gap to the bounds of the blocks in a lost range, if their segment's index is intact.
// Otherwise it lies between the bounds of the neighbouring segments, whose outer rows may be gone.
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
    VARVE_TRY(end_before_next_segment(log, at, gap));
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
bool lists_gap(std::span<const model::Gap> listed, const model::Gap& gap) {
  return std::ranges::any_of(listed, [&](const model::Gap& one) {
    return one.covers(gap) && one.source.empty() && (one.last || !gap.last);
  });
}

bool has_kept_rows(const SalvageRange& range) {
  return range.fate == Fate::kept && range.records != 0 && range.first_seq && range.last_seq;
}

// Its note may be damaged too. The lock file is empty, and stays after the recorder has ended.
bool is_recording(const Archive& log) {
  return log.is_directory() &&
         (log.directory()->identity_of("varve-record.lock") ||
          !read_record_note(*log.directory()).value_or(RecordNote()).source.empty());
}

bool lists_seq(const Archive& log, std::uint64_t seq) {
  return std::ranges::any_of(
      log.gaps(), [seq](const model::Gap& gap) { return gap.first && gap.overlaps(seq, seq); });
}

// The seq of the log's last row, if that is known to be below `seq`.
Result<std::optional<std::uint64_t>> last_seq_if_below(Archive& log, std::uint64_t seq) {
  const std::vector<Member>& members = log.members();
  if (std::ranges::any_of(members,
                          [&](const Member& one) { return one.head.header.max_seq >= seq; })) {
    return std::nullopt;
  }
  VARVE_ASSIGN(const auto end, find_row_gap(log, members.size()));
  return end && end->last_seq_before < seq ? std::optional(end->last_seq_before) : std::nullopt;
}

class GapFinder {
 public:
  GapFinder(Archive& log, const IntactSegments& intact, std::span<const SalvageRange> ranges)
      : log_(log), intact_(intact), ranges_(ranges) {
    for (const SalvageRange& range : ranges) {
      FileEnd& end = ends_[range.file];
      if (has_kept_rows(range)) {
        end = {.first_seq = end.first_seq != 0 ? end.first_seq : *range.first_seq,
               .last_seq = *range.last_seq};
      } else if (range.unit == "footer") {
        end.has_footer = true;
      } else if (range.fate == Fate::lost && range.unit != "header") {
        (range.reason == "torn-tail" ? end.torn_bytes : end.lost_bytes) += range.length;
      }
    }
  }

  Result<std::vector<model::Gap>> run(std::optional<std::uint64_t> absent_bytes) {
    VARVE_ASSIGN(const model::LogExtent extent, log_extent(log_));
    std::ranges::for_each(extent.holes, [this](const model::Gap& hole) { add_hole(hole); });
    // Readers take the first segment that they can read for the start, but a salvage may find rows
    // before it.
    const auto kept = std::ranges::find_if(ranges_, has_kept_rows);
    const std::uint64_t first_kept =
        kept != ranges_.end() ? kept->first_seq.value_or(0) : UINT64_MAX;
    VARVE_TRY(add_lost_ranges(std::min(extent.first, first_kept)));
    VARVE_TRY(add_segment_ends(absent_bytes));
    return std::move(found_);
  }

 private:
  // The kept rows of a segment, and what follows the last of them.
  struct FileEnd {
    std::uint64_t first_seq = 0;  // 0 without rows
    std::uint64_t last_seq = 0;
    std::uint64_t lost_bytes = 0;
    std::uint64_t torn_bytes = 0;
    bool has_footer = false;  // so no block is missing from its end
  };

  void add(model::Gap gap) {
    if (gap.first <= gap.last.value_or(UINT64_MAX) && !lists_gap(log_.gaps(), gap) &&
        !lists_gap(found_, gap)) {
      found_.push_back(std::move(gap));
    }
  }

  // An earlier loss is not named again: a mirror may still have its rows, and must learn of the
  // rest.
  model::Gap without_earlier_losses(model::Gap gap) const {
    for (const model::Gap& one : log_.gaps()) {
      if (is_own_loss(one) && one.first <= gap.first && gap.first <= one.last &&
          one.last < gap.last) {
        gap.first = one.last.value_or(0) + 1;
      }
    }
    return gap;
  }

  // The same for the losses in which a gap ends. Not for a hole, which one gap must cover.
  model::Gap before_earlier_losses(model::Gap gap) const {
    const auto ends_it = [&gap](const model::Gap& one) {
      return is_own_loss(one) && gap.first < one.first && one.first <= gap.last &&
             gap.last <= one.last;
    };
    const auto& listed = log_.gaps();
    for (auto one = std::ranges::find_if(listed, ends_it); one != listed.end();
         one = std::ranges::find_if(listed, ends_it)) {
      gap.last = one->first.value_or(1) - 1;
    }
    return gap;
  }

  // Readers suspect a hole after any segment whose header is damaged. The salvage may have found
  // rows in it, or the footer that shows where it ends.
  void add_hole(const model::Gap& hole) {
    const bool has_rows = std::ranges::any_of(ranges_, [&](const SalvageRange& range) {
      return has_kept_rows(range) && hole.overlaps(*range.first_seq, *range.last_seq);
    });
    const auto is_closed = [&](const Member& before, const Member& after) {
      const FileEnd& end = ends_[before.name];
      return before.head.state != SegmentState::sealed && end.has_footer && end.lost_bytes == 0 &&
             hole.first == end.last_seq + 1 && hole.last == ends_[after.name].first_seq - 1 &&
             !missing_between(before, after);
    };
    if (hole.last && !hole.recorded && !has_rows &&
        std::ranges::adjacent_find(log_.members(), is_closed) == log_.members().end()) {
      add(without_earlier_losses(hole));
    }
  }

  Result<void> add_lost_ranges(std::uint64_t first_seq) {
    for (auto range = ranges_.begin(); range != ranges_.end(); ++range) {
      if (range->fate != Fate::lost || range->unit == "footer") {
        continue;
      }
      // The next row can be in a later segment. Without it or an index, only the header may know
      // where the gap ends.
      const auto next = std::find_if(range, ranges_.end(), has_kept_rows);
      model::Gap gap{.first = std::max(range->first_seq.value_or(0) + 1, first_seq),
                     .cause = "salvage could not read them from " + range->file};
      if (std::none_of(ranges_.begin(), range, has_kept_rows)) {
        gap.listed_origin = model::Gap::Origin::lost_start;
      }
      if (next != ranges_.end()) {
        gap.last = std::max<std::uint64_t>(next->first_seq.value_or(0), 1) - 1;
      }
      VARVE_ASSIGN(const bool had_rows, narrow_by_index(log_, *range, gap));
      if (had_rows && gap.last) {
        add(before_earlier_losses(without_earlier_losses(std::move(gap))));
      }
    }
    return {};
  }

  Result<bool> has_intact_footer(std::size_t member) {
    if (intact_.find(log_.members()[member]) != nullptr) {
      return true;
    }
    VARVE_ASSIGN(const auto segment, log_.open_segment(member, {}));
    return segment->trusted();
  }

  // The rows that segments have lost together with their indexes.
  Result<void> add_segment_ends(std::optional<std::uint64_t> absent_bytes) {
    const std::vector<Member>& members = log_.members();
    std::uint64_t last_seq = 0;    // of the rows and bounds so far
    std::uint64_t lost_bytes = 0;  // since that seq
    std::uint64_t largest_bytes = 1;
    for (std::size_t at = 0; at < members.size(); ++at) {
      const Member& member = members[at];
      const Header& header = member.head.header;
      const FileEnd& end = ends_[member.name];
      const auto next =
          std::find_if(members.begin() + static_cast<std::ptrdiff_t>(at) + 1, members.end(),
                       [&](const Member& later) { return ends_[later.name].first_seq != 0; });
      const std::uint64_t next_seq = next != members.end() ? ends_[next->name].first_seq : 0;
      VARVE_ASSIGN(const bool is_trusted, has_intact_footer(at));
      const bool has_bounds =
          (is_trusted || has_credible_bounds(member.head, member.identity.size_bytes)) &&
          header.min_seq > last_seq && (next_seq == 0 || header.max_seq < next_seq);
      largest_bytes = std::max(largest_bytes, member.identity.size_bytes);
      lost_bytes += at != 0 && missing_between(members[at - 1], member) ? largest_bytes : 0;
      lost_bytes = has_bounds || end.last_seq != 0 ? 0 : lost_bytes;
      last_seq = std::max({last_seq, end.last_seq, has_bounds ? header.max_seq : 0});
      model::Gap gap{.cause = "salvage could not read them from " + member.name};
      if (is_trusted) {
        continue;
      }
      if (has_bounds) {
        gap.first = std::max(end.last_seq + 1, header.min_seq);
        gap.last = header.max_seq;
        add(std::move(gap));
      } else if (next_seq == 0) {
        // Only the last segment can end in a write that was never acknowledged.
        const bool is_last = at + 1 == members.size();
        // A server's crash can leave an empty last segment, and its database knows the true end.
        const bool is_emptied = end.last_seq == 0 && member.head.state == SegmentState::refused &&
                                (!is_last || (end.lost_bytes == 0 && !read_server_database(log_)));
        lost_bytes += is_emptied ? largest_bytes : end.lost_bytes + (is_last ? 0 : end.torn_bytes);
      } else if (end.last_seq != 0 && !end.has_footer &&
                 ends_[members[at + 1].name].first_seq != 0) {
        // The segment will be sealed, so nothing else would show that it ends too early.
        gap.first = last_seq + 1;
        gap.last = next_seq - 1;
        VARVE_TRY(end_before_next_segment(log_, at, gap));
        gap = before_earlier_losses(std::move(gap));
        if (std::ranges::none_of(found_,
                                 [&](const model::Gap& one) { return one.last == gap.last; })) {
          add(std::move(gap));
        }
      }
    }
    if (absent_bytes && !lists_seq(log_, last_seq + 1)) {
      lost_bytes += *absent_bytes + largest_bytes;
    }
    if (lost_bytes != 0) {
      add_lost_end(last_seq, lost_bytes);
    }
    return {};
  }

  // Nothing shows how many rows the end of an archive had. A row takes a byte at least, so the gap
  // reserves one number for each byte. It stays open where a server assigns the numbers.
  void add_lost_end(std::uint64_t last_seq, std::uint64_t lost_bytes) {
    const auto database = read_server_database(log_);
    if ((database && !database->lists_gaps && database->last_seq > last_seq) ||
        last_seq >= std::uint64_t{INT64_MAX} - lost_bytes) {
      return;  // cover_gaps() knows the server's true end
    }
    if (database || is_recording(log_)) {
      add({.first = last_seq + 1, .cause = "salvage could not read the end of the archive"});
      return;
    }
    for (const model::Gap& one : log_.gaps()) {
      last_seq = std::max(last_seq, is_own_loss(one) ? one.last.value_or(0) : 0);
    }
    add({.first = last_seq + 1,
         .last = last_seq + lost_bytes,
         .cause = "salvage could not read the end of the archive, which probably had fewer",
         .listed_origin = model::Gap::Origin::lost_end});
  }

  Archive& log_;
  const IntactSegments& intact_;
  std::span<const SalvageRange> ranges_;
  std::map<std::string, FileEnd> ends_;  // by file
  std::vector<model::Gap> found_;
};

// 0 unless the archive shows both ends of each gap.
std::uint64_t numbers_in_gaps(std::span<const model::Gap> gaps) {
  std::uint64_t sum = 0;
  for (const model::Gap& gap : gaps) {
    if (!gap.is_own_loss() || gap.listed_origin == model::Gap::Origin::lost_end) {
      return 0;
    }
    sum += gap.last.value_or(0) - gap.first.value_or(0) + 1;
  }
  return sum;
}

}  // namespace

Result<std::vector<Finding>> missing_ends(Archive& log) {
  std::vector<Finding> out;
  const std::vector<Member>& members = log.members();
  if (!log.is_directory() || members.empty()) {
    return out;
  }
  // Only a recorder notes what its retention removes.
  const auto removed = read_removed_segment(*log.directory());
  const std::uint64_t expected = removed && *removed ? (*removed)->number + 1 : 0;
  if (const std::uint64_t number = members.front().number.value_or(0);
      removed && number > expected && is_recording(log)) {
    VARVE_ASSIGN(const model::LogExtent extent, outer_extent(log));
    VARVE_ASSIGN(const bool is_lost, has_lost_start(*log.directory(), extent, log.gaps()));
    if (is_lost) {
      out.push_back(strict_finding(
          Severity::warning, k_missing_start, members.front().name, 0, 0, "segment",
          "earlier segments are missing, and the recorder's --keep has not removed them; unless "
          "that is intended, `varve repair` with --backups DIR puts them back",
          expected, number));
      out.back().kind = model::k_lost_start_kind;
    }
  }
  const std::uint64_t seen =
      read_compaction_note(*log.directory()).value_or(CompactionNote()).watermark;
  VARVE_ASSIGN(const auto last, last_seq_if_below(log, seen));
  if (!last || lists_seq(log, *last + 1)) {
    return out;
  }
  // The note is newer than the snapshot, so it may speak of rows that were written since.
  if (const auto now = Archive::open(log.files(), log.directory()->path());
      now && !last_seq_if_below(**now, seen).value_or(last)) {
    return out;
  }
  out.push_back(strict_finding(Severity::warning, k_missing_end, members.back().name, 0, 0,
                               "segment",
                               "the newest rows are missing, since a compaction has seen a "
                               "higher seq; run `varve repair`, if possible with --backups DIR",
                               seen, *last));
  out.back().kind = model::k_lost_end_kind;
  return out;
}

Result<std::vector<model::Gap>> find_new_gaps(Archive& log, const IntactSegments& intact,
                                              std::span<const SalvageRange> ranges,
                                              std::optional<std::uint64_t> absent_bytes) {
  return GapFinder(log, intact, ranges).run(absent_bytes);
}

Result<void> record_new_gaps(const Archive& log, std::span<const model::Gap> gaps,
                             io::Directory& out) {
  VARVE_ASSIGN(const auto segments, list_segments(out));
  if (segments.empty()) {
    return {};
  }
  const std::string& like = segments.front().name;
  VARVE_TRY(copy_gaps(*log.directory(), out, like));
  for (const model::Gap& gap : gaps) {
    VARVE_TRY(record_gap(out, gap, like));
  }
  // Rows that were set aside can leave a hole that the source did not have.
  VARVE_ASSIGN(const auto salvaged, Archive::open(log.files(), out.path()));
  VARVE_ASSIGN(const model::LogExtent left, log_extent(*salvaged));
  for (const model::Gap& hole : left.holes) {
    if (!hole.recorded) {
      VARVE_TRY(record_gap(out, hole, like));
    }
  }
  return {};
}

void add_gap_consequences(const Archive& log, std::span<const model::Gap> gaps,
                          const SalvageRequest& request, SalvageReport& report) {
  using model::Bound;
  const std::uint64_t lost = report.lost.records;
  const bool is_unknown = report.unknown_records != 0 || (report.absent_unknown && !gaps.empty());
  if (report.verdict == Verdict::damaged && (lost != 0 || is_unknown)) {
    std::string amount = lost != 0 ? model::count_of(lost, "row") : "an unknown number of rows";
    if (const std::uint64_t most = lost == 0 ? numbers_in_gaps(gaps) : 0; most != 0) {
      amount = "up to " + model::count_of(most, "row");
      report.detail.set("max_lost_records", most);
      if (const auto& facts = model::context_of(request).facts) {
        facts->max_lost_records = most;
      }
    }
    model::add_consequence(
        report, model::consequence_of(
                    "records_lost", is_unknown ? Bound::at_least : Bound::exact, lost,
                    base::format("{}{} {} be missing; if one is a deletion, its record stays live",
                                 is_unknown && lost != 0 ? "at least " : "", amount,
                                 lost != 0 || report.unknown_records != 0 ? "will" : "may")));
  } else if (report.verdict == Verdict::torn && gaps.empty()) {
    model::add_consequence(report, unfinished_end());
  }
  Json::Array closed;
  Json::Array open;
  for (const model::Gap& gap : gaps) {
    (gap.last ? closed : open).emplace_back(gap.text());
  }
  if (const std::size_t count = closed.size(); count != 0) {
    model::add_consequence(
        report,
        model::consequence_of(
            "gaps", Bound::exact, count,
            base::format(
                "the archive will list {}, before which followers and exports stop until "
                "you pass --allow-gap{}",
                model::count_of(count, "new gap"),
                is_recording(log) ? "; `varve record --refetch gaps` repairs the records" : ""),
            std::move(closed)));
  }
  if (const std::size_t count = open.size(); count != 0) {
    model::add_consequence(
        report,
        model::consequence_of(
            "end_lost", Bound::exact, count,
            is_recording(log) ? "the archive will list its end as a gap, until the next `varve "
                                "record` fetches those events again; a follower that had read them "
                                "stops with exit code 66 until then"
                              : "the archive will list its end as a gap of unknown length",
            std::move(open)));
  }
}

Consequence unfinished_end() {
  return model::consequence_of(
      "end_unfinished", model::Bound::at_least, 0,
      "the archive ends as after a crash, which loses no acknowledged row; if something "
      "else shortened it, later rows are lost without a gap, and a follower that had read "
      "them stops with exit code 66 until a recorder has fetched them again");
}

}  // namespace varve::jss
