// SPDX-License-Identifier: MIT OR Apache-2.0
// A Consumer judges its place once, and again whenever the writer has changed its file or the
// generation. It checks that after each read, so a batch always belongs to the history under which
// its place will be saved.
#include "arena/log/consumer.hpp"

#include <algorithm>

#include "arena/codec/generation_name.hpp"
#include "arena/log/bare_reader.hpp"
#include "arena/log/consumer_batch.hpp"
#include "arena/log/consumer_place.hpp"
#include "arena/log/durable.hpp"
#include "arena/log/position.hpp"
#include "base/checksum.hpp"
#include "base/reasons.hpp"
#include "engine/files/pinning_view.hpp"
#include "io/fork.hpp"

namespace varve::arena {

class Consumer::Impl {
 public:
  using Records = std::span<const NumberedRecord>;

  enum class Start : std::uint8_t { first, end };

  Impl(io::FileSystem& files, std::string path, std::string name, Start start)
      : files_(files.anchored()), path_(std::move(path)), name_(std::move(name)), start_(start) {}

  static Result<std::unique_ptr<Consumer>> open(io::FileSystem& files, const std::string& path,
                                                const std::string& name, Start start) {
    auto impl = std::make_unique<Impl>(files, path, name, start);
    VARVE_TRY(impl->consistently([] { return Result<void>(); }));
    return std::unique_ptr<Consumer>(new Consumer(std::move(impl)));
  }

  std::uint64_t place() const { return saved_.number; }

  // Runs `read`, which uses `reader_`, until its result belongs to the place that was judged last.
  template <class Read>
  auto consistently(Read read) -> decltype(read()) {
    VARVE_TRY(require_not_removed());
    for (int attempt = 0; attempt < model::k_max_version_attempts; ++attempt) {
      batch_ = {};
      last_commit_ = {};
      const bool is_fresh = !reader_;
      if (auto loaded = is_fresh ? load() : Result<void>(); !loaded) {
        if ((file_ && is_missing(loaded.error())) || loaded.error().reason == reasons::k_changing) {
          continue;  // a drop has removed the segments meanwhile
        }
        release();
        return std::unexpected(std::move(loaded).error());
      }
      auto result = read();
      // A reader's error may only mean that the place has to be judged again.
      if (result || (is_fresh && result.error().reason != reasons::k_changing)) {
        auto current = is_current();
        if (!current) {
          release();  // the caller gets no batch, and so must not commit one
          return std::unexpected(std::move(current).error());
        }
        if (*current) {
          return result;
        }
      }
      reader_.reset();
    }
    batch_ = {};
    return fail(ErrorCode::locked, reasons::k_changing,
                "the log was replaced while it was read; try again", path_);
  }

  Result<Records> read_batch(std::size_t limit, std::chrono::milliseconds wait) {
    // Drops may replace the generation faster than a long batch can be read.
    constexpr int k_max_full_attempts = 4;
    int attempts = 0;
    VARVE_TRY(consistently([&]() -> Result<void> {
      const bool is_retry =
          offered_ && offered_->first == saved_.number && offered_->limit == limit;
      if (is_retry) {
        VARVE_ASSIGN(batch_, gather(offered_->count, wait));
      } else if (++attempts <= k_max_full_attempts) {
        VARVE_ASSIGN(batch_, gather(limit, wait));
      } else {
        VARVE_ASSIGN(batch_, reader_->read_batch(saved_.number, limit, wait));
      }
      return {};
    }));
    offered_.reset();
    if (!batch_.empty()) {
      offered_ = Offer{saved_.number, limit, batch_.size()};
    }
    return batch_;
  }

  Result<void> commit(std::optional<std::uint64_t> last) {
    VARVE_TRY(Result<void>(last_commit_));  // its failure has discarded the batch
    if (last && (batch_.empty() || *last < batch_.front().number || *last > batch_.back().number)) {
      return fail(ErrorCode::invalid_argument, "commit",
                  "record " + std::to_string(*last) + " is not in the last batch", path_);
    }
    if (batch_.empty()) {
      return {};
    }
    const NumberedRecord& record = last ? batch_[*last - batch_.front().number] : batch_.back();
    if (record.number >= saved_.number) {
      last_commit_ = save(record.number + 1, base::crc32(record.payload));
      if (last_commit_) {
        committed_ = saved_;
        offered_.reset();
      }
    }
    return last_commit_;
  }

  Result<RecordNumbers> skip_damage() {
    VARVE_ASSIGN(const std::uint64_t next,
                 consistently([&] { return reader_->skip_damage(saved_.number); }));
    const RecordNumbers skipped{saved_.number, next};
    VARVE_TRY(next == saved_.number ? Result<void>() : save(next, 0));
    return skipped;
  }

  Result<void> remove() {
    VARVE_TRY(require_not_removed());
    VARVE_ASSIGN(const bool has_name, holds_name());
    if (!has_name) {
      release();
      VARVE_TRY(take_name(PlaceUse::remove));
    }
    VARVE_ASSIGN(const auto arena, files_.open_directory(path_));
    VARVE_TRY(remove_place(*arena, name_));
    is_removed_ = true;
    release();
    return {};
  }

 private:
  // A batch that was returned and not committed.
  struct Offer {
    std::uint64_t first = 0;
    std::size_t limit = 0;
    std::size_t count = 0;
  };

  Result<Records> gather(std::size_t limit, std::chrono::milliseconds wait) {
    return BareReader::gather(*reader_, saved_.number, limit, wait, gathered_);
  }

  Result<void> require_not_removed() const {
    if (is_removed_) {
      return fail(ErrorCode::invalid_argument, "closed", "the consumer was removed", path_);
    }
    return {};
  }
  Result<bool> holds_name() const {
    if (!file_ || locking_process_.inherited()) {
      return false;
    }
    return file_->is_at_path();
  }

  void release() {
    batch_ = {};
    reader_.reset();
    file_.reset();
  }

  // A drop that began before this consumer existed has set no floor. While the numbers are those of
  // the last commit, nothing else can have moved the log's start past it.
  PlaceFile with_own_floor(PlaceFile file, const StoreMap& map) const {
    if (file.is_valid() && file.saved == committed_ && file.fence == fence_ &&
        truncations_of(map.live_name).count() == file.saved->truncations &&
        (keeps_record_numbers(map.live_name) || generation_id(map.live_name) == generation_)) {
      file.fence->floor = UINT64_MAX;
    }
    return file;
  }

  Result<void> take_name(PlaceUse use) {
    file_.reset();
    VARVE_ASSIGN(const StoreMap map, map_bare_log(files_, path_));
    VARVE_TRY(require_bare_log(map));
    SavedPlace initial;
    if (start_ == Start::end && !is_registered(*map.arena, name_)) {
      VARVE_ASSIGN(initial, place_at_end(map));
    }
    VARVE_ASSIGN(file_, lock_place(*map.arena, name_, use, initial));
    locking_process_ = io::ProcessTag();
    start_ = Start::first;  // if the files vanish under this handle, it must not skip to the end
    return {};
  }

  Result<void> load() {
    VARVE_ASSIGN(const bool has_name, holds_name());
    if (!has_name) {
      VARVE_TRY(take_name(PlaceUse::resume));
    }
    const PlaceFile found = read_place(*file_, name_);
    VARVE_ASSIGN(StoreMap map, map_bare_log(files_, path_));
    VARVE_TRY(require_bare_log(map));
    VARVE_ASSIGN(const Place place, judge_place(with_own_floor(found, map), NumberedLog::of(map)));
    generation_ = generation_id(map.live_name);
    fence_ = *found.fence;
    saved_ = *found.saved;
    saved_.truncations = truncations_of(map.live_name).count();
    saved_.fence = fence_.serial;
    if (saved_ != *found.saved || saved_.number != place.number || !found.is_intact) {
      // Both saves are replaced, since the writer's next fence may assume that this one is known.
      VARVE_TRY(make_generation_durable(map));
      VARVE_TRY(save(place.number, place.crc_before));
      VARVE_TRY(save(place.number, place.crc_before));
    }
    VARVE_ASSIGN(reader_, BareReader::open_mapped(files_, std::move(map)));
    return {};
  }

  bool is_in_generation() {
    if (!batch_.empty()) {
      return batch_.front().position.generation == generation_;
    }
    return reader_->first_number().value_or(UINT64_MAX) <= saved_.number &&
           reader_->first().value_or(Position()).generation == generation_;
  }

  Result<bool> is_current() {
    const PlaceFile now = read_place(*file_, name_);
    if (!is_in_generation() || now.saved != saved_ || now.fence != fence_) {
      return false;
    }
    return holds_name();
  }

  Result<void> save(std::uint64_t number, std::uint64_t crc_before) {
    if (locking_process_.inherited()) {
      release();
      return fail(ErrorCode::poisoned, "forked",
                  "this consumer read its batch before the process forked, so only the parent can "
                  "commit it; open the consumer in the process that uses it",
                  path_);
    }
    const SavedPlace next{saved_.saves + 1, number, crc_before, saved_.truncations, saved_.fence};
    auto written = write_place(*file_, next);
    if (written) {
      saved_ = next;
    } else {
      release();  // the handle is poisoned, and the file has either place
    }
    return written;
  }

  io::FileSystem& files_;
  const std::string path_;
  const std::string name_;
  Start start_;  // if the consumer is new
  bool is_removed_ = false;
  std::unique_ptr<io::File> file_;     // locked
  io::ProcessTag locking_process_;     // a child does not inherit `file_`
  std::unique_ptr<LogReader> reader_;  // null until the following members are judged
  std::uint64_t generation_ = 0;
  SavedPlace saved_;
  Fence fence_;
  ConsumerBatch gathered_;  // outlives the reader, which each drop of a segment replaces
  Records batch_;
  std::optional<Offer> offered_;
  Result<void> last_commit_;             // of this batch
  std::optional<SavedPlace> committed_;  // by this handle
};

Consumer::Consumer(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Consumer::~Consumer() = default;

Result<std::unique_ptr<Consumer>> Consumer::open(io::FileSystem& files, const std::string& path,
                                                 const std::string& name) {
  return Impl::open(files, path, name, Impl::Start::first);
}

Result<std::unique_ptr<Consumer>> Consumer::open_at_end(io::FileSystem& files,
                                                        const std::string& path,
                                                        const std::string& name) {
  return Impl::open(files, path, name, Impl::Start::end);
}

Result<std::span<const NumberedRecord>> Consumer::read_batch(std::size_t limit,
                                                             std::chrono::milliseconds wait) {
  // A waiting consumer notices within this time that its place was lowered.
  constexpr std::chrono::milliseconds k_max_wait{100};
  for (;; wait -= k_max_wait) {
    auto batch = impl_->read_batch(limit, std::min(wait, k_max_wait));
    if (!batch || !batch->empty() || wait <= k_max_wait) {
      return batch;
    }
  }
}

Result<void> Consumer::commit(std::optional<std::uint64_t> last) { return impl_->commit(last); }
Result<RecordNumbers> Consumer::skip_damage() { return impl_->skip_damage(); }
std::uint64_t Consumer::place() const { return impl_->place(); }
Result<void> Consumer::remove() { return impl_->remove(); }

}  // namespace varve::arena
