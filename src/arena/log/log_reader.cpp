// SPDX-License-Identifier: MIT OR Apache-2.0
// LogReader: record numbers on top of a PositionReader. A cursor serves ascending numbers, and a
// RecordIndex all others.
#include <algorithm>
#include <cerrno>
#include <thread>

#include "arena/codec/batch_mark.hpp"
#include "arena/codec/generation_name.hpp"
#include "arena/log/bare_reader.hpp"
#include "arena/log/consumer_batch.hpp"
#include "arena/log/position.hpp"
#include "arena/log/position_reader.hpp"
#include "arena/log/record_index.hpp"
#include "arena/log/truncation_history.hpp"
#include "base/reasons.hpp"
#include "engine/files/pinning_view.hpp"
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
  using Records = std::span<const NumberedRecord>;

  Impl(io::FileSystem& files, std::string path, const ReaderOptions& options,
       const EngineCalls* engine)
      : log_(files, std::move(path), options, engine) {}

  static Result<std::unique_ptr<LogReader>> open(io::FileSystem& files, const std::string& path,
                                                 const ReaderOptions& options,
                                                 const EngineCalls* engine) {
    auto impl = std::make_unique<Impl>(files, path, options, engine);
    VARVE_TRY(impl->log().remap());
    return std::unique_ptr<LogReader>(new LogReader(std::move(impl)));
  }

  PositionReader& log() { return log_; }

  Result<std::optional<Record>> find(Position position, bool cross_segments) {
    forget_ahead();
    VARVE_ASSIGN(const auto record, log_.find(position, cross_segments));
    if (const auto settled = record ? log_.settle(record->next) : Result<void>(); !settled) {
      VARVE_TRY(log_.find(position, cross_segments));  // a drop meanwhile makes the position stale
      return std::unexpected(settled.error());
    }
    return record;
  }

  // What a read leaves to its caller: applying ReaderOptions::durable, or also the check that the
  // records are still live.
  enum class Leave : std::uint8_t { nothing, durability, both };

  // From 1 to `limit` records, or nullopt at the end of the log.
  Result<std::optional<Records>> find_numbers(std::uint64_t number, std::size_t limit,
                                              Leave leave = Leave::nothing) {
    leave_ = leave;
    after_damage_.reset();
    if (cursor_ && cursor_->number != number) {
      cursor_.reset();
    }
    // A gathered batch ends with its generation, so there is no use in searching the next one.
    const auto may_repeat = [&, directories = log_.directories()] {
      return leave == Leave::nothing || directories == log_.directories();
    };
    const auto nearby = read_nearby(number, limit);
    auto found = nearby.empty() ? search(number, limit, false) : deliver(number, nearby);
    for (int attempt = 1; should_repeat(found, attempt) && may_repeat(); ++attempt) {
      found = search(number, limit, true);
    }
    return found;
  }

  // The same from as many reads as it takes. The records are made durable together, because each
  // read could need a sync of its own, and normally one check shows that all of them are live.
  Result<std::optional<Records>> gather_numbers(std::uint64_t number, std::size_t limit,
                                                ConsumerBatch& batch) {
    const std::uint64_t directories = log_.directories();
    VARVE_ASSIGN(auto end, gather(number, limit, Leave::both, directories, batch));
    if (end && !(log_.is_current() && number >= first_number())) {
      VARVE_TRY(log_.refresh());
      VARVE_ASSIGN(end, gather(number, limit, Leave::durability, directories, batch));
    }
    if (!end) {
      return std::nullopt;
    }
    VARVE_TRY(log_.settle(*end));
    return batch.records();
  }

  Result<RecordNumbers> numbers() {
    forget_ahead();
    auto found = count_records(false);
    for (int attempt = 1; should_repeat(found, attempt); ++attempt) {
      found = count_records(true);
    }
    return found;
  }

  void forget_last_read() {
    if (cursor_) {
      cursor_->crc_before.reset();
    }
  }

  // Where the log continues, if the last find_numbers() met damage that can be passed.
  std::optional<std::uint64_t> number_after_damage() const {
    return after_damage_ ? std::optional(base_number_ + *after_damage_) : std::nullopt;
  }

 private:
  // Where the record with this number is or will be.
  struct NumberCursor {
    std::uint64_t number = 0;
    Position position;
    std::optional<std::uint32_t> crc_before;  // of the record before it, if this reader returned it
    std::uint64_t directories = 0;            // directories_ and the count of truncations then
    std::uint64_t truncations = 0;
    std::optional<std::uint32_t> seq = {};  // that it should have
  };

  static bool is_damage(const Error& error) {
    return error.code == ErrorCode::damaged || error.system_errno == EIO;
  }
  // Whether an attempt has failed only because the writer replaced the generation.
  template <class T>
  static bool should_repeat(const Result<T>& found, int attempt) {
    return !found && attempt < model::k_max_version_attempts &&
           (is_missing(found.error()) || found.error().reason == reasons::k_stale_position ||
            found.error().reason == reasons::k_changing);
  }
  std::uint64_t first_number() const { return base_number_ + log_.map().start.ordinal; }
  std::uint32_t segment_of(Position position) const {
    return static_cast<std::uint32_t>(position.offset / log_.map().geometry.segment_bytes);
  }
  bool starts_at(std::uint64_t number, LogPlace place) {
    const auto mark = seek(RecordIndex::at_place(place));
    return mark && mark->place == place && base_number_ + mark->ordinal == number;
  }
  bool starts_segment(Position position) const {
    return position.offset % log_.map().geometry.segment_bytes == 0;
  }

  // Fills the batch from the reader's live directory number `directories`. Returns where the batch
  // ends, unless it is empty.
  Result<std::optional<Position>> gather(std::uint64_t number, std::size_t limit, Leave leave,
                                         std::uint64_t directories, ConsumerBatch& batch) {
    batch.clear();
    std::optional<Position> end;
    for (std::size_t count = 0; count < limit; count = batch.records().size()) {
      auto found = find_numbers(number + count, limit - count, leave);
      if (directories != log_.directories()) {
        return replaced_meanwhile();
      }
      // The records before damage are delivered first, and the next batch reports it.
      if (!found && count != 0 && is_damage(found.error())) {
        break;
      }
      VARVE_ASSIGN(const auto records, std::move(found));
      if (!records) {
        break;
      }
      forget_ahead();
      if (!batch.add(*records, log_.frames())) {
        return (*records)[batch.records().size() - count].position;
      }
      end = cursor_.value_or(NumberCursor()).position;
    }
    return end;
  }

  // The record at the cursor. Each read of an ascending run takes twice as many as the last.
  std::span<const Record> take_ahead(Position position) {
    constexpr std::size_t k_max_records = 512;
    if (taken_ == ahead_.size() || ahead_[taken_].position != position) {
      ahead_ = log_.read_frames(
          position, 0, std::clamp<std::size_t>(2 * std::exchange(taken_, 0), 1, k_max_records));
    }
    if (ahead_.empty()) {
      return {};
    }
    log_.select(ahead_[taken_]);
    return ahead_.subspan(taken_++, 1);
  }
  // Precedes every other read, which reuses the buffers.
  void forget_ahead() {
    ahead_ = {};
    taken_ = 0;
  }

  // One read from the cursor or from a mark; empty if that is not enough.
  std::span<const Record> read_nearby(std::uint64_t number, std::size_t limit) {
    if (directories_ != log_.directories() || log_.map().key || number < base_number_) {
      return {};
    }
    std::span<const Record> records;
    if (!cursor_ || limit != 1) {
      forget_ahead();
    }
    if (!cursor_) {
      const RecordMark mark = index_.nearest(RecordIndex::at_ordinal(number - base_number_));
      records = log_.read_frames(log_.position_at(mark.place), number - base_number_ - mark.ordinal,
                                 limit);
    } else if (cursor_->directories == directories_ && !starts_segment(cursor_->position)) {
      records = limit == 1 ? take_ahead(cursor_->position)
                           : log_.read_frames(cursor_->position, 0, limit);
    }
    const bool is_live = !records.empty() && (leave_ == Leave::both || log_.holds_lease()) &&
                         number >= first_number();
    return records.first(is_live ? records.size() : 0);
  }

  Result<std::optional<Records>> deliver(std::uint64_t number, std::span<const Record> records) {
    if (leave_ == Leave::nothing) {
      VARVE_TRY(log_.settle(records.back().next));
    }
    found_.clear();
    for (const Record& record : records) {
      found_.push_back({number++, record.position, record.payload});
    }
    const FrameHeader& last = log_.last_header();
    cursor_ = {number,       records.back().next,  last.crc32,
               directories_, truncations_.count(), last.seq + 1};
    return found_;
  }

  Result<std::optional<Records>> search(std::uint64_t number, std::size_t limit, bool again) {
    forget_ahead();
    if (again || !cursor_ || cursor_->directories != log_.directories()) {
      VARVE_TRY(again ? log_.remap() : log_.refresh());
      VARVE_TRY(move_cursor(number));
    }
    const NumberCursor cursor = cursor_.value_or(NumberCursor());
    auto found = log_.find(cursor.position, true);
    if (!found && found.error().code == ErrorCode::damaged) {
      // The damage may have taken only the end of the segment, and no record.
      const LogPlace next{segment_of(cursor.position) + 1, 0};
      if (next.segment < log_.map().segments.size() && starts_at(number, next)) {
        found = log_.find(log_.position_at(next), true);
      }
    }
    if (directories_ != log_.directories()) {
      return replaced_meanwhile();
    }
    if (!found && found.error().code == ErrorCode::damaged) {
      name_next_record(number, found.error());
    }
    VARVE_ASSIGN(const auto record, std::move(found));
    if (!record) {
      return std::nullopt;
    }
    if (starts_segment(record->position) &&
        !(cursor.seq && stands_for(log_.last_header().seq, *cursor.seq))) {
      // Counting checks that the segment before has lost no record.
      VARVE_ASSIGN(const RecordMark mark,
                   seek(RecordIndex::at_place({segment_of(record->position), 0})));
      if (base_number_ + mark.ordinal != number) {
        Error error = fail(ErrorCode::damaged, "early-end", "a segment has lost its last records",
                           log_.path())
                          .error();
        name_next_record(number, error);
        return std::unexpected(std::move(error));
      }
    }
    if (limit == 1 || log_.map().key) {
      return deliver(number, {&*record, 1});
    }
    const auto records = log_.read_frames(record->position, 0, limit);
    // A frame that ends past its trimmed file needs find(), whose payload is overwritten by now.
    if (records.empty() || (leave_ != Leave::both && !log_.is_current())) {
      return search(number, 1, false);
    }
    return deliver(number, records);
  }

  // Tells a consumer that is stuck at a damaged record where it can continue, if that is known.
  void name_next_record(std::uint64_t number, Error& error) {
    after_damage_.reset();
    if (const auto next = count_to(number + 1); next && base_number_ + next->ordinal > number) {
      after_damage_ = next->ordinal;
    }
    if (const auto next = number_after_damage()) {
      tell_next_record(error, *next);
    }
  }

  Result<RecordNumbers> count_records(bool again) {
    VARVE_TRY(again ? log_.remap() : log_.refresh());
    enter_generation();
    const LogPlace past_end{log_.map().run().last_segment, UINT64_MAX};
    VARVE_ASSIGN(const RecordMark end, seek(RecordIndex::at_place(past_end)));
    // The count also stops at damage, which this read reports.
    const Position position = log_.position_at(end.place);
    VARVE_TRY(log_.find(position, true));
    if (directories_ != log_.directories()) {
      return replaced_meanwhile();
    }
    if (end.ordinal != 0) {
      VARVE_TRY(log_.settle(position));
    }
    return RecordNumbers{first_number(), std::max(first_number(), base_number_ + end.ordinal)};
  }

  void enter_generation() {
    if (directories_ != log_.directories()) {
      truncations_ = truncation_history(log_.map());
      base_number_ = first_record_number(log_.map().live_name);
      index_ = RecordIndex(FrameReader::k_max_skipped_bytes);
      loaded_segments_ = 0;
      directories_ = log_.directories();
    }
  }

  Result<void> move_cursor(std::uint64_t number) {
    enter_generation();
    const auto crc_before = cursor_ ? cursor_->crc_before : std::nullopt;
    const auto truncated = [&] {
      return fail(ErrorCode::invalid_argument, "truncated",
                  "the log was truncated or replaced: record " + std::to_string(number - 1) +
                      " is no longer the one that was read; continue from an earlier number",
                  log_.path());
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
      VARVE_ASSIGN(const auto record, before ? log_.find(*before, true) : std::optional<Record>());
      if (!record || log_.last_header().crc32 != crc_before) {
        return truncated();
      }
    }
    VARVE_ASSIGN(const Position position, position_of(number));
    if (directories_ != log_.directories()) {
      return replaced_meanwhile();
    }
    cursor_ = {number, position, crc_before, directories_, truncations_.count()};
    return {};
  }

  std::unexpected<Error> replaced_meanwhile() const {
    return fail(ErrorCode::locked, reasons::k_changing,
                "the log was replaced while it was read; try again", log_.path());
  }

  Result<RecordMark> count_to(std::uint64_t number) {
    return seek(RecordIndex::at_ordinal(number - base_number_), &after_damage_);
  }
  Result<RecordMark> seek(const RecordMark& target,
                          std::optional<std::uint64_t>* after_damage = nullptr) {
    const StoreMap& map = log_.map();
    if (directories_ != log_.directories()) {
      return replaced_meanwhile();
    }
    if (map.segments.empty()) {
      return RecordMark{};
    }
    if (std::exchange(loaded_segments_, map.segments.size()) != map.segments.size()) {
      index_.load(*map.arena, generation_id(map.live_name), map.segments.size());
    }
    VARVE_ASSIGN(const LogPlace end, log_.countable_end(target.place));
    return index_.seek(map.run(), {target.ordinal, end}, map.start, after_damage);
  }

  // Of a record, or of the end of the log.
  Result<Position> position_of(std::uint64_t number) {
    if (number < first_number()) {
      return number_dropped(number, first_number(), log_.path());
    }
    VARVE_ASSIGN(RecordMark mark, count_to(number));
    Position position = log_.position_at(mark.place);
    // Where the count stopped short, find() distinguishes the end, damage, and a recent append.
    for (; base_number_ + mark.ordinal < number; ++mark.ordinal) {
      VARVE_ASSIGN(const auto record, log_.find(position, true));
      if (!record) {
        return number_ahead(number, base_number_ + mark.ordinal, log_.path());
      }
      position = record->next;
    }
    return position;
  }

  PositionReader log_;
  std::uint64_t directories_ = 0;  // of log_, when the next four were set
  std::uint64_t base_number_ = 0;  // of the generation's first frame
  model::Truncations truncations_;
  RecordIndex index_;
  std::size_t loaded_segments_ = 0;
  std::optional<NumberCursor> cursor_;
  std::optional<std::uint64_t> after_damage_;  // an ordinal
  std::span<const Record> ahead_;
  std::size_t taken_ = 0;  // of those
  std::vector<NumberedRecord> found_;
  Leave leave_ = Leave::nothing;  // of the current find_numbers()
};

LogReader::LogReader(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
LogReader::~LogReader() = default;

Result<std::unique_ptr<LogReader>> BareReader::open(io::FileSystem& files, const std::string& path,
                                                    const ReaderOptions& options,
                                                    const EngineCalls* engine) {
  return LogReader::Impl::open(files, path, options, engine);
}

Result<std::unique_ptr<LogReader>> BareReader::open_mapped(io::FileSystem& files, StoreMap map) {
  auto impl = std::make_unique<LogReader::Impl>(
      files, map.path, ReaderOptions{.key_file = "", .durable = true}, nullptr);
  VARVE_TRY(impl->log().use_map(std::move(map)));
  return std::unique_ptr<LogReader>(new LogReader(std::move(impl)));
}

Result<std::unique_ptr<LogReader>> BareReader::open_for_writer(io::FileSystem& files,
                                                               const std::string& path) {
  VARVE_ASSIGN(auto reader, open(files, path, {}));
  reader->impl_->log().serve_writer();
  return reader;
}

Result<RecordNumbers> BareReader::numbers(LogReader& reader) {
  reader.impl_->log().set_wait({});
  return reader.impl_->numbers();
}

Result<std::span<const NumberedRecord>> BareReader::gather(LogReader& reader, std::uint64_t number,
                                                           std::size_t limit,
                                                           std::chrono::milliseconds wait,
                                                           ConsumerBatch& batch) {
  if (limit <= 1) {
    return reader.read_batch(number, limit, wait);
  }
  LogReader::Impl& impl = *reader.impl_;
  impl.log().set_wait(wait);
  VARVE_ASSIGN(const auto records,
               poll_for(wait, [&] { return impl.gather_numbers(number, limit, batch); }));
  return records.value_or(LogReader::Impl::Records());
}

void BareReader::forget_last_read(LogReader& reader) { reader.impl_->forget_last_read(); }

Result<Position> LogReader::first() {
  VARVE_TRY(impl_->log().refresh());
  return impl_->log().position_at(impl_->log().map().start.place);
}

Result<Record> LogReader::read(Position position) {
  impl_->log().set_wait({});
  VARVE_ASSIGN(const auto record, impl_->find(position, false));
  if (!record) {
    return no_record_at(position, impl_->log().path());
  }
  return *record;
}

Result<std::optional<Record>> LogReader::next(Position position, std::chrono::milliseconds wait) {
  impl_->log().set_wait(wait);
  return poll_for(wait, [&] { return impl_->find(position, true); });
}

Result<std::uint64_t> LogReader::first_number() {
  VARVE_TRY(impl_->log().refresh());
  return impl_->log().map().first_number();
}

Result<std::optional<NumberedRecord>> LogReader::read_number(std::uint64_t number,
                                                             std::chrono::milliseconds wait) {
  VARVE_ASSIGN(const auto records, read_batch(number, 1, wait));
  return records.empty() ? std::nullopt : std::optional(records.front());
}

Result<std::span<const NumberedRecord>> LogReader::read_batch(std::uint64_t number,
                                                              std::size_t limit,
                                                              std::chrono::milliseconds wait) {
  if (limit == 0) {
    return fail(ErrorCode::invalid_argument, "limit", "a batch must allow at least one record",
                impl_->log().path());
  }
  impl_->log().set_wait(wait);
  VARVE_ASSIGN(const auto records,
               poll_for(wait, [&] { return impl_->find_numbers(number, limit); }));
  return records.value_or(Impl::Records());
}

Result<std::uint64_t> LogReader::skip_damage(std::uint64_t number) {
  for (auto read = read_number(number); !read; read = read_number(number)) {
    const std::uint64_t next = impl_->number_after_damage().value_or(0);
    if (next <= number) {
      return std::unexpected(std::move(read).error());
    }
    number = next;
  }
  return number;
}

}  // namespace varve::arena
