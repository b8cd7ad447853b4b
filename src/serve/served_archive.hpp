// SPDX-License-Identifier: MIT OR Apache-2.0
// The sealed segments of an archive that other processes append to, seal and compact: a list that
// is refreshed when the directory changed, files opened anew for each answer, plans.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/mutex.hpp"
#include "http/byte_answer.hpp"
#include "jss/read/archive.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/segment_directory.hpp"
#include "varve/file_system.hpp"
#include "varve/jss_plan.hpp"

namespace varve::serve {

// What an archive records about rows that it does not have.
struct ArchiveLosses {
  std::vector<model::Gap> gaps;
  std::optional<jss::RemovedSegment> removed;
};

// A segment as one answer sees it: one open file.
struct ServedSegment {
  std::shared_ptr<io::File> file;
  io::FileIdentity identity;
  jss::Header header;
};

// Thread-safe.
class ServedArchive {
 public:
  // `path`: a directory of segments, a data directory with one, or one segment's file. Begins to
  // load the list at once, on a thread of its own; until that is done loading() is true.
  ServedArchive(io::FileSystem& files, std::string path);
  ServedArchive(const ServedArchive&) = delete;
  ServedArchive& operator=(const ServedArchive&) = delete;
  ~ServedArchive() = default;

  bool loading() const { return loading_.load(std::memory_order_acquire); }

  // All segments as they are now. Costs a look at the directory and at what is not sealed, unless
  // something changed; a sealed segment that was overwritten in place, which no writer does, is
  // seen within two seconds. Errors: of reading.
  Result<std::shared_ptr<const jss::Archive>> list();
  // Call it after list(): a loss is recorded before the segments show it.
  Result<ArchiveLosses> losses();
  // Opens a sealed segment by its valid name. Error not_a_store where there is none that is sealed;
  // damaged where its header is refused.
  Result<ServedSegment> open(const std::string& name);
  // One plan, over the archive as it is now. Errors: as SnapshotPlanner::plan.
  Result<jss::SnapshotPlan> plan(const jss::SnapshotRequest& request,
                                 const jss::SnapshotLimits& limits);

 private:
  // A planner and the list that it was opened at.
  struct Planner {
    std::shared_ptr<const jss::Archive> list;
    jss::SnapshotPlanner planner;
  };

  Result<void> open_directory() VARVE_REQUIRES(mutex_);
  Result<bool> still_true() VARVE_REQUIRES(mutex_);
  Result<void> relist() VARVE_REQUIRES(mutex_);

  io::FileSystem& files_;
  std::string path_;
  base::Mutex mutex_;
  std::shared_ptr<const jss::StorePlace> place_ VARVE_GUARDED_BY(mutex_);
  std::shared_ptr<const jss::Archive> list_ VARVE_GUARDED_BY(mutex_);
  // Of the directory, before it was listed.
  io::FileIdentity listed_identity_ VARVE_GUARDED_BY(mutex_);
  // The directory had not just changed when it was listed.
  bool settled_ VARVE_GUARDED_BY(mutex_) = false;
  // When the sealed segments were last checked too.
  std::chrono::steady_clock::time_point all_looked_at_ VARVE_GUARDED_BY(mutex_);
  base::Mutex planners_mutex_;
  std::vector<std::unique_ptr<Planner>> planners_ VARVE_GUARDED_BY(planners_mutex_);  // idle ones
  std::atomic<bool> loading_ = true;
  std::jthread loader_;  // last: it uses the others
};

// The 16 digits of a generation.
std::string generation_text(const jss::Header& header);

}  // namespace varve::serve
