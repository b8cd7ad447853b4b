// SPDX-License-Identifier: MIT OR Apache-2.0
// LogReader. A read first tries the position as given: one read of a cached file, the frame's
// checks, and a stat that shows whether the generation still has the file. Only if that fails is
// the store mapped again to find out why: a stale position, the end of a segment or of the log, an
// append in progress, or damage.
#include <algorithm>
#include <array>
#include <thread>

#include "arena/codec/generation_name.hpp"
#include "arena/payload/payload.hpp"
#include "arena/read/findings.hpp"
#include "arena/read/position.hpp"
#include "arena/read/record_index.hpp"
#include "base/reasons.hpp"
#include "varve/arena_reader.hpp"

namespace varve::arena {

namespace {

// Repeats `find` until it returns a record or an error, or `wait` has passed.
template <class Find>
auto poll_for(std::chrono::milliseconds wait, Find find) -> decltype(find()) {
  using std::chrono::microseconds;
  constexpr microseconds k_max_pause{10'000};
  std::optional<std::chrono::steady_clock::time_point> began;
  for (microseconds pause{100};; pause = std::min(pause * 2, k_max_pause)) {
    auto record = find();
    if (!record || *record) {
      return record;
    }
    const auto now = std::chrono::steady_clock::now();
    began = began.value_or(now);
    if (std::chrono::duration_cast<std::chrono::milliseconds>(now - *began) >= wait) {
      return record;
    }
    std::this_thread::sleep_for(pause);
  }
}

}  // namespace

class LogReader::Impl {
 public:
  Impl(io::FileSystem& files, std::string path, const ReaderOptions& options)
      : files_(files.anchored()),
        path_(std::move(path)),
        options_{"", std::nullopt, options.key_file} {}

  Result<void> remap() {
    VARVE_ASSIGN(StoreMap map, map_store(files_, path_, options_));
    if (map.refusal) {
      return std::unexpected(in_store(*map.refusal));
    }
    // The old directory is still open, so a new one cannot have its inode.
    VARVE_ASSIGN(const io::FileIdentity live, map.live->identity());
    if (generation_id(map.live_name) != generation_ || !live.same_object(live_)) {
      generation_ = generation_id(map.live_name);
      live_ = live;
      ++directories_;
      truncations_ = truncations_of(map.live_name);
      open_ = {};
      index_.restart();
      checked_end_.reset();
      checked_boundary_.reset();
    }
    map_ = std::move(map);
    return {};
  }

  Position first() const { return {generation_, 0}; }
  std::uint64_t first_number() const { return first_record_number(map_.live_name); }
  const std::string& path() const { return path_; }

  // The record at the position; with `cross_segments` also the first one after a segment's end.
  Result<std::optional<Record>> find(Position position, bool cross_segments) {
    std::optional<Record> record = read_directly(position);
    if (!record) {
      auto found = investigate(position, cross_segments);
      if (!found && is_missing(found.error())) {  // a compaction removed the segment meanwhile
        found = investigate(position, cross_segments);
      }
      VARVE_ASSIGN(record, std::move(found));
    }
    if (record && map_.key && form_of(record->payload) == TransactionForm::unknown) {
      if (!open_envelope(*map_.key, record->payload, plain_)) {
        return fail(
            ErrorCode::damaged, "bad-payload",
            "the record at " + record->position.text() + " does not open with the store's key",
            path_);
      }
      record->payload = plain_;
    }
    return record;
  }

  Result<std::optional<NumberedRecord>> find_number(std::uint64_t number) {
    constexpr int k_attempts = 100;  // each failure means that the writer completed a drop
    if (cursor_ && cursor_->number != number) {
      cursor_.reset();
    }
    for (int attempt = 1;; ++attempt) {
      auto found = try_number(number, attempt > 1);
      const bool replaced = !found && (is_missing(found.error()) ||
                                       found.error().reason == reasons::k_stale_position ||
                                       found.error().reason == reasons::k_changing);
      if (!replaced || attempt == k_attempts) {
        return found;
      }
    }
  }

 private:
  // Where the record with this number is or will be.
  struct NumberCursor {
    std::uint64_t number = 0;
    Position position;
    std::optional<std::uint32_t> crc_before;  // of the record before it, if this reader returned it
    std::uint64_t directories = 0;            // directories_ and the count of truncations then
    std::uint64_t truncations = 0;
  };

  Result<std::optional<NumberedRecord>> try_number(std::uint64_t number, bool search) {
    if (search || !cursor_ || cursor_->directories != directories_) {
      VARVE_TRY(move_cursor(number, search));
    }
    auto found = find(cursor_->position, true);
    if (cursor_->directories != directories_) {
      return replaced_meanwhile();
    }
    VARVE_ASSIGN(const auto record, std::move(found));
    if (!record) {
      return std::nullopt;
    }
    const NumberCursor next{number + 1, record->next, last_crc_, directories_,
                            truncations_.count()};
    if (record->position.offset % map_.geometry.segment_bytes == 0) {
      // Counting checks that the segment before has lost no record.
      VARVE_TRY(count_to(number));
    }
    cursor_ = next;
    return NumberedRecord{number, record->position, record->payload};
  }

  // Whether the map still describes the live generation, apart from what was appended. Mapping
  // again would cost a call for each segment.
  bool maps_live_generation() const {
    const auto pointer = read_small_file(*map_.arena, k_pointer_name);
    const auto live = files_.identity_of(map_.live->path());
    return pointer && pointer->value_or("") == map_.pointer && live && live->same_object(live_);
  }

  Result<void> move_cursor(std::uint64_t number, bool search) {
    const bool counted =
        number >= first_number() &&
        number - first_number() < index_.nearest(RecordIndex::at_ordinal(UINT64_MAX)).ordinal;
    if (search || !counted || !maps_live_generation()) {
      VARVE_TRY(remap());
    }
    const std::uint64_t directories = directories_;
    const auto crc_before = cursor_ ? cursor_->crc_before : std::nullopt;
    const auto truncated = [&] {
      return fail(ErrorCode::invalid_argument, "truncated",
                  "the log was truncated or replaced: record " + std::to_string(number - 1) +
                      " is no longer the one that was read; continue from an earlier number",
                  path_);
    };
    if (crc_before && truncations_.lowest_since(cursor_->truncations) < number) {
      return truncated();
    }
    // A restore, or another log at this path, shows only in the record itself.
    if (crc_before && number > first_number()) {
      const auto before = position_of(number - 1);
      if (!before && before.error().reason != reasons::k_number_ahead) {
        return std::unexpected(before.error());
      }
      VARVE_ASSIGN(const auto record, before ? find(*before, true) : std::optional<Record>());
      if (!record || last_crc_ != crc_before) {
        return truncated();
      }
    }
    VARVE_ASSIGN(const Position position, position_of(number));
    if (directories != directories_) {
      return replaced_meanwhile();
    }
    cursor_ = {number, position, crc_before, directories_, truncations_.count()};
    return {};
  }

  std::unexpected<Error> replaced_meanwhile() const {
    return fail(ErrorCode::locked, reasons::k_changing,
                "the log was replaced while it was read; try again", path_);
  }

  Result<RecordMark> count_to(std::uint64_t number) {
    if (map_.segments.empty()) {
      return RecordMark{};
    }
    return index_.seek({*map_.live, map_.geometry, map_.segments.back().number},
                       RecordIndex::at_ordinal(number - first_number()));
  }

  // Of a record, or of the end of the log.
  Result<Position> position_of(std::uint64_t number) {
    const std::uint64_t first = first_number();
    if (number < first) {
      return number_dropped(number, first, path_);
    }
    VARVE_ASSIGN(RecordMark mark, count_to(number));
    Position position{generation_,
                      map_.geometry.global_offset(mark.place.segment, mark.place.offset)};
    // Where the count stopped short, find() distinguishes the end, damage, and a recent append.
    for (; first + mark.ordinal < number; ++mark.ordinal) {
      VARVE_ASSIGN(const auto record, find(position, true));
      if (!record) {
        return number_ahead(number, first + mark.ordinal, path_);
      }
      position = record->next;
    }
    return position;
  }

  struct OpenSegment {
    std::uint64_t number = 0;
    std::unique_ptr<io::File> file;
    io::FileIdentity identity;
  };

  Error in_store(Error error) const {
    error.path = path_ + "/" + error.path;
    return error;
  }

  Record record_at(Position position, const FrameHeader& header, base::ByteSpan payload) {
    last_crc_ = header.crc32;
    return {position, {position.generation, position.offset + header.frame_bytes()}, payload};
  }

  const io::File* segment_file(std::uint64_t number) {
    OpenSegment& slot = open_[number % open_.size()];
    if (!slot.file || slot.number != number) {
      auto file = map_.live->open_file(map_.segments[number].name, io::OpenMode::read);
      const auto identity = file ? (*file)->identity() : io::FileIdentity();
      slot = {number, file ? *std::move(file) : nullptr, identity.value_or(io::FileIdentity())};
    }
    return slot.file.get();
  }

  // Every failure, also of a system call, is left for investigate() to report.
  std::optional<Record> read_directly(Position position) {
    const std::uint64_t segment_bytes = map_.geometry.segment_bytes;
    const std::uint64_t offset = position.offset % segment_bytes;
    const std::uint64_t number = position.offset / segment_bytes;
    const io::File* const file = position.generation == generation_ && number < map_.segments.size()
                                     ? segment_file(number)
                                     : nullptr;
    if (file == nullptr) {
      return std::nullopt;
    }
    std::size_t size = file->read_at({data_.reserve(read_bytes_), read_bytes_}, offset).value_or(0);
    if (size < k_header_bytes) {
      return std::nullopt;
    }
    const FrameHeader header = decode_header(data_.data());
    if (!is_frame_header(header, segment_bytes - offset)) {
      return std::nullopt;
    }
    const std::size_t frame_bytes = header.frame_bytes();
    if (size < frame_bytes) {
      data_.set_size(size);
      size += file->read_at({data_.reserve(frame_bytes) + size, frame_bytes - size}, offset + size)
                  .value_or(0);
      data_.set_size(0);
    }
    base::ByteSpan payload;
    if (size < frame_bytes || check_planned(
                                  header, {data_.data() + k_header_bytes, header.comp_len},
                                  [&] { return room_.reserve(header.raw_len); }, payload)) {
      return std::nullopt;
    }
    const auto identity = map_.live->identity_of(map_.segments[number].name);
    if (!identity || !identity->same_object(open_[number % open_.size()].identity)) {
      open_ = {};
      return std::nullopt;
    }
    read_bytes_ = std::clamp(frame_bytes + frame_bytes / 4, k_min_read_bytes, k_max_read_bytes);
    return record_at(position, header, payload);
  }

  Result<std::optional<Record>> investigate(Position position, bool cross_segments) {
    VARVE_TRY(remap());
    VARVE_ASSIGN(LogPlace place, place_of(position, map_.live_name, map_.geometry, path_));
    for (; place.segment < map_.segments.size(); place = {place.segment + 1, 0}) {
      position.offset = map_.geometry.global_offset(place.segment, place.offset);
      VARVE_ASSIGN(const auto image, map_.open_segment(place.segment));
      VARVE_ASSIGN(const UnitCheck unit, check_at(*image, place.offset, data_, room_));
      if (unit.kind == UnitKind::frame) {
        return record_at(position, unit.header, unit.payload);
      }
      const SegmentContext segment{map_, place.segment, *image};
      const RunEnd at{unit.kind, place.offset, unit.header, unit.fault};
      if (unit.kind != UnitKind::marker) {
        VARVE_TRY(require_boundary(*image, position, place));
      }
      VARVE_TRY(unit.kind == UnitKind::invalid ? require_torn(segment, at)
                                               : require_true_end(segment, at));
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
  Result<void> require_boundary(const SegmentImage& image, Position position, LogPlace place) {
    if (checked_boundary_ != place) {
      VARVE_ASSIGN(const auto frames, frames_before(image, place.offset));
      if (!frames) {
        return no_record_at(position, path_);
      }
      checked_boundary_ = place;
    }
    return {};
  }

  Result<void> require_torn(const SegmentContext& segment, const RunEnd& at) const {
    TailScanner scanner(segment.image);
    VARVE_ASSIGN(const Damage damage, judge(segment.image, segment.is_final(), at, {}, scanner));
    if (damage.kind == Damage::Kind::torn || damage.kind == Damage::Kind::in_progress) {
      return {};
    }
    return std::unexpected(in_store(to_error(damage_finding(segment, damage, 0))));
  }

  // Once a segment's end is known to hide nothing, what follows it later is newly appended.
  Result<void> require_true_end(const SegmentContext& segment, const RunEnd& at) {
    if (checked_end_ && checked_end_->segment == segment.position &&
        checked_end_->offset <= at.offset) {
      return {};
    }
    VARVE_ASSIGN(const auto findings, end_findings(segment, end_of_run(at), {}));
    for (const Finding& finding : findings) {
      if (finding.severity == Severity::error && finding.verdict != Verdict::torn) {
        return std::unexpected(in_store(to_error(finding)));
      }
    }
    checked_end_ = LogPlace{segment.file().number, at.offset};
    return {};
  }

  static constexpr std::uint64_t k_mark_distance_bytes = 4096;
  static constexpr std::size_t k_min_read_bytes = 512;
  static constexpr std::size_t k_max_read_bytes = std::size_t{16} << 10;

  io::FileSystem& files_;
  const std::string path_;
  const MapOptions options_;
  StoreMap map_;
  std::uint64_t generation_ = 0;
  io::FileIdentity live_;
  std::uint64_t directories_ = 0;  // how many live ones this reader has met
  model::Truncations truncations_;
  std::array<OpenSegment, 16> open_;
  std::size_t read_bytes_ = k_min_read_bytes;  // a guess at the next frame's size
  std::optional<LogPlace> checked_end_;
  std::optional<LogPlace> checked_boundary_;
  RecordIndex index_{k_mark_distance_bytes};
  std::optional<NumberCursor> cursor_;
  std::uint32_t last_crc_ = 0;  // of the record that find() returned last
  base::Buffer data_;
  base::Buffer room_;
  base::Bytes plain_;
};

LogReader::LogReader(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
LogReader::~LogReader() = default;

Result<std::unique_ptr<LogReader>> LogReader::open(io::FileSystem& files, const std::string& path,
                                                   const ReaderOptions& options) {
  auto impl = std::make_unique<Impl>(files, path, options);
  VARVE_TRY(impl->remap());
  return std::unique_ptr<LogReader>(new LogReader(std::move(impl)));
}

Result<Position> LogReader::first() {
  VARVE_TRY(impl_->remap());
  return impl_->first();
}

Result<Record> LogReader::read(Position position) {
  VARVE_ASSIGN(const auto record, impl_->find(position, false));
  if (!record) {
    return no_record_at(position, impl_->path());
  }
  return *record;
}

Result<std::optional<Record>> LogReader::next(Position position, std::chrono::milliseconds wait) {
  return poll_for(wait, [&] { return impl_->find(position, true); });
}

Result<std::uint64_t> LogReader::first_number() {
  VARVE_TRY(impl_->remap());
  return impl_->first_number();
}

Result<std::optional<NumberedRecord>> LogReader::read_number(std::uint64_t number,
                                                             std::chrono::milliseconds wait) {
  return poll_for(wait, [&] { return impl_->find_number(number); });
}

}  // namespace varve::arena
