// SPDX-License-Identifier: MIT OR Apache-2.0
// The inside of varve::arena::Journal: the lock, the map, the end of the log and the queue in front
// of it.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "arena/log/own_reader.hpp"
#include "arena/payload/payload.hpp"
#include "arena/read/store_map.hpp"
#include "arena/write/log_writer.hpp"
#include "arena/write/store_lock.hpp"
#include "arena/write/write_back.hpp"
#include "base/mutex.hpp"
#include "io/group_commit.hpp"
#include "io/writer_guard.hpp"
#include "varve/arena.hpp"

namespace varve::arena {

// As Journal::open, with segments of another geometry: for tests.
Result<std::unique_ptr<Journal>> open_journal(io::FileSystem& files, const std::string& path,
                                              const JournalOptions& options,
                                              const std::optional<Geometry>& geometry);

// Why the format refuses to open a store for writing, if it does: what the map found, or a manifest
// that was lost (section 1.2).
std::optional<Error> refusal_to_write(const StoreMap& map);
// Whether a store without any segment is one that was just made, and may get its first.
Result<void> may_begin(const StoreMap& map);

// Adds a warning if a log that ends at `end` has lost durable records.
void warn_of_durable_loss(const StoreMap& map, LogPlace end, WriteReport& report);
// The update of committed_end that opening makes if the log ends at `end`, if any.
std::optional<WriteReport::Action> committed_end_update(const StoreMap& map, LogPlace end);

// The warning of opening, or "".
std::string warning_of(const OpeningReport& opening);

// The records that a drop or a truncation keeps.
struct Trim {
  std::uint64_t first_number = 0;
  LogPlace from;
  std::optional<LogPlace> to;  // unset: up to the end, with what is appended meanwhile
  std::optional<std::uint64_t> end_number = {};  // the number of the record at `to`
  RecordMark start = {};  // if it is past `from`, the records before it are dropped lazily
};

// Adds what JournalOptions::standalone implies, if it is set or the log has stored it.
JournalOptions with_stored_choice(JournalOptions options, const StoreMap& map);
// What opening with these options writes back. It decides `walk.threads`.
Result<WriteBackPlan> plan_opening(const StoreMap& map, const JournalOptions& options,
                                   WalkOptions walk);
// Precedes the write-back: keeps consumers from skipping the records that get the freed numbers.
Result<std::vector<WriteReport::Action>> fence_consumers(const StoreMap& map,
                                                         const WriteBackPlan& plan, bool dry_run);

// Whether the engine's caches may describe records that the log lacks after this recovery.
bool outdates_caches(const StoreMap& map, const WriteBackPlan& plan, Consent consent);
// Removes the engine's caches. A bare arena has none, whatever lies in its directory.
Result<std::vector<WriteReport::Action>> remove_caches(const StoreMap& map, bool dry_run);

class Journal::Impl {
 public:
  // The number that a caller's first record gets, if the records are counted.
  struct FirstNumber {
    std::optional<std::uint64_t> expected;  // with any other, none of its records is appended
    std::optional<std::uint64_t> actual = {};

    bool is_unexpected() const { return expected && actual != expected; }
  };
  // What one caller brings to the queue.
  struct Item {
    FrameBatch& frames;
    bool durable = false;
    bool is_atomic = false;
    FirstNumber* first = nullptr;
    std::span<const base::ByteSpan> payloads = {};  // for `own_reader`; may be empty
    std::span<Position> positions = {};             // one for each frame, or none
    std::uint32_t seq = 0;                          // of the first frame
    // Why none of its frames was written. That leaves the journal usable.
    std::shared_ptr<const Error> refusal = {};
  };

  // `engine_calls` may be null if the caller has checked that the log is bare.
  Impl(io::FileSystem& file_system, std::string store_path, const JournalOptions& journal_options,
       const std::optional<Geometry>& other_geometry,
       const EngineCalls* engine_calls = &k_engine_calls);
  ~Impl();
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  static std::unique_ptr<Journal> journal_of(std::unique_ptr<Impl> impl) {
    return std::unique_ptr<Journal>(new Journal(std::move(impl)));
  }

  static Impl& of(Journal& journal) { return *journal.impl_; }

  Result<void> open();
  // Sets `own_reader`. Call it after open(), before the journal is shared. Appends must not be
  // buffered.
  void read_own_records();
  Result<void> check_payload(base::ByteSpan payload) const;
  // Checks a payload, encrypts it if the store has a master key, and adds its frame to `frames`.
  Result<void> make_frame(base::ByteSpan payload, FrameBatch& frames) const;
  Result<Appended> append(base::ByteSpan payload);
  // In a standalone log, all or nothing. `first` must be null unless `counted` is set.
  Result<std::vector<Position>> append_all(std::span<const base::ByteSpan> payloads, bool durable,
                                           FirstNumber* first = nullptr);
  // Appends any number of frames from make_frame(). A crash may keep only the first ones.
  Result<void> append_frames(FrameBatch& frames, bool durable);
  // As Journal::append_numbered(). If the first record would not get the number `expected`, it
  // appends nothing and fails with "unexpected-number", which does not poison the journal.
  Result<std::uint64_t> append_numbered(std::span<const base::ByteSpan> payload_list,
                                        Durability durability,
                                        std::optional<std::uint64_t> expected);
  Result<RecordNumbers> numbers();
  // Removes this record and all later ones. `number` may be that of the next record.
  Result<void> truncate_from(std::uint64_t number);
  Result<void> flush();
  Result<void> sync();
  Result<void> close();
  Result<CompactionReport> compact(LiveStateSource& source);
  // Takes compaction_mutex, or fails if a compaction, drop or truncation is running.
  Result<std::unique_lock<std::mutex>> begin_compaction();
  // Replaces the log by these of its records. The caller holds compaction_mutex.
  Result<void> copy_records(const Trim& trim);
  std::unexpected<Error> uncountable(const RecordMark& at) const;

  JournalEnd end_locked() const VARVE_REQUIRES(tail_mutex);
  // Precedes every change to the records of the log; only the first call does anything.
  Result<void> invalidate_caches() VARVE_REQUIRES(tail_mutex);
  void set_generation(std::string name, std::shared_ptr<const io::Directory> directory,
                      RecordIndex index) VARVE_REQUIRES(tail_mutex);
  // Follows every change of the records: shows them to `own_reader`, once they are counted.
  void publish() VARVE_REQUIRES(tail_mutex);
  // Sets `dead`.
  void stop() VARVE_REQUIRES(tail_mutex);
  Result<std::unique_ptr<io::Directory>> open_generation() const VARVE_REQUIRES(tail_mutex);
  Result<void> count_records() VARVE_REQUIRES(tail_mutex);  // sets `records`
  void save_counts(const RecordIndex::Counts& counts) const;
  void save_live_counts() const VARVE_REQUIRES(tail_mutex);
  // Notes where this generation, or the one about to be published, starts. Returns the next value
  // of `start`.
  Result<FirstRecord> note_start(std::string_view of_generation, const RecordMark& mark,
                                 Durability durability = Durability::synced)
      VARVE_REQUIRES(tail_mutex);
  Result<void> refuse_if_dead() const VARVE_REQUIRES(tail_mutex);
  Result<void> write_waiting() VARVE_REQUIRES(tail_mutex);
  Consent consent() const { return options.discard_frames_behind_end ? Consent::yes : Consent::no; }
  std::optional<std::uint64_t> segment_limit() const {
    return map.store_is_arena ? options.segment_bytes : 0;
  }
  SegmentShape segment_shape() const { return {segment_limit(), options.without_holes}; }
  std::uint64_t zero_ahead_bytes() const {
    return options.sync_each ? options.zero_ahead_bytes : 0;
  }

  io::FileSystem& files;
  const std::string path;
  JournalOptions options;  // constant once open() has added the stored choice
  const std::optional<Geometry> geometry;
  const EngineCalls* const engine;
  io::Environment& environment;
  io::WriterGuard writer_guard;

  // Set by `recover`, which appends nothing: open() leaves remains in place if the disk is full.
  bool recover_only = false;

  std::optional<StoreLock> lock;
  StoreMap map;  // as it was when the store was opened
  PayloadContext payloads;
  OpeningReport opening;
  std::unique_ptr<OwnReader> own_reader;  // null until read_own_records()

  mutable base::Mutex tail_mutex;
  // Shared with a sync that has released the lock.
  std::shared_ptr<LogWriter> writer VARVE_GUARDED_BY(tail_mutex);
  std::string generation VARVE_GUARDED_BY(tail_mutex);  // the name of the live directory
  std::uint64_t generation_hash VARVE_GUARDED_BY(tail_mutex) = 0;
  std::uint64_t first_number VARVE_GUARDED_BY(tail_mutex) = 0;  // of its first frame
  FirstRecord start VARVE_GUARDED_BY(tail_mutex);
  bool is_start_synced VARVE_GUARDED_BY(tail_mutex) = true;
  // In the generation; once set, it stays set.
  std::optional<std::uint64_t> records VARVE_GUARDED_BY(tail_mutex);
  std::shared_ptr<SharedGeneration> live VARVE_GUARDED_BY(tail_mutex);
  LogPlace next_mark VARVE_GUARDED_BY(tail_mutex);  // from here on, a frame's place is remembered

  bool caches_invalidated VARVE_GUARDED_BY(tail_mutex) = false;
  std::vector<WriteReport::Action> removed_caches VARVE_GUARDED_BY(tail_mutex);  // since opening
  // Closed, or it is unknown after a failed publication which generation is live.
  bool dead VARVE_GUARDED_BY(tail_mutex) = false;

  io::GroupCommit<Item> queue;
  // The callers of sync() share one that begins after their calls. Each item receives its outcome.
  io::GroupCommit<Result<void>> sync_queue;
  // These three guard no member. They are taken in this order, and before tail_mutex.
  std::mutex trim_mutex;                      // drops and truncations take turns
  std::mutex compaction_mutex;                // its holder alone replaces the generation
  std::mutex reserve_mutex;                   // the reserve file; only tried under tail_mutex
  std::atomic<bool> counted = false;          // `records` is known to be set
  std::atomic<std::int64_t> space_bytes = 0;  // that appends may take before make_space() checks
  // The next drop must remove its records: the disk is full, or a dropped one is damaged.
  std::atomic<bool> must_copy = false;

 private:
  Result<void> commit(std::span<Item* const> batch);
  Result<void> sync_for(std::span<Result<void>* const> callers);
  Result<void> prepare_commit(std::span<Item* const> batch) VARVE_REQUIRES(tail_mutex);
  Result<void> add_frames(Item& item) VARVE_REQUIRES(tail_mutex);
  void count_frame(const FrameHeader& header, LogPlace place) VARVE_REQUIRES(tail_mutex);
  Result<void> check_sizes(const Item& item) const;
  Result<void> submit(Item& item);
  // Reserves disk space before frames enter the queue, where a failure would poison the journal.
  Result<void> make_space(std::uint64_t frame_bytes);
  void grow_reserve(std::uint64_t log_bytes);
  Result<void> read_map();
  Result<void> resume_numbers(LogPlace end, std::uint64_t last_segment_frames)
      VARVE_REQUIRES(tail_mutex);
  Result<void> prepare_standalone() VARVE_REQUIRES(tail_mutex);
  Result<void> write_back(const WriteBackPlan& plan) VARVE_REQUIRES(tail_mutex);
};

}  // namespace varve::arena
