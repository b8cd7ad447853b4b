// SPDX-License-Identifier: MIT OR Apache-2.0
// The directory of a feed's archive, with the feed's note.
//
// The note is written before the first segment, and the lock file after the note. An archive with
// that lock file and no note has therefore lost it, and one with neither is another recorder's.
// A copy of the settings lies beside the directory, as .NAME.varve-feed, and serves the archive
// that follows a lost one.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.hpp"
#include "feed/faults.hpp"
#include "feed/feed.hpp"
#include "feed/note.hpp"

namespace varve::feed {

inline constexpr std::string_view k_feed_lock_name = "varve-feed.lock";

// Reads at most one row.
ArchiveContent content_of(io::FileSystem& files, const std::string& archive);

// Thread-safe. It holds the feed's lock, so it must be destroyed before a repair.
class ArchiveHome {
 public:
  // Creates the directory if needed, combines the settings, and stores them. After a refusal, an
  // existing archive is unchanged. The references outlive the object.
  //
  // Errors: those of combine_settings(); the database's refusal of a command that changes the
  // settings; ENOENT if the directory's parent is missing; ErrorCode::locked if another process
  // records into the archive.
  static Result<std::unique_ptr<ArchiveHome>> open(serve::RecordWorld& world,
                                                   const FeedOptions& options);

  const std::string& path() const { return options_.archive; }
  io::Directory& directory() const { return *directory_; }
  Result<std::unique_ptr<StoreView>> open_view() const;
  // Nullopt if there is no row, or it cannot be read.
  std::optional<std::int64_t> first_row_us() const;
  // A new file takes its owner and mode from this one.
  std::string newest_segment() const;

  Note note() const;
  // Durably stores the changed note. After a failure the change still applies in this run.
  Result<void> change_note(const std::function<void(Note&)>& change);
  // Durably stores what `sql` and the explorer need to show the tables, unless it is there.
  Result<void> store_lexicons(const std::string& text) const;

  // These are set by open().
  std::vector<std::string> messages;  // for the user
  // A feed has recorded the rows, but the note that names their server is gone.
  bool has_lost_source = false;
  // No row can be read, and a recorder would use the seqs of expired ones again, or could not
  // resume.
  bool has_lost_all_rows = false;
  // It has rows, but no account's server was asked, or nothing shows that any more.
  bool lacks_history = false;
  bool has_listed_before = false;  // an earlier run has asked the accounts' servers
  // When a feed first used this archive, or a later time.
  std::int64_t first_start_us = 0;
  serve::RecordStart from;  // for the recorder

 private:
  ArchiveHome(serve::RecordWorld& world, const FeedOptions& options)
      : world_(world), options_(options) {}

  Result<void> open_directory();
  Result<void> settle(std::int64_t now_us);
  void choose_start_after_loss(const Settings& settings);
  Result<void> check_change(const Settings& stored, CombinedSettings& combined) const;
  Result<std::int64_t> resumption_us() const;
  Result<serve::NameSet> note_pauses(Note& note) const;
  Result<void> note_account_pause(Note& note, bool lists_accounts) const;
  Result<ArchiveOrigin> find_origin(bool has_note, bool has_segments) const;
  Result<serve::NameSet> guess_collections() const;
  Result<Settings> read_signs(ArchiveOrigin origin) const;
  std::optional<Note> read_copy() const;
  void write_copy(const Settings& settings);
  Result<std::uint64_t> last_seq() const;
  bool has_entry(std::string_view name) const { return directory_->identity_of(name).has_value(); }

  serve::RecordWorld& world_;
  const FeedOptions& options_;
  std::unique_ptr<io::Directory> parent_;
  std::string copy_name_;
  std::unique_ptr<io::Directory> directory_;
  std::unique_ptr<io::File> lock_;

  mutable base::Mutex mutex_;
  Note note_ VARVE_GUARDED_BY(mutex_);
  std::string stored_text_ VARVE_GUARDED_BY(mutex_);
};

}  // namespace varve::feed
