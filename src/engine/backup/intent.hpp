// SPDX-License-Identifier: MIT OR Apache-2.0
// What a restore does to the side files of the role `intent` (model/entries.hpp). An operator may
// have paused a queue, or a program may have added a consumer, since the backup was made.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "engine/replace/store_history.hpp"
#include "model/lost_consumer.hpp"
#include "varve/consequence.hpp"
#include "varve/store.hpp"

namespace varve::model {

// One difference between a store and the backup that is to replace it.
struct IntentChange {
  enum class Kind : std::uint8_t {
    consumer_kept,     // only the store has it; the restore registers it at the first record
    consumer_returns,  // only the backup has it
    consumer_repeats,  // the backup has another place for it
    consumers_unknown,
    policy,
    policies_unknown,
  };
  Kind kind = Kind::policy;
  std::string name = {};  // of the consumer or the queue
  // Of a policy: the member, and its values before and after the restore.
  std::string setting = {};
  Json now = {};
  Json restored = {};
  bool is_lost = false;  // of a consumer that returns: no removal explains its absence
  // Of one that repeats: it is further on, but has registered after the backup was made. A copy of
  // the store looks the same.
  bool is_registered_again = false;
};

// A registered consumer whose saved place is missing or corrupt, so that it cannot continue.
struct LostPlace {
  std::string consumer;
  std::string file;           // relative to the store
  std::string rewind_option;  // of the format's recovery; it takes the consumer's name
};

// Takes the path of an earlier copy of a store. Returns the words for what the store has lost of
// that copy's intent and still needs, or else an empty text.
using LostIntent = std::function<Result<std::string>(const std::string& copy)>;

struct IntentRules {
  // Takes the roots of the two. What cannot be read is a change of an `unknown` kind, because a
  // damaged store must still be restored.
  std::vector<IntentChange> (*compare)(const io::Directory& backup,
                                       const io::Directory& store) = nullptr;
  // Takes the roots of a backup and of a repaired store. Names the settings that only the backup
  // has, with the commands that restore them. May be null.
  std::vector<Consequence> (*lacking)(const io::Directory& backup,
                                      const io::Directory& store) = nullptr;
  // Durably adds to the restored copy what must outlive the restore. May be null.
  Result<void> (*keep)(io::Directory& restored, std::span<const IntentChange> changes) = nullptr;
  // These are all null for a format without consumers.
  Result<std::vector<std::string>> (*consumers)(const io::Directory& store) = nullptr;
  std::vector<LostPlace> (*lost_places)(const io::Directory& store) = nullptr;
  Result<PlaceFromBackup> (*place_from)(io::FileSystem& files, const std::string& store,
                                        const std::string& backup,
                                        const std::string& consumer) = nullptr;
  // For a side file that a writer creates again if it is missing, so that only its content shows a
  // loss. `files` must outlive the result. May be null.
  LostIntent (*watch_for_loss)(io::FileSystem& files, const std::string& store) = nullptr;
};

// The differences between the stores at the two paths, in order of name.
std::vector<IntentChange> intent_changes(const Format& format, io::FileSystem& files,
                                         const std::string& backup, const std::string& store);

// A sentence for a consumer of the last backup that the log has lost since; empty for any other
// change. `since` is what has happened to the log's files after that backup.
std::string lost_consumer_warning(const IntentChange& change, const Changes& since);

Consequence consequence_of_intent(const IntentChange& change);

}  // namespace varve::model
