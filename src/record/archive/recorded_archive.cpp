// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/archive/recorded_archive.hpp"

#include <algorithm>
#include <cerrno>
#include <thread>
#include <utility>

#include "base/format.hpp"
#include "base/interrupt.hpp"
#include "io/disk_reserve.hpp"
#include "io/take_after.hpp"
#include "io/unnamed_file.hpp"
#include "jss/codec/names.hpp"
#include "jss/commands/append.hpp"
#include "jss/commands/view.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/note_file.hpp"
#include "jss/read/server_directory.hpp"
#include "jss/write/active_segment.hpp"
#include "jss/write/compaction_note.hpp"
#include "jss/write/merge_blocks.hpp"
#include "jss/write/seq_resumption.hpp"
#include "model/repair_advice.hpp"

namespace varve::serve {

namespace {

constexpr std::chrono::microseconds k_default_seal_age = std::chrono::hours(1);
// A quarter of the format's usual size, because the writer holds a segment's DIDs in memory.
constexpr std::uint64_t k_default_seal_bytes = std::uint64_t{64} << 20;
// A replay is far shorter than this many odd events.
constexpr std::size_t k_max_set_aside_keys = 262'144;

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

Result<void> create_archive_if_missing(io::FileSystem& files, const std::string& path,
                                       const RecordOptions& options) {
  const auto place = jss::open_place(files, path);
  if (place ? !place->is_archive() : path.ends_with(jss::k_name_suffix)) {
    return fail(ErrorCode::invalid_argument, "usage",
                "the archive must be a directory, not a single file", path);
  }
  if (!place && place.error().system_errno != ENOENT) {
    return std::unexpected(place.error());
  }
  if (place) {
    VARVE_ASSIGN(const auto segments, jss::list_segments(*place->directory));
    if (!segments.empty()) {
      return {};
    }
  }
  VARVE_ASSIGN(const auto server_lock, jss::lock_for_new_segments(files, path));
  VARVE_TRY(jss::Writer::create(files, path));
  options.notify(path + ": created a new, empty archive");
  return {};
}

}  // namespace

RecordedArchive::RecordedArchive(RecordWorld& world, std::string path, const RecordOptions& options,
                                 RecordCounters& counters)
    : world_(world),
      path_(std::move(path)),
      options_(options),
      counters_(counters),
      seal_age_us_(in_us(options.seal_age.value_or(
          std::min(k_default_seal_age, options.keep.age.value_or(4 * k_default_seal_age) / 4)))) {}

Result<std::unique_ptr<RecordedArchive>> RecordedArchive::open(RecordWorld& world,
                                                               const std::string& path,
                                                               const RecordOptions& options,
                                                               RecordCounters& counters) {
  std::unique_ptr<RecordedArchive> archive(new RecordedArchive(world, path, options, counters));
  VARVE_TRY(archive->lock());
  VARVE_TRY(archive->read_times());
  archive->announce_retention();
  return archive;
}

Result<void> RecordedArchive::lock() {
  VARVE_TRY(create_archive_if_missing(world_.files, path_, options_));
  VARVE_ASSIGN(jss::StorePlace place, jss::open_place_to_write(world_.files, path_));
  place_ = std::make_shared<const jss::StorePlace>(std::move(place));
  io::Directory& directory = *place_->directory;
  auto made = directory.open_file(k_recorder_lock_name, io::OpenMode::create_exclusive);
  if (made) {
    VARVE_ASSIGN(const std::string segment, last_segment());
    VARVE_TRY(io::take_after(**made, directory, segment, io::MadeFor::writing));
    VARVE_TRY(directory.sync());
  } else if (made.error().system_errno == EEXIST) {
    made = directory.open_file(k_recorder_lock_name, io::OpenMode::read_write);
  }
  VARVE_ASSIGN(lock_, std::move(made));
  auto locked = lock_->lock(io::LockKind::exclusive);
  if (!locked && locked.error().code == ErrorCode::locked) {
    return fail(ErrorCode::locked, "locked", "another process is recording into this archive",
                path_);
  }
  return locked;
}

// Schedules continue from the files' times, so that restarts cannot defer the work.
Result<void> RecordedArchive::read_times() {
  const std::int64_t steady_us = world_.steady_us();
  VARVE_ASSIGN(const auto segments, jss::list_segments(*place_->directory));
  std::int64_t written_us = 0;
  for (const jss::NumberedSegment& segment : segments) {
    written_us = std::max(written_us, segment.identity.modified_ns / 1000);
  }
  clock_ = RetentionClock(written_us, steady_us);
  if (const auto list = place_->directory->identity_of(jss::k_gaps_note_name)) {
    counters_.last_gap_s = whole_seconds(list->modified_ns / 1000);
  }
  const auto compacted = place_->directory->identity_of(jss::k_compaction_note_name);
  const std::int64_t age_us =
      compacted ? world_.environment.now_us() - compacted->modified_ns / 1000 : -1;
  if (options_.compact_every && age_us >= 0) {
    compaction_due_us_ = steady_us + options_.compact_every->count() - age_us;
  }
  return {};
}

Result<void> RecordedArchive::resume() {
  {
    const std::lock_guard lock(mutex_);
    writer_.reset();
    failure_.reset();
    failed_ = has_appended_ = false;
    syncs_ = {};
    set_aside_keys_.reset();
    counters_.recorded = counters_.durable.load();
  }
  const auto recover = [this]() -> Result<void> {
    VARVE_TRY(open_writer());
    counters_.last_seq = writer_->next_seq() - 1;
    for (const WriteReport::Action& action : writer_->opening()) {
      options_.notify(base::format("{}: recovery: {}, {} bytes at offset {} of {}", path_,
                                   action.what, action.length, action.offset, action.file));
    }
    if (counters_.disk_full != 0) {
      remove_all_saved_tails();  // or the failed write would keep its space
    }
    // The age of a resumed segment is that of its first row.
    VARVE_ASSIGN(const auto segments, jss::list_segments(*place_->directory));
    VARVE_ASSIGN(const bool active, jss::last_is_active(*place_->directory, segments));
    if (active && !active_since_us_) {
      const std::string file = place_->directory->path() + "/" + segments.back().name;
      VARVE_ASSIGN(const auto view, jss::format().open(world_.files, file, {}));
      VARVE_ASSIGN(const auto first, scan_marks(*view, {}, 1));
      if (!first.empty()) {
        const std::int64_t age_us = world_.environment.now_us() - first.front().time_us;
        active_since_us_ = world_.steady_us() - std::clamp<std::int64_t>(age_us, 0, seal_age_us_);
      }
    }
    return {};
  };
  VARVE_TRY(guarded(recover));
  VARVE_ASSIGN(const auto last, marks({}, 1, true));
  if (const std::lock_guard lock(mutex_); !last.empty()) {
    clock_.saw_row(last.front().time_us, world_.steady_us());
  }
  return {};
}

std::uint64_t RecordedArchive::seal_bytes() const {
  return options_.seal_bytes.value_or(
      std::min(k_default_seal_bytes, options_.keep.bytes.value_or(UINT64_MAX) / 4));
}

Error RecordedArchive::explain(Error error) const {
  constexpr std::uint64_t k_needed_bytes = std::uint64_t{8} << 20;  // a few blocks and a footer
  return io::explain_full_disk(std::move(error), *place_->directory, k_needed_bytes);
}

// Other writers refuse such a segment. A recorder fetches its rows again, or lists a gap.
Result<void> RecordedArchive::restart_emptied_segment() {
  VARVE_ASSIGN(const auto emptied, jss::emptied_last_segment(*place_));
  if (emptied) {
    VARVE_TRY(jss::ActiveSegment::resume(*place_->directory, *emptied, 1, {}));
    options_.notify(base::format(
        "warning: {}: {} has been emptied, so the recorder resumes before it", path_, *emptied));
  }
  return {};
}

Result<void> RecordedArchive::open_writer() {
  jss::WriterOptions settings;
  settings.threads = options_.threads;
  settings.block_bytes = std::uint64_t{4} << 20;
  settings.rotation_bytes = seal_bytes();
  VARVE_TRY(retry_while_locked([this] { return restart_emptied_segment(); }));
  auto opened =
      retry_while_locked([&] { return jss::Writer::open(world_.files, path_, settings); });
  if (!opened && opened.error().code == ErrorCode::damaged) {
    opened.error().message += "; " + model::repair_advice(path_) + ", and then record again";
  }
  VARVE_ASSIGN(writer_, std::move(opened));
  sealed_by_writer_ = 0;
  return {};
}

Result<std::string> RecordedArchive::last_segment() const {
  VARVE_ASSIGN(auto segments, jss::list_segments(*place_->directory));
  if (segments.empty()) {
    return fail_errno(ENOENT, "open", path_);
  }
  return std::move(segments.back().name);
}

Result<void> RecordedArchive::guarded(const std::function<Result<void>()>& step) {
  const base::Interruptible never(false);
  const std::lock_guard lock(mutex_);
  if (!failure_) {
    try {
      if (Result<void> done = step(); !done) {
        failure_ = std::move(done).error();
      }
    } catch (const std::bad_alloc&) {
      failure_ = fail_errno(ENOMEM, "record", path_).error();
    }
    failed_ = failure_.has_value();
  }
  return failure_ ? Result<void>(std::unexpected(*failure_)) : Result<void>();
}

Result<void> RecordedArchive::append(std::span<const jss::Event> events) {
  if (events.empty()) {
    return {};
  }
  return guarded([&]() -> Result<void> {
    if (!std::exchange(has_appended_, true)) {
      VARVE_TRY(forget_lost_end(std::max(events.front().seq, writer_->next_seq())));
    }
    const std::int64_t steady_us = world_.steady_us();
    const auto awaited = std::ranges::count_if(events, [this](const jss::Event& event) {
      return options_.awaited_collections.contains(event.collection);
    });
    syncs_.appended(steady_us, static_cast<std::size_t>(awaited));
    active_since_us_ = active_since_us_.value_or(steady_us);
    for (const jss::Event& event : events) {
      VARVE_TRY(writer_->append(event));
    }
    counters_.recorded += events.size();
    counters_.last_seq = writer_->next_seq() - 1;
    counters_.last_time_us = clamped_time(events.back().witnessed_at);
    clock_.saw_row(counters_.last_time_us, steady_us);
    return do_due_work();
  });
}

Result<void> RecordedArchive::set_aside(std::vector<jss::RejectedMessage>& messages,
                                        bool is_replay) {
  const auto remember = [this](std::string_view line) {
    if (set_aside_keys_->size() == k_max_set_aside_keys) {
      set_aside_keys_->clear();
    }
    return set_aside_keys_->insert(jss::set_aside_key(line)).second;
  };
  const auto save = [&]() -> Result<void> {
    if (!set_aside_keys_) {
      set_aside_keys_.emplace();
      VARVE_TRY(jss::read_set_aside(*place_->directory, [&](std::string_view line) {
        remember(line);
        return Result<void>();
      }));
    }
    std::erase_if(messages, [&](const jss::RejectedMessage& one) { return !remember(one.line); });
    if (is_replay && options_.compact_every && !messages.empty()) {
      (void)jss::drop_superseded(world_.files, path_, messages);  // or the next compaction does it
    }
    if (messages.empty()) {
      return {};
    }
    std::string lines;
    for (const jss::RejectedMessage& message : messages) {
      lines.append(message.line).push_back('\n');
    }
    VARVE_ASSIGN(const std::string segment, last_segment());
    return jss::append_set_aside(*place_->directory, lines, segment);
  };
  return guarded(save);
}

Result<void> RecordedArchive::write_after_rows(
    const std::function<Result<void>(const std::string& segment)>& write) {
  return guarded([&]() -> Result<void> {
    VARVE_TRY(sync());
    VARVE_ASSIGN(const std::string segment, last_segment());
    return write(segment);
  });
}

Result<void> RecordedArchive::record_gap(const model::Gap& gap) {
  return write_after_rows([&](const std::string& segment) {
    counters_.last_gap_s = whole_seconds(world_.environment.now_us());
    return jss::record_gap(*place_->directory, gap, segment);
  });
}

Result<void> RecordedArchive::mark_refetched(const std::vector<std::string>& ids) {
  std::map<std::string, model::Gap::State> states;
  for (const std::string& id : ids) {
    states[id] = model::Gap::State::refetched;
  }
  return write_after_rows([&](const std::string&) {
    return jss::set_gap_states(*place_->directory, states, counters_.last_seq);
  });
}

Result<void> RecordedArchive::reopen_lost_refetches() {
  const auto reopen = [this](model::Gap& gap) {
    if (gap.refetched_seq > counters_.last_seq) {
      gap.state = model::Gap::State::open;
    }
    return true;
  };
  return write_after_rows([&](const std::string& segment) {
    return jss::revise_gaps(*place_->directory, reopen, segment);
  });
}

Result<std::vector<model::Gap>> RecordedArchive::gaps() {
  const std::lock_guard lock(mutex_);
  return jss::read_gaps(*place_->directory);
}

Result<std::unique_ptr<jss::Archive>> RecordedArchive::list() const {
  return jss::Archive::list(world_.files, place_, nullptr);
}

jss::MaxTable RecordedArchive::make_table() const {
  constexpr std::size_t k_slots_per_window_row = 16;  // four windows, and three keys per row
  return {*place_->directory, k_slots_per_window_row * options_.window_rows};
}

Result<std::unique_ptr<io::File>> RecordedArchive::make_scratch_file() const {
  return io::create_unnamed(world_.files, place_->directory->path());
}

std::optional<std::uint64_t> RecordedArchive::free_disk_bytes() const {
  return io::free_bytes(*place_->directory);
}

Result<void> RecordedArchive::maintain() {
  return guarded([this] { return writer_ ? do_due_work() : Result<void>(); });
}

std::optional<std::chrono::microseconds> RecordedArchive::time_to_early_sync() {
  if (options_.awaited_collections.empty()) {
    return std::nullopt;
  }
  const std::lock_guard lock(mutex_);
  if (!syncs_.is_early()) {
    return std::nullopt;
  }
  return std::chrono::microseconds(
      std::max<std::int64_t>(syncs_.due_us().value_or(0) - world_.steady_us(), 0));
}

Result<void> RecordedArchive::make_durable() {
  return guarded([this] { return sync(); });
}

Result<void> RecordedArchive::close() {
  return guarded([this]() -> Result<void> {
    VARVE_TRY(sync());
    VARVE_TRY(do_due_work());
    return std::exchange(writer_, nullptr)->close();
  });
}

// A run that is refused at once changes nothing, but one whose sources are down is maintained.
bool RecordedArchive::may_maintain() const {
  return counters_.recorded != 0 || counters_.state == RecordState::live || counters_.retries != 0;
}

Result<void> RecordedArchive::do_due_work() {
  const std::int64_t steady_us = world_.steady_us();
  if (const auto due_us = syncs_.due_us(); due_us && steady_us >= *due_us) {
    VARVE_TRY(sync());
  }
  if (const std::size_t sealed = writer_->sealed_segments().size(); sealed != sealed_by_writer_) {
    counters_.segments_sealed += sealed - std::exchange(sealed_by_writer_, sealed);
    active_since_us_ = steady_us;
    retention_due_us_ = 0;
  }
  if (!may_maintain()) {
    return {};
  }
  if (active_since_us_ && steady_us - *active_since_us_ >= seal_age_us_) {
    VARVE_TRY(seal());
  }
  if (!options_.keep.empty() && steady_us >= retention_due_us_) {
    remove_expired(options_.keep, Urgency::routine);
  }
  return {};
}

Result<void> RecordedArchive::sync() {
  if (syncs_.due_us()) {
    const bool is_early = syncs_.is_early();
    // Only an early sync depends on the time of the last one.
    const std::int64_t began_us = options_.awaited_collections.empty() ? 0 : world_.steady_us();
    VARVE_TRY(writer_->sync());
    syncs_.synced(began_us);
    counters_.durable = counters_.recorded.load();
    counters_.disk_full = 0;
    if (is_early && options_.synced_early) {
      options_.synced_early();
    }
  }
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
               retry_while_locked([&] { return jss::seal_store(world_.files, path_, request); }));
  counters_.segments_sealed += report.actions.empty() ? 0 : 1;
  VARVE_ASSIGN(const auto segments, jss::list_segments(*place_->directory));
  VARVE_ASSIGN(const bool active, jss::last_is_active(*place_->directory, segments));
  if (const auto name = segments.empty() || active
                            ? std::nullopt
                            : jss::segment_name(segments.back().number + 1)) {
    VARVE_TRY(jss::ActiveSegment::create(*place_->directory, *name));
  }
  VARVE_TRY(open_writer());
  if (writer_->next_seq() < next_seq) {
    return fail(ErrorCode::damaged, "rows-lost",
                "the archive has lost its newest rows during this run; check the disk", path_);
  }
  if (writer_->next_seq() != next_seq) {
    return fail(ErrorCode::locked, "locked", "another writer changed the archive", path_);
  }
  active_since_us_.reset();
  retention_due_us_ = 0;
  return {};
}

Result<jss::RecordNote> RecordedArchive::note() {
  const std::lock_guard lock(mutex_);
  return jss::read_record_note(*place_->directory);
}

Result<void> RecordedArchive::set_note(const jss::RecordNote& note) {
  return write_after_rows([&](const std::string& segment) {
    return jss::write_record_note(*place_->directory, note, segment);
  });
}

Result<std::string> RecordedArchive::read_file(std::string_view name) {
  constexpr std::uint64_t k_max_bytes = std::uint64_t{512} << 20;
  const std::lock_guard lock(mutex_);
  return jss::read_note_file(*place_->directory, name, k_max_bytes);
}

Result<void> RecordedArchive::write_file(std::string_view name, std::string_view text) {
  return write_after_rows([&](const std::string& segment) {
    return jss::write_note_file(*place_->directory, name, text, segment);
  });
}

Result<std::unique_ptr<StoreView>> RecordedArchive::open_view() {
  VARVE_TRY(make_durable());
  return jss::format().open(world_.files, path_, {});
}

Result<void> RecordedArchive::read(const Predicate& predicate, const jss::EventVisitor& visit) {
  VARVE_ASSIGN(const auto rows, open_view());
  return scan_readable(*rows, predicate, UINT64_MAX, false, visit);
}

Result<void> RecordedArchive::scan(const Predicate& predicate, std::uint64_t limit, bool reverse,
                                   const std::function<void(const jss::Event&)>& visit) {
  VARVE_TRY(make_durable());
  // The lock keeps retention away. A read that a compaction disturbs is no failure of the archive.
  const std::lock_guard lock(mutex_);
  VARVE_ASSIGN(const auto view, jss::format().open(world_.files, path_, {}));
  return scan_readable(*view, predicate, limit, reverse, [&](std::span<const jss::Event> events) {
    std::ranges::for_each(events, std::cref(visit));
    return true;
  });
}

Result<std::vector<RowMark>> RecordedArchive::marks(const Predicate& predicate, std::uint64_t limit,
                                                    bool reverse) {
  std::vector<RowMark> found;
  VARVE_TRY(scan(predicate, limit, reverse,
                 [&](const jss::Event& event) { found.push_back(RowMark::of(event)); }));
  return found;
}

void RecordedArchive::saw_server_time(std::int64_t time_us) {
  const std::lock_guard lock(mutex_);
  clock_.saw_server_time(time_us, world_.environment.now_us(), world_.steady_us());
}

std::int64_t RecordedArchive::latest_plausible_us() {
  const std::lock_guard lock(mutex_);
  const std::int64_t local_us = world_.environment.now_us();
  return std::max(local_us, clock_.now_us(local_us, world_.steady_us())) + options_.rewind.count();
}

}  // namespace varve::serve
