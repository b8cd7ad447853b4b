// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/position_reader.hpp"

#include <algorithm>
#include <array>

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
constexpr std::size_t k_min_large_frame_bytes = 4096;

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
  return use_map(std::move(map));
}

Result<void> PositionReader::use_map(StoreMap map) {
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
    awaited_in_vain_.reset();
  }
  finished_ = {};
  live_ = live;
  lease_end_ = {};
  quiet_arena_.reset();
  first_record_.reset();
  map_ = std::move(map);
  return {};
}

Result<void> PositionReader::refresh() {
  if (is_current() && follow_appends()) {
    return {};
  }
  return remap();
}

// Brings the map's segments up to date. False if appends do not explain what has changed.
bool PositionReader::follow_appends() {
  const auto live = map_.live->identity();
  if (!live || map_.segments.empty()) {
    return false;
  }
  const SegmentFile& last = map_.segments.back();
  if (map_.live->identity_of(segment_name(last.number + 1))) {
    const bool has_added = add_segments();
    live_ = has_added ? *live : live_;
    return has_added;
  }
  const auto now = map_.live->identity_of(last.name);
  return io::same_state(*live, live_) && now && now->inode == last.inode &&
         now->size_bytes == last.file_bytes;
}

// Adds the segments after the last, of which there must be one, at a cost that does not depend on
// the earlier ones. It leaves anything that the mapper could object to to remap().
bool PositionReader::add_segments() {
  if (!map_.manifest) {  // the geometry is a guess from all lengths
    return false;
  }
  const auto committed_end = stored_committed_end(*map_.live);  // before the listing
  const SegmentFile last = map_.segments.back();
  std::uint32_t final_number = last.number + 1;
  while (map_.live->identity_of(segment_name(final_number + 1))) {
    ++final_number;
  }
  // A segment's length is final once the next one exists.
  std::vector<SegmentFile> files;
  for (std::uint32_t number = last.number; number <= final_number; ++number) {
    std::string name = segment_name(number);
    const auto file = map_.live->identity_of(name);
    if (!file || file->type != io::FileType::regular ||
        file->size_bytes > map_.geometry.segment_bytes ||
        (file->size_bytes == 0 && number != final_number)) {
      return false;
    }
    files.push_back({number, std::move(name), file->size_bytes, file->allocated_bytes, file->inode,
                     file->modified_ns});
  }
  if (files.front().inode != last.inode) {
    return false;
  }
  map_.segments.pop_back();
  map_.segments.insert(map_.segments.end(), files.begin(), files.end());
  map_.committed_end = committed_end;
  map_.has_committed_end = map_.has_committed_end || committed_end;
  open_.close_all();  // the new names may hide that a segment was replaced
  return true;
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
  if (!pointer || pointer->value_or("") != map_.pointer || !live || !live->same_object(live_) ||
      (!note && !is_missing(note.error())) || !(io::same_state(*live, live_) || follow_appends())) {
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
  if (place <= finished_.committed()) {
    durable_end_ = finished_.committed();
    return {};
  }
  VARVE_ASSIGN(durable_end_, make_durable(map_, place, patience()));
  return {};
}

SyncPatience PositionReader::patience() const {
  constexpr std::chrono::milliseconds k_max_sync_wait{50};  // enough for a rotating disk
  if (!map_.standalone) {
    return {};
  }
  LogPlace settled = durable_end_.value_or(LogPlace());
  if (awaited_in_vain_) {
    settled = std::max(settled, {awaited_in_vain_->segment, awaited_in_vain_->offset + 1});
  }
  return {std::min(wait_, k_max_sync_wait), settled};
}

// Whether a frame at this place, which is past the known batches, belongs to a finished one. The
// writer's sync shows that sooner than a scan of the batch, which it may still be writing.
bool PositionReader::await_batch(const io::File& file, LogPlace place) {
  std::array<std::byte, k_header_bytes> header{};
  if (map_.standalone && place.segment == map_.segments.back().number) {
    if (!file.read_at(header, place.offset) ||
        !is_frame_header(decode_header(header.data()), map_.geometry.segment_bytes)) {
      return false;
    }
    if (awaits_batch_ &&
        !await_committed_end(map_, {place.segment, place.offset + 1}, patience())) {
      awaited_in_vain_ = place;
    }
  }
  return finished_.advance(map_, place) && is_finished(place);
}

Result<LogPlace> PositionReader::countable_end(LogPlace wanted) {
  if (is_finished(wanted)) {
    return wanted;
  }
  VARVE_ASSIGN(const LogPlace end, finished_.advance(map_, {map_.run().last_segment + 1, 0}));
  return std::min(wanted, end);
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
  const LogPlace place{static_cast<std::uint32_t>(number),
                       from.offset % map_.geometry.segment_bytes};
  if (file == nullptr || !(is_finished(place) || await_batch(*file, place))) {
    return {};
  }
  const LogPlace end = finished_.known();
  const std::uint64_t end_offset =
      is_of_writer_ || end.segment > place.segment ? UINT64_MAX : position_at(end).offset;
  // A batch tends to be like the last one. A frame that the read cuts would be read twice.
  std::size_t bytes =
      std::clamp(2 * batch_bytes_, k_min_batch_bytes, FrameReader::k_max_batch_bytes);
  if (frame_bytes_ >= k_min_large_frame_bytes && frame_bytes_ <= bytes) {
    bytes = std::min(bytes / frame_bytes_, limit) * frame_bytes_;
  }
  bytes = std::min<std::uint64_t>(bytes, end_offset - from.offset);
  const auto records = frames_.read(*file, map_.geometry, {from, skip, limit, bytes, end_offset});
  awaits_batch_ = awaits_batch_ && records.empty();
  batch_bytes_ = stored_bytes(records);
  frame_bytes_ = records.empty() ? 0 : batch_bytes_ / records.size();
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
    VARVE_ASSIGN(UnitCheck unit, frames_.check(*image, place.offset));
    if (unit.kind == UnitKind::frame && !is_finished(place)) {
      VARVE_TRY(finished_.advance(map_, place));
      if (!is_finished(place)) {
        // Valid frames after a gap in the batch are damage, since committed_end may be stale.
        if (const auto& batch = finished_.unfinished(); batch && batch->contains(place.offset)) {
          image->set_unfinished(*batch);
          VARVE_TRY(require_torn({map_, place.segment, *image},
                                 {unit.kind, place.offset, unit.header, {}}));
        }
        return std::optional<Record>();
      }
      // A restarted writer may have put another batch there meanwhile.
      VARVE_ASSIGN(unit, frames_.check(*image, place.offset));
    }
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
