// SPDX-License-Identifier: MIT OR Apache-2.0
// The local side of a recording: appends rows, syncs them on time, seals, compacts and applies
// retention.
#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <unordered_set>
#include <vector>

#include "jss/commands/set_aside.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/state/max_table.hpp"
#include "jss/write/record_note.hpp"
#include "model/log_extent.hpp"
#include "record/archive/retention.hpp"
#include "record/archive/sync_schedule.hpp"
#include "record/archive/takedown_watch.hpp"
#include "record/record_world.hpp"
#include "record/stream/row_mark.hpp"
#include "varve/jss.hpp"

namespace varve::serve {

inline constexpr std::string_view k_recorder_lock_name = "varve-record.lock";

// Thread-safe. After a call that writes has failed, all later ones return that error until
// resume().
class RecordedArchive {
 public:
  // Creates the archive if needed, and locks it. The arguments outlive the object.
  static Result<std::unique_ptr<RecordedArchive>> open(RecordWorld& world, const std::string& path,
                                                       const RecordOptions& options,
                                                       RecordCounters& counters);
  // Recovers the archive and opens its writer. It must be called first, and after a failure. Rows
  // that were not durable may then be gone.
  Result<void> resume();
  // Applies retention, even after a failure, and returns whether that removed a segment.
  bool free_space();
  // Adds to an out-of-space error how much to free.
  Error explain(Error error) const;

  // Seqs must ascend.
  Result<void> append(std::span<const jss::Event> events);
  // Durably saves the messages that cannot become rows, and leaves only the new ones in `messages`.
  // A replay also repeats those that a compaction has removed.
  Result<void> set_aside(std::vector<jss::RejectedMessage>& messages, bool is_replay);
  Result<void> record_gap(const model::Gap& gap);
  // Marks the gaps that have these ids, once all rows are durable.
  Result<void> mark_refetched(const std::vector<std::string>& ids);
  // Opens the gaps again whose refetch ended after the archive's last seq. Later rows hide that, so
  // call it before the first append.
  Result<void> reopen_lost_refetches();
  Result<std::vector<model::Gap>> gaps();
  // The segments as they are now, and a view of all rows that were appended.
  Result<std::unique_ptr<jss::Archive>> list() const;
  Result<std::unique_ptr<StoreView>> open_view();
  // Syncs, seals and removes whatever is due. Rows are durable within a second if this is called
  // several times per second.
  Result<void> maintain();
  // How soon maintain() has an early sync to make, if any.
  std::optional<std::chrono::microseconds> time_to_early_sync();
  // Completes a removal that maintain() has begun to prepare.
  void finish_retention();
  // Gives `append` the takedowns that keep segments from being removed, if there are any
  // (takedown_watch.hpp). Only the thread that appends may call it, so no newer status intervenes.
  Result<void> repeat_takedowns(
      const std::function<Result<void>(std::span<const jss::Event>)>& append);
  // Runs a compaction if one is due. Only one thread may call it; the other calls do not wait.
  // It ends early once `stop` is set.
  void compact_if_due(const std::atomic<bool>& stop);
  // Indexes the segments that were sealed since the last call. It belongs to the thread of
  // compact_if_due(), so that their memory does not add up.
  void index_if_due();
  Result<void> make_durable();
  Result<void> close();
  bool failed() const { return failed_; }

  Result<jss::RecordNote> note();
  // Makes all rows durable first.
  Result<void> set_note(const jss::RecordNote& note);
  // Both read all rows that were appended, and skip damaged ones. `visit` may not call this object.
  Result<void> scan(const Predicate& predicate, std::uint64_t limit, bool reverse,
                    const std::function<void(const jss::Event&)>& visit);
  Result<std::vector<RowMark>> marks(const Predicate& predicate, std::uint64_t limit, bool reverse);

  // Reads a snapshot in log order, and delays no other call.
  Result<void> read(const Predicate& predicate, const jss::EventVisitor& visit);
  // Another small file next to the segments. Writing makes all rows durable first.
  Result<std::string> read_file(std::string_view name);
  Result<void> write_file(std::string_view name, std::string_view text);

  // Its scratch files lie in the archive, which may be all that a service can write to.
  jss::MaxTable make_table() const;
  Result<std::unique_ptr<io::File>> make_scratch_file() const;
  std::optional<std::uint64_t> free_disk_bytes() const;  // nullopt if that is unknown

  void saw_server_time(std::int64_t time_us);
  // A later time of an event is false.
  std::int64_t latest_plausible_us();

 private:
  RecordedArchive(RecordWorld& world, std::string path, const RecordOptions& options,
                  RecordCounters& counters);
  Result<void> guarded(const std::function<Result<void>()>& step);
  // Makes all rows durable, and then writes a file that takes the permissions of `segment`.
  Result<void> write_after_rows(
      const std::function<Result<void>(const std::string& segment)>& write);
  Result<void> lock();
  Result<void> restart_emptied_segment();
  Result<void> open_writer();
  Result<void> read_times();
  Result<void> forget_lost_end(std::uint64_t next_seq);
  void announce_retention();
  Result<std::string> last_segment() const;
  Result<void> do_due_work();
  bool may_maintain() const;
  Result<void> sync();
  Result<void> seal();
  enum class Urgency : std::uint8_t {
    routine,  // other calls must not wait long
    last_chance,
    full_disk,  // nothing can be appended first
  };
  std::uint64_t remove_expired(const Retention& keep, Urgency urgency);
  Result<bool> watch_takedowns(std::uint64_t last_seq, std::uint64_t max_bytes);
  Result<bool> may_remove(std::uint64_t last_seq, Urgency urgency);
  void remove_all_saved_tails();
  std::uint64_t seal_bytes() const;
  bool postpones_compaction(std::int64_t steady_us);
  Result<void> compact();
  void report_problem(std::string& last, const char* work, const Error* error);

  RecordWorld& world_;
  std::string path_;
  const RecordOptions& options_;
  RecordCounters& counters_;
  std::int64_t seal_age_us_;
  std::shared_ptr<const jss::StorePlace> place_;
  std::unique_ptr<io::File> lock_;  // against a second recorder, also between two segments
  std::atomic<bool> failed_ = false;
  std::atomic<bool> has_endangered_takedowns_ = false;

  // Only compact_if_due() and index_if_due() use these. Times of this class are steady ones.
  std::int64_t compaction_due_us_ = 0;
  std::optional<std::int64_t> postponed_since_us_;
  std::string compaction_problem_;  // the one that was reported last
  std::int64_t index_due_us_ = 0;
  std::uint64_t sealed_when_indexed_ = 0;
  std::string index_problem_;

  std::mutex mutex_;  // guards all that follows
  std::optional<Error> failure_;
  std::unique_ptr<jss::Writer> writer_;  // null before resume() and after close()
  std::size_t sealed_by_writer_ = 0;
  bool has_appended_ = false;
  SyncSchedule syncs_;
  std::optional<std::int64_t> active_since_us_;  // when the active segment got its first row
  std::unique_ptr<jss::Archive> snapshot_;  // of the last retention; spares the next one its reads
  RetentionClock clock_{0, 0};
  TakedownWatch takedowns_;
  bool awaits_takedowns_ = false;  // segments are due, and `takedowns_` has more to read
  bool clock_is_off_ = false;
  std::int64_t retention_due_us_ = 0;
  std::int64_t set_aside_due_us_ = 0;
  std::string retention_problem_;
  std::optional<std::unordered_set<std::uint64_t>> set_aside_keys_;  // read on first use
};

}  // namespace varve::serve
