// SPDX-License-Identifier: MIT OR Apache-2.0
// A compaction rewrites sealed segments, so an older copy may have other bytes for the same events.
// Such a segment is taken whole. That brings back superseded rows, which is harmless only as long
// as the events that superseded them are all there.
//
// No later row can prove an archive's lost end. But a recording has its server's rows under that
// server's numbers, so a copy with the same notes has the very rows that would be fetched again.
#include "jss/commands/fill.hpp"

#include <algorithm>
#include <functional>
#include <ranges>
#include <tuple>
#include <utility>

#include "base/checksum.hpp"
#include "engine/fill/fill_rules.hpp"
#include "engine/piece.hpp"
#include "io/join.hpp"
#include "jss/codec/block.hpp"
#include "jss/codec/encode.hpp"
#include "jss/codec/names.hpp"
#include "jss/commands/fill_gaps.hpp"
#include "jss/commands/salvage_gaps.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/read/segment_file.hpp"
#include "jss/write/compaction_note.hpp"
#include "jss/write/record_note.hpp"

namespace varve::jss {

namespace {

using model::FileWindow;
using model::FillUnit;

Result<SegmentHead> head_in(FileWindow& file) {
  VARVE_ASSIGN(const base::ByteSpan bytes, file.at(0, k_header_bytes));
  return parse_head(bytes, file.file.size, "");
}

Result<bool> is_sealed_intact(FileWindow& file, const SegmentHead& head) {
  if (head.state != SegmentState::sealed) {
    return false;
  }
  base::Xxh3Stream hash;
  hash.update(std::span(head.raw).subspan(k_checksum_from));
  for (auto at = head.header.footer_offset; at < file.file.size; at += model::k_piece_bytes) {
    VARVE_ASSIGN(const base::ByteSpan piece, file.at(at, model::k_piece_bytes));
    hash.update(piece);
  }
  return hash.digest() == head.header.checksum;
}

Result<std::optional<FillUnit>> block_unit_at(FileWindow& file, std::uint64_t offset,
                                              Block& block) {
  constexpr std::uint64_t k_content_checksum_bytes = 4;
  constexpr std::uint8_t k_has_content_checksum = 0x04;  // in a zstd frame's descriptor
  VARVE_ASSIGN(const base::ByteSpan prefix, file.at(offset, k_length_prefix_bytes));
  const std::uint64_t length =
      prefix.size() == k_length_prefix_bytes ? base::u64le(prefix.data()) : 0;
  if (length <= k_zstd_magic_bytes || length > file.file.size - offset - k_length_prefix_bytes) {
    return std::nullopt;
  }
  VARVE_ASSIGN(const base::ByteSpan frame, file.at(offset + k_length_prefix_bytes, length));
  if (frame.empty() ||
      FrameDecoder().decode(frame, std::min(file.max_bytes, k_max_body_bytes), block)) {
    return std::nullopt;
  }
  const bool is_checked = (base::u8(frame[k_zstd_magic_bytes]) & k_has_content_checksum) != 0;
  const std::uint64_t bytes = k_length_prefix_bytes + length;
  return FillUnit{block.columns.rows == 0 ? FillUnit::plain : FillUnit::witness, bytes,
                  block.columns.rows, offset + bytes - k_content_checksum_bytes,
                  is_checked ? k_content_checksum_bytes : 0};
}

Result<std::optional<FillUnit>> archive_unit_at(FileWindow& file, std::uint64_t offset) {
  Block block;
  VARVE_ASSIGN(const auto unit, offset == 0 ? std::nullopt : block_unit_at(file, offset, block));
  if (unit) {
    return unit;
  }
  VARVE_ASSIGN(const SegmentHead head, head_in(file));
  if (offset == 0 && head.state == SegmentState::active) {
    return head.oddities.empty() ? std::optional(FillUnit{FillUnit::open_header, k_header_bytes})
                                 : std::nullopt;
  }
  VARVE_ASSIGN(const bool intact, offset == 0 || offset == head.header.footer_offset
                                      ? is_sealed_intact(file, head)
                                      : false);
  if (!intact) {
    return std::nullopt;
  }
  return FillUnit{offset == 0 ? FillUnit::seal : FillUnit::witness,
                  offset == 0 ? k_header_bytes : file.file.size - offset, 0, k_checksum_offset,
                  k_checksum_from - k_checksum_offset};
}

bool has_missing_start(const model::FillWork& work) {
  return std::ranges::count(work.survey.faults, std::string_view(k_missing_start),
                            &Finding::code) != 0;
}

bool is_in_store(const model::FillWork& work, const model::LogFile& log) {
  return work.files.identity_of(model::path_in(work.store, log.file)).has_value();
}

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

using RowHash = std::pair<std::uint64_t, std::uint64_t>;  // with its seq first
using RowHashes = std::vector<RowHash>;

// Adds the rows of the blocks in [at, end). False if one of them is damaged.
Result<bool> hash_rows(FileWindow& file, std::uint64_t at, std::uint64_t end, RowHashes& out) {
  Block block;
  std::string row;
  while (at < end) {
    VARVE_ASSIGN(const auto unit, block_unit_at(file, at, block));
    if (!unit) {
      return false;
    }
    const BlockColumns& in = block.columns;
    for (std::uint32_t i = 0; i < in.rows; ++i) {
      row = std::to_string(in.witnessed_at[i]) + ' ' + std::to_string(in.indexed_at[i]) + ' ' +
            std::to_string(in.kind[i]);
      for (const StringColumn& column : {in.collection, in.did, in.rkey, in.rev, in.payload}) {
        row.append(1, '\0').append(column.at(i));
      }
      out.emplace_back(in.seq[i], base::xxh3_64(base::as_bytes(row)));
    }
    at += unit->length;
  }
  return true;
}

// One segment in the store and in the copy.
struct SegmentVersions {
  SegmentHead own, copied;
  model::FileBytes copy;
  bool copy_is_intact = false;  // and sealed
  bool own_is_intact = false;   // likewise; the finding about it concerns the archive
  bool rows_agree = true;       // the copy has each intact row of the store, as far as it goes
  bool shares_a_row = false;
  bool shares_its_last_row = false;

  // A compaction keeps the bounds, and their times are in microseconds.
  bool bounds_agree() const {
    return copied.state == SegmentState::sealed &&
           envelope_of(own.header) == envelope_of(copied.header);
  }
};

Result<SegmentVersions> compare_versions(const model::FillWork& work, const model::LogFile& log) {
  SegmentVersions out;
  VARVE_ASSIGN(FileWindow own, work.in_store(log.file));
  VARVE_ASSIGN(FileWindow copy, work.in_copy(log.from));
  VARVE_ASSIGN(out.own, head_in(own));
  VARVE_ASSIGN(out.copied, head_in(copy));
  out.copy = copy.file;
  VARVE_ASSIGN(const bool sealed, is_sealed_intact(copy, out.copied));
  RowHashes theirs;
  VARVE_ASSIGN(const bool decodes,
               hash_rows(copy, k_first_frame_offset,
                         sealed ? out.copied.header.footer_offset : copy.file.size, theirs));
  out.copy_is_intact = sealed && decodes;
  RowHashes ours;
  for (const SalvageRange& range : work.survey.report->ranges) {
    if (range.file == log.file && range.fate != Fate::lost && range.records != 0) {
      VARVE_TRY(hash_rows(own, range.offset, range.offset + range.length, ours));
    }
  }
  for (const RowHash& row : ours) {
    const auto their = std::ranges::lower_bound(theirs, row.first, {}, &RowHash::first);
    if (their != theirs.end() || out.copy_is_intact) {
      const bool same = their != theirs.end() && *their == row;
      out.rows_agree = out.rows_agree && same;
      out.shares_a_row = out.shares_a_row || same;
      out.shares_its_last_row = same && std::next(their) == theirs.end();
    }
  }
  VARVE_ASSIGN(const bool own_bounds_hold, is_sealed_intact(own, out.own));
  out.own_is_intact =
      own_bounds_hold &&
      std::ranges::none_of(work.survey.report->ranges, [&](const SalvageRange& range) {
        return range.file == log.file && range.fate == Fate::lost;
      });
  out.rows_agree =
      out.rows_agree &&
      (!own_bounds_hold || !sealed ||
       (out.bounds_agree() && out.copied.header.event_count >= out.own.header.event_count));
  return out;
}

// What the files next to an archive's segments say.
struct ArchiveNotes {
  CompactionNote compaction = {};
  std::uint64_t removed_to = 0;  // a seq
  std::vector<model::Gap> gaps = {};
  RecordNote record = {};

  static Result<ArchiveNotes> of(const StorePlace& place) {
    if (!place.is_archive()) {
      return ArchiveNotes();
    }
    VARVE_ASSIGN(const CompactionNote compaction, read_compaction_note(*place.directory));
    VARVE_ASSIGN(const auto removed, read_removed_segment(*place.directory));
    ArchiveNotes out{compaction, removed.value_or(RemovedSegment()).max_seq};
    VARVE_ASSIGN(out.gaps, read_gaps(*place.directory));
    VARVE_ASSIGN(out.record, read_record_note(*place.directory));
    return out;
  }

  bool is_same_recording(const ArchiveNotes& other) const {
    const auto numbering = [](const RecordNote& n) {
      return std::tie(n.source, n.filters, n.ranges, n.exact_from_seq, n.seq_offset, n.unplaced);
    };
    return !record.source.empty() && record.exact_from_seq && gaps == other.gaps &&
           numbering(record) == numbering(other.record);
  }
};

// Whether a copy's segment is older than the copy's own note, as after `--reuse-compacted`.
bool predates(const CompactionNote& note, const model::LogFile& log, const Header& header) {
  const std::string name = io::split_path(log.from).name;
  const CompactedSegment segment{name, header};
  return !note.rows.empty() && header.event_count != 0 && header.max_seq <= note.watermark &&
         note.watermark_for({&segment, 1}) == 0;
}

// Whether the store has the copy's history up to the end of `logs[at]`, and up to `seq`. Nullopt if
// it has another.
Result<std::optional<bool>> shares_history(const model::FillWork& work,
                                           std::span<const model::LogFile> logs, std::size_t at,
                                           const SegmentVersions& versions, std::uint64_t seq) {
  bool shared = versions.bounds_agree() || versions.shares_its_last_row;
  std::uint64_t reached = versions.copied.header.max_seq;
  // The next segment is compared in any case, because two histories can have the same bounds.
  for (std::size_t i = at + 1; i < logs.size() && (i == at + 1 || !shared || reached < seq); ++i) {
    VARVE_ASSIGN(FileWindow own, work.in_store(logs[i].file));
    VARVE_ASSIGN(FileWindow copy,
                 logs[i].from.empty() ? FileWindow({}, 0) : work.in_copy(logs[i].from));
    SegmentVersions next;
    VARVE_ASSIGN(next.own, head_in(own));
    VARVE_ASSIGN(next.copied, head_in(copy));
    if (copy.file.read && (i == at + 1 || !next.bounds_agree())) {
      VARVE_ASSIGN(next, compare_versions(work, logs[i]));
    }
    if (!next.rows_agree ||
        (i == at + 1 && next.own.state == SegmentState::sealed &&
         next.own.header.event_count != 0 && next.own.header.min_seq <= reached)) {
      return std::nullopt;
    }
    if (next.bounds_agree() || next.shares_a_row) {
      shared = true;
      reached = std::max(reached, next.copied.header.max_seq);
    }
  }
  return shared && reached >= seq;
}

Result<void> take_older_segments(model::FillWork& work, std::span<const model::LogFile> logs,
                                 const StorePlace& place, const ArchiveNotes& own,
                                 const ArchiveNotes& copied) {
  // A server, and so its mirror, compacts without a note.
  const bool may_be_compacted = own.compaction.watermark != copied.compaction.watermark ||
                                !place.is_archive() || !place.prefix.empty() ||
                                place.directory->identity_of(".varve-mirror");
  const auto first = std::ranges::find_if(logs, std::bind_front(is_in_store, std::cref(work)));
  bool has_later_file = false;
  // A compaction has seen rows that the store no longer has.
  bool has_later_loss =
      own.compaction.watermark != 0 &&
      std::ranges::none_of(work.survey.report->ranges, [&](const SalvageRange& range) {
        return range.last_seq >= own.compaction.watermark;
      });
  for (std::size_t i = logs.size(); i-- > 0;) {
    const model::LogFile& log = logs[i];
    const bool exists = is_in_store(work, log);
    has_later_file = has_later_file || exists;
    // The finding about a missing segment names the next one.
    const bool is_faulty = exists ? std::ranges::any_of(work.survey.faults,
                                                        [&](const Finding& one) {
                                                          return one.file == log.file &&
                                                                 one.severity == Severity::error &&
                                                                 one.code != "segment-gap";
                                                        })
                                  : has_later_file;
    const bool loses_later = has_later_loss;
    // A segment that neither side has is not in the list.
    const bool follows_hole = std::ranges::any_of(work.survey.faults, [&](const Finding& one) {
      return one.file == log.file && one.code == "segment-gap";
    });
    const bool follows_loss = (follows_hole && i > 0 && is_in_store(work, logs[i - 1]));
    has_later_loss = has_later_loss || is_faulty || follows_loss;
    if (!is_faulty || (log.from.empty() && place.is_archive())) {
      continue;
    }
    VARVE_ASSIGN(const SegmentVersions versions, compare_versions(work, log));
    if (!versions.copy_is_intact || versions.own_is_intact) {
      continue;
    }
    const Header& header = versions.copied.header;
    const bool may_be_older = may_be_compacted || predates(copied.compaction, log, header);
    // What the copy's own compaction has dropped must have been superseded in the store too.
    VARVE_ASSIGN(const auto shared,
                 versions.rows_agree
                     ? shares_history(work, logs, i, versions, copied.compaction.watermark)
                     : std::nullopt);
    model::Offer offer{log.file,
                       model::path_in(work.copy, log.from),
                       {0, versions.copy.size, shared ? versions.copy.read : nullptr, 0, true},
                       header.event_count};
    const auto is_later = [&](const model::Gap& gap) {
      return gap.overlaps(header.min_seq, UINT64_MAX);
    };
    if (!shared || !*shared) {
      offer.doubt = shared ? model::k_no_witness : model::k_other_records;
    } else if (may_be_older && (loses_later || std::ranges::any_of(own.gaps, is_later))) {
      offer.doubt = "later events are lost, so this older segment could revive deleted records";
    }
    // The store may have lost its note of what has expired.
    if (offer.doubt.empty() && std::cmp_less(i, first - logs.begin()) &&
        (!has_missing_start(work) || copied.removed_to > own.removed_to)) {
      offer.doubt = "an archive's oldest segments may have been removed on purpose";
    }
    if (may_be_older) {
      offer.note = "an older segment may bring back superseded rows; `varve compact` removes them";
    }
    std::erase_if(work.offers, [&](const model::Offer& one) { return one.file == log.file; });
    has_later_loss = offer.doubt.empty() ? loses_later || follows_loss : has_later_loss;
    work.offers.push_back(std::move(offer));
  }
  return {};
}

// Marks the offers past the store's last row, and proves them if the copy is the same recording.
Result<void> take_lost_end(model::FillWork& work, std::span<const model::LogFile> logs,
                           const ArchiveNotes& own, const ArchiveNotes& copied) {
  const auto& ranges = work.survey.report->ranges;
  const auto place_of = [&](const std::string& file) {
    return std::ranges::find(logs, file, &model::LogFile::file);
  };
  const auto kept = std::find_if(ranges.rbegin(), ranges.rend(), [&](const SalvageRange& range) {
    return range.fate == Fate::kept && range.records != 0 && place_of(range.file) != logs.end();
  });
  const auto last = kept != ranges.rend() ? place_of(kept->file) : logs.begin();
  const auto is_past_end = [&](const model::Offer& offer) {
    return offer.doubt == model::k_no_witness &&
           (kept == ranges.rend() || place_of(offer.file) > last ||
            (offer.file == kept->file &&
             offer.patch.offset + offer.patch.length > kept->offset + kept->length));
  };
  const bool has_offers = std::ranges::any_of(work.offers, is_past_end);
  bool is_related = false;
  if (kept != ranges.rend() && !last->from.empty() &&
      (has_offers || (last + 1 != logs.end() && !is_in_store(work, logs.back())))) {
    VARVE_ASSIGN(const SegmentVersions versions, compare_versions(work, *last));
    is_related = versions.rows_agree && versions.shares_a_row;
    // The comparison of bytes has stopped at a segment that was compacted since.
    if (!has_offers && is_related && versions.own_is_intact && !is_in_store(work, last[1])) {
      VARVE_TRY(model::compare_logs(fill_rules(), {last + 1, logs.end()}, work));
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
      offer.doubt.clear();
    } else if (own.gaps.size() > copied.gaps.size()) {
      offer.note = "if varve-gaps.jsonl lists these rows, raise `first` in that line past them";
    }
  }
  return {};
}

Result<void> prove_segments(model::FillWork& work) {
  if (!work.survey.report) {
    return {};
  }
  VARVE_ASSIGN(const auto logs, archive_files(work));
  VARVE_ASSIGN(const StorePlace place, open_place(work.files, work.store));
  VARVE_ASSIGN(const StorePlace copy, open_place(work.copy_files, work.copy));
  VARVE_ASSIGN(const ArchiveNotes own, ArchiveNotes::of(place));
  VARVE_ASSIGN(const ArchiveNotes copied, ArchiveNotes::of(copy));
  if (std::ranges::none_of(work.offers, [](const auto& one) { return one.doubt.empty(); })) {
    VARVE_TRY(take_older_segments(work, logs, place, own, copied));
  }
  return place.is_archive() ? take_lost_end(work, logs, own, copied) : Result<void>();
}

}  // namespace

const model::FillRules& fill_rules() {
  static const model::FillRules rules{
      .log_files = archive_files,
      .unit_at = archive_unit_at,
      .prove_more = prove_segments,
      .later_files_prove = false,
      .covering_checks = k_verify_mismatch,
      .blind_spots =
          "An archive cannot always show that its newest rows or its oldest segments were deleted. "
          "An exporter that had read the newest then stops with exit code 66, until a recorder "
          "has fetched them again.",
      .lasting_harms = "start_lost",
      .fit_side_file = fit_list_of_gaps};
  return rules;
}

}  // namespace varve::jss
