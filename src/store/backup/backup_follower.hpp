// SPDX-License-Identifier: MIT OR Apache-2.0
// `backup --into --follow`: repeats backup_into() for as long as its host lets it.
//
// 1. Note the sizes and times of the store's files, and make an ordinary backup.
// 2. Wait according to its cost (backup_pace.hpp). After a failure that the next run would only
//    repeat, such as damage, wait five minutes, or until a repair has replaced the store.
// 3. Continue to wait while the files are as noted, but at most five minutes in all: rot changes no
//    time, and the monitor expects a recent backup.
//
// Every second it checks that the directory is still on the same file system. It keeps nothing
// open while it waits, so that the disk can be unmounted.
#pragma once

#include <chrono>
#include <string>

#include "store/backup/backup_pace.hpp"
#include "store/backup/backup_series.hpp"

namespace varve::store {

// The program that runs the follower.
class FollowerHost {
 public:
  virtual ~FollowerHost() = default;
  // Sleeps for at most a few seconds. False ends the follower.
  virtual bool wait(std::chrono::microseconds time) = 0;
  // What the process has spent so far.
  virtual BackupCost spent() = 0;
  // After each run. `wait` is the least time until the next.
  virtual void report(const Result<WriteReport>& run, std::chrono::microseconds wait) = 0;
};

// `series.keep_last` counts slots of k_backup_slot, 12 by default; the newest two backups stay too.
// Without any limit in `series`, so does the last backup of every day. `request` is no dry run.
//
// Fails if the directory's file system changes, or if the first run fails for another reason than
// damage, a full disk or a store that changes too fast. The host gets all other errors.
Result<void> follow_into(const Format& format, io::FileSystem& files, const std::string& path,
                         const BackupSeries& series, const WriteRequest& request,
                         FollowerHost& host);

}  // namespace varve::store
