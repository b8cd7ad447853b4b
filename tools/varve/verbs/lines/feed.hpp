// SPDX-License-Identifier: MIT OR Apache-2.0
// Moves documents from JSON input into an appender, in batches, and tracks which were kept.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "cli/session.hpp"
#include "model/bulk_appender.hpp"
#include "verbs/lines/json_input.hpp"
#include "verbs/lines/memory_reserve.hpp"
#include "verbs/lines/set_aside_file.hpp"

namespace varve::cli {

struct FeedSettings {
  SyncMode mode = SyncMode::batch;
  std::uint64_t batch = 1000;
  bool batch_given = false;  // then a batch is cut short only while the input keeps it waiting
  std::uint64_t max_line_bytes = std::uint64_t{1} << 30;
  unsigned threads = 0;                      // 0: all cores
  std::optional<std::uint64_t> input_bytes;  // of all inputs, if they are regular files
  bool plain_lines = false;                  // the appender takes each line as it is, not as JSON
  bool offers_set_aside = false;             // the format has that option
  SetAsideFile* set_aside = nullptr;         // outlives the feed
};

class Feed {
 public:
  // A record's place among the inputs.
  struct Origin {
    const std::string* path = nullptr;  // "-" for stdin
    InputPlace place;

    std::string input_name() const { return *path == "-" ? "standard input" : *path; }
  };

  Feed(Session& session, Appender& appender, const FeedSettings& settings,
       terminal::Progress& progress)
      : session_(session),
        appender_(appender),
        settings_(settings),
        progress_(progress),
        bulk_(appender.bulk_appender()) {}

  // Appends one input up to its end, a refused record or a signal. `path` outlives the feed.
  Result<void> read(const std::string& path);
  // Saves the complete transactions read so far and closes the appender. Call it after a failed
  // read() too.
  Result<void> close();

  std::uint64_t appended() const { return appended_; }
  std::uint64_t durable() const { return durable_; }
  // Of the inputs that read() has finished with.
  std::uint64_t bytes_read() const { return bytes_read_; }
  // Lines that were accepted but are not records.
  std::uint64_t skipped() const { return skipped_; }
  // Those of them that were neither notices nor repeats.
  std::uint64_t outdated() const { return outdated_; }
  // The records that were appended in groups, on several threads.
  std::uint64_t in_parallel() const { return in_parallel_; }
  // Records that may or may not be in the store after close() failed.
  std::uint64_t in_doubt() const { return taken_ - durable_; }
  // Whether --set-aside would have passed the line that was refused.
  bool could_set_aside() const { return could_set_aside_; }
  // After an incomplete run: the first record that is not known to be in the store.
  Origin first_not_kept(bool write_failed) const;

 private:
  class Pipeline;
  // Half of the promised second; the other half is left for the sync.
  static constexpr std::chrono::milliseconds k_max_batch_age{500};
  static std::unexpected<Error> out_of_memory();

  // Appends lines on several threads for as long as that pays, which may be not at all. If it
  // stops at an event of the input, that is left in `last_event` for the caller to handle.
  Result<void> pipeline(JsonInput& input, std::optional<Result<InputEvent>>& last_event);
  Result<void> read_all(JsonInput& input);
  Result<void> take(std::string_view document);
  void warn(const Origin& origin, const char* warning, const char* outcome = "stored as given");
  Result<void> refuse(std::string_view document, Error error);
  void show_progress(const JsonInput& input);
  Result<void> settle();
  bool has_complete_records() const { return pending_ > appender_.held(); }

  Session& session_;
  Appender& appender_;
  FeedSettings settings_;
  terminal::Progress& progress_;
  model::BulkAppender* bulk_;  // null if the format has none
  std::set<std::string_view> warned_;
  MemoryReserve reserve_;
  Deadline deadline_ = Deadline::max();  // of the pending records
  std::uint64_t bytes_read_ = 0;
  std::uint64_t bytes_shown_ = 0;
  std::uint64_t taken_ = 0;
  std::uint64_t skipped_ = 0;
  std::uint64_t outdated_ = 0;
  std::uint64_t in_parallel_ = 0;
  std::size_t unclocked_bytes_ = 0;
  std::uint64_t streak_ = 0;   // lines taken one by one since the input last paused
  std::uint64_t pending_ = 0;  // taken since the last settle(), or held
  std::uint64_t appended_ = 0;
  std::uint64_t durable_ = 0;
  Origin next_;        // the first record that the appender has not accepted
  Origin first_held_;  // of the open transaction
  std::optional<Origin> first_unsynced_;
  bool could_set_aside_ = false;
  bool within_appender_ = false;  // still set after an exception: its state is then unknown
};

}  // namespace varve::cli
