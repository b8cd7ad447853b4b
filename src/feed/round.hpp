// SPDX-License-Identifier: MIT OR Apache-2.0
// One run of the recorder, with the exporter and the upkeep in the background, up to the first
// fault of any of them.
#pragma once

#include <atomic>
#include <optional>

#include "base/doorbell.hpp"
#include "base/mutex.hpp"
#include "feed/archive_home.hpp"
#include "feed/author_lookup.hpp"
#include "feed/gap_keeper.hpp"
#include "feed/label_keeper.hpp"
#include "feed/segment_check.hpp"

namespace varve::feed {

struct PartFault {
  Part part = Part::recorder;
  Error error;
  bool had_archive = true;
};

class Round {
 public:
  // All outlive the round.
  struct Parts {
    serve::RecordWorld& world;
    ArchiveHome& home;
    const FeedOptions& options;
    database::DatabaseObserver& observer;
    FeedCounters& counters;
  };
  explicit Round(const Parts& parts);

  // Nullopt if the run was interrupted, or has ended by itself. No task is running afterwards.
  std::optional<PartFault> run();

 private:
  Result<std::shared_ptr<void>> look_up_authors();
  Result<void> run_recorder();
  Result<void> record_with_tasks();
  void watch_recorder();
  void keep_database(database::DatabaseOptions database, const std::function<bool()>& stop);
  void report_tables(std::span<const database::KeptTable> tables, bool have_changed);
  void do_upkeep();
  void expire_damaged_bytes_if_due();
  void note_fault(Part part, const Result<void>& outcome);
  bool is_over() const;

  serve::RecordWorld& world_;
  ArchiveHome& home_;
  const FeedOptions& options_;
  database::DatabaseObserver& observer_;
  FeedCounters& counters_;
  serve::RecordOptions record_;
  database::DatabaseOptions database_;
  SegmentCheck check_;
  GapKeeper gaps_;
  std::optional<AuthorLookup> authors_;
  LabelKeeper labels_;
  base::Doorbell new_rows_;

  // The recorder has created or recovered the archive, so that the others may read it.
  std::atomic<bool> is_open_ = false;
  std::atomic<bool> is_ending_ = false;
  std::atomic<bool> has_fault_ = false;
  std::atomic<bool> has_announced_tables_ = false;
  std::atomic<bool> exporter_has_polled_ = false;
  std::uint64_t recorder_heartbeat_ = 0;  // only for watch_recorder()

  // Only for do_upkeep().
  std::uint64_t maintenance_failures_ = 0;
  std::int64_t expiry_due_us_ = 0;

  base::Mutex mutex_;
  std::optional<PartFault> fault_ VARVE_GUARDED_BY(mutex_);
};

}  // namespace varve::feed
