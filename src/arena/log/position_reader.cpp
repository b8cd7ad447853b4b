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
#include "io/descriptor_limit.hpp"
#include "io/same_state.hpp"
#include "io/system_file.hpp"

namespace varve::arena {

namespace {

constexpr std::size_t k_min_open_segments = 16;
constexpr std::size_t k_min_guessed_bytes = 512;
constexpr std::size_t k_max_guessed_bytes = std::size_t{16} << 10;
// A batch stays in the second-level cache.
constexpr std::size_t k_max_batch_bytes = std::size_t{256} << 10;

// Whether another change would get another time. Times are as coarse as the system's tick, or on
// some file systems as two seconds.
bool has_settled(const io::FileIdentity& directory) {
  constexpr std::int64_t k_second_ns = 1'000'000'000;
  const std::int64_t step_ns =
      directory.changed_ns % k_second_ns == 0 ? 3 * k_second_ns : k_second_ns / 20;
  return directory.changed_ns > 0 &&
         directory.changed_ns < io::system_environment().now_ns() - step_ns;
}

// The bytes of a file from one offset on, read as they are needed.
class FrameWindow {
 public:
  FrameWindow(const io::File& file, std::uint64_t offset, base::Buffer& data)
      : file_(file), offset_(offset), data_(data) {}

  bool has(std::size_t end) const { return end <= size_; }
  // Whether the bytes before `end` could be read. A read takes `ahead` more, and may move them all.
  bool load(std::size_t end, std::size_t ahead) {
    if (!has(end)) {
      data_.set_size(size_);
      std::byte* const bytes = data_.reserve(end + ahead);
      data_.set_size(0);
      size_ += file_.read_at({bytes + size_, end + ahead - size_}, offset_ + size_).value_or(0);
    }
    return has(end);
  }

  // Where the frame after `count` others begins. A corrupt length could lead exactly to a later
  // frame, so their seqs must be consecutive.
  std::optional<std::size_t> skip(std::uint64_t count) {
    constexpr std::size_t k_max_bytes = PositionReader::k_max_skipped_bytes;
    std::size_t at = 0;
    for (; count != 0; --count) {
      const FrameHeader header = decode_header(data_.data() + at);
      if (!is_frame_header(header, k_max_bytes - at)) {
        return std::nullopt;
      }
      at += header.frame_bytes();
      if (!load(at + k_header_bytes, k_max_bytes - at) ||
          decode_header(data_.data() + at).seq != header.seq + 1) {
        return std::nullopt;
      }
    }
    return at;
  }

 private:
  const io::File& file_;
  std::uint64_t offset_;
  base::Buffer& data_;
  std::size_t size_ = 0;
};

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
  open_ = std::vector<OpenSegment>(std::max(open_.size(), k_min_open_segments));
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
  if (!(options_.durable || map_.standalone) ||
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

Record PositionReader::record_at(Position position, const FrameHeader& header,
                                 base::ByteSpan payload) {
  last_header_ = header;
  return {position, {position.generation, position.offset + header.frame_bytes()}, payload};
}

const io::File* PositionReader::segment_file(std::uint64_t number) {
  if (const OpenSegment& slot = open_[number % open_.size()]; slot.file) {
    if (slot.number == number) {
      return slot.file.get();
    }
    // Only a reader that jumps gains from more open files.
    const auto descriptor = static_cast<std::size_t>(io::descriptor_of(*slot.file).value_or(0));
    if (number != last_opened_ + 1 && io::may_keep_descriptor(descriptor + 2 * open_.size())) {
      open_ = std::vector<OpenSegment>(2 * open_.size());
    }
  }
  if (number == last_opened_ + 1) {  // else an idle reader would keep dropped segments on disk
    open_[last_opened_ % open_.size()] = {};
  }
  last_opened_ = number;
  OpenSegment& slot = open_[number % open_.size()];
  slot = {number,
          map_.live->open_file(map_.segments[number].name, io::OpenMode::read).value_or(nullptr)};
  return slot.file.get();
}

std::span<const Record> PositionReader::read_frames(Position from, std::uint64_t skip,
                                                    std::size_t limit) {
  const std::uint64_t segment_bytes = map_.geometry.segment_bytes;
  const std::uint64_t offset = from.offset % segment_bytes;
  const std::uint64_t number = from.offset / segment_bytes;
  const bool is_near = from.generation == generation_ && number < map_.segments.size() &&
                       skip <= k_max_skipped_bytes / k_header_bytes;
  const io::File* const file = is_near ? segment_file(number) : nullptr;
  if (file == nullptr) {
    return {};
  }
  // Frames and batches tend to be like the last ones.
  const std::size_t guess = last_header_.frame_bytes() + last_header_.frame_bytes() / 4;
  const std::size_t ahead =
      limit == 1 ? std::clamp(guess, k_min_guessed_bytes, k_max_guessed_bytes)
                 : std::clamp(2 * batch_bytes_, k_max_guessed_bytes, k_max_batch_bytes);
  FrameWindow window(*file, offset, data_);
  const bool loaded =
      window.load(k_header_bytes, std::min(skip * guess, k_max_skipped_bytes) + ahead);
  const auto begin = loaded ? window.skip(skip) : std::nullopt;
  if (!begin) {
    return {};
  }
  records_.clear();
  window_offset_ = from.offset;
  room_.reserve(limit == 1 ? 0 : k_max_batch_bytes);
  std::size_t at = *begin;
  for (std::size_t used = 0; records_.size() < limit && window.has(at + k_header_bytes);) {
    const FrameHeader header = decode_header(data_.data() + at);
    const std::size_t end = at + header.frame_bytes();
    const std::size_t needed = used + (header.compressed() ? header.raw_len : 0);
    // Only the first frame may grow the buffers, since payloads point into them.
    const bool present =
        is_frame_header(header, segment_bytes - std::min(segment_bytes, offset + at)) &&
        (records_.empty() ? window.load(end, 0) : window.has(end) && needed <= room_.capacity());
    base::ByteSpan payload;
    if (!present || check_planned(
                        header, {data_.data() + at + k_header_bytes, header.comp_len},
                        [&] { return room_.reserve(needed) + used; }, payload)) {
      break;
    }
    records_.push_back(record_at({generation_, from.offset + at}, header, payload));
    at = end;
    used = needed;
  }
  batch_bytes_ = at - *begin;
  return records_;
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
  for (; place.segment < map_.segments.size(); place = {place.segment + 1, 0}) {
    position.offset = map_.geometry.global_offset(place.segment, place.offset);
    VARVE_ASSIGN(const auto image, map_.open_segment(place.segment));
    VARVE_ASSIGN(const UnitCheck unit, check_at(*image, place.offset, data_, room_));
    if (unit.kind == UnitKind::frame) {
      return record_at(position, unit.header, unit.payload);
    }
    const SegmentContext segment{map_, place.segment, *image};
    const RunEnd at{unit.kind, place.offset, unit.header, unit.fault};
    if (unit.kind != UnitKind::marker && (place != map_.start.place || segment.is_final())) {
      VARVE_TRY(require_boundary(*image, position, place));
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
