// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/record/recorded_archive.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <thread>
#include <utility>

#include "io/take_after.hpp"
#include "jss/codec/names.hpp"
#include "jss/commands/append.hpp"
#include "jss/commands/view.hpp"
#include "jss/write/active_segment.hpp"
#include "jss/write/merge_blocks.hpp"
#include "jss/write/seq_resumption.hpp"
#include "remote/record/retention.hpp"

namespace varve::serve {

namespace {

constexpr std::string_view k_recorder_lock_name = "varve-record.lock";
// Half of the promised second; the rest is for the caller's interval and the sync itself.
constexpr std::chrono::milliseconds k_sync_delay{500};
constexpr std::chrono::microseconds k_default_seal_age = std::chrono::hours(1);
// A quarter of the format's usual size, because the writer holds a segment's DIDs in memory.
constexpr std::uint64_t k_default_seal_bytes = std::uint64_t{64} << 20;
constexpr std::chrono::microseconds k_retention_interval = std::chrono::seconds(10);

// `compact` locks the active segment briefly whenever no writer has it.
template <class Call>
auto retry_while_locked(Call call) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(5);
  auto result = call();
  while (!result && result.error().code == ErrorCode::locked &&
         std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
    result = call();
  }
  return result;
}

Result<void> create_archive_if_missing(io::FileSystem& files, const std::string& path) {
  const auto place = jss::open_place(files, path);
  if (place ? !place->is_archive() : path.ends_with(jss::k_name_suffix)) {
    return fail(ErrorCode::invalid_argument, "usage",
                "the archive must be a directory, not a single file", path);
  }
  if (!place && place.error().system_errno != ENOENT) {
    return std::unexpected(place.error());
  }
  if (!place) {
    return jss::Writer::create(files, path);
  }
  VARVE_ASSIGN(const auto segments, jss::list_segments(*place->directory));
  return segments.empty() ? jss::Writer::create(files, path) : Result<void>();
}

}  // namespace

RecordedArchive::RecordedArchive(io::FileSystem& files, io::Environment& environment,
                                 std::string path, const RecordOptions& options,
                                 RecordCounters& counters)
    : files_(files),
      environment_(environment),
      path_(std::move(path)),
      options_(options),
      counters_(counters),
      seal_age_(options.seal_age.value_or(
          std::min(k_default_seal_age, options.keep.age.value_or(4 * k_default_seal_age) / 4))) {}

Result<std::unique_ptr<RecordedArchive>> RecordedArchive::open(io::FileSystem& files,
                                                               io::Environment& environment,
                                                               const std::string& path,
                                                               const RecordOptions& options,
                                                               RecordCounters& counters) {
  std::unique_ptr<RecordedArchive> archive(
      new RecordedArchive(files, environment, path, options, counters));
  VARVE_TRY(archive->start());
  return archive;
}

Result<void> RecordedArchive::start() {
  VARVE_TRY(create_archive_if_missing(files_, path_));
  VARVE_ASSIGN(place_, jss::open_place_to_write(files_, path_));
  VARVE_ASSIGN(lock_, open_side_file(k_recorder_lock_name));
  if (auto locked = lock_->lock(io::LockKind::exclusive); !locked) {
    return locked.error().code != ErrorCode::locked
               ? locked
               : fail(ErrorCode::locked, "locked", "another process is recording into this archive",
                      path_);
  }
  VARVE_TRY(open_writer());
  counters_.last_seq = writer_->next_seq() - 1;
  for (const WriteReport::Action& action : writer_->opening()) {
    options_.notify(fmt::format("{}: recovery: {}, {} bytes at offset {} of {}", path_, action.what,
                                action.length, action.offset, action.file));
  }
  // The age of a resumed segment is that of its first row, so that restarts cannot defer a seal.
  VARVE_ASSIGN(const auto segments, jss::list_segments(*place_.directory));
  VARVE_ASSIGN(const bool active, jss::last_is_active(*place_.directory, segments));
  if (active) {
    VARVE_ASSIGN(
        const auto view,
        jss::format().open(files_, place_.directory->path() + "/" + segments.back().name, {}));
    VARVE_ASSIGN(const auto first, scan_marks(*view, {}, 1));
    if (!first.empty()) {
      const std::int64_t now_us = environment_.now_us();
      active_since_us_ = std::clamp(first.front().witnessed_at, now_us - seal_age_.count(), now_us);
    }
  }
  return {};
}

Result<void> RecordedArchive::open_writer() {
  jss::WriterOptions settings;
  settings.threads = options_.threads;
  settings.block_bytes = std::uint64_t{4} << 20;
  settings.rotation_bytes = options_.seal_bytes.value_or(
      std::min(k_default_seal_bytes, options_.keep.bytes.value_or(UINT64_MAX) / 4));
  VARVE_ASSIGN(writer_,
               retry_while_locked([&] { return jss::Writer::open(files_, path_, settings); }));
  sealed_by_writer_ = 0;
  return {};
}

Result<std::string> RecordedArchive::last_segment() const {
  VARVE_ASSIGN(auto segments, jss::list_segments(*place_.directory));
  if (segments.empty()) {
    return fail_errno(ENOENT, "open", path_);
  }
  return std::move(segments.back().name);
}

Result<std::unique_ptr<io::File>> RecordedArchive::open_side_file(std::string_view name) {
  auto made = place_.directory->open_file(name, io::OpenMode::create_exclusive);
  if (!made) {
    return made.error().system_errno == EEXIST
               ? place_.directory->open_file(name, io::OpenMode::read_write)
               : std::move(made);
  }
  VARVE_ASSIGN(const std::string segment, last_segment());
  VARVE_TRY(io::take_after(**made, *place_.directory, segment, io::MadeFor::writing));
  VARVE_TRY(place_.directory->sync());
  return made;
}

template <class Step>
Result<void> RecordedArchive::guarded(Step step) {
  const std::lock_guard lock(mutex_);
  if (!failure_) {
    if (Result<void> done = step(); !done) {
      failure_ = std::move(done).error();
      failed_ = true;
    }
  }
  return failure_ ? Result<void>(std::unexpected(*failure_)) : Result<void>();
}

Result<void> RecordedArchive::append(std::span<const jss::Event> events) {
  if (events.empty()) {
    return {};
  }
  return guarded([&]() -> Result<void> {
    unsynced_since_ = unsynced_since_.value_or(Clock::now());
    active_since_us_ = active_since_us_.value_or(environment_.now_us());
    for (const jss::Event& event : events) {
      VARVE_TRY(writer_->append(event));
    }
    counters_.recorded += events.size();
    counters_.last_seq = writer_->next_seq() - 1;
    counters_.last_time_us = events.back().witnessed_at;
    return do_due_work();
  });
}

Result<void> RecordedArchive::reject(std::string_view message) {
  return guarded([&]() -> Result<void> {
    std::string line(message);
    std::ranges::replace(line, '\n', ' ');
    line += '\n';
    VARVE_ASSIGN(const auto file, open_side_file(k_rejected_file));
    VARVE_ASSIGN(const io::FileIdentity identity, file->identity());
    // A crash may have left an incomplete last line.
    std::array last{std::byte{'\n'}};
    if (identity.size_bytes != 0) {
      VARVE_TRY(file->read_at(last, identity.size_bytes - 1));
    }
    line.insert(0, last[0] == std::byte{'\n'} ? "" : "\n");
    VARVE_TRY(file->write_at(base::as_bytes(line), identity.size_bytes));
    VARVE_TRY(file->data_sync());
    ++counters_.rejected;
    return {};
  });
}

Result<void> RecordedArchive::maintain() {
  return guarded([this] { return do_due_work(); });
}

Result<void> RecordedArchive::close() {
  return guarded([this]() -> Result<void> {
    VARVE_TRY(sync());
    VARVE_TRY(do_due_work());
    return writer_->close();
  });
}

Result<void> RecordedArchive::do_due_work() {
  if (unsynced_since_ && Clock::now() - *unsynced_since_ >= k_sync_delay) {
    VARVE_TRY(sync());
  }
  if (const std::size_t sealed = writer_->sealed_segments().size(); sealed != sealed_by_writer_) {
    counters_.segments_sealed += sealed - std::exchange(sealed_by_writer_, sealed);
    active_since_us_ = environment_.now_us();
    retention_due_ = {};
  }
  // Only a run that has reached its source seals or removes, so a refused one changes nothing.
  if (counters_.recorded == 0 && counters_.state != RecordState::live) {
    return {};
  }
  if (active_since_us_ && environment_.now_us() - *active_since_us_ >= seal_age_.count()) {
    VARVE_TRY(seal());
  }
  if ((options_.keep.age || options_.keep.bytes) && Clock::now() >= retention_due_) {
    remove_expired();
  }
  return {};
}

Result<void> RecordedArchive::sync() {
  VARVE_TRY(writer_->sync());
  unsynced_since_.reset();
  counters_.durable = counters_.recorded.load();
  return {};
}

// Writer::seal() would keep the tiny blocks of a slow feed, so the segment is sealed as `compact`
// does it. The next one is created at once, because its lock keeps other writers out.
Result<void> RecordedArchive::seal() {
  VARVE_TRY(sync());
  counters_.segments_sealed += writer_->sealed_segments().size() - sealed_by_writer_;
  const std::uint64_t next_seq = writer_->next_seq();
  VARVE_TRY(writer_->close());
  writer_.reset();
  WriteRequest request;
  request.threads = options_.threads;
  request.options[jss::k_merge_blocks_option] = "active";
  VARVE_ASSIGN(const WriteReport report,
               retry_while_locked([&] { return jss::seal_store(files_, path_, request); }));
  counters_.segments_sealed += report.actions.empty() ? 0 : 1;
  VARVE_ASSIGN(const auto segments, jss::list_segments(*place_.directory));
  VARVE_ASSIGN(const bool active, jss::last_is_active(*place_.directory, segments));
  if (const auto name = segments.empty() || active
                            ? std::nullopt
                            : jss::segment_name(segments.back().number + 1)) {
    VARVE_TRY(jss::ActiveSegment::create(*place_.directory, *name));
  }
  VARVE_TRY(open_writer());
  if (writer_->next_seq() != next_seq) {
    return fail(ErrorCode::locked, "locked", "another writer changed the archive", path_);
  }
  active_since_us_.reset();
  retention_due_ = {};
  return {};
}

// A segment that cannot be removed is no reason to stop recording.
void RecordedArchive::remove_expired() {
  retention_due_ = Clock::now() + std::min(k_retention_interval, seal_age_);
  const auto removed = apply_retention(*place_.directory, options_.keep, environment_.now_us());
  counters_.segments_removed += removed.value_or(0);
  const std::string problem = removed ? std::string() : removed.error().text();
  if (std::exchange(retention_problem_, problem) != problem && !removed) {
    options_.notify("warning: retention failed: " + problem);
  }
}

Result<RecordNote> RecordedArchive::note() {
  const std::lock_guard lock(mutex_);
  return read_record_note(*place_.directory);
}

Result<void> RecordedArchive::set_note(const RecordNote& note) {
  return guarded([&]() -> Result<void> {
    VARVE_ASSIGN(const std::string segment, last_segment());
    return write_record_note(*place_.directory, note, segment);
  });
}

Result<std::vector<RowMark>> RecordedArchive::marks(const Predicate& predicate, std::uint64_t limit,
                                                    bool reverse) {
  std::vector<RowMark> found;
  const auto scan = [&]() -> Result<void> {
    VARVE_TRY(sync());
    VARVE_ASSIGN(const auto view, jss::format().open(files_, path_, {}));
    VARVE_ASSIGN(found, scan_marks(*view, predicate, limit, reverse));
    return {};
  };
  VARVE_TRY(guarded(scan));
  return found;
}

}  // namespace varve::serve
