// SPDX-License-Identifier: MIT OR Apache-2.0
// The notes in an ErrorLog. Each is stored as its members in this order, 8 bytes each, so a member
// may be added only at the end. The key is a job's id, unless the note says otherwise. Times are
// milliseconds since 1970, and a job's `attempted_at` names one of its runs.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

namespace varve::tay {

// The types of the records.
enum class NoteType : std::uint8_t {
  error = 1,
  retry = 2,
  schedule_start = 3,
  lost_workers = 4,
  postponed = 5,
  run_owner = 6,
  longest_lease = 7,
  function_owner = 8,
  withdrawn = 9,
  crashes = 10,
  run_count = 11,
  first_attempt = 16,  // and the k_max_kept_attempts - 1 numbers after it
};

// The wait that a worker chose for a retryable job.
struct RetryNote {
  static constexpr NoteType k_type = NoteType::retry;
  std::uint64_t eligible_at = 0;  // as in the log
  std::uint64_t due_at = 0;       // replaces it
};

// The last start that was declared for a schedule. The key derives from the schedule's id.
struct ScheduleStartNote {
  static constexpr NoteType k_type = NoteType::schedule_start;
  std::uint64_t registered_at = 0;  // as in the log
  std::uint64_t start_at = 0;
  std::uint64_t declared_at = 0;
};

// How suspect a job is of crashing its workers; see server/job_quarantine.hpp.
struct LostWorkersNote {
  static constexpr NoteType k_type = NoteType::lost_workers;
  std::uint64_t level = 0;
};

// The last run that asked to keep its attempt.
struct PostponedNote {
  static constexpr NoteType k_type = NoteType::postponed;
  std::uint64_t attempted_at = 0;
  friend bool operator==(const PostponedNote&, const PostponedNote&) = default;
};

// The RunOwner of a job's current run; see engine/inherited_runs.cpp.
struct RunOwnerNote {
  static constexpr NoteType k_type = NoteType::run_owner;
  std::uint64_t attempted_at = 0;
  std::uint64_t lease = 0;
  std::uint64_t number = 0;
  std::uint64_t flags = 0;
};

// The longest timed lease that a worker may hold, or 0. The key is all zeros.
struct LongestLeaseNote {
  static constexpr NoteType k_type = NoteType::longest_lease;
  std::uint64_t lease_ms = 0;
};

// The RunOwner of a function that may outlive its run. It is cleared when the function ends.
struct FunctionOwnerNote {
  static constexpr NoteType k_type = NoteType::function_owner;
  std::uint64_t lease = 0;
  std::uint64_t flags = 0;
};

// A schedule that ended because no worker declared it. The key derives from the schedule's id.
struct WithdrawnNote {
  static constexpr NoteType k_type = NoteType::withdrawn;
  std::uint64_t cancelled_at = 0;
  friend bool operator==(const WithdrawnNote&, const WithdrawnNote&) = default;
};

// The interrupted runs of a job with a lock.
struct CrashesNote {
  static constexpr NoteType k_type = NoteType::crashes;
  std::uint64_t attempted_at = 0;  // of the last one
  std::uint64_t crashes = 0;
  friend bool operator==(const CrashesNote&, const CrashesNote&) = default;
};

// How often a job has run, up to and including one run.
struct RunCountNote {
  static constexpr NoteType k_type = NoteType::run_count;
  std::uint64_t inserted_at = 0;
  std::uint64_t attempted_at = 0;
  std::uint64_t runs = 0;
};

template <class Note>
using NoteNumbers = std::array<std::uint64_t, sizeof(Note) / sizeof(std::uint64_t)>;

// A stored note with fewer numbers does not count. The members past those that it has are 0.
template <class Note>
inline constexpr std::size_t k_required_numbers = sizeof(Note) / sizeof(std::uint64_t);
template <>
inline constexpr std::size_t k_required_numbers<FunctionOwnerNote> = 1;

}  // namespace varve::tay
