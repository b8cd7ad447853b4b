// SPDX-License-Identifier: MIT OR Apache-2.0
#include "model/cursor.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <charconv>
#include <functional>
#include <utility>

#include "base/checksum.hpp"
#include "base/format.hpp"
#include "base/reasons.hpp"
#include "model/column_types.hpp"
#include "model/continuity.hpp"
#include "model/descriptor.hpp"
#include "model/extra_columns.hpp"
#include "model/resumable_sink.hpp"
#include "model/whole_log_option.hpp"

namespace varve::model {

namespace {

using Answer = Continuity::Kind;

// A larger distance is a jump of the numbers at an earlier rewrite, not a count of records.
constexpr std::uint64_t k_max_epoch_records = std::uint64_t{1} << 35;

class ExtentSink final : public ResumableSink {
 public:
  Result<bool> consume(Batch) override { return false; }
  void resume() override {}
  void set_bookmark(std::any, std::uint64_t) override {}
  void set_extent(LogExtent reported) override { extent = std::move(reported); }
  LogExtent extent;

 private:
  const std::any& last_bookmark() const override { return none_; }
  std::any none_;
};

// Stops at the first row whose number is accepted.
class RowFinder final : public BatchSink {
 public:
  RowFinder(const CursorMaker& maker, const LogExtent& extent,
            std::function<bool(std::uint64_t)> accept)
      : maker_(maker), extent_(extent), accept_(std::move(accept)) {}

  Result<bool> consume(Batch batch) override {
    for (std::size_t row = 0; row < batch.rows; ++row) {
      const std::uint64_t number = maker_.number(batch, row, rows_, extent_);
      if (accept_(number)) {
        found = maker_.after(batch, row, number, extent_);
        return false;
      }
    }
    rows_ += batch.rows;
    return true;
  }
  std::optional<Cursor> found;

 private:
  const CursorMaker& maker_;
  const LogExtent& extent_;
  std::function<bool(std::uint64_t)> accept_;
  std::uint64_t rows_ = 0;
};

// The last closed segment that starts at or before the number; nullptr if there is none.
const SegmentBounds* segment_from(std::uint64_t number, const LogExtent& extent) {
  const auto after = std::ranges::upper_bound(extent.segments, number, {}, &SegmentBounds::first);
  return after == extent.segments.begin() ? nullptr : &*std::prev(after);
}

// Nullptr if the number lies in no hole.
const Gap* hole_at(std::uint64_t number, const LogExtent& extent) {
  const auto hole = std::ranges::find_if(
      extent.holes, [&](const Gap& one) { return one.overlaps(number, number); });
  return hole == extent.holes.end() ? nullptr : &*hole;
}

// Whether the log only seems to start after this number, because its first segment is unreadable.
// That segment may still have intact records, and a scan reports the hole.
bool is_start_hidden(std::uint64_t number, const LogExtent& extent) {
  return std::ranges::any_of(extent.holes, [&](const Gap& hole) {
    return !hole.recorded && hole.first <= number && hole.last == extent.first - 1;
  });
}

// Damage hides the cursor's record. The reader continues, and the gap names that record, if the
// cursor had anything to compare with it.
Continuity unchecked(Continuity continues) {
  if (continues.next.fingerprint) {
    continues.gap.first = continues.gap.last = continues.next.last;
  }
  return continues;
}

Continuity answer(Answer kind, const LogExtent& extent, Gap gap) {
  return {kind, std::move(gap), cursor_before(0, extent)};
}

Continuity after_rewrite(const Cursor& cursor, std::uint64_t from, const LogExtent& extent) {
  const auto& before = extent.predecessor;
  if (!before || before->epoch != cursor.epoch.value_or(extent.epoch) || before->end < from ||
      before->end - from > k_max_epoch_records) {
    return answer(Answer::missing, extent,
                  {.first = from,
                   .cause = "the log was compacted, salvaged or restored, and has new numbers"});
  }
  if (before->end == from) {
    return answer(Answer::restarted, extent, {});
  }
  return answer(Answer::missing, extent,
                {.first = from,
                 .last = before->end - 1,
                 .cause = "the log was compacted before they were read (the state includes their "
                          "effect)"});
}

// A cursor that is not at a record, as after a gap, names the last closed segment that had begun.
bool has_closed_segment(const Cursor& cursor, const LogExtent& extent) {
  if (!cursor.segment || !extent.first_segment || cursor.segment < extent.first_segment) {
    return true;
  }
  if (const auto named = std::ranges::find(extent.segments, *cursor.segment, &SegmentBounds::id);
      named != extent.segments.end() && cursor.time_us) {
    return cursor.time_us == named->latest_us;
  }
  const SegmentBounds* const closed = segment_from(cursor.last.value_or(0), extent);
  return closed != nullptr && (closed->id > cursor.segment ||
                               (closed->id == cursor.segment &&
                                (!cursor.segment_complete || closed->last <= cursor.last)));
}

// Whether the cursor's record now has a lower number, as in a recording that was restored and has
// caught up. A higher one proves nothing, since a compaction keeps the last of two equal records.
Result<bool> has_moved_back(const Cursor& cursor, const LogExtent& extent, const CursorMaker& maker,
                            StoreView& view, ScanRequest request) {
  if (!cursor.fingerprint || !cursor.time_us || cursor.time_us == INT64_MAX) {
    return false;
  }
  request.predicate = {{}, cursor.last, cursor.time_us, *cursor.time_us + 1, {}};
  request.reverse = true;
  request.limit = 1;
  RowFinder finder(maker, extent, [](std::uint64_t) { return true; });
  FindingList ignored(0);  // the reader has passed these records
  VARVE_TRY(view.scan(request, finder, ignored));
  return finder.found && finder.found->fingerprint == cursor.fingerprint;
}

// Whether a record of another time has the cursor's number. The view of a typed table omits it if
// it is of another type, so that the cursor's record would pass for a compacted one.
Result<bool> is_number_taken(const Cursor& cursor, const LogExtent& extent, const Format& format,
                             StoreView& view, ScanRequest request) {
  class TimeFinder final : public BatchSink {
   public:
    TimeFinder(const Format& of, const LogExtent& within) : format_(of), extent_(within) {}
    Result<bool> consume(Batch batch) override {
      if (batch.rows != 0) {
        time_us = CursorMaker(format_, *batch.schema).after(batch, 0, 0, extent_).time_us;
      }
      return !time_us;
    }
    std::optional<std::int64_t> time_us;

   private:
    const Format& format_;
    const LogExtent& extent_;
  };
  if (!cursor.fingerprint || !cursor.time_us) {
    return false;
  }
  request.options[k_whole_log_option] = "1";
  TimeFinder finder(format, extent);
  FindingList ignored(0);  // the search for the record has met the same
  VARVE_TRY(view.scan(request, finder, ignored));
  return finder.time_us && finder.time_us != cursor.time_us;
}

// The answer for a cursor whose record is absent, or is another one.
Result<Continuity> without_record(Answer kind, std::uint64_t last, std::string_view how,
                                  const LogExtent& extent, StoreView& view) {
  // A view of one file sees each flush at once, so the record may just have left the log.
  VARVE_ASSIGN(const LogExtent now, read_extent(view));
  if (now.epoch != extent.epoch || now.first != extent.first) {
    return fail(ErrorCode::locked, reasons::k_changed_while_reading,
                "the log was rewritten while it was read; try again");
  }
  const std::string number = is_shown_number(last) ? base::format(" ({})", last) : "";
  return answer(kind, extent,
                {.cause = base::format("the last record that was read{} {}", number, how)});
}

// A landmark that was dropped, or that damage hides, shows nothing.
Result<bool> has_landmark_changed(const Cursor& cursor, const LogExtent& extent,
                                  const Format& format, StoreView& view) {
  if (!cursor.landmark || cursor.landmark->number < extent.first ||
      !CursorMaker(format, view.schema(Face::log)).needs_landmark()) {
    return false;
  }
  const Landmark saved = *cursor.landmark;
  VARVE_ASSIGN(const auto found,
               cursor_of_first(records_numbered(saved.number, saved.number), format, view));
  return found && Landmark::of(saved.number, found->fingerprint.value_or(0)) != saved;
}

// A record without a time has no segment either. In the text of its cursor, that field has the
// landmark instead: its distance in the high half, and its fingerprint in the low one. Release 0.9
// ignores the field there, whereas it would refuse a further one.
bool has_landmark_field(const Cursor& cursor) {
  return cursor.last && cursor.fingerprint && !cursor.time_us;
}

std::optional<std::uint64_t> landmark_field(const Cursor& cursor) {
  if (!cursor.landmark || cursor.landmark->number >= cursor.last) {
    return std::nullopt;
  }
  const std::uint64_t distance = cursor.last.value_or(0) - cursor.landmark->number;
  return distance <= UINT32_MAX ? std::optional(distance << 32 | cursor.landmark->fingerprint)
                                : std::nullopt;
}

}  // namespace

std::string Cursor::text() const {
  std::optional<std::uint64_t> time;
  if (time_us) {
    time = std::bit_cast<std::uint64_t>(*time_us);
  }
  const auto sixth = has_landmark_field(*this) ? landmark_field(*this) : segment;
  std::string out;
  for (const auto& field : {last, store, epoch, fingerprint, time, sixth}) {
    out += field ? base::format("{:x}-", *field) : "-";
  }
  out += segment_complete ? '1' : '0';
  return truncations != 0 ? base::format("{}-{:x}", out, truncations) : out;
}

std::optional<Cursor> Cursor::parse(std::string_view text) {
  std::array<std::optional<std::uint64_t>, 6> fields;
  std::string_view rest = text;
  for (std::optional<std::uint64_t>& field : fields) {
    const std::size_t end = std::min(rest.find('-'), rest.size());
    if (std::uint64_t value = 0;
        std::from_chars(rest.data(), rest.data() + end, value, 16).ec == std::errc()) {
      field = value;
    }
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  Cursor cursor{fields[0], fields[1], fields[2], fields[3], {}, fields[5], rest.starts_with('1')};
  rest.remove_prefix(std::min<std::size_t>(2, rest.size()));
  std::from_chars(rest.data(), rest.data() + rest.size(), cursor.truncations, 16);
  if (const auto time = fields[4]) {
    cursor.time_us = std::bit_cast<std::int64_t>(*time);
  }
  if (const auto field = fields[5]; field && has_landmark_field(cursor)) {
    cursor.segment.reset();
    cursor.landmark = Landmark::of(cursor.last.value_or(0) - (*field >> 32), *field);
  }
  return cursor.text() == text ? std::optional(cursor) : std::nullopt;
}

std::string Continuity::text() const {
  switch (kind) {
    case Kind::continues:
      return "the log continues";
    case Kind::restarted:
      return "the log was compacted after its last record was read, and its numbers restart";
    case Kind::went_back:
      return "the log went back, or was replaced: " + gap.cause;
    case Kind::another_store:
      return "this is not the store that was read before: " + gap.cause;
    case Kind::missing:
    case Kind::hole:
      break;
  }
  return gap.text();
}

Error Continuity::error(std::string path) const {
  if (kind == Kind::hole) {
    return fail(ErrorCode::damaged, k_hole_reason, text(), std::move(path)).error();
  }
  const char* const reason = kind == Kind::missing         ? k_gap_reason
                             : kind == Kind::another_store ? k_another_store_reason
                                                           : k_went_back_reason;
  Error error = fail(ErrorCode::io, reason, text(), std::move(path)).error();
  error.system_errno = ENOENT;
  return error;
}

Result<LogExtent> read_extent(StoreView& view) {
  ScanRequest request;
  request.limit = 0;
  ExtentSink sink;
  FindingList ignored(0);
  VARVE_TRY(view.scan(request, sink, ignored));
  return std::move(sink.extent);
}

Cursor cursor_before(std::uint64_t number, const LogExtent& extent) {
  Cursor cursor{.store = extent.store, .epoch = extent.epoch};
  if (const std::uint64_t first = std::max(number, extent.first); first != 0) {
    cursor.last = first - 1;
  }
  const SegmentBounds* const closed = segment_from(cursor.last.value_or(0), extent);
  if (extent.first_segment && closed != nullptr) {
    cursor.segment = closed->id;
    cursor.segment_complete = cursor.last >= closed->last;
    cursor.time_us = closed->latest_us;
  } else if (extent.first_segment.value_or(0) != 0) {
    cursor.segment = extent.first_segment.value_or(0) - 1;
    cursor.segment_complete = true;
  }
  return cursor;
}

Continuity check_cursor(const Cursor& cursor, const LogExtent& extent) {
  // A damaged store may have lost its identity.
  if (cursor.store.value_or(0) != 0 && extent.store != 0 && cursor.store != extent.store) {
    return answer(Answer::another_store, extent, {.cause = "it has another store id"});
  }
  if (!cursor.last && !cursor.epoch) {
    return answer(Answer::continues, extent, {});
  }
  const std::uint64_t from = cursor.last ? std::min(*cursor.last, UINT64_MAX - 1) + 1 : 0;
  if (cursor.epoch.value_or(extent.epoch) != extent.epoch ||
      (extent.restarted && from < extent.first)) {
    return after_rewrite(cursor, from, extent);
  }
  if (const std::uint64_t cut = extent.truncations.lowest_since(cursor.truncations);
      cursor.fingerprint && cut < from) {
    return answer(Answer::went_back, extent,
                  {.cause = base::format(
                       "a truncation removed the last {} record(s) that were read", from - cut)});
  }
  bool removed = from < extent.first && !is_start_hidden(from, extent);
  if (cursor.segment && extent.first_segment) {
    // A segment that has lost its first records also starts later than it did.
    if (removed && *cursor.segment >= *extent.first_segment && cursor.fingerprint &&
        hole_at(from - 1, extent) == nullptr) {
      return answer(Answer::another_store, extent,
                    {.cause = base::format("its segment {} starts after record {}",
                                           *extent.first_segment, from - 1)});
    }
    // If no record is left, the extent has no first number.
    removed = (removed || extent.first == 0) &&
              *cursor.segment + (cursor.segment_complete ? 1 : 0) < *extent.first_segment;
  }
  if (removed) {
    Gap gap{.cause = "removed from the start of the log before being read"};
    if (cursor.last || !extent.first_segment) {
      gap.first = from;
    }
    if (extent.first != 0) {
      gap.last = extent.first - 1;
    }
    Continuity out = answer(Answer::missing, extent, std::move(gap));
    out.next.last = std::max(out.next.last, cursor.last);
    return out;
  }
  Continuity out{.next = cursor};
  out.next.store = extent.store;
  out.next.epoch = extent.epoch;
  out.next.truncations = extent.truncations.count();
  // The segment may have been closed since.
  if (const SegmentBounds* const closed = segment_from(cursor.last.value_or(0), extent);
      closed != nullptr && extent.first_segment && cursor.last == closed->last) {
    out.next.segment = closed->id;
    out.next.segment_complete = true;
    if (!cursor.fingerprint) {
      out.next.time_us = closed->latest_us;
    }
  }
  return out;
}

Result<Continuity> check_cursor(const Cursor& cursor, const LogExtent& extent, const Format& format,
                                StoreView& view, const ScanRequest& reading) {
  const Continuity by_extent = check_cursor(cursor, extent);
  const std::uint64_t last = cursor.last.value_or(0);
  if (by_extent.kind != Answer::continues || !cursor.last || last < extent.first) {
    return by_extent;
  }
  VARVE_ASSIGN(const bool has_changed, has_landmark_changed(cursor, extent, format, view));
  if (has_changed) {
    return answer(Answer::went_back, extent, {.cause = "a record that was read has changed"});
  }
  if (const Gap* const hole = hole_at(last, extent)) {
    return hole->recorded ? by_extent : unchecked(by_extent);
  }
  const CursorMaker maker(format, view.schema(Face::log));
  if (!cursor.fingerprint && (!cursor.time_us || cursor.segment)) {
    // Without sequence numbers, such a cursor was made before the first record of its log.
    return maker.has_sequence() && has_closed_segment(cursor, extent)
               ? by_extent
               : answer(Answer::went_back, extent,
                        {.cause = "it lacks the place that was reached"});
  }
  ScanRequest request;
  request.threads = reading.threads;
  request.max_memory_bytes = reading.max_memory_bytes;
  if (maker.has_sequence()) {
    request.predicate.seq_first = request.predicate.seq_last = last;
  } else if (maker.counts_rows()) {
    request.predicate = reading.predicate;
    request.options = reading.options;
  }
  RowFinder finder(maker, extent, [&](std::uint64_t number) { return number >= last; });
  FindingList findings(0);
  VARVE_TRY(view.scan(request, finder, findings));
  const bool is_there = finder.found && finder.found->last == last;
  if (!is_there && findings.verdict() > Verdict::torn) {
    return unchecked(by_extent);
  }
  Witnesses found;
  if (is_there) {
    const bool same = (!cursor.fingerprint || cursor.fingerprint == finder.found->fingerprint) &&
                      (!cursor.time_us || cursor.time_us == finder.found->time_us);
    found.last = same ? Witness::same : Witness::differs;
  } else {
    found.last = format.descriptor().log.sparse
                     ? witness_of_absent(last, cursor.time_us, extent, cursor.segment)
                     : Witness::differs;
    if (found.last == Witness::gone) {
      VARVE_ASSIGN(const bool has_moved, has_moved_back(cursor, extent, maker, view, request));
      if (has_moved) {
        return without_record(Answer::went_back, last, "has another number", extent, view);
      }
      VARVE_ASSIGN(const bool is_taken, is_number_taken(cursor, extent, format, view, request));
      if (is_taken) {
        return without_record(Answer::went_back, last, "has changed", extent, view);
      }
    }
  }
  if (!is_there && found.last == Witness::differs) {
    VARVE_ASSIGN(const auto newest, cursor_up_to(UINT64_MAX, extent, format, view));
    found.numbering = newest && newest->last > last ? Witness::differs : Witness::gone;
  }
  const History history = judge_history(found);
  if (history == History::same || history == History::unchecked) {
    Continuity out = is_there ? Continuity{.next = *finder.found} : by_extent;
    out.next.landmark = cursor.landmark;
    return out;
  }
  return without_record(history == History::went_back ? Answer::went_back : Answer::another_store,
                        last, is_there ? "has changed" : "is not in it", extent, view);
}

Result<std::optional<Cursor>> cursor_up_to(std::uint64_t limit, const LogExtent& extent,
                                           const Format& format, StoreView& view) {
  const CursorMaker maker(format, view.schema(Face::log));
  if (maker.counts_rows()) {
    return std::nullopt;
  }
  ScanRequest request;
  request.reverse = true;
  request.threads = 1;
  if (maker.has_sequence() && limit != UINT64_MAX) {
    request.predicate.seq_last = limit;
  }
  RowFinder finder(maker, extent, [&](std::uint64_t number) { return number <= limit; });
  FindingList ignored(0);
  VARVE_TRY(view.scan(request, finder, ignored));
  return finder.found;
}

Result<std::optional<Cursor>> cursor_of_first(const Predicate& rows, const Format& format,
                                              StoreView& view) {
  const CursorMaker maker(format, view.schema(Face::log));
  const LogExtent unknown;
  ScanRequest request;
  request.predicate = rows;
  request.threads = 1;
  RowFinder finder(maker, unknown, [](std::uint64_t) { return true; });
  FindingList ignored(0);
  VARVE_TRY(view.scan(request, finder, ignored));
  return finder.found;
}

Predicate records_numbered(std::uint64_t first, std::uint64_t last) {
  Predicate rows;
  rows.terms = {{std::string(k_number_column), base::format("{}..{}", first, last)}};
  return rows;
}

CursorMaker::CursorMaker(const Format& format, const Schema& schema) : schema_(schema) {
  const LogRules& rules = format.descriptor().log;
  for (std::size_t at = 0; at < schema.fields.size(); ++at) {
    const Field& field = schema.fields[at];
    if (rules.fingerprint_columns.empty()
            ? field.role == ColumnRole::value && !field.computed
            : std::ranges::count(rules.fingerprint_columns, field.name) != 0) {
      fingerprint_.push_back(at);
    }
    if (field.role == ColumnRole::sequence) {
      sequence_ = at;
    } else if (field.name == rules.index_column) {
      index_ = at;
    } else if (field.type == ColumnType::timestamp_us && !time_) {
      time_ = at;
    }
  }
}

void CursorMaker::add_columns(ScanRequest& request) const {
  for (std::size_t at = 0; at < schema_.fields.size() && !request.columns.empty(); ++at) {
    const std::string& name = schema_.fields[at].name;
    if ((at == sequence_ || at == index_ || at == time_ ||
         std::ranges::count(fingerprint_, at) != 0) &&
        std::ranges::count(request.columns, name) == 0) {
      request.columns.push_back(name);
    }
  }
}

std::uint64_t CursorMaker::number(const Batch& batch, std::size_t row, std::uint64_t rows_before,
                                  const LogExtent& extent) const {
  if (sequence_) {
    return batch.columns[*sequence_].value<std::uint64_t>(row);
  }
  return extent.first +
         (index_ ? batch.columns[*index_].value<std::uint64_t>(row) : rows_before + row);
}

std::uint64_t CursorMaker::fingerprint(const Batch& batch, std::size_t row) const {
  std::array<char, 20> digits{};
  std::string hashes;
  hashes.reserve(fingerprint_.size() * (digits.size() + 1));
  for (const std::size_t at : fingerprint_) {
    const Column& column = batch.columns[at];
    if (column.layout != Column::Layout::absent && !column.is_null(row)) {
      const std::size_t width = width_of(schema_.fields[at].type);
      const std::string_view value =
          width == 0
              ? column.bytes(row)
              : std::string_view(static_cast<const char*>(column.values) + row * width, width);
      const std::uint64_t hash = base::xxh3_64(base::as_bytes(value));
      hashes.append(digits.data(),
                    std::to_chars(digits.data(), digits.data() + digits.size(), hash).ptr);
    }
    hashes += ' ';
  }
  return base::xxh3_64(base::as_bytes(hashes));
}

Cursor CursorMaker::after(const Batch& batch, std::size_t row, std::uint64_t number,
                          const LogExtent& extent) const {
  Cursor cursor{number, extent.store, extent.epoch, fingerprint(batch, row)};
  cursor.truncations = extent.truncations.count();
  if (time_) {
    const Column& times = batch.columns[*time_];
    cursor.time_us = times.is_null(row) ? 0 : times.value<std::int64_t>(row);
  }
  if (extent.first_segment) {
    const SegmentBounds* const closed = segment_from(number, extent);
    cursor.segment =
        closed == nullptr ? *extent.first_segment : closed->id + (number > closed->last ? 1 : 0);
    cursor.segment_complete = closed != nullptr && number == closed->last;
  }
  return cursor;
}

}  // namespace varve::model
