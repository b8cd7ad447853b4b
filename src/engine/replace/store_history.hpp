// SPDX-License-Identifier: MIT OR Apache-2.0
// What has replaced a store's files, and what that means for each of its backups. After a drop, a
// compaction or a flush, the records no longer show that.
//
// Each repair or restore adds an event to the store's journal (event_journal.hpp), and each backup
// records the history that it was made in. A restore continues the history of its backup:
//
//   B1 --- salvage --- B2 --- B3          the history that the restore of B2 has abandoned
//                       '--- restore ---  the store's: [salvage, restore]
//
// `cp`, a snapshot or another engine changes a store without an event. So a history records intent,
// and never vouches for bytes: the caller still compares the contents.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace varve::model {

// A hash of a backup's catalogue; 0 for a plain copy.
using BackupId = std::uint64_t;

struct StoreEvent {
  enum class Kind : std::uint8_t {
    salvage,   // with or without a fill; records may have new places and numbers
    restore,   // that a repair has chosen
    rollback,  // a restore that the operator has chosen
  };
  enum class Loss : std::uint8_t {
    none,
    after_base,  // the new files have every record of the backup `base`
    unknown,
  };

  std::string id = {};
  Kind kind = Kind::salvage;
  Loss loss = Loss::unknown;
  std::int64_t time_us = 0;
  // io::birth_of() the new files, and of those that they were made from. 0 if it is unknown.
  std::uint64_t birth = 0;
  std::uint64_t earlier_birth = 0;
  BackupId base = 0;
  std::int64_t base_us = 0;  // the store's backups from before this time lead to `base`
  // The backups that the operator's consent to a loss has covered.
  std::vector<BackupId> considered = {};
  bool considers_all = false;
  std::uint64_t end = 0;  // the number after the new log's last record, if `considered` is set

  friend bool operator==(const StoreEvent&, const StoreEvent&) = default;
};

// Of a live store, or as a backup has recorded it.
struct StoreHistory {
  std::uint64_t birth = 0;              // of the store's file or directory; 0 if it is unknown
  std::vector<StoreEvent> events = {};  // the oldest first
  std::string damaged_journal = {};     // its path, if a line of it fails its checksum

  BackupId backup = 0;
  std::int64_t backup_us = 0;
  // The backup may not list all earlier events, because an earlier release made it.
  bool is_partial = false;

  std::vector<StoreHistory> tenants = {};  // of a server's data directory
  std::string entry = {};                  // of a tenant: its path in that directory

  // The history of the tenant at `path`, which is empty for the store itself.
  StoreHistory part(const std::string& path) const;
};

// What has happened to a store since a backup.
struct Changes {
  // The latest reason, apart from damage, for which the store may lack records of the backup.
  enum class Cause : std::uint8_t {
    none,
    accepted,    // the operator has given them up knowingly
    unreviewed,  // a salvage with a loss did not have this backup
    unrecorded,  // other files have taken the store's place, and no event explains them
  };
  Cause cause = Cause::none;
  std::uint64_t accepted_end = 0;  // see StoreEvent::end
  bool is_abandoned = false;       // the operator has rolled the store back to an older backup

  bool has_event = false;
  bool has_lossy_event = false;
  bool has_lossless_salvage = false;
  bool has_unrecorded_change = false;

  bool may_have_lost_records() const { return cause != Cause::none; }
};

// `then` is that of a backup, and `now` that of the store or of a later backup.
Changes changes_between(const StoreHistory& then, const StoreHistory& now);

}  // namespace varve::model
