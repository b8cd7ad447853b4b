// SPDX-License-Identifier: MIT OR Apache-2.0
// A compaction rewrites sealed segments, so an older copy may have other bytes for the same events.
// Such a segment is taken whole (fill_whole_segments.hpp).
//
// No later row can prove an archive's lost end. But a recording has its server's rows under that
// server's numbers, so a copy with the same notes has the very rows that would be fetched again.
#include "jss/admin/fill.hpp"

#include <algorithm>
#include <ranges>
#include <utility>

#include "engine/fill/fill_rules.hpp"
#include "io/join.hpp"
#include "jss/admin/fill_gaps.hpp"
#include "jss/admin/fill_segments.hpp"
#include "jss/admin/fill_whole_segments.hpp"
#include "jss/admin/intact_segments.hpp"
#include "jss/admin/salvage_gaps.hpp"
#include "jss/codec/names.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/note_file.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/read/segment_file.hpp"
#include "jss/write/compaction_note.hpp"
#include "model/effect.hpp"

namespace varve::jss {

namespace {

using model::FileWindow;
using model::Proof;

constexpr const char* k_outdated_gap_note =
    "if the archive still lists these rows as a gap, `varve gaps --accept` ends the warning";

Result<std::vector<model::LogFile>> archive_files(const model::FillWork& work) {
  VARVE_ASSIGN(const StorePlace own, open_place(work.files, work.store));
  if (!own.is_archive()) {
    return std::vector<model::LogFile>(1);
  }
  VARVE_ASSIGN(const StorePlace copy, open_place(work.copy_files, work.copy));
  VARVE_ASSIGN(auto logs, work.pair_by_name(own.prefix, copy.prefix, [](std::string_view name) {
    return segment_number(name).has_value();
  }));
  // Those before the store's first have most likely expired. They are offered only if retention has
  // not noted that, and the store misses them or nothing else is wrong.
  VARVE_ASSIGN(const auto removed, read_removed_segment(*own.directory));
  logs.erase(
      logs.begin(), std::ranges::find_if(logs, [&](const model::LogFile& log) {
        return is_in_store(work, log) ||
               ((work.survey.damaged.empty() || has_missing_start(work)) &&
                (!removed || segment_number(io::split_path(log.file).name) > removed->number));
      }));
  return logs;
}

// A segment that was compacted since is shorter than the copy's, whose blocks then look like lost
// ones. But they would overwrite its footer, and contradict its header.
Result<void> drop_blocks_past_footers(model::FillWork& work, std::span<const model::LogFile> logs) {
  for (const model::LogFile& log : logs) {
    const auto is_doubtful = [&log](const model::Offer& offer) {
      return offer.file == log.file && offer.patch.read && !offer.is_proven() &&
             !offer.patch.replaces_file && offer.patch.offset != 0;
    };
    if (std::ranges::none_of(work.offers, is_doubtful)) {
      continue;
    }
    VARVE_ASSIGN(FileWindow file, work.in_store(log.file));
    VARVE_ASSIGN(FileWindow copy, work.in_copy(log.from));
    VARVE_ASSIGN(const SegmentHead own, head_in(file));
    VARVE_ASSIGN(const SegmentHead copied, head_in(copy));
    if (own.state == SegmentState::sealed &&
        own.header.footer_offset != copied.header.footer_offset) {
      std::erase_if(work.offers, [&](const model::Offer& offer) {
        return is_doubtful(offer) &&
               offer.patch.offset + offer.patch.length > own.header.footer_offset;
      });
    }
  }
  return {};
}

// After a restore, the copy's segment may be one that a later salvage has rewritten. It verifies,
// but lacks rows for which the store has no gap. A store that lists none may have lost its list,
// and a damaged line of the copy's list may have been any gap.
Result<void> doubt_salvaged_segments(model::FillWork& work, std::span<const model::LogFile> logs,
                                     const ArchiveNotes& own, const ArchiveNotes& copied) {
  std::vector<model::Gap> unlisted = copied.gaps;
  std::erase_if(unlisted, [&own](const model::Gap& gap) {
    const auto explains_it = [&gap](const model::Gap& one) {
      return one.covers(gap) || is_damaged_line(one) ||
             (gap.has_regained_records && one.id() == gap.id());
    };
    return (!is_own_loss(gap) && !is_damaged_line(gap)) ||
           std::ranges::any_of(own.gaps, explains_it);
  });
  std::uint64_t next_seq = 0;  // after the copy's segments so far
  for (const model::LogFile& log : logs) {
    if (log.from.empty() || unlisted.empty() || work.offers.empty()) {
      continue;
    }
    VARVE_ASSIGN(FileWindow copy, work.in_copy(log.from));
    VARVE_ASSIGN(const SegmentHead head, head_in(copy));
    const bool is_sealed = head.state == SegmentState::sealed;
    const std::uint64_t first_seq = next_seq;
    next_seq = is_sealed ? std::max(next_seq, head.header.max_seq + 1) : next_seq;
    // The gap of a lost end begins just past the bounds that the salvage has left.
    std::vector<model::Gap> within = unlisted;
    std::erase_if(within, [&](const model::Gap& gap) {
      return !gap.overlaps(first_seq, is_sealed ? next_seq : UINT64_MAX);
    });
    const bool is_certain = !own.gaps.empty() && !std::ranges::all_of(within, is_damaged_line);
    for (model::Offer& offer : work.offers) {
      // An offer that ends earlier has a witness at the same offset of both versions.
      const bool takes_end =
          offer.patch.replaces_file ||
          (offer.records != 0 && offer.patch.offset + offer.patch.length >= copy.file.size);
      if (!within.empty() && offer.file == log.file && takes_end) {
        offer.proof = offer.is_proven() ? Proof::copy_lacks_part : offer.proof;
        offer.patch.read = is_certain ? nullptr : offer.patch.read;
      }
    }
  }
  return {};
}

// Marks the offers past the store's last row, and proves them if the copy is the same recording.
Result<void> take_lost_end(const model::LogFillRules& rules, model::FillWork& work,
                           std::span<const model::LogFile> logs, const ArchiveNotes& own,
                           const ArchiveNotes& copied) {
  const auto& ranges = work.survey.report->ranges;
  const auto place_of = [&](const std::string& file) {
    return std::ranges::find(logs, file, &model::LogFile::file);
  };
  const auto kept = std::find_if(ranges.rbegin(), ranges.rend(), [&](const SalvageRange& range) {
    return range.fate == Fate::kept && range.records != 0 && place_of(range.file) != logs.end();
  });
  const auto last = kept != ranges.rend() ? place_of(kept->file) : logs.begin();
  const auto is_past_end = [&](const model::Offer& offer) {
    return offer.proof == Proof::no_witness &&
           (kept == ranges.rend() || place_of(offer.file) > last ||
            (offer.file == kept->file &&
             offer.patch.offset + offer.patch.length > kept->offset + kept->length));
  };
  const bool has_offers = std::ranges::any_of(work.offers, is_past_end);
  bool is_related = false;
  if (kept != ranges.rend() && !last->from.empty() &&
      (has_offers || (last + 1 != logs.end() && !is_in_store(work, logs.back())))) {
    VARVE_ASSIGN(const SegmentVersions versions, compare_versions(work, *last));
    is_related = versions.rows_agree && versions.shares_a_row();
    // The comparison of bytes has stopped at a segment that was compacted since.
    if (!has_offers && is_related && versions.own_is_intact && !is_in_store(work, last[1])) {
      VARVE_TRY(model::compare_logs(rules, {last + 1, logs.end()}, work));
    }
  }
  for (model::Offer& offer : work.offers | std::views::filter(is_past_end)) {
    VARVE_ASSIGN(FileWindow file, work.in_store(offer.file));
    VARVE_ASSIGN(const SegmentHead head, head_in(file));
    if (head.state == SegmentState::sealed) {
      continue;  // its header says where it ended
    }
    const auto log = place_of(offer.file);
    offer.is_end = !log->closed || !is_in_store(work, log[1]);
    if (is_related && own.is_same_recording(copied)) {
      offer.proof = Proof::proven;
    } else if (own.gaps.size() > copied.gaps.size()) {
      offer.note = k_outdated_gap_note;
    }
  }
  return {};
}

// A missing segment may return after an earlier repair has listed its rows as a gap.
Result<void> mention_outdated_gaps(model::FillWork& work, std::span<const model::LogFile> logs,
                                   const ArchiveNotes& own) {
  const std::vector<model::Gap> open = open_gaps(own.gaps);
  for (model::Offer& offer : work.offers) {
    const auto log = std::ranges::find(logs, offer.file, &model::LogFile::file);
    if (open.empty() || !offer.note.empty() || log == logs.end() || log->from.empty() ||
        is_in_store(work, *log)) {
      continue;
    }
    VARVE_ASSIGN(FileWindow copy, work.in_copy(log->from));
    VARVE_ASSIGN(const SegmentHead head, head_in(copy));
    if (std::ranges::any_of(open, [&head](const model::Gap& gap) {
          return is_own_loss(gap) && gap.overlaps(head.header.min_seq, head.header.max_seq);
        })) {
      offer.note = k_outdated_gap_note;
    }
  }
  return {};
}

// With the copy's note, a later fill would see no compaction since the copy, and would take a
// segment that this one has declined because it could revive records.
Result<void> fit_compaction_note(const model::FillWork& work, model::Offer& offer) {
  VARVE_ASSIGN(const auto logs, archive_files(work));
  const auto ends_hole = [&work](const model::LogFile& log, const model::LogFile& next) {
    return !is_in_store(work, log) && is_in_store(work, next);
  };
  const auto first = std::ranges::find_if(logs, [&work](const model::LogFile& log) {
    return has_missing_start(work) || is_in_store(work, log);
  });
  if (std::adjacent_find(first, logs.end(), ends_hole) != logs.end()) {
    offer.patch.read = nullptr;
  }
  return {};
}

// Whether the copy's retention has removed exactly the segments that the store misses at its start.
Result<bool> copy_explains_missing_start(const model::FillWork& work) {
  const auto& faults = work.survey.faults;
  const auto start = std::ranges::find(faults, std::string_view(k_missing_start), &Finding::code);
  if (start == faults.end()) {
    return false;
  }
  VARVE_ASSIGN(const StorePlace copy, open_place(work.copy_files, work.copy));
  if (!copy.is_archive()) {
    return false;
  }
  VARVE_ASSIGN(const auto removed, read_removed_segment(*copy.directory));
  return removed && segment_number(start->file) == removed->number + 1;
}

struct ArchiveFillRules final : model::LogFillRules {
  Result<std::vector<model::LogFile>> log_files(const model::FillWork& work) const override {
    return archive_files(work);
  }
  Result<std::optional<model::FillUnit>> unit_at(FileWindow& file,
                                                 std::uint64_t offset) const override {
    return archive_unit_at(file, offset);
  }
  bool rewrites_closed_files() const override { return true; }

  Result<void> make_offers(model::FillWork& work) const override {
    if (!work.survey.report) {
      return {};
    }
    VARVE_ASSIGN(const auto logs, archive_files(work));
    VARVE_TRY(model::compare_logs(*this, logs, work));
    VARVE_ASSIGN(const StorePlace place, open_place(work.files, work.store));
    VARVE_ASSIGN(const StorePlace copy, open_place(work.copy_files, work.copy));
    VARVE_ASSIGN(const ArchiveNotes own, ArchiveNotes::of(place));
    VARVE_ASSIGN(const ArchiveNotes copied, ArchiveNotes::of(copy));
    if (std::ranges::none_of(work.offers, &model::Offer::is_proven)) {
      VARVE_TRY(offer_whole_segments(work, logs, place, own, copied));
    }
    if (place.is_archive()) {
      VARVE_TRY(drop_blocks_past_footers(work, logs));
      VARVE_TRY(take_lost_end(*this, work, logs, own, copied));
      VARVE_TRY(doubt_salvaged_segments(work, logs, own, copied));
      VARVE_TRY(mention_outdated_gaps(work, logs, own));
    }
    return {};
  }

  // Without its note of what has expired, an archive would get those segments back.
  Result<std::vector<model::SideFile>> side_files(const model::FillWork& work) const override {
    VARVE_ASSIGN(const bool has_expired, copy_explains_missing_start(work));
    std::vector<model::SideFile> files;
    if (has_expired) {
      files.push_back({std::string(k_retention_note_name), model::SideFile::checked});
    }
    return files;
  }
  Result<void> fit_side_file(const model::FillWork& work, model::Offer& offer) const override {
    const std::string name(io::split_path(offer.file).name);
    if (name == k_compaction_note_name) {
      return fit_compaction_note(work, offer);
    }
    if (name == k_record_note_name) {
      return fit_record_note(work, offer);
    }
    if (name == k_gaps_note_name) {
      return fit_list_of_gaps(work, offer);
    }
    return {};
  }
  Result<void> finish_fill(io::FileSystem& files, const std::string& path) const override {
    return revise_regained_gaps(files, path);
  }
  Result<void> check_quickly(const Format&, io::FileSystem& files, const std::string& path,
                             const SalvageRequest& request, FindingSink& findings) const override {
    return verify_all_but_intact(files, path, request, findings);
  }
  Result<WriteReport> probe_recovery(const Format&, io::FileSystem& files, const std::string& path,
                                     const WriteRequest& dry_run) const override {
    return recover_unchecked(files, path, dry_run);
  }
  bool covers_whole_file(const Finding& finding) const override {
    return finding.code == k_verify_mismatch;
  }
  bool outlasts_rewrite(const Consequence& one) const override {
    return model::is_effect(one, "start_lost");
  }
  std::string_view blind_spots() const override {
    return "An archive cannot always show that its newest rows or its oldest segments were "
           "deleted. A follower that had read the newest then stops with exit code 66, until a "
           "recorder has fetched them again.";
  }
};

}  // namespace

const model::FillRules& fill_rules() {
  static const ArchiveFillRules rules;
  return rules;
}

}  // namespace varve::jss
