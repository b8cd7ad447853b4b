// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/position_reader.hpp"

#include <algorithm>
#include <array>

#include "arena/log/durable.hpp"
#include "arena/log/position.hpp"
#include "arena/payload/payload.hpp"
#include "arena/read/engine_calls.hpp"
#include "arena/read/findings.hpp"
#include "arena/read/side_files.hpp"
#include "io/same_state.hpp"
#include "model/repair_advice.hpp"

namespace varve::arena {

namespace {

constexpr std::size_t k_min_batch_bytes = std::size_t{16} << 10;

// Whether another change would get another time. Times are as coarse as the system's tick, or on
// some file systems as two seconds.
bool has_settled(const io::FileIdentity& directory) {
  constexpr std::int64_t k_second_ns = 1'000'000'000;
  const std::int64_t step_ns =
      directory.changed_ns % k_second_ns == 0 ? 3 * k_second_ns : k_second_ns / 20;
  return directory.changed_ns > 0 &&
         directory.changed_ns < io::system_environment().now_ns() - step_ns;
}

// A closed segment that is cut before the log's first record may have lost only dropped records.
// Without a record in a later segment, no seq can show that.
Result<void> require_frames_up_to_start(const StoreMap& map, const std::string& path) {
  VARVE_ASSIGN(const auto image, map.open_segment(map.start.place.segment));
  VARVE_ASSIGN(const auto frames, frames_before(*image, map.start.place.offset));
  if (!frames) {
    return fail(ErrorCode::damaged, "early-end",
                "a segment ends before the log's first record, so records may be missing; run `" +
                    model::repair_command(path) + '`',
                path);
  }
  return {};
}

}  // namespace

PositionReader::PositionReader(io::FileSystem& files, std::string path,
                               const ReaderOptions& options, const EngineCalls* engine)
    : files_(files.anchored()), path_(std::move(path)), options_(options), engine_(engine) {}

Result<void> PositionReader::remap() {
  VARVE_ASSIGN(StoreMap map,
               map_store(files_, path_, {"", std::nullopt, options_.key_file, engine_}));
  if (map.refusal) {
    return std::unexpected(in_store(*map.refusal));
  }
  // The old directory is still open, so a new one cannot have its inode.
  VARVE_ASSIGN(const io::FileIdentity live, map.live->identity());
  open_.close_all();
  if (generation_id(map.live_name) != generation_ || !live.same_object(live_)) {
    generation_ = generation_id(map.live_name);
    ++directories_;
    checked_end_.reset();
    checked_boundary_.reset();
    durable_end_.reset();
  }
  live_ = live;
  lease_end_ = {};
  quiet_arena_.reset();
  first_record_.reset();
  map_ = std::move(map);
  return {};
}

Result<void> PositionReader::refresh() {
  if (map_.segments.empty() || !is_current()) {
    return remap();
  }
  const SegmentFile& last = map_.segments.back();
  const auto live = map_.live->identity();
  const auto now = map_.live->identity_of(last.name);
  const bool same = live && io::same_state(*live, live_) && now && now->inode == last.inode &&
                    now->size_bytes == last.file_bytes &&
                    !map_.live->identity_of(segment_name(last.number + 1));
  return same ? Result<void>() : remap();
}

// CURRENT is replaced by a rename, so while the arena directory is quiet, one stat is enough.
bool PositionReader::has_same_names() {
  const auto arena = files_.identity_of(map_.arena->path());
  if (!arena || (quiet_arena_ && io::same_state(*arena, *quiet_arena_))) {
    return arena.has_value();
  }
  const bool settled = has_settled(*arena);
  const auto pointer = read_small_file(*map_.arena, k_pointer_name);
  const auto live = files_.identity_of(map_.live->path());
  auto note = map_.arena->open_file(k_first_record_name, io::OpenMode::read);
  if (!pointer || pointer->value_or("") != map_.pointer || !live || !io::same_state(*live, live_) ||
      (!note && !is_missing(note.error()))) {
    return false;
  }
  first_record_ = std::move(note).value_or(nullptr);
  quiet_arena_ = settled ? std::optional(*arena) : std::nullopt;
  return true;
}

bool PositionReader::is_current() {
  if (!has_same_names()) {
    return false;
  }
  if (!first_record_) {
    return map_.start.ordinal == 0;
  }
  std::array<std::byte, k_first_record_bytes> bytes{};
  const bool read = first_record_->read_at(bytes, 0).has_value();
  const FirstRecord start = parse_first_record(bytes, map_.live_name).value_or(FirstRecord());
  if (!read || start.ordinal < map_.start.ordinal) {
    return false;
  }
  map_.start = start;
  return true;
}

bool PositionReader::holds_lease() {
  const auto now = LeaseClock::now();
  if (now >= lease_end_ && is_current()) {
    lease_end_ = now + k_lease;
  }
  return now < lease_end_;
}

Result<std::optional<Record>> PositionReader::find(Position position, bool cross_segments) {
  std::optional<Record> record = read_directly(position);
  if (!record) {
    auto found = investigate(position, cross_segments, false);
    // A compaction may have removed the segment meanwhile, or a writer moved the durable end.
    if (!found && (is_missing(found.error()) || found.error().code == ErrorCode::torn)) {
      VARVE_TRY(remap());
      found = investigate(position, cross_segments, true);
    }
    VARVE_ASSIGN(record, std::move(found));
  }
  if (record && map_.key && form_of(record->payload) == TransactionForm::unknown) {
    if (!engine_->open_envelope(*map_.key, record->payload, plain_, {})) {
      return fail(
          ErrorCode::damaged, "bad-payload",
          "the record at " + record->position.text() + " does not open with the store's key",
          path_);
    }
    record->payload = plain_;
  }
  return record;
}

Result<void> PositionReader::settle(Position end) {
  if (!(options_.durable || map_.standalone) || is_of_writer_ ||
      (durable_end_ && end.offset <= position_at(*durable_end_).offset)) {
    return {};
  }
  if (!durable_end_) {
    VARVE_TRY(make_generation_durable(map_));
  }
  VARVE_ASSIGN(const LogPlace place, place_of(end, map_.live_name, map_.geometry, path_));
  constexpr std::chrono::milliseconds k_max_sync_wait{50};  // enough for a rotating disk
  const auto wait =
      map_.standalone ? std::min(wait_, k_max_sync_wait) : std::chrono::milliseconds();
  VARVE_ASSIGN(durable_end_, make_durable(map_, place, {wait, durable_end_.value_or(LogPlace())}));
  return {};
}

Error PositionReader::in_store(Error error) const {
  error.path = path_ + "/" + error.path;
  return error;
}

std::span<const Record> PositionReader::read_frames(Position from, std::uint64_t skip,
                                                    std::size_t limit) {
  const std::uint64_t number = from.offset / map_.geometry.segment_bytes;
  const bool is_near = from.generation == generation_ && number < map_.segments.size() &&
                       FrameReader::may_skip(skip);
  const io::File* const file =
      is_near ? open_.get(*map_.live, map_.segments[number].number).get() : nullptr;
  if (file == nullptr) {
    return {};
  }
  // A batch tends to be like the last one.
  const auto records = frames_.read(
      *file, map_.geometry, {from, skip, limit, std::max(2 * batch_bytes_, k_min_batch_bytes)});
  batch_bytes_ = stored_bytes(records);
  return records;
}

// Every failure, also of a system call, is left for investigate() to report.
std::optional<Record> PositionReader::read_directly(Position position) {
  const auto records = read_frames(position, 0, 1);
  if (records.empty() || !holds_lease() || position.offset < position_at(map_.start.place).offset) {
    return std::nullopt;
  }
  return records.front();
}

Result<std::optional<Record>> PositionReader::investigate(Position position, bool cross_segments,
                                                          bool has_remapped) {
  VARVE_TRY(refresh());
  VARVE_ASSIGN(LogPlace place, place_of(position, map_.live_name, map_.geometry, path_));
  if (place < map_.start.place) {
    return position_dropped(position, path_);
  }
  bool starts_at_zeros = false;  // of a closed segment
  for (; place.segment < map_.segments.size(); place = {place.segment + 1, 0}) {
    position.offset = map_.geometry.global_offset(place.segment, place.offset);
    VARVE_ASSIGN(const auto image, map_.open_segment(place.segment));
    VARVE_ASSIGN(const UnitCheck unit, frames_.check(*image, place.offset));
    if (unit.kind == UnitKind::frame) {
      return record_at(position, unit.header, unit.payload);
    }
    const SegmentContext segment{map_, place.segment, *image};
    const RunEnd at{unit.kind, place.offset, unit.header, unit.fault};
    if (unit.kind != UnitKind::marker && (place != map_.start.place || segment.is_final())) {
      VARVE_TRY(require_boundary(*image, position, place));
    } else if (unit.kind == UnitKind::zero_header) {
      starts_at_zeros = true;
    }
    VARVE_TRY(unit.kind == UnitKind::invalid ? require_torn(segment, at)
                                             : require_true_end(segment, at));
    if (segment.is_final()) {
      // A loss leaves no marker, except that of whole segments, which has changed the map.
      if (unit.kind != UnitKind::marker && map_.has_committed_end && !has_remapped) {
        map_.committed_end = stored_committed_end(*map_.live);
      }
      if (const auto lost = committed_end_finding(segment, place.offset)) {
        Error error = in_store(to_error(*lost));
        error.code = has_remapped ? ErrorCode::damaged : ErrorCode::torn;  // find() looks again
        return std::unexpected(std::move(error));
      }
      VARVE_TRY(starts_at_zeros ? require_frames_up_to_start(map_, path_) : Result<void>());
    }
    if (!cross_segments || segment.is_final()) {
      return std::optional<Record>();
    }
  }
  // A frame that fills its segment ends where the next segment will begin.
  if (place != LogPlace{static_cast<std::uint32_t>(map_.segments.size()), 0}) {
    return no_record_at(position, path_);
  }
  return std::optional<Record>();
}

// Bytes inside a payload look like a corrupt frame, and those past the log like its end.
Result<void> PositionReader::require_boundary(const SegmentImage& image, Position position,
                                              LogPlace place) {
  if (checked_boundary_ != place) {
    VARVE_ASSIGN(const auto frames, frames_before(image, place.offset));
    if (!frames) {
      return no_record_at(position, path_);
    }
    checked_boundary_ = place;
  }
  return {};
}

Result<void> PositionReader::require_torn(const SegmentContext& segment, const RunEnd& at) const {
  TailScanner scanner(segment.image);
  VARVE_ASSIGN(const Damage damage, judge(segment.image, segment.is_final(), at, {}, scanner));
  if (damage.kind == Damage::Kind::torn || damage.kind == Damage::Kind::in_progress) {
    return {};
  }
  return std::unexpected(in_store(to_error(damage_finding(segment, damage, 0))));
}

// Once a segment's end is known to hide nothing, what follows its marker later is newly appended.
// An end without a marker looks the same if frames were appended there and then lost.
Result<void> PositionReader::require_true_end(const SegmentContext& segment, const RunEnd& at) {
  const bool has_marker = at.kind == UnitKind::marker;
  VARVE_ASSIGN(const io::FileIdentity file,
               has_marker ? io::FileIdentity() : segment.image.file().identity());
  if (checked_end_ && checked_end_->segment == segment.position &&
      (has_marker ? checked_end_->offset <= at.offset
                  : checked_end_->offset == at.offset && segment.is_final() &&
                        io::same_state(file, checked_file_))) {
    return {};
  }
  VARVE_ASSIGN(const auto findings, end_findings(segment, end_of_run(at), {}));
  for (const Finding& finding : findings) {
    if (finding.severity == Severity::error && finding.verdict != Verdict::torn) {
      return std::unexpected(in_store(to_error(finding)));
    }
  }
  checked_end_ = LogPlace{segment.file().number, at.offset};
  checked_file_ = file;
  return {};
}

}  // namespace varve::arena
