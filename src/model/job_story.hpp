// SPDX-License-Identifier: MIT OR Apache-2.0
// What people are told about a job. `varve job list`, `varve job show` and the explorer print this
// and decide nothing themselves, because the log misleads: it shows forfeited attempts as failed
// runs, and a postponed run as an interrupted one.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "model/job_queue_format.hpp"

namespace varve::model {

struct JobStory {
  // A terminal prints these two as text; a page makes a clock and a link of them.
  struct Time {
    std::uint64_t ms = 0;
  };
  struct OtherJob {
    std::string id;
  };
  using Part = std::variant<std::string, Time, OtherJob>;
  struct Fact {
    std::string name;  // empty if it continues the fact before it
    std::vector<Part> parts;
  };
  struct Run {
    std::uint64_t attempt = 0;
    std::string worker;
    std::uint64_t started_at = 0;
    std::string outcome;
    std::string traceback;
  };

  std::uint64_t attempt = 0;  // without the forfeited ones
  std::string max_attempts;
  std::optional<std::uint64_t> started_at;  // of the last real run
  bool is_postponed = false;
  bool is_error_past = false;  // the job's last error is not the reason for its state
  bool needs_retry = false;    // it has failed, and `varve job retry` would run it again
  std::vector<Fact> facts;
  std::vector<Run> runs;  // those that the store keeps, the newest first
};

JobStory story_of(const ListedJob& job);

// The story for the explorer, with the job's arguments, result and error.
Json story_json(const ListedJob& job);

// ErrorCode::invalid_argument, reason "job", for text that cannot be a job's id.
Result<void> check_job_id(std::string_view id);

// What it means for a job in this state that its function continues after its run has ended.
std::string_view continuing_function_text(std::string_view state);

// Whether the compact JSON contains `text`, in either case. The explorer prints JSON with blanks
// around its punctuation, so the blanks of `text` in such places are skipped.
bool arguments_mention(std::string_view args_json, std::string_view text);

}  // namespace varve::model
