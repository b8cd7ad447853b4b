// SPDX-License-Identifier: MIT OR Apache-2.0
// Settings of the Unix socket through which other processes use a JobStore.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace varve::tay {

struct ListenOptions {
  // Outside the store's directory, at most 107 bytes when made absolute. Empty: the path that Tay's
  // SDK uses by default, which is $TAY_SOCKET_PATH, $XDG_RUNTIME_DIR/tay/tay.sock or
  // ${TMPDIR:-/tmp}/tay-<uid>/tay.sock.
  std::string socket_path;
  // 0600 or 0660. Any process that can connect can read, change and run every job.
  std::uint32_t socket_mode = 0600;
  // Further connections are closed at once. At most half of the process's descriptors are used.
  std::uint32_t max_connections = 1024;
  // Receives one sentence for each failed run, dropped connection, failed compaction, stalled
  // schedule and full disk, on the listener's thread and without a lock held. No peer is served
  // until it returns. It must not close the store. Exceptions are ignored.
  std::function<void(std::string_view)> log;
  // These two have no effect: queues always take turns, and crashes are always isolated.
  bool fair_queues = false;
  bool isolate_crashes = false;
  // Cancels a schedule that an SDK has replaced with another, instead of only reporting it.
  bool cancel_replaced_schedules = false;
  // How long a run that timed out or was cancelled keeps its worker's slot without a report.
  std::uint32_t report_grace_ms = 10'000;
  // For the jobs of a schedule that an SDK declares without a timeout; 1..86400000.
  std::uint32_t schedule_timeout_ms = 30'000;
  bool starts_jobs = true;  // false: only producers are served
  // Also logs the due jobs that no connected worker accepts. Leave it off if this process runs jobs
  // itself.
  bool logs_unserved_jobs = false;
  // With 0660: the group to admit. Unset: the one that a new file gets.
  std::optional<std::uint32_t> socket_group = std::nullopt;
  // For a listener that only bridges the absence of the store's real server. It starts no job, no
  // lease of a worker on another machine runs out, and clients are told about it.
  bool is_stand_in = false;
};

// What a listener is doing. The totals count from listen().
struct ListenerStatistics {
  std::uint64_t rounds = 0;  // grows at least once a second while the listener works
  std::uint64_t connections = 0;
  std::uint64_t workers = 0;
  std::uint64_t slots = 0;         // of all workers
  std::uint64_t open_runs = 0;     // not reported by their workers, of jobs that have not ended
  std::uint64_t overdue_runs = 0;  // cancelled or past their timeouts, and not reported
  std::uint64_t runs_started = 0;
  std::uint64_t runs_failed = 0;
  bool stalled = false;            // jobs cannot start or end, as on a full disk
  std::uint64_t jobs_refused = 0;  // requests to enqueue that failed
  // For ten seconds: tasks with a due job that no responsive worker accepts, and worker processes
  // whose heartbeats are missing.
  std::uint64_t unserved_tasks = 0;
  std::uint64_t frozen_workers = 0;
  // Among the open runs: those whose workers would take them to the next server, and those whose
  // workers could also give their results to a stand-in.
  std::uint64_t leased_runs = 0;
  std::uint64_t runs_with_stand_in = 0;
};

}  // namespace varve::tay
