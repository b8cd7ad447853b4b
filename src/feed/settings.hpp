// SPDX-License-Identifier: MIT OR Apache-2.0
// What a feed's archive records and keeps. A command line that leaves an option out never causes a
// loss: the stored value applies, and without one, the value that keeps everything.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "record/history/history_scope.hpp"
#include "record/record.hpp"

namespace varve::feed {

inline constexpr std::chrono::hours k_default_keep{7 * 24};
// A deleted record is then gone within twelve hours.
inline constexpr std::chrono::hours k_default_compact_every{6};

enum class KeepReason : std::uint8_t {
  by_default,
  chosen,   // by --keep, in this run or an earlier one
  unknown,  // the note was lost, and no --keep has followed
};

struct Settings {
  serve::Retention keep = {};
  KeepReason keep_reason = KeepReason::by_default;
  std::chrono::microseconds compact_every{0};  // 0: never
  bool index = false;
  serve::NameSet collections = {};
  bool lists_accounts = false;  // otherwise it records all
  // It has, or has had, records from before the recording began, which no stream brings back.
  bool has_history = false;
  // Some rows may be from the accounts' servers, so a fetch of their time does not replace them.
  bool has_listings = false;
  // Its rows have come from several servers, whose times of one event differ.
  bool has_switched = false;
  serve::RecordStart from = {};  // the --from with which it began
};

// The command line. An absent member was not given.
struct AskedSettings {
  std::optional<serve::Retention> keep = {};                    // empty for `--keep all`
  std::optional<std::chrono::microseconds> compact_every = {};  // 0 for `never`
  std::optional<bool> index = {};
  serve::NameSet collections = {};  // of the tables and --collection
  bool lists_accounts = false;
  bool narrows = false;                  // the filter may shrink to the two members above
  bool all_accounts = false;             // a list of accounts may end
  bool database_lists_accounts = false;  // by --did, so it ignores the archive's other accounts
  bool fetches_history = false;
};

enum class ArchiveOrigin : std::uint8_t {
  created,     // by this run
  noted,       // a feed has stored its settings
  note_lost,   // a feed has used it
  taken_over,  // from `record`
};

struct CombinedSettings {
  Settings settings;
  std::vector<std::string> messages = {};  // for the user, at each start
};

// `found` is the note's. Without a note, it has only what the archive's files show: `collections`,
// `lists_accounts` and `has_history`.
//
// Errors: ErrorCode::invalid_argument if the user must choose.
Result<CombinedSettings> combine_settings(ArchiveOrigin origin, const Settings& found,
                                          const AskedSettings& asked);

}  // namespace varve::feed
