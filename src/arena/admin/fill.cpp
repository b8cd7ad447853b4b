// SPDX-License-Identifier: MIT OR Apache-2.0
// A drop or a truncation renames the segments, and copies only the one in which it cuts. So the
// store's segment 0 is the rest of that segment of an earlier copy which has its first record, and
// each later one is the copy's next. The log's history records where truncations have cut.
#include <algorithm>
#include <array>
#include <ranges>

#include "arena/admin/doubted_places.hpp"
#include "arena/admin/salvage_files.hpp"
#include "arena/codec/codec.hpp"
#include "arena/codec/generation_name.hpp"
#include "arena/commands/append.hpp"
#include "arena/log/consumer_place.hpp"
#include "arena/log/record_index.hpp"
#include "arena/log/truncation_history.hpp"
#include "arena/read/batch_tail.hpp"
#include "arena/read/findings.hpp"
#include "arena/read/later_generations.hpp"
#include "arena/read/store_map.hpp"
#include "base/compression.hpp"
#include "engine/fill/fill_rules.hpp"
#include "io/join.hpp"

namespace varve::arena {

namespace {

using model::FillUnit;
using model::SideFile;

Result<std::optional<FillUnit>> frame_unit_at(model::FileWindow& file, std::uint64_t offset) {
  VARVE_ASSIGN(const base::ByteSpan head, file.at(offset, k_header_bytes));
  if (head.size() < k_header_bytes) {
    return std::nullopt;
  }
  const HeaderCheck check = check_header(decode_header(head.data()), file.file.size - offset);
  if (check.kind == UnitKind::marker) {
    return FillUnit{FillUnit::end, k_header_bytes};
  }
  if (check.kind != UnitKind::frame || check.header.claimed_bytes() > file.max_bytes) {
    return std::nullopt;
  }
  VARVE_ASSIGN(const base::ByteSpan frame, file.at(offset, check.header.frame_bytes()));
  base::Buffer room;
  base::ByteSpan payload;
  if (frame.empty() ||
      check_data(check.header, frame.subspan(k_header_bytes),
                 check.header.compressed() ? room.reserve(check.header.raw_len) : nullptr,
                 payload)) {
    return std::nullopt;
  }
  return FillUnit{FillUnit::witness,       frame.size(),     1,
                  offset + k_crc32_offset, k_raw_len_offset, k_header_bytes};
}

// The lowest number that may stand for different records in the two generations.
std::uint64_t first_truncated(const StoreMap& one, const StoreMap& other) {
  const auto ours = truncation_history(one);
  const auto theirs = truncation_history(other);
  std::uint64_t shared = 0;  // the ordinal of the last truncation that both know
  for (const auto& cut : ours.latest) {
    const auto their =
        std::ranges::lower_bound(theirs.latest, cut.ordinal, {}, &model::Truncations::One::ordinal);
    if (their != theirs.latest.end() && their->ordinal == cut.ordinal && their->from == cut.from) {
      shared = cut.ordinal;
    }
  }
  return std::min(ours.lowest_since(shared), theirs.lowest_since(shared));
}

// Counts the copy's records as a reader does: up to `ordinal`, or as far as they have numbers.
Result<RecordMark> seek_in_copy(const StoreMap& copy, std::uint64_t ordinal) {
  RecordIndex index = stored_index_of(copy);
  const RecordMark target = RecordIndex::at_ordinal(ordinal);
  auto mark = index.seek(copy.run(), target, copy.start);
  const bool is_lost =
      !mark && (mark.error().code == ErrorCode::damaged || is_missing(mark.error()));
  return is_lost ? index.nearest(target) : mark;
}

// The copy of an idle log may end in an unfinished batch, whose numbers other records got later.
Result<LogPlace> finished_end_of(const StoreMap& copy) {
  const std::uint32_t last = copy.segments.back().number;
  const auto from = acknowledged_offset(copy);
  if (!from) {
    return LogPlace{last, UINT64_MAX};
  }
  VARVE_ASSIGN(const auto image, copy.open_segment(copy.segments.size() - 1));
  VARVE_ASSIGN(const BatchTail tail, scan_batches(copy.run(), *image, *from));
  return LogPlace{last, tail.is_unfinished() ? tail.finished_end : UINT64_MAX};
}

// The seq of a frame that a drop or a truncation has copied.
struct MovedSeq {
  std::uint32_t in_copy = 0;
  std::optional<std::uint32_t> in_store;  // if the frame is intact there
};

// The seqs that those frames got. Their counts may have started again, and a truncation has
// shortened the last batch.
std::vector<std::uint32_t> seqs_after_move(std::span<const MovedSeq> frames, bool is_truncated) {
  std::vector<std::uint32_t> counts(frames.size());
  for (std::size_t i = frames.size(); i-- > 0;) {
    const std::uint32_t seq = frames[i].in_copy;
    const bool has_next = i + 1 < frames.size();
    const std::uint32_t expected =
        has_next ? counts[i + 1] - 1 : (i != 0 ? frames[i - 1].in_copy + 1 : seq);
    counts[i] = is_mark_of(seq, expected) ? expected : seq;
  }
  std::uint32_t shift = 0;
  for (const auto [frame, count] : std::views::zip(frames, counts)) {
    if (frame.in_store && frame.in_copy == count) {
      shift = *frame.in_store - count;
      break;
    }
  }
  std::vector<std::uint32_t> seqs;
  for (const auto [frame, count] : std::views::zip(frames, counts)) {
    const std::size_t later = is_truncated ? frames.size() - seqs.size() - 1 : SIZE_MAX;
    const auto following = std::min<std::size_t>(following_of(frame.in_copy, count), later);
    seqs.push_back(seq_of(count + shift, static_cast<std::uint32_t>(following)));
  }
  return seqs;
}

// The bytes [begin, end) of a copy's segment, as the drop that began a segment with them wrote
// them: with the seqs of the store's file, which may have started again.
Result<model::FileBytes> moved_frames(const model::FillWork& work, const model::LogFile& log,
                                      std::uint64_t begin, std::uint64_t end) {
  VARVE_ASSIGN(model::FileWindow copy, work.in_copy(log.from));
  VARVE_ASSIGN(model::FileWindow store, work.in_store(log.file));
  const auto bytes = std::make_shared<base::Bytes>();
  std::vector<std::size_t> starts;
  std::vector<MovedSeq> seqs;
  for (std::uint64_t at = begin; at < end && bytes->size() < copy.max_bytes;) {
    VARVE_ASSIGN(const auto unit, frame_unit_at(copy, at));
    VARVE_ASSIGN(const base::ByteSpan frame, copy.at(at, unit ? unit->length : 0));
    VARVE_ASSIGN(const base::ByteSpan own, store.at(at - begin, frame.size()));
    bytes->insert(bytes->end(), frame.begin(), frame.end());
    if (!unit || unit->kind == FillUnit::end) {
      break;
    }
    const bool is_in_store =
        own.size() == frame.size() &&
        std::ranges::equal(own.first(k_seq_offset), frame.first(k_seq_offset)) &&
        std::ranges::equal(own.subspan(k_header_bytes), frame.subspan(k_header_bytes));
    seqs.push_back({decode_header(frame.data()).seq,
                    is_in_store ? std::optional(decode_header(own.data()).seq) : std::nullopt});
    starts.push_back(at - begin);
    at += unit->length;
  }
  const bool is_truncated = end != UINT64_MAX;
  for (const auto [start, seq] : std::views::zip(starts, seqs_after_move(seqs, is_truncated))) {
    base::store_le(bytes->data() + start + k_seq_offset, seq);
  }
  // One more byte, so that frames without an end marker never pass for a whole segment.
  bytes->emplace_back();
  return model::FileBytes{bytes->size(), [bytes](std::span<std::byte> out, std::uint64_t offset) {
                            base::copy_bytes(out.data(), bytes->data() + offset, out.size());
                            return Result<void>();
                          }};
}

// A drop at the end of a segment keeps either its end marker as segment 0, or nothing of it. It was
// the latter if the store's first segment is its only one, or has a record.
Result<LogPlace> skip_dropped_segment(const model::FillWork& work, const StoreMap& own,
                                      const StoreMap& copy, LogPlace begin) {
  const auto cut = std::ranges::find(copy.segments, begin.segment, &SegmentFile::number);
  if (begin.offset == 0 || cut == copy.segments.end() || cut + 1 == copy.segments.end() ||
      !work.survey.report) {
    return begin;
  }
  VARVE_ASSIGN(model::FileWindow file, work.in_copy(copy.segment_path(*cut)));
  VARVE_ASSIGN(const auto unit, frame_unit_at(file, begin.offset));
  const std::string first = own.live_prefix + segment_name(0);
  const bool has_record = std::ranges::any_of(work.survey.report->ranges, [&](const auto& range) {
    return range.file == first && range.fate != Fate::lost && range.records != 0;
  });
  const bool is_only = own.segments.size() == 1 && own.segments.front().number == 0;
  const bool is_dropped = unit && unit->kind == FillUnit::end && (has_record || is_only);
  return is_dropped ? LogPlace{begin.segment + 1, 0} : begin;
}

// Without CURRENT, the log's own directory passes for the live generation. Segments that were put
// there would hide the real one.
Result<StoreMap> map_to_fill(const model::FillWork& work) {
  VARVE_ASSIGN(StoreMap salvaged, map_for_salvage(work.files, work.store, work.request));
  if (!salvaged.arena->identity_of(staged_pointer_name(salvaged.live_name))) {
    return salvaged;
  }
  return map_store(work.files, work.store, MapOptions::of(work.request.options));
}

// How many of the offer's records begin before this offset of their segment.
Result<std::uint64_t> records_before(std::uint64_t end, const model::Patch& patch) {
  std::uint64_t count = 0;
  for (std::uint64_t at = patch.offset; at + k_header_bytes <= end; ++count) {
    std::array<std::byte, k_header_bytes> head{};
    VARVE_TRY(patch.read(head, at));
    const HeaderCheck check = check_header(decode_header(head.data()), end - at);
    if (check.kind != UnitKind::frame) {
      break;
    }
    at += check.header.frame_bytes();
  }
  return count;
}

// Records that were dropped lazily are not missed if the offer is declined, and do not return if it
// is taken.
Result<void> discount_dropped_records(model::FillWork& work) {
  if (std::ranges::all_of(work.offers, &model::Offer::is_proven)) {
    return {};
  }
  VARVE_ASSIGN(const StoreMap own, map_to_fill(work));
  for (model::Offer& offer : work.offers) {
    const auto segment = segment_number(io::split_path(offer.file).name);
    if (offer.is_proven() || !segment) {
      continue;
    }
    if (LogPlace{*segment, offer.patch.offset + offer.patch.length} <= own.start.place) {
      offer.records = 0;
    } else if (*segment == own.start.place.segment && offer.patch.read) {
      VARVE_ASSIGN(const std::uint64_t dropped,
                   records_before(own.start.place.offset, offer.patch));
      offer.records -= std::min(offer.records, dropped);
    }
  }
  return {};
}

Result<std::vector<model::LogFile>> paired_segments(const model::FillWork& work) {
  VARVE_ASSIGN(const StoreMap own, map_to_fill(work));
  VARVE_ASSIGN(const StoreMap copy, map_store(work.copy_files, work.copy));
  if (!own.live || !copy.live || copy.segments.empty()) {
    return fail(ErrorCode::damaged, "fill-from", "the store or the copy names no usable log");
  }
  const std::uint64_t first = first_record_number(own.live_name);
  const std::uint64_t copy_first = first_record_number(copy.live_name);
  const std::uint64_t cut = first_truncated(own, copy);
  const bool overlaps =
      first < cut &&
      (first == copy_first || (first > copy_first && keeps_record_numbers(own.live_name)));
  VARVE_ASSIGN(const RecordMark start, overlaps&& first != copy_first
                                           ? seek_in_copy(copy, first - copy_first)
                                           : RecordMark());
  if (!overlaps || start.ordinal != first - copy_first) {
    // After a drop, a restore would not help either.
    return fail(overlaps ? ErrorCode::invalid_argument : ErrorCode::damaged, "fill-from",
                "the log was dropped, truncated or renumbered since, so the copy has none of it");
  }
  VARVE_ASSIGN(const LogPlace begin, skip_dropped_segment(work, own, copy, start.place));
  LogPlace last = {copy.segments.back().number, UINT64_MAX};
  if (cut != UINT64_MAX) {
    VARVE_ASSIGN(const RecordMark shared, seek_in_copy(copy, cut - copy_first));
    last = shared.place;
    // The truncated log continues in the segment with the last record that it has kept.
    if (last.offset == 0 && last.segment > begin.segment) {
      last = {last.segment - 1, UINT64_MAX};
    }
  }
  VARVE_ASSIGN(const LogPlace finished, finished_end_of(copy));
  last = std::min(last, finished);
  // A backup omits the holes of closed segments.
  const bool has_holes = std::ranges::any_of(own.segments, [&](const SegmentFile& segment) {
    return own.geometry.is_full_length(segment.file_bytes, true);
  });
  std::map<std::uint32_t, model::LogFile> logs;
  for (const SegmentFile& segment : own.segments) {
    logs[segment.number].file = own.segment_path(segment);
  }
  for (const SegmentFile& segment : copy.segments) {
    if (segment.number < begin.segment || segment.number > last.segment) {
      continue;
    }
    const std::uint32_t number = segment.number - begin.segment;
    const bool closed = segment.number < last.segment;
    model::LogFile& log = logs[number];
    log = {own.live_prefix + segment_name(number), copy.segment_path(segment), closed,
           closed ? UINT64_MAX : last.offset,
           closed && has_holes ? own.geometry.segment_bytes : segment.file_bytes};
    if (number == 0 && own.live_name != copy.live_name && (begin.offset != 0 || !closed)) {
      log.rebuild = [&work, whole = log, from = begin.offset] {
        return moved_frames(work, whole, from, whole.shared_bytes);
      };
    }
  }
  std::vector<model::LogFile> out;
  std::ranges::copy(std::views::values(logs), std::back_inserter(out));
  return out;
}

Result<std::vector<SideFile>> arena_side_files(const model::FillWork& work) {
  VARVE_ASSIGN(const StoreMap own, map_store(work.files, work.store));
  VARVE_TRY(refuse_newer_files(own));
  std::vector<SideFile> out;
  const auto add_with_sidecar = [&](const std::string& file, const std::string& from) {
    const std::string suffix(k_sidecar_suffix);
    const bool has_sidecar =
        work.files.identity_of(io::join(work.store, file + suffix)).has_value();
    out.push_back({file, has_sidecar ? SideFile::checked : SideFile::constant, from});
    out.push_back({file + suffix, SideFile::checked, from + suffix});
  };
  // A generation that lies next to others may be one that was superseded.
  if (own.generations.size() == 1 && !own.arena_has_segments) {
    out.push_back({own.arena_prefix + std::string(k_pointer_name), SideFile::checked});
  }
  const std::string manifest = own.arena_prefix + std::string(k_manifest_name);
  add_with_sidecar(manifest, manifest);
  if (!own.live_sub.empty()) {
    add_with_sidecar(own.live_prefix + std::string(k_manifest_name), manifest);
    out.push_back({own.checkpoint_path(), SideFile::checked});  // it is bound to the generation
  }
  add_with_sidecar(std::string(k_schema_name), std::string(k_schema_name));
  for (const std::string_view name : {k_master_key_name, k_key_check_name, k_salt_name}) {
    // A key that is kept elsewhere stays there.
    if (name != k_master_key_name || !work.request.options.contains("key-file")) {
      out.push_back({std::string(name), SideFile::constant});
    }
  }
  out.push_back({own.arena_prefix + std::string(k_first_record_name), SideFile::changing});
  return out;
}

// Drops the offer of a consumer's older place, unless it replaces a corrupt one and skips nothing.
// A valid place that `verify` reports is newer, or is the only evidence of a loss.
Result<void> fit_older_place(const model::FillWork& work, model::Offer& offer) {
  VARVE_ASSIGN(const StoreMap own, map_store(work.files, work.store));
  VARVE_ASSIGN(const auto places, read_places(*own.arena));
  const auto place = std::ranges::find(places, offer.file, &PlaceFile::path);
  if (place == places.end()) {
    return {};  // another side file
  }
  VARVE_ASSIGN(const auto file, work.copy_files.open_file(offer.from, io::OpenMode::read));
  const PlaceFile older = read_place(*file, place->name);
  // Records after the older place may have been dropped before the consumer had taken them.
  if (place->is_valid() || !older.is_valid() || own.refusal ||
      older.number_in(own.live_name) < own.first_number() ||
      !judge_place(older, NumberedLog::of(own))) {
    offer.patch.read = nullptr;
  }
  return {};
}

struct ArenaFillRules final : model::LogFillRules {
  Result<std::vector<model::LogFile>> log_files(const model::FillWork& work) const override {
    return paired_segments(work);
  }
  Result<std::optional<FillUnit>> unit_at(model::FileWindow& file,
                                          std::uint64_t offset) const override {
    return frame_unit_at(file, offset);
  }
  Result<std::vector<SideFile>> side_files(const model::FillWork& work) const override {
    return arena_side_files(work);
  }
  Result<void> fit_side_file(const model::FillWork& work, model::Offer& offer) const override {
    return fit_older_place(work, offer);
  }
  Result<void> make_offers(model::FillWork& work) const override {
    VARVE_TRY(LogFillRules::make_offers(work));
    return discount_dropped_records(work);
  }
  Result<model::Amendments> amend(const model::FillWork& work,
                                  std::span<const model::Offer> taken) const override {
    if (std::ranges::all_of(taken, &model::Offer::is_proven)) {
      return model::Amendments();
    }
    VARVE_ASSIGN(const StoreMap filled, map_to_fill(work));
    return rewind_past_unproven(filled, taken);
  }
  std::string_view thorough_option() const override { return "keep-frames-behind-end"; }
  bool repeats_records() const override { return true; }
};

}  // namespace

const model::FillRules& fill_rules() {
  static const ArenaFillRules rules;
  return rules;
}

}  // namespace varve::arena
