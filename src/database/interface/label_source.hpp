// SPDX-License-Identifier: MIT OR Apache-2.0
// Who supplies an exporter's table varve_labels: with the labels of moderation services
// (followed_labels.hpp), and with the accounts that are recorded (unlisted_accounts.hpp).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "varve/result.hpp"

namespace varve::database {

// Only those whose value hides their subject.
struct Label {
  std::string uri;  // of a record, or a DID
  std::string val;
  bool is_negation = false;
  std::int64_t created_us = 0;
  std::optional<std::int64_t> expires_us = {};
};

// How far a labeler's stream has been read.
struct LabelPosition {
  std::optional<std::int64_t> cursor = {};  // without one, the stream begins at its live end
  bool is_replaying = false;                // after a reset, until it has caught up

  friend bool operator==(const LabelPosition&, const LabelPosition&) = default;
};

struct FollowedLabeler {
  std::string did;
  bool is_named = false;  // by --labeler
  LabelPosition position = {};
};

struct LabelNews {
  enum class Kind : std::uint8_t {
    stream,
    reset,       // the labeler no longer knows the cursor, and a replay begins
    replay_end,  // the replay has had every label that still applies
    answer,      // about `subjects`
  };
  Kind kind = Kind::stream;
  std::string src = {};
  LabelPosition position = {};     // after it
  std::vector<Label> labels = {};  // the later of two decides
  std::vector<std::string> subjects = {};
};

// The accounts to which the recording is limited.
struct AccountList {
  std::set<std::string, std::less<>> dids = {};  // empty for all
  std::string digest = {};                       // one word
  std::int64_t last_row_us = 0;  // of the archive when this list took effect; 0 if unknown
};

using LabelState = std::map<std::string, std::string>;
using LabelRows = std::vector<std::vector<std::string>>;

// What the archive's copy of the labels begins with.
struct LabelCopy {
  LabelState state = {};  // empty without a copy
  bool is_damaged = false;
};

// The exporter calls it on its own thread. No call waits for a labeler.
class LabelSource {
 public:
  virtual ~LabelSource() = default;

  virtual std::int64_t now_us() = 0;

  // Each connection calls it first. It discards the news that do not continue these positions.
  virtual Result<void> follow(std::span<const FollowedLabeler> labelers) = 0;
  // Whether there is more than a new cursor, which can wait for the next commit.
  virtual bool has_news() = 0;
  virtual std::vector<LabelNews> take_news() = 0;
  // Whether the labeler is followed, and all its answers have been taken.
  virtual bool takes_subjects(const std::string& did) = 0;
  virtual void ask(const std::string& did, std::vector<std::string> subjects) = 0;
  // Whether the run is about to end by itself, and still waits for a labeler.
  virtual bool is_awaited() = 0;

  // Never null. It is at least as new as each row of the archive that was read before the call.
  virtual std::shared_ptr<const AccountList> account_list() = 0;
  // The archive lacks no event before this time, even if its last row is older.
  virtual std::int64_t recorded_until_us() = 0;
  // The time of the archive's first row; 0 if it has none, or that is unknown.
  virtual std::int64_t first_row_us() = 0;

  virtual Result<LabelCopy> check_copy() = 0;
  // Visits the intact pages.
  virtual Result<void> read_copy(const std::function<Result<void>(const LabelRows&)>& visit) = 0;
  // Replaces the copy atomically. `next_page` ends with an empty one.
  virtual Result<void> write_copy(const LabelState& state,
                                  const std::function<Result<LabelRows>()>& next_page) = 0;
};

}  // namespace varve::database
